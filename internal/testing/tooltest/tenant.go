// Package tooltest has what tests of the operator's tool start from: a simulated project in which clusters live and
// die, and a running cluster in it.
package tooltest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
	services "github.com/gophercloud/gophercloud/v2/openstack"

	"underlay/internal/owner"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// Two clusters with IDs.
var (
	Blue  = owner.Cluster{Name: "blue", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}
	Green = owner.Cluster{Name: "green", UID: "7d1f3c52-9a4e-4a43-8a43-f0c4f2b0a222"}
)

// Tenant is a project in which clusters live and die.
type Tenant struct {
	T        *testing.T
	Cloud    *simulator.Cloud
	Neutron  *gophercloud.ServiceClient
	Conf     string // the path of a cloud.conf
	External simulator.Network
	// Transport reaches the cloud of a tenant in virtual time. It is nil for one that listens on loopback.
	Transport http.RoundTripper
	services  int
}

// NewTenant returns a project whose cloud listens on loopback.
func NewTenant(t *testing.T, options simulator.Options) *Tenant {
	t.Helper()
	w := NewBubbleTenant(t, options)
	server := httptest.NewServer(w.Cloud)
	t.Cleanup(server.Close)
	w.Conf, w.Transport = w.WriteFile("cloud.conf", w.Cloud.CloudConf(server.URL)), nil
	return w
}

// NewBubbleTenant is one whose cloud is reached without a socket, for tests in
// virtual time. Commands need its Transport.
func NewBubbleTenant(t *testing.T, options simulator.Options) *Tenant {
	t.Helper()
	cloud := simulator.New(options)
	cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	text := cloud.CloudConf(simulator.Endpoint)
	value := func(key string) string { return Setting(text, key) }
	client, err := services.NewClient(value("auth-url"))
	if err != nil {
		t.Fatal(err)
	}
	client.HTTPClient.Transport = cloud.Transport()
	if err := services.Authenticate(t.Context(), client, gophercloud.AuthOptions{
		IdentityEndpoint: value("auth-url"), Username: value("username"), Password: value("password"),
		DomainName: value("domain-name"), TenantName: value("tenant-name"), AllowReauth: true,
	}); err != nil {
		t.Fatal(err)
	}
	neutron, err := services.NewNetworkV2(client, gophercloud.EndpointOpts{Region: value("region")})
	if err != nil {
		t.Fatal(err)
	}
	w := &Tenant{
		T: t, Cloud: cloud, Neutron: neutron, Transport: cloud.Transport(),
		External: cloud.AddNetwork(simulator.NetworkSpec{Name: "public", External: true, Subnets: []string{"203.0.113.0/24"}}),
	}
	w.Conf = w.WriteFile("cloud.conf", text)
	return w
}

// WriteFile writes a file into a folder of its own.
func (w *Tenant) WriteFile(name, text string) (path string) {
	w.T.Helper()
	path = filepath.Join(w.T.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		w.T.Fatal(err)
	}
	return path
}

// ReadFile returns the text of a file.
func (w *Tenant) ReadFile(path string) string {
	w.T.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		w.T.Fatal(err)
	}
	return string(text)
}

// Setting is the value of a key in a cloud.conf.
func Setting(text, key string) string {
	_, rest, _ := strings.Cut(text, key+"=")
	line, _, _ := strings.Cut(rest, "\n")
	return strings.Trim(line, `"`)
}

// Client speaks to the cloud as the commands do, without a socket.
func (w *Tenant) Client() (*config.Config, *openstack.Client) {
	w.T.Helper()
	return cloudtest.Config(w.T, w.Cloud), cloudtest.Client(w.T, w.Cloud, openstack.New, openstack.Options{})
}

// Restrict gives the cloud.conf the credential that docs/how-to/deploy.md advises for
// the controller manager: it may not read volumes.
func (w *Tenant) Restrict() {
	w.T.Helper()
	text, err := os.ReadFile(filepath.Join(moduleRoot(w.T), "manifests/examples/access-rules.json"))
	if err != nil {
		w.T.Fatal(err)
	}
	var rules []simulator.AccessRule
	if err := json.Unmarshal(text, &rules); err != nil {
		w.T.Fatal(err)
	}
	conf, err := os.ReadFile(w.Conf)
	if err != nil {
		w.T.Fatal(err)
	}
	credential := w.Cloud.AddApplicationCredential(simulator.ApplicationCredentialSpec{AccessRules: rules})
	w.Conf = w.WriteFile("cloud.conf", fmt.Sprintf("[Global]\nauth-url=%s\nregion=%s\napplication-credential-id=%s\napplication-credential-secret=%s\n",
		Setting(string(conf), "auth-url"), Setting(string(conf), "region"), credential.ID, credential.Secret))
}

// ConfigureRouter names the router of a stack in the cloud.conf.
func (w *Tenant) ConfigureRouter(s *Stack) {
	w.Conf = w.WriteFile("cloud.conf", w.ReadFile(w.Conf)+"\n[Route]\nrouter-id="+s.Router+"\n")
}

// moduleRoot returns the folder of go.mod above the test's folder.
func moduleRoot(t *testing.T) string {
	t.Helper()
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("no go.mod above the test's folder")
	return ""
}
