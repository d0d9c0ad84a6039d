//go:build linux

package metadata_test

import (
	"flag"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	"underlay/pkg/volumes/metadata"
)

// inOwnNetwork reports whether this is the test's run in a new network namespace, which has no way
// out. If not, it starts that run.
func inOwnNetwork(t *testing.T) bool {
	t.Helper()
	const variable = "UNDERLAY_TEST_OWN_NETWORK"
	if os.Getenv(variable) == t.Name() {
		return true
	}
	skip.Program(t, "nodes", "iproute2", "ip")
	if os.Geteuid() != 0 {
		skip.Missing(t, "nodes", "a network namespace needs root")
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	if folder := flag.Lookup("test.gocoverdir").Value.String(); folder != "" { // its coverage counts
		child.Args = append(child.Args, "-test.gocoverdir="+folder)
	}
	child.Env = append(os.Environ(), variable+"="+t.Name())
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if out, err := child.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

func ip(t *testing.T, command string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "ip", strings.Fields(command)...).CombinedOutput(); err != nil {
		t.Fatalf("ip %s: %v: %s", command, err, out)
	}
}

// serveOn answers as the metadata service on an interface. server "" answers 404, "-" never.
func serveOn(t *testing.T, link, address, server string) {
	t.Helper()
	if strings.Contains(address, ":") {
		ip(t, "address add "+address+"/64 dev "+link+" nodad")
		address += "%" + link
	} else {
		ip(t, "address add "+address+"/32 dev "+link)
	}
	l, err := net.Listen("tcp", net.JoinHostPort(address, "80"))
	for i := 0; err != nil && i < 100; i++ { // the kernel makes an address usable in the background
		time.Sleep(20 * time.Millisecond)
		l, err = net.Listen("tcp", net.JoinHostPort(address, "80"))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	if server == "-" {
		return
	}
	go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if server == "" || r.URL.Path != "/openstack/latest/meta_data.json" {
			http.NotFound(w, r)
			return
		}
		_, _ = io.WriteString(w, `{"uuid": "`+server+`", "availability_zone": "az-1"}`)
	}))
}

func TestService_Addresses(t *testing.T) {
	const v4, v6 = "169.254.169.254", "fe80::a9fe:a9fe"
	type service struct{ link, address, server string }
	// ens3 and ens4 are network cards, br-ex has the default route, and cali0 leads to a Pod.
	for name, tc := range map[string]struct {
		services []service
		want     string
	}{
		"IPv6 alone":            {[]service{{"ens3", v6, "server-1"}}, "server-1"},
		"on the second network": {[]service{{"ens3", v6, ""}, {"ens4", v6, "server-1"}}, "server-1"},
		"behind a bridge":       {[]service{{"br-ex", v6, "server-1"}}, "server-1"},
		"IPv4 does not answer":  {[]service{{"lo", v4, "-"}, {"ens3", v6, "server-1"}}, "server-1"},
		"IPv4 comes first":      {[]service{{"lo", v4, "server-1"}, {"ens3", v6, "server-2"}}, "server-1"},
		"a Pod is not asked":    {[]service{{"cali0", v6, "server-2"}, {"ens3", v6, ""}, {"ens4", v6, ""}, {"br-ex", v6, ""}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if !inOwnNetwork(t) {
				return
			}
			sys := t.TempDir()
			ip(t, "link set lo up")
			for _, link := range []string{"ens3", "ens4", "br-ex", "cali0"} {
				ip(t, "link add "+link+" up type veth peer name p-"+link)
				ip(t, "link set p-"+link+" up")
				if strings.HasPrefix(link, "ens") {
					if err := os.MkdirAll(filepath.Join(sys, "class", "net", link, "device"), 0o755); err != nil {
						t.Fatal(err)
					}
				}
			}
			ip(t, "-6 route add default dev br-ex")
			for _, s := range tc.services {
				serveOn(t, s.link, s.address, s.server)
			}
			got, err := metadata.New(metadata.Options{Order: []string{metadata.Service}, Timeout: time.Minute, Sys: sys}).Read(t.Context())
			if got.ID != tc.want || (err != nil) != (tc.want == "") {
				t.Errorf("got %+v, %v; want %q", got, err, tc.want)
			}
		})
	}
}
