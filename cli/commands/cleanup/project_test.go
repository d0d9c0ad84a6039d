package cleanup

import (
	"net/http"
	"testing"
	"testing/synctest"

	"underlay/cli/leftovers"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

func readSimulatedProject(t *testing.T, c *simulator.Cloud) (leftovers.Project, error) {
	t.Helper()
	return ReadProject(t.Context(), snapshotOf(cloudtest.Client(t, c, openstack.New, openstack.Options{})))
}

func TestReadProject_FailsIfIncomplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, path := range []string{"/v2/lbaas/loadbalancers", "/v2/lbaas/listeners", "/v2/lbaas/pools", "/v2.0/floatingips", "/v2.0/security-groups", "/v2.0/ports"} {
			c := simulator.New(simulator.Options{})
			c.AddFault(simulator.Fault{Match: "GET " + path, Status: http.StatusForbidden})
			if _, err := readSimulatedProject(t, c); err == nil {
				t.Errorf("%s is unreadable: got no error", path)
			}
		}
	})
}

func TestReadProject_MissingAPIs(t *testing.T) {
	c := simulator.New(simulator.Options{})
	c.SetInCatalog("load-balancer", false)
	c.SetExtension("security-group", false)
	c.SetExtension("router", false)
	c.AddPort(simulator.PortSpec{NetworkID: c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}}).ID})
	project, err := readSimulatedProject(t, c)
	if err != nil || len(project.Ports) != 1 {
		t.Errorf("got %+v (%v), want a project with one port", project, err)
	}
}
