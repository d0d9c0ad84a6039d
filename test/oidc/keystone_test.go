//go:build linux

package oidc_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/api"
	"underlay/test/internal/testcluster"
)

// wwwData is the user of Debian's Apache.
const wwwData = 33

// guide returns the block of the guide that has a text.
func guide(t *testing.T, text string) string {
	t.Helper()
	for _, block := range regexp.MustCompile("(?s)```\\w*\n(.*?)```").FindAllStringSubmatch(read(t, "../../docs/how-to/authenticate-with-oidc.md"), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("no block of the guide has %q", text)
	return ""
}

// direct keeps no idle connection, which would hold Apache's one process.
var direct = &http.Client{Timeout: 2 * time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

// keystone is a real Keystone in a real Apache, on SQLite.
type keystone struct {
	t     *testing.T
	url   string // with /v3
	admin *api.Client
	// state is the folder of its files within root.
	root, state string
}

// startKeystone trusts the key of the cluster's API server, as the guide says.
func startKeystone(t *testing.T, root string, w *testcluster.World) *keystone {
	t.Helper()
	folder, err := os.MkdirTemp(filepath.Join(root, "tmp"), "keystone-")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(folder)) })
	must(t, os.Chown(folder, wwwData, wwwData))
	ports, err := kube.FreePorts(t.Context(), 1)
	must(t, err)
	address := fmt.Sprintf("127.0.0.1:%d", ports[0])
	k := &keystone{t: t, url: "http://" + address + "/v3", root: root, state: strings.TrimPrefix(folder, root)}

	fill := strings.NewReplacer("${STATE}", k.state, "${ADDRESS}", address, "KID#/etc/keystone", keyID(t, w)+"#"+k.state)
	for name, content := range map[string]string{
		"apache.conf":   read(t, "testdata/apache.conf") + guide(t, "AuthType"),
		"keystone.conf": read(t, "testdata/keystone.conf") + guide(t, "[auth]"),
		"blue.pub":      read(t, pki(w, "sa.pub")),
		"error.log":     "",
	} {
		must(t, os.WriteFile(filepath.Join(folder, name), []byte(fill.Replace(content)), 0o644))
		must(t, os.Chown(filepath.Join(folder, name), wwwData, wwwData))
	}
	manage := []string{"/usr/bin/keystone-manage", "--config-file", k.state + "/keystone.conf"}
	k.run(append(manage, "db_sync")...)
	k.sql("PRAGMA journal_mode = WAL") // Keystone writes on one connection while it reads on another
	k.run(append(manage, "fernet_setup", "--keystone-user", "www-data", "--keystone-group", "www-data")...)
	k.run(append(manage, "bootstrap", "--bootstrap-password", "secret", "--bootstrap-region-id", "RegionOne", "--bootstrap-public-url", k.url)...)

	apache, err := kube.StartProcess(t.Context(), kube.ProcessSpec{
		Name: "apache", Path: "/usr/bin/env", Args: []string{"--chdir=/", "/usr/sbin/apache2", "-X", "-f", k.state + "/apache.conf"},
		Env: []string{"OS_KEYSTONE_CONFIG_DIR=" + k.state, "LC_ALL=C.UTF-8"}, LogFile: filepath.Join(folder, "error.log"), Attributes: k.confine,
	})
	must(t, err)
	t.Cleanup(func() {
		apache.Kill()
		if t.Failed() {
			t.Logf("apache:\n%s", apache.LogTail(30))
		}
	})
	w.Until(3*time.Minute, "Keystone answers", func(ctx context.Context) bool {
		k.admin, err = api.Login(ctx, direct, api.Account{AuthURL: k.url, Username: "admin", Password: "secret", Project: "admin"})
		return !errors.Is(err, syscall.ECONNREFUSED) || !apache.Running()
	})
	must(t, err)
	return k
}

func pki(w *testcluster.World, name string) string {
	return filepath.Join(filepath.Dir(w.ControlPlane().CertificateAuthority()), name)
}

func keyID(t *testing.T, w *testcluster.World) string {
	t.Helper()
	content, err := w.Client.CoreV1().RESTClient().Get().AbsPath("/openid/v1/jwks").DoRaw(t.Context())
	must(t, err)
	var set struct{ Keys []struct{ Kid string } }
	must(t, json.Unmarshal(content, &set))
	return set.Keys[0].Kid
}

func (k *keystone) confine(a *syscall.SysProcAttr) {
	a.Chroot, a.Credential = k.root, &syscall.Credential{Uid: wwwData, Gid: wwwData}
}

func (k *keystone) run(argv ...string) {
	k.t.Helper()
	cmd := exec.CommandContext(k.t.Context(), argv[0], argv[1:]...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = "/", []string{"LC_ALL=C.UTF-8"}, &syscall.SysProcAttr{}
	k.confine(cmd.SysProcAttr)
	if out, err := cmd.CombinedOutput(); err != nil {
		k.t.Fatalf("%s: %v\n%s", argv, err, out)
	}
}

func (k *keystone) sql(statement string) {
	k.t.Helper()
	k.run("/usr/bin/python3", "-c", "import sqlite3, sys; sqlite3.connect(sys.argv[1], autocommit=True).execute(sys.argv[2])", k.state+"/keystone.db", statement)
}

// call sends JSON as the administrator, and returns the ID of the object in the answer.
func (k *keystone) call(method, path, format string, args ...any) (id string) {
	k.t.Helper()
	var answer map[string]struct{ ID string }
	must(k.t, k.admin.Do(k.t.Context(), method, "identity", path, json.RawMessage(fmt.Sprintf(format, args...)), &answer))
	for _, object := range answer {
		id = object.ID
	}
	return id
}

const issuer = "https://kubernetes.default.svc.cluster.local"

// federate does what the guide's commands do. The project gets the given ID, which the API does not offer.
func (k *keystone) federate(project string) {
	k.t.Helper()
	k.call(http.MethodPost, "/projects", `{"project": {"name": "demo", "domain_id": "default"}}`)
	k.sql("UPDATE project SET id = '" + project + "' WHERE name = 'demo'")
	group := k.call(http.MethodPost, "/groups", `{"group": {"name": "blue", "domain_id": "default"}}`)
	var member struct{ Roles []struct{ ID string } }
	must(k.t, k.admin.Do(k.t.Context(), http.MethodGet, "identity", "/roles?name=member", nil, &member))
	k.call(http.MethodPut, "/projects/"+project+"/groups/"+group+"/roles/"+member.Roles[0].ID, "{}")
	k.call(http.MethodPut, "/OS-FEDERATION/identity_providers/blue", `{"identity_provider": {"enabled": true, "remote_ids": [%q]}}`, issuer)
	k.call(http.MethodPut, "/OS-FEDERATION/mappings/blue", `{"mapping": {"rules": %s}}`, guide(k.t, "any_one_of"))
	_, protocol, _ := strings.Cut(guide(k.t, "mapping_id"), " -d ")
	k.call(http.MethodPut, "/OS-FEDERATION/identity_providers/blue/protocols/openid", "%s", strings.Trim(protocol, "'\n"))
}

// accepted reports whether Keystone has issued a token for a bearer token.
func (k *keystone) accepted(bearer string) bool {
	k.t.Helper()
	return strings.Contains(read(k.t, filepath.Join(k.root, k.state, "access.log")), fmt.Sprintf("201 %s POST", claimsOf(k.t, bearer)["jti"]))
}
