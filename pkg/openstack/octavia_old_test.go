package openstack_test

import (
	"errors"
	"strings"
	"testing"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

func TestOctavia_SecondFamilyRefusalExplained(t *testing.T) {
	w := newBalancerCloud(t, simulator.Options{OctaviaVersion: "2.26"})
	dual := w.plain("web")
	dual["additional_vips"] = []simulator.Attributes{{"subnet_id": w.Nodes.SubnetIDs[1]}}
	_, err := w.client.CreateListener(t.Context(), w.AddLoadBalancer(dual).ID, "", tree.Listener{
		Protocol: tree.TCP, Port: 80, Settings: tree.ListenerSettings{AllowedCIDRs: []string{"10.0.0.0/8", "2001:db8::/32"}},
	})
	if !errors.Is(err, cloud.ErrInvalid) || !strings.Contains(err.Error(), "one Service for each family") {
		t.Errorf("got %v", err)
	}
}
