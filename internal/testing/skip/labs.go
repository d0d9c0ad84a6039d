package skip

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// LabsVariable says which labs run: all, or demo for those on the Kubernetes of the demo. The Makefile sets it.
// Without it, all run if -run chooses tests or the shell has read openstack.env, and otherwise none.
const LabsVariable = "UNDERLAY_LABS"

// LabsRun reports whether tests may build programs, and use root and the programs of this machine.
func LabsRun() bool {
	if labs := os.Getenv(LabsVariable); labs != "" {
		return labs == "all"
	}
	run := flag.Lookup("test.run")
	chosen := run != nil && strings.Trim(run.Value.String(), "^$.*") != "" // a pattern for all tests or none chooses no lab
	return chosen || os.Getenv("UNDERLAY_OPENSTACK") != ""
}

// Lab skips a test unless LabsRun, and names the make target that runs it.
func Lab(t testing.TB) {
	t.Helper()
	if !LabsRun() {
		t.Skipf("a lab: run make %s", targetOf(packageFolder))
	}
}

// DemoLab is Lab for a test that needs only the programs of the demo, and so is a part of make test.
func DemoLab(t testing.TB) {
	t.Helper()
	if !LabsRun() && os.Getenv(LabsVariable) != "demo" {
		t.Skip("a lab: run make test")
	}
}

// packageFolder is where go test starts the tests of a package.
var packageFolder, _ = os.Getwd()

// targets are the make targets of the labs in and below a folder.
var targets = map[string]string{
	"test/alerts":                   "test-install",
	"test/conformance/kubernetes":   "test-storage test-services",
	"test/conformance/sanity":       "test-sanity",
	"test/contract":                 "test-on-ovn test-on-ceph",
	"test/contract/openstackclient": "test-simulator",
	"test/e2e":                      "test-e2e",
	"test/e2e/guides":               "test-guides",
	"test/e2e/livepage":             "test-simulator",
	"test/guests":                   "test-guests",
	"test/install":                  "test-install",
	"test/install/release":          "test-install test-release",
	"test/internal/cmd/nodesctl":    "test-nodes",
	"test/internal/helm":            "test-install",
	"test/nodeconfig":               "test-node-config",
	"test/nodes":                    "test-on-ovn test-l3agent test-verify test-dns test-cilium test-ingress test-onlink test-release",
	"test/oidc":                     "test-oidc",
	"test/openstack/l3agent":        "test-l3agent",
	"test/openstack/onlink":         "test-onlink",
	"test/openstack/ovn":            "test-ovn test-amphora test-handover",
	"test/openstack/scenario":       "test-openstack test-on-ceph",
	"test/servers":                  "test-servers",
}

func targetOf(folder string) string {
	for _, path := range []string{folder, filepath.Dir(folder)} {
		for lab, target := range targets {
			if strings.HasSuffix(path, "/"+lab) {
				return target
			}
		}
	}
	return "test-unit"
}
