package cluster_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/cluster"
)

// folder is a folder with the files that kubeconfigs name, and an API server that
// says in the UID of every claim who asked for what.
type folder struct {
	*testing.T
	path, url, ca string
	proxy         string // an HTTP proxy
	proxied       int
}

func newFolder(t *testing.T) *folder {
	t.Helper()
	f := &folder{T: t, path: t.TempDir()}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		who := []string{r.Header.Get("Authorization")}
		for _, certificate := range r.TLS.PeerCertificates {
			who = append(who, "certificate "+certificate.SerialNumber.String())
		}
		for _, header := range []string{"Impersonate-User", "Impersonate-Group", "Impersonate-Extra-Example.org%2fteam"} {
			who = append(who, r.Header.Values(header)...)
		}
		if strings.Contains(who[0], "refused") {
			w.WriteHeader(http.StatusUnauthorized)
		}
		_, _ = io.WriteString(w, `{"metadata": {"uid": "`+strings.Join(append(who, r.URL.Path), "|")+`"}}`)
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert, MinVersion: tls.VersionTLS12}
	server.StartTLS()
	t.Cleanup(server.Close)
	f.url = server.URL
	f.ca = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	f.write("ca.crt", f.ca)
	f.write("token", "of-a-file\n")
	f.identity(7)
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.proxied++
		(&httputil.ReverseProxy{Rewrite: func(p *httputil.ProxyRequest) {}}).ServeHTTP(w, r)
	}))
	t.Cleanup(plain.Close)
	f.proxy = plain.URL
	return f
}

func (f *folder) write(name, text string) string {
	f.Helper()
	path := filepath.Join(f.path, name)
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil { //nolint:gosec // some are programs
		f.Fatal(err)
	}
	return path
}

// identity writes client.crt and client.key.
func (f *folder) identity(serial int64) (certificate, key string) {
	f.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		f.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(serial), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		f.Fatal(err)
	}
	text, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		f.Fatal(err)
	}
	certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: text}))
	f.write("client.crt", certificate)
	f.write("client.key", key)
	return certificate, key
}

// config writes a kubeconfig with one context.
func (f *folder) config(name, cluster, user string) string {
	f.Helper()
	return f.write(name, "apiVersion: v1\nkind: Config\ncurrent-context: main\ncontexts:\n- name: other\n  context: {cluster: none, user: none}\n"+
		"- name: main\n  context: {cluster: c, user: u, namespace: team}\nclusters:\n- name: c\n  cluster: {"+cluster+"}\nusers:\n- name: u\n  user: {"+user+"}\n")
}

// asks returns the UID of a claim.
func asks(t *testing.T, r *cluster.Client) string {
	t.Helper()
	_, uid, err := r.Claim(t.Context(), "n", "c")
	if err != nil {
		t.Fatal(err)
	}
	return uid
}

func TestKubeconfig_Forms(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "")
	f := newFolder(t)
	certificate, key := f.identity(8)
	data := base64.StdEncoding.EncodeToString
	server := "server: '" + f.url + "', certificate-authority: ca.crt"
	const path = "/api/v1/namespaces/n/persistentvolumeclaims/c"
	for name, tc := range map[string]struct{ cluster, user, want string }{
		"a token":                          {server, "token: abc", "Bearer abc|" + path},
		"a token that looks like a number": {server, "token: 123", "Bearer 123|" + path},
		"a token's file":                   {server, "tokenFile: token, token: old", "Bearer of-a-file|" + path},
		"a token beside no file":           {server, "tokenFile: none, token: old", "Bearer old|" + path},
		"a password":                       {server, "username: me, password: pw", "Basic bWU6cHc=|" + path},
		"files of a certificate":           {server, "client-certificate: client.crt, client-key: ./client.key", "|certificate 8|" + path},
		"data of a certificate": {"server: '" + f.url + "', certificate-authority-data: " + data([]byte(f.ca)),
			"client-certificate-data: " + data([]byte(certificate)) + ", client-key-data: " + data([]byte(key)), "|certificate 8|" + path},
		"data wins over files":    {server + ", certificate-authority-data: " + data([]byte(f.ca)), "token: abc", "Bearer abc|" + path},
		"somebody else":           {server, "token: abc, as: bob, as-groups: [dev], as-user-extra: {example.org/team: [one]}", "Bearer abc|bob|dev|one|" + path},
		"nobody":                  {server, "", "|" + path},
		"a path, and a slash":     {"server: '" + f.url + "/k8s/clusters/c-1/', certificate-authority: ca.crt", "token: abc", "Bearer abc|/k8s/clusters/c-1" + path},
		"no scheme":               {"server: '" + strings.TrimPrefix(f.url, "https://") + "', certificate-authority: ca.crt", "token: abc", "Bearer abc|" + path},
		"not verified":            {"server: '" + f.url + "', insecure-skip-tls-verify: true", "token: abc", "Bearer abc|" + path},
		"another name":            {server + ", tls-server-name: example.com", "token: abc", "Bearer abc|" + path},
		"no scheme, and a path":   {"server: '" + strings.TrimPrefix(f.url, "https://") + "/c-1', certificate-authority: ca.crt", "token: abc", "Bearer abc|/c-1" + path},
		"a name twice":            {server + "}\n- name: c\n  cluster: {server: ''", "token: abc", "Bearer abc|" + path},
		"a token before a plugin": {server, "token: abc, exec: {apiVersion: client.authentication.k8s.io/v1, command: none}", "Bearer abc|" + path},
	} {
		t.Run(name, func(t *testing.T) {
			r := cluster.New(cluster.Options{Kubeconfig: []string{f.config("config", tc.cluster, tc.user)}})
			if err := r.Check(); err != nil {
				t.Fatal(err)
			}
			if got := asks(t, r); got != tc.want {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}

func TestKubeconfig_Unusable(t *testing.T) {
	f := newFolder(t)
	server := "server: '" + f.url + "', certificate-authority: ca.crt"
	for want, file := range map[string]string{
		"no such file":                        filepath.Join(f.path, "none"),
		"is not a kubeconfig: see line 2":     f.write("yaml", "users:\n- [secret\n"),
		"no current-context":                  f.write("empty", ""),
		`"away" is not among its contexts`:    f.write("away", "current-context: away"),
		`names the cluster "none"`:            f.write("clusterless", "current-context: a\ncontexts:\n- name: a\n  context: {cluster: none, user: none}\n"),
		`names the user "none"`:               f.write("userless", "current-context: a\ncontexts:\n- name: a\n  context: {cluster: c, user: none}\nclusters:\n- name: c\n"),
		"is not base64":                       f.config("base64", "certificate-authority-data: secret%", ""),
		"no server":                           f.config("serverless", "", ""),
		"is not a URL such as":                f.config("url", "server: 'ftp://user:secret@host'", ""),
		"certificate-authority: open":         f.config("no-ca", "server: 'https://x', certificate-authority: none", ""),
		"unable to load root certificates":    f.config("bad-ca", "server: 'https://x', certificate-authority: token", ""),
		"with the insecure flag":              f.config("both", server+", insecure-skip-tls-verify: true", ""),
		"proxy-url":                           f.config("proxy", server+", proxy-url: 'ftp://user:secret@x'", ""),
		`Auth Provider found for name "oidc"`: f.config("provider", server, "auth-provider: {name: oidc, config: {id-token: secret}}"),
		"/none: no such file":                 f.config("no-token", server, "tokenFile: none"),
		"ca.crt is empty":                     f.config("empty-token", server, "tokenFile: "+f.write("ca.crt is empty", "\n")),
		"found [token basicAuth]":             f.config("two", server, "token: secret, username: me, password: secret"),
		"read client-certificate":             f.config("no-cert", server, "client-certificate: none"),
		"client-key must be specified":        f.config("no-key", server, "client-certificate: client.crt"),
		"without impersonating":               f.config("as", server, "token: secret, as-groups: [a]"),
		"command must be specified":           f.config("exec-1", server, "exec: {apiVersion: client.authentication.k8s.io/v1}"),
		`apiVersion "v1alpha1"`:               f.config("exec-2", server, "exec: {apiVersion: v1alpha1, command: a}"),
		"cannot prompt":                       f.config("exec-3", server, "exec: {apiVersion: client.authentication.k8s.io/v1, command: a, interactiveMode: Always}"),
		"get it from example.org":             f.config("exec-4", server, "exec: {apiVersion: client.authentication.k8s.io/v1, command: ./none, installHint: get it from example.org}"),
	} {
		r := cluster.New(cluster.Options{Kubeconfig: []string{file}})
		if err := r.Check(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %s and no secret", err, want)
		}
		if _, _, err := r.Claim(t.Context(), "n", "c"); err == nil {
			t.Errorf("%s: a claim was read", want)
		}
	}
	if err := cluster.New(cluster.Options{Kubeconfig: []string{"/none/a", "/none/b"}}).Check(); err == nil || !strings.Contains(err.Error(), "/none/a:/none/b: none of the files exists") {
		t.Errorf("got %v", err)
	}
}

func TestKubeconfig_SeveralFiles(t *testing.T) {
	f := newFolder(t)
	if err := os.Mkdir(filepath.Join(f.path, "sub"), 0o700); err != nil {
		t.Fatal(err)
	}
	f.write("sub/token", "of-the-first")
	first := f.write("sub/first", "users:\n- name: u\n  user: {tokenFile: token}\n")
	second := f.config("second", "server: '"+f.url+"', certificate-authority: ca.crt", "token: of-the-second")
	r := cluster.New(cluster.Options{Kubeconfig: []string{filepath.Join(f.path, "none"), first, second}})
	if got := asks(t, r); !strings.HasPrefix(got, "Bearer of-the-first|") {
		t.Errorf("got %s", got)
	}
	f.write("sub/token", "renewed")
	if got := asks(t, r); !strings.HasPrefix(got, "Bearer renewed|") {
		t.Errorf("got %s: a renewed token must be used", got)
	}
}

// TestAnotherServer: the URL of the options wins, with the name in its own certificate.
func TestAnotherServer(t *testing.T) {
	f := newFolder(t)
	config := f.config("config", "server: 'https://127.0.0.1:1', certificate-authority: ca.crt, tls-server-name: elsewhere", "token: abc")
	if got := asks(t, cluster.New(cluster.Options{Kubeconfig: []string{config}, URL: f.url})); !strings.HasPrefix(got, "Bearer abc|") {
		t.Errorf("got %s", got)
	}
}

// TestNoCredentialsInClearText holds for the Pod's service account, too.
func TestNoCredentialsInClearText(t *testing.T) {
	f := newFolder(t)
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, `{"metadata": {"uid": "`+r.Header.Get("Authorization")+`"}}`)
	}))
	t.Cleanup(plain.Close)
	config := f.config("config", "server: '"+strings.TrimPrefix(plain.URL, "http://")+"'", "token: abc")
	for _, o := range []cluster.Options{{Kubeconfig: []string{config}}, {URL: plain.URL, Folder: f.path}, {URL: strings.TrimPrefix(plain.URL, "http://")}} {
		if got := asks(t, cluster.New(o)); got != "" {
			t.Errorf("got %s", got)
		}
	}
}

func TestKubeconfig_Proxy(t *testing.T) {
	f := newFolder(t)
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{}`) }))
	t.Cleanup(target.Close)
	if _, err := url.Parse(f.proxy); err != nil {
		t.Fatal(err)
	}
	asks(t, cluster.New(cluster.Options{Kubeconfig: []string{f.config("config", "server: '"+target.URL+"', proxy-url: '"+f.proxy+"'", "")}}))
	if f.proxied != 1 {
		t.Errorf("got %d requests by the proxy, want 1", f.proxied)
	}
}

// TestExecPlugin_Credentials runs a program that prints how often it ran and its input.
func TestExecPlugin_Credentials(t *testing.T) {
	f := newFolder(t)
	f.write("plugin", `#!/bin/sh
cd "$(dirname "$0")"
echo run >>runs
case "$KUBERNETES_EXEC_INFO" in *'"kind":"ExecCredential"'*'"server":"https://'*'"config":{"audience":"a"}'*'"interactive":false'*) ;; *) exit 3 ;; esac
printf '{"kind": "ExecCredential", "apiVersion": "client.authentication.k8s.io/v1", "status": {"token": "%s-%s", "expirationTimestamp": "%s"}}' "$1$PREFIX" "$(wc -l <runs)" "$(cat expires)"
`)
	f.write("expires", "2999-01-01T00:00:00Z")
	config := func(prefix string) string {
		return f.config("config", "server: '"+f.url+"', certificate-authority: ca.crt, extensions: [{name: client.authentication.k8s.io/exec, extension: {audience: a}}]",
			"exec: {apiVersion: client.authentication.k8s.io/v1, command: ./plugin, args: [x], env: [{name: PREFIX, value: "+prefix+"}], provideClusterInfo: true, interactiveMode: Never}")
	}
	r := cluster.New(cluster.Options{Kubeconfig: []string{config("p")}})
	for range 2 {
		if got := asks(t, r); !strings.HasPrefix(got, "Bearer xp-1|") {
			t.Errorf("got %s, want the token of the first run", got)
		}
	}
	f.write("expires", "2001-01-01T00:00:00Z")
	config("q")
	if first, second := asks(t, r), asks(t, r); !strings.HasPrefix(first, "Bearer xq-") || first == second {
		t.Errorf("got %s and %s, want two tokens of the changed plugin: the first had expired", first, second)
	}
	f.write("expires", "2999-01-01T00:00:00Z")
	config("refused")
	var runs [2][]byte
	for i := range runs {
		if _, _, err := r.Claim(t.Context(), "n", "c"); !errors.Is(err, cloud.ErrDenied) {
			t.Errorf("got %v, want %v", err, cloud.ErrDenied)
		}
		runs[i], _ = os.ReadFile(filepath.Join(f.path, "runs"))
	}
	if len(runs[1]) <= len(runs[0]) {
		t.Error("a token that the server refused was kept")
	}
}

func TestExecPlugin_Failures(t *testing.T) {
	f := newFolder(t)
	runs := 0
	certificate, key := f.identity(9)
	quoted := func(text string) string { return strings.ReplaceAll(text, "\n", `\n`) }
	for out, want := range map[string]string{
		"exit 4": "exit code 4",
		`echo '{"apiVersion": "client.authentication.k8s.io/v1beta1", "status": {"token": ["secret"]}}'`: "no ExecCredential",
		"echo secret": "no ExecCredential",
		`echo '{"apiVersion": "client.authentication.k8s.io/v1"}'`:                                                     "plugin returned version",
		`echo '{"apiVersion": "client.authentication.k8s.io/v1beta1", "status": {}}'`:                                  "didn't return a token",
		`echo '{"apiVersion": "client.authentication.k8s.io/v1beta1", "status": {"clientCertificateData": "secret"}}'`: "only certificate or key",
		`cat <<'E'` + "\n" + `{"apiVersion": "client.authentication.k8s.io/v1beta1", "status": {"clientCertificateData": "` +
			quoted(certificate) + `", "clientKeyData": "` + quoted(key) + `"}}` + "\nE": "",
	} {
		runs++ // client-go keeps the credentials of a command
		plugin := f.write(fmt.Sprint("plugin-", runs), "#!/bin/sh\n"+out+"\n")
		config := f.config("config", "server: '"+f.url+"', certificate-authority: ca.crt", "exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: "+plugin+"}")
		_, uid, err := cluster.New(cluster.Options{Kubeconfig: []string{config}}).Claim(t.Context(), "n", "c")
		switch {
		case want == "" && (err != nil || !strings.HasPrefix(uid, "|certificate 9|")):
			t.Errorf("got %s, %v", uid, err)
		case want != "" && (err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret")):
			t.Errorf("got %v, want %s and no secret", err, want)
		}
	}
}

// TestRequestsAreLimited: the first burst goes at once, the rest at the rate.
func TestRequestsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, tc := range []struct {
			qps  float64
			want time.Duration
		}{{0, 0}, {2, 2 * time.Second}} {
			r, began := cluster.New(cluster.Options{Folder: "/none", QPS: tc.qps, Burst: 3}), time.Now()
			for range 7 {
				if _, _, err := r.Claim(t.Context(), "n", "c"); err == nil {
					t.Fatal("a claim was read without a token")
				}
			}
			if got := time.Since(began); got != tc.want {
				t.Errorf("%v a second: got %s, want %s", tc.qps, got, tc.want)
			}
		}
	})
}

// TestExecPlugin_Hangs: the request ends with its context, although the plugin does not.
func TestExecPlugin_Hangs(t *testing.T) {
	f := newFolder(t)
	pipe := filepath.Join(f.path, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	f.write("plugin", "#!/bin/sh\nread line <'"+pipe+"'\n")
	config := f.config("config", "server: '"+f.url+"', certificate-authority: ca.crt", "exec: {apiVersion: client.authentication.k8s.io/v1, command: ./plugin}")
	ctx, cancel := context.WithCancel(t.Context())
	started := make(chan *os.File)
	go func() {
		writer, _ := os.OpenFile(pipe, os.O_WRONLY, 0) // returns when the plugin reads
		cancel()
		started <- writer
	}()
	_, _, err := cluster.New(cluster.Options{Kubeconfig: []string{config}}).Claim(ctx, "n", "c")
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want %v", err, context.Canceled)
	}
	(<-started).Close()
}
