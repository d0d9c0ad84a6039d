package session

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/config"
)

// vault is a Keystone that knows one password at a time, and a file that holds one.
type vault struct {
	*script
	password atomic.Value // string: what Keystone accepts
	refused  atomic.Int64
	file     string
}

func newVault(t *testing.T) *vault {
	t.Helper()
	v := &vault{file: filepath.Join(t.TempDir(), "cloud.conf")}
	v.password.Store("first-password")
	v.write(t, "first-password")
	v.script = lively(everyToken)
	v.Keystone = func(n int, r *http.Request) (*http.Response, error) {
		if !v.accepts(r) {
			v.refused.Add(1)
			return answer(401, `{"error": {"code": 401, "title": "Unauthorized", "message": "No."}}`), nil
		}
		return login(fmt.Sprint(testToken, n), time.Hour), nil
	}
	return v
}

func (v *vault) accepts(r *http.Request) bool {
	body, err := r.GetBody()
	if err != nil {
		return false
	}
	var resp struct {
		Auth struct {
			Identity struct {
				Password struct {
					User struct{ Password string }
				}
			}
		}
	}
	raw, err := io.ReadAll(body)
	return err == nil && json.Unmarshal(raw, &resp) == nil && resp.Auth.Identity.Password.User.Password == v.password.Load()
}

func (v *vault) write(t *testing.T, password string) {
	t.Helper()
	if err := os.WriteFile(v.file, []byte(password), 0o600); err != nil {
		t.Fatal(err)
	}
}

// read is the configuration as the file says it.
func (v *vault) read() (config.Global, error) {
	content, err := os.ReadFile(v.file)
	if err != nil {
		return config.Global{}, err
	}
	if strings.HasPrefix(string(content), "broken") {
		return config.Global{}, fmt.Errorf("line 1: cannot read %q", content)
	}
	g := testConfig()
	g.Password, g.WatchFiles = string(content), []string{v.file}
	return g, nil
}

func (v *vault) client(t *testing.T) client {
	t.Helper()
	g, err := v.read()
	if err != nil {
		t.Fatal(err)
	}
	client, err := connect(g, Options{Transport: v, Reload: v.read})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// running runs the client's background work for the rest of a test's bubble.
func running(t *testing.T, client client) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { client.Run(ctx); close(done) }()
	return func() { cancel(); <-done }
}

func TestCredentials_Changed(t *testing.T) {
	v := newVault(t)
	synctest.Test(t, func(t *testing.T) {
		client := v.client(t)
		defer running(t, client)()
		callAll(t, client, 1)
		v.password.Store("second-password")
		v.write(t, "second-password")
		time.Sleep(11 * time.Second)
		if _, session := client.keys.state(); session.token != testToken+"2" {
			t.Errorf("got token %q 11 seconds after the change, want one of the new password", session.token)
		}
		callAll(t, client, 1)
		if got := v.refused.Load(); got != 0 {
			t.Errorf("got %d refused logins, want none", got)
		}
	})
}

// A replica that stood by while the credentials were rotated leads with the new ones.
func TestStandbyLeadsWithRotatedCredentials(t *testing.T) {
	v := newVault(t)
	synctest.Test(t, func(t *testing.T) {
		client := v.client(t)
		v.password.Store("second-password")
		v.write(t, "second-password")
		defer running(t, client)()
		synctest.Wait()
		callAll(t, client, 1)
		if got := v.refused.Load(); got != 0 {
			t.Errorf("got %d refused logins, want none", got)
		}
	})
}

// New credentials that Keystone refuses do not end those that work, and are tried
// again ever more seldom; when Keystone knows them, they are used.
func TestCredentials_RefusedKeepsOld(t *testing.T) {
	v := newVault(t)
	synctest.Test(t, func(t *testing.T) {
		client := v.client(t)
		defer running(t, client)()
		callAll(t, client, 1)
		v.write(t, "not-yet-known")
		for range 90 {
			time.Sleep(time.Minute)
			callAll(t, client, 1)
		}
		if got := v.refused.Load(); got < 3 || got > 8 {
			t.Errorf("got %d refused logins in 90 minutes, want a few", got)
		}
		v.password.Store("not-yet-known")
		for range 62 {
			time.Sleep(time.Minute)
			callAll(t, client, 1)
		}
		if w, _ := client.keys.state(); w.credentials.options.Password != "not-yet-known" {
			t.Error("the new credentials are not in use an hour after Keystone knows them")
		}
	})
}

func TestCredentials_BrokenFileKeepsOld(t *testing.T) {
	v := newVault(t)
	synctest.Test(t, func(t *testing.T) {
		client := v.client(t)
		defer running(t, client)()
		callAll(t, client, 1)
		for _, content := range []string{"broken", ""} {
			v.write(t, content)
			time.Sleep(2 * time.Minute)
			callAll(t, client, 1)
		}
		if err := os.Remove(v.file); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		callAll(t, client, 1)
		if got := v.refused.Load(); got != 0 {
			t.Errorf("got %d refused logins, want none: a file without sense is never tried", got)
		}
	})
}

// A password that Keystone changed is read from the file the moment that it is
// needed, without waiting for anybody to notice the file.
func TestCredentials_RotationFoundOn401(t *testing.T) {
	v := newVault(t)
	synctest.Test(t, func(t *testing.T) {
		client := v.client(t) // Run is not running
		callAll(t, client, 1)
		v.password.Store("second-password")
		v.write(t, "second-password")
		time.Sleep(56 * time.Minute)
		lines := &transcript{}
		if _, err := client.Router(klog.NewContext(t.Context(), funcr.New(lines.add, funcr.Options{})), "r1"); err != nil {
			t.Error(err)
		}
		if _, session := client.keys.state(); session.token != testToken+"3" {
			t.Errorf("got token %q, want the third: one refused in between", session.token)
		}
		if !strings.Contains(lines.String(), "Using the changed credentials") {
			t.Errorf("the log does not say that other credentials are in use: %q", lines)
		}
	})
}

// Credentials that never worked are replaced by newer ones whatever those do.
func TestCredentials_NewerAtStart(t *testing.T) {
	v := newVault(t)
	v.password.Store("third-password")
	synctest.Test(t, func(t *testing.T) {
		client := v.client(t)
		defer running(t, client)()
		if _, err := client.Router(t.Context(), "r1"); !errors.Is(err, cloud.ErrDenied) {
			t.Errorf("got %v, want cloud.ErrDenied", err)
		}
		v.write(t, "second-password")
		time.Sleep(2 * time.Minute)
		v.write(t, "third-password")
		time.Sleep(2 * time.Minute)
		callAll(t, client, 1)
	})
}

func TestRun_RenewsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cloudy := lively(everyToken)
		cloudy.Keystone = func(n int, _ *http.Request) (*http.Response, error) {
			time.Sleep(5 * time.Second)
			return login(fmt.Sprint(testToken, n), time.Hour), nil
		}
		client := newTestClient(t, cloudy)
		defer running(t, client)()
		callAll(t, client, 1)
		slow := 0
		for range 3 * 60 * 4 {
			time.Sleep(15 * time.Second)
			begun := time.Now()
			callAll(t, client, 1)
			if time.Since(begun) > 0 {
				slow++
			}
		}
		if logins, _ := cloudy.Counts(); logins != 4 {
			t.Errorf("got %d logins in 3 hours, want 4", logins)
		}
		if slow > 0 {
			t.Errorf("%d calls waited for a token, want none", slow)
		}
	})
}

// An idle cloud is probed every ProbeInterval; one in use never is.
func TestProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cloudy := &script{Service: func(_ int, r *http.Request) (*http.Response, error) {
			if strings.HasSuffix(r.URL.Path, "/networks") {
				return answer(200, `{"networks": []}`), nil
			}
			return routerAnswer(), nil
		}}
		client := newTestClient(t, cloudy)
		defer running(t, client)()
		for range 10 {
			time.Sleep(time.Minute)
			callAll(t, client, 1)
		}
		if _, calls := cloudy.Counts(); calls != 10 {
			t.Errorf("got %d calls, want the 10 of the test", calls)
		}
		time.Sleep(10 * time.Minute)
		if _, calls := cloudy.Counts(); calls < 14 || calls > 15 {
			t.Errorf("got %d calls, want about 5 more in 10 minutes of silence", calls)
		}
	})
}

func TestRun_CloudDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := atomic.Bool{}
		cloudy := lively(everyToken)
		cloudy.Keystone = func(n int, _ *http.Request) (*http.Response, error) {
			if !up.Load() {
				return nil, errRefused
			}
			return login(fmt.Sprint(testToken, n), time.Hour), nil
		}
		client := newTestClient(t, cloudy)
		stop := running(t, client)
		time.Sleep(10 * time.Minute)
		if got := client.reachability.sinceLastAnswer(); got < 9*time.Minute {
			t.Errorf("got %v of silence, want that of all the time", got)
		}
		up.Store(true)
		time.Sleep(time.Minute)
		if got := client.reachability.sinceLastAnswer(); got > time.Minute {
			t.Errorf("got %v of silence, want an answer in the last minute", got)
		}
		stop()
	})
}

// Kubernetes updates a mounted Secret by replacing the symbolic link to the directory that has its content.
func TestDigest_SecretSwap(t *testing.T) {
	mount := t.TempDir()
	put := func(version, content string) {
		t.Helper()
		if err := os.Mkdir(filepath.Join(mount, version), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(mount, version, "cloud.conf"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(version, filepath.Join(mount, "..data_tmp")); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(mount, "..data_tmp"), filepath.Join(mount, "..data")); err != nil {
			t.Fatal(err)
		}
	}
	put("..1", "one")
	file := filepath.Join(mount, "cloud.conf")
	if err := os.Symlink(filepath.Join("..data", "cloud.conf"), file); err != nil {
		t.Fatal(err)
	}
	before := digest([]string{file})
	put("..2", "two")
	if digest([]string{file}) == before {
		t.Error("the file did not change")
	}
}

// A password that only one poll has seen may be incomplete, and a refused login counts towards a lockout.
func TestCredentials_PartlyWrittenIsNotTried(t *testing.T) {
	v := newVault(t)
	synctest.Test(t, func(t *testing.T) {
		client := v.client(t)
		defer running(t, client)()
		callAll(t, client, 1)
		time.Sleep(4 * time.Second)
		v.write(t, "second-pass")
		time.Sleep(2 * time.Second)
		v.password.Store("second-password")
		v.write(t, "second-password")
		time.Sleep(10 * time.Second)
		if w, _ := client.keys.state(); w.credentials.options.Password != "second-password" || v.refused.Load() != 0 {
			t.Errorf("got %d refused logins, want none, and the complete password in use", v.refused.Load())
		}
	})
}

func TestCredentials_BrokenFileIsRetriedEveryMinute(t *testing.T) {
	v := newVault(t)
	synctest.Test(t, func(t *testing.T) {
		var reloads atomic.Int64
		client, err := connect(mustRead(t, v), Options{Transport: v, Reload: func() (config.Global, error) {
			reloads.Add(1)
			return v.read()
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer running(t, client)()
		callAll(t, client, 1)
		synctest.Wait()
		v.write(t, "broken")
		time.Sleep(3 * time.Minute)
		if got := reloads.Load(); got != 3 {
			t.Errorf("got %d reloads in three minutes, want 3", got)
		}
	})
}
