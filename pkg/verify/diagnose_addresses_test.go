package verify

import (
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
		"one node":                        {noPair: []int{1}, pairsOnly: true, blamesPorts: "n1"},
		"all nodes":                       {noPair: []int{0, 1, 2}, pairsOnly: true, blamesPorts: "n0 n1 n2"},
		"the others have a pair by hand":  {noPair: []int{1}, blamesPorts: "n1"},
		"no sign that the tunnel is gone": {noPair: []int{0, 1, 2}},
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
			if tt.blamesPorts == "" && at >= 0 || tt.blamesPorts != "" && (at < 0 || len(found) > 1 || strings.Join(found[at].Nodes, " ") != tt.blamesPorts) {
				t.Errorf("got %+v, want the ports of %q", found, tt.blamesPorts)
			}
		})
	}
}
