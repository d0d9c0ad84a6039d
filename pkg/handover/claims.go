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

	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// newVolume returns the PersistentVolume of a volume in the new cluster, reserved for its claim. claim is the one that
// the new cluster has, or nil.
func (p *planner) newVolume(d *disk, claim *v1.PersistentVolumeClaim, m *Move) *v1.PersistentVolume {
	class := p.className(d, claim, m)
	pv := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{
		Name: d.holder, Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": block.DriverName}, // or nobody would delete it
	}}
	if d.oldVolume != nil {
		pv.Labels, pv.Spec = d.oldVolume.Labels, specOfOld(d.oldVolume)
	} else {
		pv.Spec = p.specOfMetadata(d, p.New.Classes[class], claim, m)
	}
	spec := &pv.Spec
	if c := p.New.Classes[class]; c != nil && ptr.Deref(c.ReclaimPolicy, "") == v1.PersistentVolumeReclaimRetain {
		spec.PersistentVolumeReclaimPolicy = v1.PersistentVolumeReclaimRetain
	}
	spec.StorageClassName, spec.VolumeAttributesClassName = class, nil
	if claim != nil {
		spec.VolumeAttributesClassName = claim.Spec.VolumeAttributesClassName
	}
	spec.Capacity = v1.ResourceList{v1.ResourceStorage: *resource.NewQuantity(d.SizeGiB<<30, resource.BinarySI)}
	spec.ClaimRef = &v1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: d.claim.Namespace, Name: d.claim.Name}
	if spec.CSI.VolumeAttributes == nil {
		spec.CSI.VolumeAttributes = map[string]string{}
	}
	// The old cluster may have extended the volume, and not yet its filesystem.
	spec.CSI.VolumeAttributes[block.ContextResize], spec.CSI.VolumeAttributes[block.MetadataHolder] = "true", d.holder

	if class != "" && p.New.Classes[class] == nil {
		m.note("this cluster has no StorageClass %s, without which the PVC cannot grow", class)
	}
	switch {
	case p.hasNodeFor(pv):
	case zoneOf(spec) != "" && !p.hasNodeIn(zoneOf(spec)):
		m.note("no node of this cluster is in zone %s, so its pod cannot start yet", zoneOf(spec))
	default:
		m.note("no node of this cluster has the labels that its node affinity requires, so its pod cannot start yet")
	}
	return pv
}

func (p *planner) hasNodeFor(pv *v1.PersistentVolume) bool {
	for _, node := range p.New.Nodes {
		if volume.CheckNodeAffinity(pv, node.Labels) == nil {
			return true
		}
	}
	return pv.Spec.NodeAffinity == nil
}

func specOfOld(old *v1.PersistentVolume) v1.PersistentVolumeSpec {
	spec := *old.Spec.DeepCopy()
	if isUnbound(old) {
		spec.PersistentVolumeReclaimPolicy = cmp.Or(v1.PersistentVolumeReclaimPolicy(old.Annotations[formerPolicyKey]), v1.PersistentVolumeReclaimRetain)
	}
	if in := spec.Cinder; in != nil { // of the former in-tree driver
		spec.Cinder, spec.CSI = nil, &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: in.VolumeID, FSType: in.FSType, ReadOnly: in.ReadOnly}
		if spec.NodeAffinity != nil && spec.NodeAffinity.Required != nil {
			for i := range spec.NodeAffinity.Required.NodeSelectorTerms {
				useDriverZone(&spec.NodeAffinity.Required.NodeSelectorTerms[i])
			}
		}
	}
	return spec
}

// useDriverZone replaces the labels of the in-tree driver, which new nodes may lack, as Kubernetes does when it serves such
// a volume by CSI.
func useDriverZone(term *v1.NodeSelectorTerm) {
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

// specOfMetadata rebuilds a PersistentVolume from what Cinder knows. What that does not say comes from the claim and
// the class of the new cluster, both of which may be nil.
func (p *planner) specOfMetadata(d *disk, class *storagev1.StorageClass, claim *v1.PersistentVolumeClaim, m *Move) v1.PersistentVolumeSpec {
	source := &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: d.ID}
	spec := v1.PersistentVolumeSpec{
		PersistentVolumeSource: v1.PersistentVolumeSource{CSI: source}, PersistentVolumeReclaimPolicy: v1.PersistentVolumeReclaimRetain,
		VolumeMode: new(v1.PersistentVolumeFilesystem), AccessModes: []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce},
	}
	m.note("the old reclaim policy is unknown, so it gets Retain")
	if class != nil {
		spec.MountOptions = class.MountOptions
	}
	switch modes, kind := d.Metadata[block.MetadataAccessModes], d.Metadata[block.MetadataFilesystem]; {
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
	// A volume with an origin is never formatted. On an encrypted one raw data cannot be told from unwritten blocks.
	if d.SourceVolumeID+d.SourceSnapshotID+d.SourceBackupID != "" || d.Encrypted && !respectsHandovers(d.Volume) {
		source.VolumeAttributes = map[string]string{block.ContextOrigin: block.OriginVolume}
	}
	if zone := block.ZoneLabel(d.AvailabilityZone); p.hasNodeIn(zone) {
		spec.NodeAffinity = &v1.VolumeNodeAffinity{Required: &v1.NodeSelector{NodeSelectorTerms: []v1.NodeSelectorTerm{{
			MatchExpressions: []v1.NodeSelectorRequirement{{Key: block.TopologyZone, Operator: v1.NodeSelectorOpIn, Values: []string{zone}}},
		}}}}
	} else { // the driver may run without topology, or with zones that are not Cinder's
		m.note("no node of this cluster is in Cinder's zone %s, so its pod may start on any", text.Short(d.AvailabilityZone))
	}
	return spec
}

func (p *planner) hasNodeIn(zone string) bool {
	for _, node := range p.New.Nodes {
		if zone != "" && node.Labels[block.TopologyZone] == zone {
			return true
		}
	}
	return false
}

// zoneOf returns the zone to which a PersistentVolume is bound, or "" unless that is exactly one.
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

// className returns the class of the claim that exists, else the requested one, else that in the old cluster, else the
// one of this cluster that is closest to the volume.
func (p *planner) className(d *disk, claim *v1.PersistentVolumeClaim, m *Move) string {
	switch {
	case claim != nil:
		return ptr.Deref(claim.Spec.StorageClassName, "")
	case p.StorageClass != "":
		return p.StorageClass
	case d.oldVolume != nil:
		return d.oldVolume.Spec.StorageClassName
	}
	best, bestRank := "", 0
	for _, name := range slices.Sorted(maps.Keys(p.New.Classes)) {
		if rank := fit(p.New.Classes[name], d.Volume); rank > bestRank {
			best, bestRank = name, rank
		}
	}
	guess := "class " + best
	if best == "" {
		guess = "having no class"
	}
	m.note("%s is a guess, and a PVC cannot change its class. If its manifest names another, add --storage-class", guess)
	return best
}

// fit is 0 for a class that cannot have created a volume, and higher the likelier that is.
func fit(class *storagev1.StorageClass, v block.Volume) int {
	rank := 1
	switch volumeType := class.Parameters["type"]; {
	case class.Provisioner != block.DriverName, volumeType != "" && volumeType != v.Type:
		return 0
	case volumeType != "":
		rank += 4
	}
	if cmp.Or(class.Parameters["csi.storage.k8s.io/fstype"], "ext4") == v.Metadata[block.MetadataFilesystem] {
		rank += 2
	}
	if class.Annotations["storageclass.kubernetes.io/is-default-class"] == "true" {
		rank++
	}
	return rank
}

// newClaim returns the claim for a PersistentVolume. It has the labels and annotations of the old one, by which tools
// such as Helm know it as theirs, and its request, so that its manifest can be applied again.
func newClaim(d *disk, pv *v1.PersistentVolume) *v1.PersistentVolumeClaim {
	claim := &v1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: d.claim.Namespace, Name: d.claim.Name},
		Spec: v1.PersistentVolumeClaimSpec{
			VolumeName: pv.Name, StorageClassName: &pv.Spec.StorageClassName, VolumeMode: pv.Spec.VolumeMode, AccessModes: pv.Spec.AccessModes,
			Resources: v1.VolumeResourceRequirements{Requests: pv.Spec.Capacity},
		},
	}
	if old := d.oldClaim; old != nil {
		claim.Labels, claim.Annotations, claim.Spec.AccessModes = old.Labels, maps.Clone(old.Annotations), old.Spec.AccessModes
		maps.DeleteFunc(claim.Annotations, func(key, _ string) bool {
			domain, _, _ := strings.Cut(key, "/")
			return strings.HasSuffix(domain, ".kubernetes.io") && domain != "kubectl.kubernetes.io" // the state of its binding
		})
		if old.Spec.Resources.Requests.Storage().Cmp(*pv.Spec.Capacity.Storage()) <= 0 {
			claim.Spec.Resources = old.Spec.Resources
		}
	}
	return claim
}
