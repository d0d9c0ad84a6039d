package explain_test

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/volumes/block"
)

func TestNode_VolumeZoneLabel(t *testing.T) {
	outdated := want{"volume zone", "has moved to another zone", "#a-zone-label-is-outdated"}
	withZone := []storagev1.CSINodeDriver{{Name: block.DriverName, TopologyKeys: []string{block.TopologyZone}}}
	for name, tt := range map[string]struct {
		zone, volumeZone string
		drivers          []storagev1.CSINodeDriver
		want             want
	}{
		"the server has moved":               {zone: "nova", volumeZone: "old", drivers: withZone, want: outdated},
		"the plugin has failed to register":  {zone: "nova", volumeZone: "old", want: outdated},
		"the label is current":               {zone: "nova", volumeZone: "nova", drivers: withZone},
		"an operator has set the zone":       {zone: "rack-a", volumeZone: "nova", drivers: withZone},
		"an operator has set the CSI label":  {zone: "nova", volumeZone: "storage", drivers: []storagev1.CSINodeDriver{{Name: block.DriverName}}},
		"the node has no label for its zone": {zone: "nova"},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			w.changeNode(func(n *v1.Node) {
				n.Labels = map[string]string{v1.LabelTopologyZone: tt.zone, block.TopologyZone: tt.volumeZone}
			})
			registrations := w.kube.StorageV1().CSINodes()
			_ = registrations.Delete(t.Context(), "worker-0", metav1.DeleteOptions{}) // the cluster may have none
			kubetest.Create(t, registrations, &storagev1.CSINode{ObjectMeta: metav1.ObjectMeta{Name: "worker-0"}, Spec: storagev1.CSINodeSpec{Drivers: tt.drivers}})
			chain, err := w.reader().Node(t.Context(), "worker-0")
			w.check(chain, err, tt.want)
		})
	}
}
