package nodeconfig

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"underlay/cli/locate"
	"underlay/cli/report"
	"underlay/internal/testing/cloudtest"
	simulator "underlay/sandbox/openstack"
)

var (
	ofCloud = Options{Cloud: locate.Flags{CloudConfig: "cloud.conf"}, ClusterCIDRs: []string{"10.244.0.0/16", "fd44::/56"}}
	ofFlags = Options{Subnets: []string{"10.1.0.0/24"}, ClusterCIDRs: []string{"10.244.0.0/16"}}
)

// wantRun runs with changed options, looks for the texts in the output, the warnings and the error, and returns the output.
func wantRun(t *testing.T, o Options, change func(*Options), wantCode int, texts ...string) string {
	t.Helper()
	var stdout, stderr bytes.Buffer
	o.Stderr, o.Timeout, o.ClusterName = &stderr, time.Minute, "kubernetes"
	o.Masks = OnLink{MaskIPv4: DefaultMaskIPv4, MaskIPv6: DefaultMaskIPv6}
	if change != nil {
		change(&o)
	}
	err := Run(t.Context(), o, &stdout)
	if report.ExitCode(err) != wantCode {
		t.Errorf("got %v, want exit code %d: %s", err, wantCode, &stderr)
	}
	if err != nil && stdout.Len() > 0 {
		t.Error("it failed, but printed user data")
	}
	for _, want := range texts {
		if !strings.Contains(fmt.Sprint(&stdout, &stderr, err), want) {
			t.Errorf("the output lacks %q: %v: %s", want, err, &stderr)
		}
	}
	return stdout.String()
}

// serveCloud serves a dual-stack cloud, and enters a folder with its cloud.conf and variants.
func serveCloud(t *testing.T) *cloudtest.Cloud {
	t.Helper()
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "OS_") {
			t.Setenv(name, "")
		}
	}
	cloud := cloudtest.New(simulator.Options{}, "10.0.0.0/24", "fd00::/64")
	server := httptest.NewServer(cloud.Cloud)
	t.Cleanup(server.Close)
	t.Chdir(t.TempDir())
	secure := httptest.NewTLSServer(http.NotFoundHandler()) // for its certificate
	secure.Close()
	conf := cloud.CloudConf(server.URL)
	for name, content := range map[string]string{
		"cloud.conf":  conf,
		"router.conf": conf + "[Route]\nrouter-id=" + cloud.RouterID + "\n",
		"link.conf":   conf + "[Route]\naddress-pairs-only=true\non-link=true\n",
		"ca.crt":      string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})),
		"ca.conf":     conf + "ca-file=/etc/config/ca.crt\n",
	} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return cloud
}

func TestRun_FromCloud(t *testing.T) {
	cloud := serveCloud(t)
	got := wantRun(t, ofCloud, nil, 0, "MTU=1450", "{ 10.244.0.0/16, 10.0.0.0/24 }", "{ fd44::/56, fd00::/64 }")
	if !strings.HasPrefix(got, "#cloud-config\n") || strings.Contains(got, "cloud.conf") {
		t.Errorf("want a cloud-config without credentials, got:\n%s", got)
	}
	cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"10.244.0.0/24"}})
	wantRun(t, ofCloud, nil, 1, "several networks", "--subnet "+cloud.Nodes.SubnetIDs[0])
	wantRun(t, ofCloud, func(o *Options) { o.Subnets = []string{"nodes-0"} }, 0, got)
	wantRun(t, ofCloud, func(o *Options) { o.Cloud.CloudConfig = "router.conf" }, 0, got)
}

func TestRun_FromOpenrc(t *testing.T) {
	cloud := serveCloud(t)
	server := httptest.NewServer(cloud.Cloud)
	defer server.Close()
	global := cloudtest.Config(t, cloud).Global
	t.Setenv("OS_AUTH_URL", simulator.IdentityURL(server.URL))
	t.Setenv("OS_USERNAME", global.Username)
	t.Setenv("OS_PASSWORD", global.Password)
	t.Setenv("OS_PROJECT_NAME", global.TenantName)
	t.Setenv("OS_DOMAIN_NAME", global.DomainName)
	wantRun(t, ofFlags, func(o *Options) { o.Subnets = nil }, 0, "MTU=1450", "for dual stack")
	wantRun(t, ofFlags, func(o *Options) { o.Credentials = os.DevNull }, 1, "would not work on a node")

	server.Close()
	wantRun(t, ofFlags, func(o *Options) { o.MTU = 1400 }, 0, "MTU=1400", "10.1.0.0/24")
}

func TestRun_NeedsOnlySubnets(t *testing.T) {
	cloud := serveCloud(t)
	cloud.AddFault(simulator.Fault{Match: "GET */networks", Status: http.StatusForbidden})
	cloud.AddFault(simulator.Fault{Match: "GET */ports", Status: http.StatusForbidden})
	wantRun(t, ofCloud, func(o *Options) { o.Subnets = []string{"nodes-0"} }, 0, "is unknown", "cannot read the nodes' routers", "MTU=1500")
	cloud.AddFault(simulator.Fault{Match: "GET */subnets", Status: http.StatusForbidden})
	wantRun(t, ofCloud, nil, 1, "list the subnets")
}

func TestRun_OverlapsByName(t *testing.T) {
	cloud := serveCloud(t)
	blue := cloud.AddNetwork(simulator.NetworkSpec{Name: "blue", Subnets: []string{"10.1.0.0/24"}})
	storage := cloud.AddNetwork(simulator.NetworkSpec{Name: "storage", Subnets: []string{"10.2.0.0/24"}})
	cloud.AddRouter(simulator.RouterSpec{SubnetIDs: []string{blue.SubnetIDs[0], storage.SubnetIDs[0]}})
	wide := Options{Cloud: ofCloud.Cloud, Subnets: []string{"blue-0"}, ClusterCIDRs: []string{"10.0.0.0/8"}, ServiceCIDRs: []string{"10.96.0.0/12"}}
	wantRun(t, wide, nil, 1,
		"--cluster-cidr 10.0.0.0/8 overlaps subnet blue-0 10.1.0.0/24", "the router's subnet storage-0", "--service-cidr 10.96.0.0/12")
}

func TestRun_Credentials(t *testing.T) {
	serveCloud(t)
	wantRun(t, ofFlags, func(o *Options) { o.Credentials = "ca.conf" }, 0, "password=", "has credentials", "ca.crt, which is not in the output")
	wantRun(t, ofFlags, func(o *Options) { o.Image, o.Ignition = "ccm:v1", true }, 0, `"version": "3.4.0"`, "/etc/kubernetes/manifests/")
	wantRun(t, ofFlags, func(o *Options) { o.Credentials, o.Dir = "cloud.conf", "node" }, 0, "Wrote node/etc")
	wantRun(t, ofFlags, func(o *Options) { o.Dir = "node" }, 0, "still has an earlier", "cloud.conf")
}

func TestRun_CredentialsInUTF16(t *testing.T) {
	serveCloud(t)
	withCredentials := func(o *Options) { o.Credentials = "cloud.conf" }
	want := wantRun(t, ofFlags, withCredentials, 0)
	content, err := os.ReadFile("cloud.conf")
	if err == nil {
		content, err = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(content)
	}
	if err == nil {
		err = os.WriteFile("cloud.conf", content, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	wantRun(t, ofFlags, withCredentials, 0, want)
}

func TestRun_OnLink(t *testing.T) {
	cloud := serveCloud(t)
	wantRun(t, ofCloud, func(o *Options) { o.Cloud.CloudConfig = "link.conf" }, 0, "pods-on-link.timer")
	if strings.Contains(wantRun(t, ofCloud, nil, 0), "on-link") {
		t.Error("got on-link routes without a setting")
	}
	if strings.Contains(wantRun(t, ofCloud, func(o *Options) { o.Cloud.CloudConfig, o.OnLink = "link.conf", new(false) }, 0), "on-link") {
		t.Error("got on-link routes against the option")
	}
	cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"10.1.0.0/24"}})
	wantRun(t, ofCloud, func(o *Options) { o.OnLink, o.Subnets = new(true), []string{"nodes-0", "other-0"} }, 1, "all nodes on one network")
}
