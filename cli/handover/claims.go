package handover

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/storage/volume"
	"k8s.io/utils/ptr"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// buildPV returns the PersistentVolume to create in the new cluster, reserved for the volume's PVC. claim is the PVC of
// that name if the new cluster already has one, or nil.
func (p *planner) buildPV(vol *volumeState, claim *v1.PersistentVolumeClaim, m *Move) *v1.PersistentVolume {
	class := p.chooseStorageClass(vol, claim, m)
	pv := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{
		Name: vol.newPVName, Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": block.DriverName}, // without this annotation, the provisioner never deletes the volume
	}}
	if vol.oldPV != nil {
		pv.Labels, pv.Spec = vol.oldPV.Labels, specFromOldPV(vol.oldPV)
	} else {
		pv.Spec = p.specFromMetadata(vol, p.New.Classes[class], claim, m)
	}
	spec := &pv.Spec
	if c := p.New.Classes[class]; c != nil && ptr.Deref(c.ReclaimPolicy, "") == v1.PersistentVolumeReclaimRetain {
		spec.PersistentVolumeReclaimPolicy = v1.PersistentVolumeReclaimRetain
	}
	spec.StorageClassName, spec.VolumeAttributesClassName = class, nil
	if claim != nil {
		spec.VolumeAttributesClassName = claim.Spec.VolumeAttributesClassName
	}
	spec.Capacity = v1.ResourceList{v1.ResourceStorage: *resource.NewQuantity(vol.SizeGiB<<30, resource.BinarySI)}
	spec.ClaimRef = &v1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: vol.claim.Namespace, Name: vol.claim.Name}
	if spec.CSI.VolumeAttributes == nil {
		spec.CSI.VolumeAttributes = map[string]string{}
	}
	// Request a resize, because the old cluster may have extended the volume but not yet its filesystem.
	spec.CSI.VolumeAttributes[block.ContextResize], spec.CSI.VolumeAttributes[block.MetadataHandedOverTo] = "true", vol.newPVName

	if class != "" && p.New.Classes[class] == nil {
		m.note("this cluster has no StorageClass %s, without which the PVC cannot grow", class)
	}
	switch {
	case p.hasNodeMatchingAffinity(pv):
	case zoneOf(spec) != "" && !p.hasNodeInZone(zoneOf(spec)):
		m.note("no node of this cluster is in zone %s, so its pod cannot start yet", zoneOf(spec))
	default:
		m.note("no node of this cluster has the labels that its node affinity requires, so its pod cannot start yet")
	}
	return pv
}

func (p *planner) hasNodeMatchingAffinity(pv *v1.PersistentVolume) bool {
	for _, node := range p.New.Nodes {
		if volume.CheckNodeAffinity(pv, node.Labels) == nil {
			return true
		}
	}
	return pv.Spec.NodeAffinity == nil
}

// specFromOldPV returns a copy of the old PersistentVolume's spec, with the reclaim policy that it had before the
// handover. A volume of the in-tree driver becomes a CSI volume.
func specFromOldPV(old *v1.PersistentVolume) v1.PersistentVolumeSpec {
	spec := *old.Spec.DeepCopy()
	if isHandedOverPV(old) {
		spec.PersistentVolumeReclaimPolicy = cmp.Or(v1.PersistentVolumeReclaimPolicy(old.Annotations[formerPolicyAnnotation]), v1.PersistentVolumeReclaimRetain)
	}
	if inTree := spec.Cinder; inTree != nil { // a volume of the former in-tree driver
		spec.Cinder, spec.CSI = nil, &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: inTree.VolumeID, FSType: inTree.FSType, ReadOnly: inTree.ReadOnly}
		if spec.NodeAffinity != nil && spec.NodeAffinity.Required != nil {
			for i := range spec.NodeAffinity.Required.NodeSelectorTerms {
				translateInTreeZone(&spec.NodeAffinity.Required.NodeSelectorTerms[i])
			}
		}
	}
	return spec
}

// translateInTreeZone replaces the in-tree driver's zone and region labels in a node affinity with the CSI driver's
// zone label, because new nodes may lack the old labels. Kubernetes does the same when it serves an in-tree volume
// through CSI.
func translateInTreeZone(term *v1.NodeSelectorTerm) {
	zoned := false
	for i, e := range term.MatchExpressions {
		if e.Key == v1.LabelFailureDomainBetaZone || e.Key == v1.LabelTopologyZone {
			term.MatchExpressions[i].Key, zoned = block.TopologyZone, true
		}
	}
	term.MatchExpressions = slices.DeleteFunc(term.MatchExpressions, func(e v1.NodeSelectorRequirement) bool {
		return zoned && (e.Key == v1.LabelFailureDomainBetaRegion || e.Key == v1.LabelTopologyRegion)
	})
}

// specFromMetadata builds the spec of a PersistentVolume from the Cinder volume, for when there is no old
// PersistentVolume to copy. Settings that Cinder does not record are taken from class and claim, which are the
// StorageClass and the PVC in the new cluster. Either may be nil.
func (p *planner) specFromMetadata(vol *volumeState, class *storagev1.StorageClass, claim *v1.PersistentVolumeClaim, m *Move) v1.PersistentVolumeSpec {
	source := &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: vol.ID}
	spec := v1.PersistentVolumeSpec{
		PersistentVolumeSource: v1.PersistentVolumeSource{CSI: source}, PersistentVolumeReclaimPolicy: v1.PersistentVolumeReclaimRetain,
		VolumeMode: new(v1.PersistentVolumeFilesystem), AccessModes: []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce},
	}
	m.note("the old reclaim policy is unknown, so it gets Retain")
	if class != nil {
		spec.MountOptions = class.MountOptions
	}
	switch modes, kind := vol.Metadata[block.MetadataAccessModes], vol.Metadata[block.MetadataFilesystem]; {
	case modes != "":
		spec.AccessModes = nil
		for mode := range strings.SplitSeq(modes, ",") {
			spec.AccessModes = append(spec.AccessModes, v1.PersistentVolumeAccessMode(mode))
		}
		if source.FSType = kind; kind == block.RawBlock {
			source.FSType, spec.VolumeMode = "", new(v1.PersistentVolumeBlock)
		}
	case claim != nil:
		spec.AccessModes, spec.VolumeMode = claim.Spec.AccessModes, cmp.Or(claim.Spec.VolumeMode, spec.VolumeMode)
	default:
		m.note("Cinder does not say how it was used: ReadWriteOnce and volumeMode Filesystem are a guess. For anything else, create its PVC first")
	}
	// Set block.ContextOrigin if the volume was created from other data, because the node plugin never formats a volume
	// that has this attribute. Also set it for an encrypted volume that another driver created, because raw data on such
	// a volume cannot be distinguished from blocks that were never written.
	hasSource := vol.SourceVolumeID+vol.SourceSnapshotID+vol.SourceBackupID != ""
	if hasSource || vol.Encrypted && !createdByHandoverAwareDriver(vol.Volume) {
		source.VolumeAttributes = map[string]string{block.ContextOrigin: block.OriginVolume}
	}
	if zone := cloud.VolumeZoneValue(vol.AvailabilityZone); p.hasNodeInZone(zone) {
		spec.NodeAffinity = &v1.VolumeNodeAffinity{Required: &v1.NodeSelector{NodeSelectorTerms: []v1.NodeSelectorTerm{{
			MatchExpressions: []v1.NodeSelectorRequirement{{Key: block.TopologyZone, Operator: v1.NodeSelectorOpIn, Values: []string{zone}}},
		}}}}
	} else { // the driver may run without topology, or with zones that are not Cinder's
		m.note("no node of this cluster is in Cinder's zone %s, so its pod may start on any", text.Short(vol.AvailabilityZone))
	}
	return spec
}

func (p *planner) hasNodeInZone(zone string) bool {
	for _, node := range p.New.Nodes {
		if zone != "" && node.Labels[block.TopologyZone] == zone {
			return true
		}
	}
	return false
}

// zoneOf returns the zone that a PersistentVolume's node affinity requires, or "" if it does not name exactly one zone.
func zoneOf(spec *v1.PersistentVolumeSpec) string {
	if spec.NodeAffinity == nil || spec.NodeAffinity.Required == nil || len(spec.NodeAffinity.Required.NodeSelectorTerms) != 1 {
		return ""
	}
	for _, e := range spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions {
		if e.Key == block.TopologyZone && len(e.Values) == 1 {
			return e.Values[0]
		}
	}
	return ""
}

// chooseStorageClass returns the StorageClass for the new PersistentVolume. If the new cluster already has the PVC, it
// returns that PVC's class. Otherwise it prefers the class in the request, and then the class of the old
// PersistentVolume. As a last resort, it guesses the class with the highest storageClassScore.
func (p *planner) chooseStorageClass(vol *volumeState, claim *v1.PersistentVolumeClaim, m *Move) string {
	switch {
	case claim != nil:
		return ptr.Deref(claim.Spec.StorageClassName, "")
	case p.StorageClass != "":
		return p.StorageClass
	case vol.oldPV != nil:
		return vol.oldPV.Spec.StorageClassName
	}
	best, bestScore := "", 0
	for _, name := range slices.Sorted(maps.Keys(p.New.Classes)) {
		if score := storageClassScore(p.New.Classes[name], vol.Volume); score > bestScore {
			best, bestScore = name, score
		}
	}
	guess := "class " + best
	if best == "" {
		guess = "having no class"
	}
	m.note("%s is a guess, and a PVC cannot change its class. If its manifest names another, add --storage-class", guess)
	return best
}

// storageClassScore rates how likely it is that a StorageClass like this one created the volume. A higher score is more
// likely, and 0 means that the class cannot have created it.
func storageClassScore(class *storagev1.StorageClass, v block.Volume) int {
	score := 1
	switch volumeType := class.Parameters["type"]; {
	case class.Provisioner != block.DriverName, volumeType != "" && volumeType != v.Type:
		return 0
	case volumeType != "":
		score += 4
	}
	if cmp.Or(class.Parameters["csi.storage.k8s.io/fstype"], "ext4") == v.Metadata[block.MetadataFilesystem] {
		score += 2
	}
	if class.Annotations["storageclass.kubernetes.io/is-default-class"] == "true" {
		score++
	}
	return score
}

// buildClaim returns the PVC to create for a PersistentVolume. It copies the old PVC's labels and annotations, so that
// tools such as Helm recognize the PVC as theirs. It also copies the storage request, so that the old PVC's manifest
// can be applied again.
func buildClaim(vol *volumeState, pv *v1.PersistentVolume) *v1.PersistentVolumeClaim {
	claim := &v1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: vol.claim.Namespace, Name: vol.claim.Name},
		Spec: v1.PersistentVolumeClaimSpec{
			VolumeName: pv.Name, StorageClassName: &pv.Spec.StorageClassName, VolumeMode: pv.Spec.VolumeMode, AccessModes: pv.Spec.AccessModes,
			Resources: v1.VolumeResourceRequirements{Requests: pv.Spec.Capacity},
		},
	}
	if old := vol.oldClaim; old != nil {
		claim.Labels, claim.Annotations, claim.Spec.AccessModes = old.Labels, maps.Clone(old.Annotations), old.Spec.AccessModes
		maps.DeleteFunc(claim.Annotations, func(key, _ string) bool {
			domain, _, _ := strings.Cut(key, "/")
			return strings.HasSuffix(domain, ".kubernetes.io") && domain != "kubectl.kubernetes.io" // these annotations describe the old binding
		})
		if old.Spec.Resources.Requests.Storage().Cmp(*pv.Spec.Capacity.Storage()) <= 0 {
			claim.Spec.Resources = old.Spec.Resources
		}
	}
	return claim
}
