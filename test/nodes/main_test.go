//go:build linux

// Package nodes shows the product at work on real nodes: three kubelets with
// containerd and kube-proxy, each in namespaces of its own, a router that forwards
// what the cloud's API says, and the controller manager as its manifests deploy it.
// Real packets go from pod to pod.
//
// It needs root on Linux, containerd and the CNI plugins. Where these are not, the
// tests are skipped; with CI=true they fail instead, unless
// UNDERLAY_WITHOUT=nodes says that it is meant.
package nodes

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"underlay/internal/testing/skip"
	"underlay/test/internal/cilium"
	"underlay/test/internal/flannel"
	"underlay/test/internal/kuberouter"
	"underlay/test/internal/lab"
	"underlay/test/internal/reexec"
	"underlay/test/internal/traefik"
)

// built is what the tests run; TestMain fills it in. flannelImage is an archive.
var (
	built        lab.Options
	flannelImage string
)

// lacks is what this machine lacks for the chosen tests.
var lacks []string

// needNodes begins every test, and ends it where no nodes can run.
func needNodes(t *testing.T) {
	t.Helper()
	skip.Lacking(t, "nodes", lacks...)
}

func TestMain(m *testing.M) {
	reexec.Dispatch(lab.Tasks())
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, m)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, m *testing.M) int {
	if flag.Lookup("test.list").Value.String() != "" {
		return m.Run()
	}
	message, inside := lab.Inside()
	if !inside {
		return outside(ctx, m)
	}
	err := json.Unmarshal([]byte(message), &built)
	flannelImage = flannel.Archive(built.Dir)
	if err == nil {
		err = lab.SettleIn(ctx, built)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// outside prepares what needs the network, has the tests run enclosed, and checks
// that nothing of them stays on this computer.
func outside(ctx context.Context, m *testing.M) int {
	if skip.Meant("nodes") {
		return m.Run() // each test ends in needNodes
	}
	lacks = lab.Lacks(ctx)
	if onFlannel() {
		lacks = append(lacks, flannel.Lacks()...)
	}
	if withPolicies() {
		lacks = append(lacks, kuberouter.Lacks()...)
	}
	if onCilium() {
		lacks = append(lacks, cilium.Lacks()...)
	}
	if withTraefik() {
		lacks = append(lacks, traefik.Lacks()...)
	}
	if onVolumes() {
		lacks = append(lacks, lab.DriverLacks()...)
	}
	if len(lacks) > 0 {
		return m.Run() // each test ends in needNodes
	}
	if err := runChosen(ctx); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// What takes long to build is built for the tests that need it.
func onFlannel() bool {
	return slices.ContainsFunc([]string{"TestMoveFromFlannel", "TestFlannel_OnRoutes", "TestDirectRouting"}, chosen)
}
func withPolicies() bool { return chosen("TestDirectRouting") }
func withTraefik() bool  { return chosen("TestIngress_Amphora") }

func onCilium() bool {
	return slices.ContainsFunc([]string{"TestCilium_KubeProxy", "TestCilium_NoKubeProxy", "TestCilium_MigrateKubeProxy", "TestCilium_MigrateNoKubeProxy", "TestCilium_OwnIPAM"}, chosen)
}

func withReleasedDriver() bool { return chosen("TestVerify_Snapshots") && onCeph() }

func onVolumes() bool {
	return slices.ContainsFunc([]string{"TestVolumes", "TestVerify_OVN", "TestVerify_Snapshots", "TestRecovery_Deleted", "TestRecovery_ShutOff", "TestRecovery_CloudBusy"}, chosen)
}

func withTool() bool {
	return onCilium() || slices.ContainsFunc([]string{"TestVerify_L3Agent_HA", "TestVerify_L3Agent_Distributed", "TestVerify_OVN", "TestVerify_Snapshots", "TestOnLink_OVNKubelets", "TestDNS_L3Agent", "TestRecovery_Deleted", "TestMaintenance"}, chosen)
}

// chosen reports whether -run and -skip leave a test in.
func chosen(test string) bool {
	run, _, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	skip := flag.Lookup("test.skip").Value.String()
	wanted, errRun := regexp.MatchString(run, test)
	skipped, errSkip := regexp.MatchString(skip, test)
	return wanted && (skip == "" || !skipped) || errRun != nil || errSkip != nil // the tests report bad patterns
}
