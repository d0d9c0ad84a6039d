// Package scenario_test judges the product on real OpenStack services: its
// real binary, a real Kubernetes control plane, nodes on real Nova servers, and
// every call counted on its way. It runs where UNDERLAY_OPENSTACK names a cloud.
package scenario_test

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/api"
	"underlay/test/internal/project"
	"underlay/test/internal/testcluster"
)

// realCloud is the environment variable with Keystone's v3 address, which make
// openstack-up writes.
const realCloud = "UNDERLAY_OPENSTACK"

// top of the source tree, from here.
const top = "../../.."

// account is that of the real cloud, in a project that is the test's alone until it
// ends. Without a real cloud the test ends here.
func account(t *testing.T) api.Account {
	t.Helper()
	url := os.Getenv(realCloud)
	if url == "" || skip.Meant("openstack") {
		skip.Missing(t, "openstack", "needs a real OpenStack in "+realCloud+"; `make openstack-up` starts one")
	}
	name, release, err := project.Take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return api.Account{
		AuthURL: strings.TrimRight(url, "/"), Region: os.Getenv("OS_REGION_NAME"),
		Username: os.Getenv("OS_USERNAME"), Password: os.Getenv("OS_PASSWORD"), Project: name,
	}
}

// folder is where programs are built: not bin/, where they could be replaced while
// a test runs.
var folder = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "underlay-scenario-")
	remove = append(remove, dir)
	return dir, err
})

var controllerManager = flag.String("controller-manager", "", "the path of a controller manager to run instead of that of the source tree")

// programs are built by the first test that needs them.
var programs = sync.OnceValues(func() (sandbox.Options, error) {
	ctx := context.Background()
	binaries, err := kube.Build(ctx, kube.LogProgress(os.Stderr))
	if err != nil {
		return sandbox.Options{}, err
	}
	if *controllerManager != "" {
		return sandbox.Options{Binaries: binaries, Controller: *controllerManager}, nil
	}
	dir, err := folder()
	if err != nil {
		return sandbox.Options{}, err
	}
	controller, err := sandbox.BuildController(ctx, dir)
	return sandbox.Options{Binaries: binaries, Controller: controller}, err
})

// remove are the folders that go with the tests' end.
var remove []string

// atOnce is how many tests run at a time, whatever the number of processors: mostly
// they wait for Octavia and Nova.
const atOnce = "6"

func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", atOnce); err != nil {
		fmt.Fprintln(os.Stderr, "set test.parallel:", err)
		os.Exit(2)
	}
	code := m.Run()
	for _, dir := range remove {
		if err := os.RemoveAll(dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
	}
	os.Exit(code)
}

// Heartbeats leave the machine's processors to the services.
const (
	heartbeat    = 20 * time.Second
	graceOfNodes = 2 * time.Minute
)

// newWorld is a cluster on the tenant's network, whose pods have addresses from
// these ranges. The product runs with the periods of production.
func newWorld(t *testing.T, on *tenant, pods ...netip.Prefix) *testcluster.World {
	t.Helper()
	opts, err := programs()
	if err != nil {
		t.Fatal(err)
	}
	opts.OpenStack, opts.NodeGrace, opts.Heartbeat, opts.ClusterCIDRs = on, graceOfNodes, heartbeat, pods
	return testcluster.New(t, top, opts)
}
