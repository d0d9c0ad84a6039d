//go:build linux

// Package oidc logs in to a real Keystone behind Apache with mod_auth_openidc, with the tokens of a real API server, as
// docs/how-to/authenticate-with-oidc.md says. The other services are the simulator's.
package oidc_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/api"
	"underlay/test/internal/barepod"
	"underlay/test/internal/helm"
	"underlay/test/internal/testcluster"
)

const (
	system    = metav1.NamespaceSystem
	account   = "cloud-controller-manager"
	tokenFile = "/var/run/secrets/openstack/token"
	patience  = 2 * time.Minute
)

// lab is a cluster with both charts, whose pods do not run yet.
type lab struct {
	*testcluster.World
	host     barepod.Host
	keystone *keystone
	services *services
	// conf is the guide's cloud.conf.
	conf string
}

func TestOIDC(t *testing.T) {
	skip.Lab(t)
	root := debian(t)
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), kube.Etcd, kube.APIServer, kube.ControllerManager)
	must(t, err)
	programs := map[string]string{}
	for _, name := range []string{sandbox.ControllerName, "cinder-csi-plugin", "underlay"} {
		programs[name], err = sandbox.BuildCommand(t.Context(), t.TempDir(), name)
		must(t, err)
	}
	l := &lab{World: testcluster.Start(t, sandbox.Options{Binaries: binaries})}
	l.host = barepod.Host{Plane: l.ControlPlane(), Client: l.Client, Programs: programs}
	l.keystone = startKeystone(t, root, l.World)
	l.keystone.federate(l.Cloud.ProjectID())
	l.services = serve(t, l.keystone, l.Cloud)
	l.conf = strings.Replace(guide(t, "auth-type="), "https://keystone.example.org:5000/v3", l.keystone.url, 1)
	kubetest.Create(t, l.Client.CoreV1().Secrets(system), &v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "cloud-config"}, StringData: map[string]string{"cloud.conf": l.conf}})
	for chart, values := range map[string]string{sandbox.ControllerName: "image.check=false", "openstack-cinder-csi": "csi.plugin.image.check=false,secret.enabled=true"} {
		_, err := helm.Exec(t, helm.V4, l.Kubeconfig(), "install", "-n", system, chart, "../../charts/"+chart,
			"--set", "serviceAccountToken.audience=keystone,logVerbosityLevel=10,"+values)
		must(t, err)
	}

	t.Run("causes", l.causes)
	t.Run("grants", l.grants)
	t.Run("renewal", l.renewal)
}

// tool runs underlay, and returns its output as one line.
func (l *lab) tool(t *testing.T, env []string, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), l.host.Programs["underlay"], args...)
	cmd.Env = append(env, "KUBECONFIG="+l.Kubeconfig())
	out, err := cmd.CombinedOutput()
	return strings.Join(strings.Fields(string(out)), " "), err
}

// renewal: both programs and the tool work, and the programs go on with the next token of their file.
func (l *lab) renewal(t *testing.T) {
	w := l.In(t)
	manager := l.host.Start(t, system, kubetest.Get[*appsv1.DaemonSet](t, l.Client.AppsV1().DaemonSets(system), sandbox.ControllerName).Spec.Template.Spec)
	driver := l.host.Start(t, system, kubetest.Get[*appsv1.Deployment](t, l.Client.AppsV1().Deployments(system), "openstack-cinder-csi-controllerplugin").Spec.Template.Spec)
	var bearers []string
	for round := range 2 {
		if round > 0 {
			manager.Refresh()
			driver.Refresh()
			l.awaitExpiry(w, l.services.seen())
		}
		name := fmt.Sprint("round-", round)
		member, err := l.Join(t.Context(), name)
		must(t, err)
		w.Until(patience, "the node is initialized", func(context.Context) bool {
			return strings.HasSuffix(kubetest.Get[*v1.Node](t, l.Client.CoreV1().Nodes(), name).Spec.ProviderID, member.ServerID)
		})
		createVolume(t, driver, name)
		for _, pod := range []*barepod.Pod{manager, driver} {
			bearer := read(t, filepath.Join(pod.Root, tokenFile))
			w.Until(patience, "Keystone has accepted the token of "+name, func(context.Context) bool { return l.keystone.accepted(bearer) })
			bearers = append(bearers, bearer)
		}
	}
	out, err := l.tool(t, nil, "status")
	if err != nil || !strings.Contains(out, "cloud.conf from Secret kube-system/cloud-config") || strings.Contains(out, "credentials from") {
		t.Errorf("underlay status: %v: %s", err, out)
	}
	expectNoToken(t, manager.Log()+driver.Log()+out, bearers...)
}

// awaitExpiry waits until Keystone knows none of the tokens.
func (l *lab) awaitExpiry(w *testcluster.World, tokens []string) {
	for _, token := range tokens {
		w.Until(patience, "the first tokens have expired", func(ctx context.Context) bool {
			time.Sleep(time.Second) // Apache serves one request at a time
			var refusal *api.StatusError
			err := l.keystone.admin.Do(ctx, http.MethodGet, "identity", "/auth/tokens?nocatalog", nil, nil, "X-Subject-Token: "+token)
			return errors.As(err, &refusal) && refusal.Status == http.StatusNotFound
		})
	}
}

func createVolume(t *testing.T, driver *barepod.Pod, name string) {
	t.Helper()
	connection, err := grpc.NewClient("unix://"+driver.Root+"/csi/csi.sock", grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err = csi.NewControllerClient(connection).CreateVolume(ctx, &csi.CreateVolumeRequest{Name: name, VolumeCapabilities: []*csi.VolumeCapability{{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
	}}}, grpc.WaitForReady(true))
	must(t, errors.Join(err, connection.Close()))
}

// causes: each row of the guide's table.
func (l *lab) causes(t *testing.T) {
	good, key := l.host.Token(t, system, account, "keystone"), pki(l.World, "sa.key")
	past := time.Now().Add(-2 * time.Hour).Unix()
	for _, c := range []struct{ name, token, more, want string }{
		{"nothing", good, "", "by OpenID Connect"},
		{"audience", l.host.Token(t, system, account, "other"), "", `requires another audience or other claims; the token has the audience "other"`},
		{"key", good[:len(good)-8] + "AAAAAAAA", "", "lacks the issuer's current key"},
		{"clock", changed(t, good, key, claims{"iat": past, "nbf": past, "exp": past + 3600}), "", "or the clock of its issuer is behind"},
		{"mapping", l.host.Token(t, system, "csi-cinder-node-sa", "keystone"), "", `no rule of the mapping of protocol "openid" matches the token`},
		{"issuer", changed(t, good, key, claims{"iss": "https://red"}), "", "not among its remote IDs"},
		{"project", good, "tenant-name=admin", "no role in the project"},
		{"protocol", good, "protocol=oidc", "passes on no claims at this path"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			must(t, os.WriteFile(dir+"/token", []byte(c.token), 0o600))
			must(t, os.WriteFile(dir+"/cloud.conf", []byte(strings.Replace(l.conf, tokenFile, dir+"/token", 1)+c.more), 0o600))
			out, err := l.tool(t, nil, "config", "check", dir+"/cloud.conf", "--cloud")
			if !strings.Contains(out, c.want) {
				t.Errorf("got %v: %s\nwant %q", err, out, c.want)
			}
			expectNoToken(t, out, c.token)
		})
	}
}

// grants: the guide's clouds.yaml, and an openrc. The provider is the test's own, and hands out the API server's token.
func (l *lab) grants(t *testing.T) {
	token := l.host.Token(t, system, account, "keystone")
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		client, secret, _ := r.BasicAuth()
		login := strings.Join([]string{client, secret, r.FormValue("grant_type"), r.FormValue("username"), r.FormValue("password")}, " ")
		switch {
		case r.Method == http.MethodGet:
			fmt.Fprintf(w, `{"token_endpoint": "http://%s/token"}`, r.Host)
		case login == "blue replace-me client_credentials  ", login == "blue replace-me password alice wonder":
			fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer"}`, token)
		default:
			http.Error(w, `{"error": "invalid_grant"}`, http.StatusBadRequest)
		}
	}))
	defer provider.Close()
	file := filepath.Join(t.TempDir(), "clouds.yaml")
	clouds := strings.NewReplacer("https://keystone.example.org:5000/v3", l.keystone.url, "https://login.example.org", provider.URL,
		"provider: company", "provider: blue", "0b9b8cf1f9a44d0a8f6c8b2f5f0f7f2d", l.Cloud.ProjectID()).Replace(guide(t, "auth_type:"))
	must(t, os.WriteFile(file, []byte(clouds), 0o600))
	for _, env := range [][]string{
		{"OS_CLIENT_CONFIG_FILE=" + file, "OS_CLOUD=company"},
		{
			"OS_AUTH_TYPE=v3oidcpassword", "OS_AUTH_URL=" + l.keystone.url, "OS_IDENTITY_PROVIDER=blue", "OS_PROTOCOL=openid", "OS_PROJECT_NAME=demo",
			"OS_ACCESS_TOKEN_ENDPOINT=" + provider.URL, "OS_CLIENT_ID=blue", "OS_CLIENT_SECRET=replace-me", "OS_USERNAME=alice", "OS_PASSWORD=wonder",
		},
	} {
		out, err := l.tool(t, env, "config", "check", "--cloud")
		if !strings.Contains(out, "project "+l.Cloud.ProjectID()+", by OpenID Connect") {
			t.Errorf("%s: got %v: %s", env[0], err, out)
		}
		expectNoToken(t, out, token, "replace-me", "wonder")
	}
}
