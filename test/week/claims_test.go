package week

import (
	"fmt"
	"slices"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
)

// claim is a PVC with the parameters of its StorageClass and VolumeSnapshotClass.
type claim struct {
	name, volumeType string
	sizeGiB          int64
	incremental      bool
	source           *csi.VolumeContentSource

	// volume is nil while the PVC is pending, and serverID is "" while it is not attached.
	volume   *csi.Volume
	serverID string
	backups  []*backup
}

var readWriteOnce = &csi.VolumeCapability{
	AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{}},
	AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
}

// createClaims spreads the pods of the PVCs over the nodes.
func (c *cluster) createClaims(claims []*claim) outcome {
	var all []outcome
	for i, pvc := range claims {
		all = append(all, c.createClaim(pvc, c.nodes[i%len(c.nodes)]))
	}
	return combine(all)
}

// createClaim provisions a PVC with WaitForFirstConsumer, and attaches it to the selected node.
func (c *cluster) createClaim(pvc *claim, selected node) outcome {
	topology := lists.Map(c.model.Options.Zones, func(zone string) *csi.Topology {
		return &csi.Topology{Segments: map[string]string{block.TopologyZone: zone}}
	})
	first := slices.Index(c.model.Options.Zones, selected.zone)
	parameters := map[string]string{"csi.storage.k8s.io/pvc/namespace": namespace, "csi.storage.k8s.io/pvc/name": pvc.name}
	if pvc.volumeType != "" {
		parameters["type"] = pvc.volumeType
	}
	response, created := retry(c.t, c.driver.CreateVolume, &csi.CreateVolumeRequest{
		Name: "pvc-" + pvc.name, Parameters: parameters, VolumeContentSource: pvc.source,
		CapacityRange: &csi.CapacityRange{RequiredBytes: pvc.sizeGiB << 30}, VolumeCapabilities: []*csi.VolumeCapability{readWriteOnce},
		AccessibilityRequirements: &csi.TopologyRequirement{Requisite: topology, Preferred: slices.Concat(topology[first:], topology[:first])},
	})
	if pvc.volume = response.GetVolume(); pvc.volume == nil {
		return created
	}
	return combine([]outcome{created, c.attach(pvc, selected)})
}

func (c *cluster) attach(pvc *claim, to node) outcome {
	matches := func(t *csi.Topology) bool { return t.GetSegments()[block.TopologyZone] == to.zone }
	if topology := pvc.volume.GetAccessibleTopology(); len(topology) > 0 && !slices.ContainsFunc(topology, matches) {
		return outcome{"FAILED: node affinity conflict", never}
	}
	pvc.serverID = to.ID
	_, result := retry(c.t, c.driver.ControllerPublishVolume, &csi.ControllerPublishVolumeRequest{
		VolumeId: pvc.volume.GetVolumeId(), NodeId: to.ID, VolumeCapability: readWriteOnce, VolumeContext: pvc.volume.GetVolumeContext(),
	})
	return result
}

func (c *cluster) detach(pvc *claim) outcome {
	_, result := retry(c.t, c.driver.ControllerUnpublishVolume, &csi.ControllerUnpublishVolumeRequest{VolumeId: pvc.volume.GetVolumeId(), NodeId: pvc.serverID})
	pvc.serverID = ""
	return result
}

// deleteClaim returns the outcomes of its RPCs, of which a pending PVC has none.
func (c *cluster) deleteClaim(pvc *claim) (all []outcome) {
	if pvc.serverID != "" {
		all = append(all, c.detach(pvc))
	}
	if pvc.volume != nil {
		_, deleted := retry(c.t, c.driver.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: pvc.volume.GetVolumeId()})
		all = append(all, deleted)
	}
	return all
}

// runJobs creates and deletes a PVC every five minutes. A call that is refused with 401 throughout would raise the alert
// UnderlayCredentialsRefused.
func (c *cluster) runJobs(count int) outcome {
	var all []outcome
	for i := range count {
		pvc := &claim{name: fmt.Sprint("job-", i), sizeGiB: 1}
		all = append(all, c.createClaim(pvc, c.nodes[i%len(c.nodes)]))
		time.Sleep(5 * time.Minute)
		all = append(all, c.deleteClaim(pvc)...)
	}
	return combine(all)
}

// drainOldestNode moves its volumes to the newest node.
func (c *cluster) drainOldestNode(claims []*claim) outcome {
	var all []outcome
	for _, pvc := range claims {
		if pvc.serverID == c.nodes[0].ID {
			all = append(all, c.detach(pvc), c.attach(pvc, c.nodes[len(c.nodes)-1]))
		}
	}
	return combine(all)
}

func (c *cluster) deleteStorage(claims []*claim) outcome {
	all := c.deleteBackups(claims, func(*backup) bool { return true })
	for _, pvc := range claims {
		all = append(all, c.deleteClaim(pvc)...)
	}
	return combine(all)
}
