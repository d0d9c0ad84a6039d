package controller_test

import (
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

func TestCreate_ZoneWithoutNodes(t *testing.T) {
	for name, tt := range map[string]struct {
		nodeZones      []string
		ignore, warned bool
	}{
		"no node is there": {nodeZones: []string{"a", "b"}, warned: true},
		"a node is there":  {nodeZones: []string{"a", "nova"}},
		"ignore-volume-az": {nodeZones: []string{"a", "b"}, ignore: true},
		"no topology":      {},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 1, func(o *simulator.Options) { o.Zones, o.VolumeZones = []string{"a", "b", "nova"}, []string{"nova", "a"} })
				p := w.start(func(o *controller.Options) { o.IgnoreVolumeZone = tt.ignore })
				var nodes []*csi.Topology
				for _, zone := range tt.nodeZones {
					nodes = append(nodes, &csi.Topology{Segments: map[string]string{block.TopologyZone: zone}})
				}
				r := createRequest("pvc-1", 1)
				r.Parameters["availability"] = "nova"
				r.AccessibilityRequirements = &csi.TopologyRequirement{Requisite: nodes, Preferred: nodes}
				must(w, p.CreateVolume, r)
				if tt.warned {
					p.wantEvent("VolumeZoneHasNoNode", `"nova"`, "ignore-volume-az")
				} else if p.hasEvent("VolumeZoneHasNoNode") {
					t.Error("got a warning for a volume that nodes can use")
				}
			})
		})
	}
}
