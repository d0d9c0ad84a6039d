// Package contract_test holds every behaviour of OpenStack that this project relies on as
// a case that runs against any OpenStack: the simulator in the process, the
// simulator over HTTP, and real services when UNDERLAY_OPENSTACK names them.
package contract_test

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// realCloud is the environment variable with Keystone's v3 URL of a real
// OpenStack; OS_USERNAME, OS_PASSWORD, OS_PROJECT_NAME and OS_REGION_NAME say as whom.
const realCloud = "UNDERLAY_OPENSTACK"

// realStorage is the environment variable that is "ceph" if the real OpenStack keeps volumes and backups
// in Ceph. Its zone "posix" then has the posix backup driver.
const realStorage = "UNDERLAY_OPENSTACK_STORAGE"

// contractCase is one behaviour. Cases run side by side: they make what they need
// and remove it, and look at nothing else.
type contractCase struct {
	name string
	run  func(t *testing.T, c *cloud)
}

// services are the types of the services that a case needs beyond those of
// every OpenStack, by the first word of its name.
func (tc contractCase) services() []string {
	switch word, _, _ := strings.Cut(tc.name, "/"); word {
	case "octavia":
		return []string{"load-balancer"}
	case "barbican":
		return []string{"key-manager"}
	case "cinder", "attachments":
		return []string{"block-storage"}
	case "tls":
		return []string{"load-balancer", "key-manager"}
	}
	return nil
}

// cases of all services; each file adds its own.
func cases() []contractCase {
	return slices.Concat(
		keystoneCases, credentialCases,
		networkCases, subnetCases, portCases, pairCases, tagCases, listCases, revisionCases, shapeCases,
		routerCases, interfaceCases, groupCases, floatingCases, quotaCases,
		novaCases, serverCases,
		cinderCases, volumeCases, snapshotCases, backupCases, restoreCases, volumeGroupCases, attachmentCases, serverVolumeCases, serverStateCases,
		balancerCases, treeCases, balancerListCases, vipCases, listenerCases, poolCases, memberCases, monitorCases, tlsCases, ovnCases,
	)
}

// atOnce is how many cases run at a time: real services on a small machine answer
// more only more slowly.
const atOnce = "4"

func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", atOnce); err != nil {
		fmt.Fprintln(os.Stderr, "set test.parallel:", err)
		os.Exit(2)
	}
	os.Exit(m.Run())
}

// TestNumberOfCases holds what docs/developing/simulator-fidelity.md says.
func TestNumberOfCases(t *testing.T) {
	page, err := os.ReadFile("../../docs/developing/simulator-fidelity.md")
	if err != nil {
		t.Fatal(err)
	}
	if want := fmt.Sprintf("**%d cases**", len(cases())); !strings.Contains(string(page), want) {
		t.Errorf("the page does not say %q", want)
	}
}

func TestSimulatorInProcess(t *testing.T) {
	sim := newSimulator()
	calls := &recorder{next: sim.Transport(), calls: map[string]bool{}}
	t.Cleanup(func() { calls.wantAllRules(t) })
	runAll(t, &cloud{
		name: "simulator", http: &http.Client{Transport: calls},
		authURL: simulator.Endpoint + "/identity/v3", account: simulatorAccount(sim), backupDrivers: []backupDriver{chunkedDriver},
	}, cases())
}

func TestSimulatorWithCeph(t *testing.T) {
	sim := newSimulator()
	sim.SetCeph(true)
	runAll(t, &cloud{
		name: "simulator with Ceph", http: &http.Client{Transport: sim.Transport()},
		authURL: simulator.Endpoint + "/identity/v3", account: simulatorAccount(sim), backupDrivers: []backupDriver{cephDriver},
	}, slices.DeleteFunc(cases(), func(tc contractCase) bool { return !slices.Contains(tc.services(), "block-storage") }))
}

func TestSimulatorOverHTTP(t *testing.T) {
	sim := newSimulator()
	server := httptest.NewServer(sim)
	t.Cleanup(server.Close)
	runAll(t, &cloud{
		name: "simulator over HTTP", http: server.Client(),
		authURL: server.URL + "/identity/v3", account: simulatorAccount(sim), backupDrivers: []backupDriver{chunkedDriver},
	}, cases())
}

func TestRealOpenStack(t *testing.T) {
	skip.Large(t)
	url := os.Getenv(realCloud)
	if url == "" || skip.Meant("openstack") {
		skip.Missing(t, "openstack", "needs a real OpenStack in "+realCloud+"; `make openstack-up` starts one")
	}
	drivers := []backupDriver{chunkedDriver}
	if os.Getenv(realStorage) == "ceph" {
		drivers = []backupDriver{cephDriver, {name: chunkedDriver.name, zone: "posix"}}
	}
	runAll(t, &cloud{
		name: "real OpenStack", http: http.DefaultClient, backupDrivers: drivers, authURL: strings.TrimSuffix(url, "/"),
		account: account{
			Username: os.Getenv("OS_USERNAME"), Password: os.Getenv("OS_PASSWORD"),
			Project: os.Getenv("OS_PROJECT_NAME"), Region: os.Getenv("OS_REGION_NAME"),
		},
	}, cases())
}

func runAll(t *testing.T, c *cloud, all []contractCase) {
	c.login(t)
	t.Cleanup(func() { c.node.remove(c); c.empty(t) })
	names := map[string]bool{}
	for _, tc := range all {
		if names[tc.name] {
			t.Fatalf("two cases are named %q", tc.name)
		}
		names[tc.name] = true
		t.Run(tc.name, func(t *testing.T) {
			for _, service := range tc.services() {
				if c.catalog[service] == "" {
					skip.Missing(t, "openstack", "this OpenStack has no "+service+" service")
				}
			}
			t.Parallel()
			tc.run(t, c)
		})
	}
}
