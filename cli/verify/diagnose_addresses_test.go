package verify

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"underlay/internal/neutron"
	"underlay/internal/text"
)

// The nodes have no pod CIDRs, and the pods of those in noPair neither send nor receive.
func TestDiagnose_OwnIPAMWithoutPair(t *testing.T) {
	const command = "openstack port set --allowed-address ip-address=10.0.0.0/8 port-n1"
	for name, tt := range map[string]struct {
		noPair      []int
		pairsOnly   bool
		blamesPorts string
	}{
		"one node":                       {noPair: []int{1}, pairsOnly: true, blamesPorts: "n1"},
		"all nodes":                      {noPair: []int{0, 1, 2}, pairsOnly: true, blamesPorts: "n0 n1 n2"},
		"the others have a pair by hand": {noPair: []int{1}, blamesPorts: "n1"},
		"no route settings":              {noPair: []int{0, 1, 2}, blamesPorts: "n0 n1 n2"},
	} {
		t.Run(name, func(t *testing.T) {
			o, f := (&network{noPair: tt.noPair, noRoute: tt.noPair}).observe(3), rightFacts(3)
			f.routesOff, f.routers = tt.pairsOnly, nil
			for i, n := range o.nodes {
				n.Spec.PodCIDR, f.ports[nodeAddress(i)].AddressPairs = "", []neutron.AddressPair{{IPAddress: clusterCIDR.String()}}
				if slices.Contains(tt.noPair, i) {
					f.ports[nodeAddress(i)].AddressPairs = nil
				}
			}
			found := diagnose(o, f)
			at := slices.IndexFunc(found, func(f Finding) bool { return slices.Contains(f.Fix, text.Command(command)) })
			if at < 0 || len(found) > 1 || strings.Join(found[at].Nodes, " ") != tt.blamesPorts {
				t.Errorf("got %+v, want the ports of %q", found, tt.blamesPorts)
			}
		})
	}
}

// Underlay has no route settings, and no port has an address pair. n0, n1 and n2 are on one subnet, n3 and n4 on another.
func TestDiagnose_NoPortHasPair(t *testing.T) {
	withinSubnets := network{cut: [][2]int{{0, 1}, {0, 2}, {1, 2}, {3, 4}}}
	for name, tt := range map[string]struct {
		network    network
		inPodCIDRs bool
		want, says string
	}{
		"a tunnel only between subnets": {withinSubnets, false, "pod to pod: VisibleInAPI n0 n1 n2 n3 n4", "ip-address=10.0.0.0/8 port-n1"},
		"pods in their pod CIDRs":       {withinSubnets, true, "pod to pod: VisibleInAPI n0 n1 n2 n3 n4", "ip-address=10.0.1.0/24 port-n1"},
		"an overlay with one bad node":  {network{noRoute: []int{1}}, false, "pod to pod: DroppedOnTheWay n1", "network plugin"},
		"an overlay with one bad link":  {network{cut: [][2]int{{0, 1}}}, true, "pod to pod: DroppedOnTheWay n1", "hypervisors"},
	} {
		t.Run(name, func(t *testing.T) {
			o, f := tt.network.observe(5), rightFacts(5)
			f.routers = nil
			for i, n := range o.nodes {
				n.Status.Conditions = n.Status.Conditions[:1]
				if !tt.inPodCIDRs {
					n.Spec.PodCIDR = ""
				}
				port := f.ports[nodeAddress(i)]
				port.AddressPairs, port.FixedIPs[0].SubnetID = nil, fmt.Sprint("subnet-", i/3)
			}
			if found := diagnose(o, f); summary(found) != tt.want || !strings.Contains(fmt.Sprint(found), tt.says) {
				t.Errorf("got %+v, want %q with %q", found, tt.want, tt.says)
			}
		})
	}
}
