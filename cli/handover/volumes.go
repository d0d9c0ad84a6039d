package handover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// These are keys in the metadata of a Cinder volume. A handover records the old cluster's name and ID under
// metadataFromName and metadataFromID. The CSI external-provisioner writes the namespace and the name of the volume's
// PVC under metadataNamespace and metadataClaim.
const (
	metadataFromName  = block.DriverName + "/handed-over-from"
	metadataFromID    = block.DriverName + "/handed-over-from-id"
	metadataNamespace = "csi.storage.k8s.io/pvc/namespace"
	metadataClaim     = "csi.storage.k8s.io/pvc/name"
)

// These annotations record the claim and the reclaim policy that a PersistentVolume of the old cluster had before
// unbindOldPV changed them.
const (
	formerClaimAnnotation  = "underlay/former-claim"
	formerPolicyAnnotation = "underlay/former-reclaim-policy"
)

// volumeState is a Cinder volume together with the Kubernetes objects that refer to it in both clusters.
type volumeState struct {
	block.Volume
	// claim names the volume's PVC. The name comes from the old PersistentVolume, or else from the volume's metadata.
	claim Object
	// oldPV and oldClaim are the volume's PersistentVolume and PVC in the old cluster. Each is nil if that cluster is
	// unreachable or has no such object.
	oldPV    *v1.PersistentVolume
	oldClaim *v1.PersistentVolumeClaim
	// newPVName is the name that the handover gives to the volume's PersistentVolume in the new cluster. The volume has
	// moved once Volume.Holder returns this name.
	newPVName string
	// newPV is a PersistentVolume of the new cluster that already refers to the volume, whatever its name, or nil.
	newPV *v1.PersistentVolume
	// claimedInOld is true if oldPV is bound to a PVC, or was until a handover unbound it.
	claimedInOld bool
}

// describeUnclaimedPV describes, for a message, the state of an old PersistentVolume that has no PVC.
func (vol *volumeState) describeUnclaimedPV() string {
	if ref := vol.oldPV.Spec.ClaimRef; ref != nil && ref.UID != "" {
		return "Released by " + vol.claim.String()
	}
	return "Available"
}

// pvsByVolumeID indexes the Cinder PersistentVolumes by the ID of their volume. If several refer to one volume, the one
// with the highest pvPriority is chosen.
func pvsByVolumeID(all map[string]*v1.PersistentVolume) map[string]*v1.PersistentVolume {
	byID := map[string]*v1.PersistentVolume{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if id := volumeID(all[name]); id != "" && (byID[id] == nil || pvPriority(all[name]) > pvPriority(byID[id])) {
			byID[id] = all[name]
		}
	}
	return byID
}

// pvPriority ranks PersistentVolumes that refer to the same volume. One that has a PVC ranks highest, and one that a
// handover has unbound ranks lowest.
func pvPriority(pv *v1.PersistentVolume) int {
	switch {
	case isHandedOverPV(pv):
		return 0
	case pv.Spec.ClaimRef == nil || pv.Status.Phase == v1.VolumeReleased:
		return 1
	}
	return 2
}

// volumeID returns the ID of a PersistentVolume's Cinder volume, or "" if it uses other storage.
func volumeID(pv *v1.PersistentVolume) string {
	switch {
	case pv.Spec.CSI != nil && pv.Spec.CSI.Driver == block.DriverName:
		return pv.Spec.CSI.VolumeHandle
	case pv.Spec.Cinder != nil:
		return pv.Spec.Cinder.VolumeID
	}
	return ""
}

// newPVNameFor returns the name that a handover gives to the PersistentVolume of this volume in the new cluster.
func (p *planner) newPVNameFor(id string) string {
	return "pv-" + id + "-" + p.New.UID[:min(len(p.New.UID), 8)]
}

// isHandedOverPV reports whether a handover has unbound the PersistentVolume from its PVC (see unbindOldPV).
func isHandedOverPV(pv *v1.PersistentVolume) bool {
	ref := pv.Spec.ClaimRef
	return ref != nil && pv.Annotations[handedOverAnnotation] != "" && ref.Name == placeholderClaimPrefix+pv.Annotations[handedOverAnnotation]
}

// planVolumeMoves returns one Move for each selected volume.
func (p *planner) planVolumeMoves() (moves []Move) {
	selected := p.selectedVolumes()
	for _, vol := range selected {
		m := Move{To: []Object{vol.claim}, ID: vol.ID, What: fmt.Sprintf("volume %s, %d GiB", vol.ID, vol.SizeGiB)}
		if !vol.claim.valid() {
			m.To[0] = Object{Kind: Volume, Name: vol.ID}
		}
		if vol.HandedOverTo() != vol.newPVName {
			m.Refused = cmp.Or(p.checkVolumeMovable(vol, selected), p.checkVolumeNotInUse(vol), checkNoDuplicatePV(vol, vol.newPV), p.checkVolumeOwner(vol, &m))
		}
		if m.Refused == "" {
			p.addVolumeSteps(vol, &m)
		}
		moves = append(moves, m)
	}
	return moves
}

// selectedVolumes returns the volumes that the request selects.
func (p *planner) selectedVolumes() []*volumeState { return lists.Filter(p.allVolumes, p.isSelected) }

// isSelected reports whether the request selects a volume. A volume that is named by its ID is always selected. For any
// other volume, the request must select its PVC, and the volume must come from the old cluster. That is the case if the
// volume is bound there, or has begun to move from there. If the old cluster is unreachable, its ID or name in the
// volume's metadata is enough. A volume whose PersistentVolume is Released is selected only if the operator names the
// volume or its former PVC.
func (p *planner) isSelected(vol *volumeState) bool {
	switch {
	case p.isNamed(Object{Kind: Volume, Name: vol.ID}):
		return true
	case vol.oldPV != nil && !vol.claimedInOld:
		return p.isNamed(vol.claim) && p.Old.Claims[vol.claim.key()] == nil
	}
	markedAsOld := p.hasOldClusterMetadata(vol.Volume) && !p.ownedByOtherCluster(vol.Volume)
	ofLostCluster := p.Old == nil && vol.newPV == nil && markedAsOld
	moveStarted := vol.HandedOverTo() == vol.newPVName && (p.identifiesOldCluster(vol.Metadata[metadataFromName]) || p.identifiesOldCluster(vol.Metadata[metadataFromID]))
	fromOldCluster := vol.claimedInOld || ofLostCluster || moveStarted
	return fromOldCluster && p.selects(vol.claim)
}

// hasOldClusterMetadata reports whether the metadata of a volume has the old cluster's ID or name.
func (p *planner) hasOldClusterMetadata(v block.Volume) bool {
	return p.identifiesOldCluster(v.ClusterID()) || p.identifiesOldCluster(v.Metadata[block.MetadataCluster])
}

// ownedByOtherCluster reports whether the cluster ID in a volume's metadata shows that a cluster other than the old one
// created it, even if the volume has the old cluster's name. The new cluster's ID always shows that. Any other ID shows
// it only if --from gives an ID to compare with, and the cluster name in the metadata is not itself a UUID.
func (p *planner) ownedByOtherCluster(v block.Volume) bool {
	id := v.ClusterID()
	if id == "" || v.HandedOverTo() != "" || p.identifiesOldCluster(id) {
		return false
	}
	namedByID := isUUID(v.Metadata[block.MetadataCluster]) // Magnum uses a UUID as the cluster's name
	return id == p.New.UID || slices.ContainsFunc(p.From, isUUID) && !namedByID
}

// collectVolumeStates returns the state of each volume in the project. If a PersistentVolume of the old cluster refers
// to a volume that the project does not have, that volume is included with block.StatusGone.
func (p *planner) collectVolumeStates() (all []*volumeState) {
	newPVs, oldPVs := pvsByVolumeID(p.New.Volumes), map[string]*v1.PersistentVolume{}
	if p.Old != nil {
		oldPVs = pvsByVolumeID(p.Old.Volumes)
	}
	volumes := slices.Clone(p.Volumes)
	for _, id := range slices.Sorted(maps.Keys(oldPVs)) {
		if !slices.ContainsFunc(p.Volumes, func(v block.Volume) bool { return v.ID == id }) {
			volumes = append(volumes, block.Volume{ID: id, Status: block.StatusGone})
		}
	}
	for _, v := range volumes {
		vol := &volumeState{
			Volume: v, claim: Object{Claim, v.Metadata[metadataNamespace], v.Metadata[metadataClaim]},
			oldPV: oldPVs[v.ID], newPV: newPVs[v.ID], newPVName: p.newPVNameFor(v.ID),
		}
		vol.claimedInOld = vol.oldPV != nil && p.findOldClaim(vol)
		all = append(all, vol)
	}
	return all
}

// findOldClaim sets vol.claim and vol.oldClaim from the volume's PersistentVolume in the old cluster. It reports
// whether that PersistentVolume is bound to a PVC, or was until a handover unbound it.
func (p *planner) findOldClaim(vol *volumeState) bool {
	ref, unbound := vol.oldPV.Spec.ClaimRef, isHandedOverPV(vol.oldPV)
	if ref == nil {
		return false
	}
	if vol.claim = (Object{Claim, ref.Namespace, ref.Name}); unbound {
		vol.claim.Namespace, vol.claim.Name, _ = strings.Cut(vol.oldPV.Annotations[formerClaimAnnotation], "/")
	}
	if claim := p.Old.Claims[vol.claim.key()]; claim != nil && claim.Spec.VolumeName == vol.oldPV.Name {
		vol.oldClaim = claim
	}
	return unbound || vol.oldClaim != nil
}

// checkVolumeMovable returns a refusal if the volume cannot be given to a PVC in the new cluster, or "". The parameter
// all has every volume that the request selects.
func (p *planner) checkVolumeMovable(vol *volumeState, all []*volumeState) string {
	sameClaim := slices.IndexFunc(all, func(other *volumeState) bool { return other != vol && other.claim == vol.claim })
	oldPVNames := p.usableOldPVNames(vol)
	switch {
	case vol.Status == block.StatusGone:
		return "this project has no such volume, or these credentials may not list it"
	case !vol.claim.valid():
		return "its metadata name no PVC. Write a PersistentVolume for it by hand"
	case sameClaim >= 0:
		return fmt.Sprintf("volume %s was for a PVC of the same name. Choose one with volume/ID", all[sameClaim].ID)
	case len(oldPVNames) > 1:
		return fmt.Sprintf("the old cluster has %d PersistentVolumes for it, and could go on using it: %s. Set their reclaim policy to Retain, then delete all but that of this PVC", len(oldPVNames), strings.Join(oldPVNames, ", "))
	case vol.oldPV != nil && vol.HandedOverTo() != "" && vol.HandedOverTo() != vol.oldPV.Name:
		return fmt.Sprintf("the old cluster has handed it over to cluster %s", text.Short(vol.Metadata[block.MetadataCluster]))
	}
	return ""
}

// usableOldPVNames returns the names of the PersistentVolumes through which the old cluster can still use a volume.
func (p *planner) usableOldPVNames(vol *volumeState) (names []string) {
	if vol.oldPV == nil {
		return nil
	}
	for name, pv := range p.Old.Volumes {
		if volumeID(pv) == vol.ID && !isHandedOverPV(pv) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// checkVolumeNotInUse returns a refusal if the old cluster still uses the volume or may delete it, or "".
func (p *planner) checkVolumeNotInUse(vol *volumeState) string {
	switch {
	case vol.oldClaim != nil && p.Old.Users[vol.claim.key()] != "":
		return p.adviseStoppingPod(vol, p.Old.Users[vol.claim.key()])
	case vol.isBeingDeletedByOldCluster():
		return "the old cluster is deleting it"
	case busyReason(vol.Volume) != "":
		return busyReason(vol.Volume)
	case p.Old == nil && p.oldClusterActivity != "" && !createdByHandoverAwareDriver(vol.Volume):
		return p.oldClusterActivity + ", and its CSI driver may be one that would delete the volume with its PVC. Name that cluster with --from-kubeconfig, " + adviceToRevoke
	}
	return ""
}

// isBeingDeletedByOldCluster reports whether the old cluster is deleting the volume's PersistentVolume or PVC. That no
// longer matters once the PersistentVolume was unbound, because its reclaim policy is then Retain.
func (vol *volumeState) isBeingDeletedByOldCluster() bool {
	if vol.oldPV == nil || isHandedOverPV(vol.oldPV) {
		return false
	}
	pvDeleting := vol.oldPV.DeletionTimestamp != nil
	claimDeleting := vol.oldClaim != nil && vol.oldClaim.DeletionTimestamp != nil
	return pvDeleting || claimDeleting
}

// createdByHandoverAwareDriver reports whether the volume was created by a CSI driver that neither attaches nor deletes
// a volume after it was handed over. Only such drivers record the access modes in the volume's metadata.
func createdByHandoverAwareDriver(v block.Volume) bool {
	return v.Metadata[block.MetadataAccessModes] != ""
}

// busyReason returns why a volume cannot move now, or "" if it is available and not attached to any server.
func busyReason(v block.Volume) string {
	if len(v.Attachments) > 0 {
		server := v.Attachments[0].ServerID
		return fmt.Sprintf("it is still attached to server %s. If that server's cluster runs, set the reclaim policy to Retain there, stop the pod and wait. If that cluster is lost, see %s", server, manualLostCluster)
	}
	if v.Status != block.StatusAvailable {
		return fmt.Sprintf("its status is %s, not available", v.Status)
	}
	return ""
}

// checkNoDuplicatePV returns a refusal if the new cluster already has a PersistentVolume for the volume, and otherwise
// "". pv is that PersistentVolume, or nil. A PersistentVolume that an earlier handover has unbound is no obstacle,
// unless it has the name that the new one needs.
func checkNoDuplicatePV(vol *volumeState, pv *v1.PersistentVolume) string {
	if pv == nil || isHandedOverPV(pv) && pv.Name != vol.newPVName {
		return ""
	}
	return fmt.Sprintf("this cluster already has PersistentVolume %s for it, which pods may be using. See %s", pv.Name, manualClaimInTheWay)
}

// addVolumeSteps adds the remaining steps of a volume's move to m, or sets m.Refused.
func (p *planner) addVolumeSteps(vol *volumeState, m *Move) {
	pv, claim := p.New.Volumes[vol.newPVName], p.New.Claims[vol.claim.key()]
	// The old PersistentVolume may need to be unbound even after the move: the old cluster may have been unreachable at
	// that time, or may have been restored from a backup since.
	if vol.oldPV != nil && !isHandedOverPV(vol.oldPV) {
		m.Steps = []Step{unbindOldPV{vol, p.New.UID}}
	}
	if wasEverBound(pv) && vol.HandedOverTo() == vol.newPVName {
		if claim != nil && claim.UID == pv.Spec.ClaimRef.UID && claim.Status.Phase != v1.ClaimBound {
			m.Steps = append(m.Steps, awaitBinding{vol.claim, vol.newPVName})
		}
		if p.claimDeletedAfterMove(vol) {
			p.reportDeletedClaim(pv, claim, m)
		}
		return
	}
	desiredPV := pv
	if pv == nil {
		desiredPV = p.buildPV(vol, claim, m)
	}
	if m.Refused = p.checkExistingClaim(claim, desiredPV); m.Refused != "" {
		m.Steps, m.Notes = nil, nil
		return
	}
	if vol.HandedOverTo() != vol.newPVName {
		m.Steps = append(m.Steps, setCinderVolumeOwner{vol, p.New.UID})
	}
	if pv == nil {
		m.Steps = append(m.Steps, createPV{desiredPV})
	}
	if claim == nil {
		m.Steps = append(m.Steps, createClaim{buildClaim(vol, desiredPV), p.New.Namespaces[vol.claim.Namespace] == nil})
	}
	m.Steps = append(m.Steps, awaitBinding{vol.claim, vol.newPVName})
	p.noteVolumeRisks(vol, m)
}

// wasEverBound reports whether Kubernetes has bound the PersistentVolume to a PVC, which may have been deleted since.
// pv may be nil.
func wasEverBound(pv *v1.PersistentVolume) bool {
	return pv != nil && pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID != ""
}

// claimDeletedAfterMove reports whether a volume has moved, and the PVC that it was bound to in the new cluster has
// since been deleted. Another PVC may have the same name by now.
func (p *planner) claimDeletedAfterMove(vol *volumeState) bool {
	pv, claim := p.New.Volumes[vol.newPVName], p.New.Claims[vol.claim.key()]
	if !wasEverBound(pv) || pv.Spec.ClaimRef.Namespace+"/"+pv.Spec.ClaimRef.Name != vol.claim.key() {
		return false
	}
	return claim == nil || claim.UID != pv.Spec.ClaimRef.UID
}

// reportDeletedClaim tells the operator how to bind a volume again whose PVC was deleted after the move. If the move
// has no steps left and a new PVC has the same name, the advice goes into m.Refused, because that PVC lacks the data.
// Otherwise it goes into m.Notes.
func (p *planner) reportDeletedClaim(pv *v1.PersistentVolume, claim *v1.PersistentVolumeClaim, m *Move) {
	advice := p.adviseDeletingReleasedPV(pv)
	if claim == nil || len(m.Steps) > 0 {
		m.note("%s", advice)
	} else {
		m.Refused = advice
	}
}

// noteVolumeRisks adds notes about the risks that remain after the volume has moved.
func (p *planner) noteVolumeRisks(vol *volumeState, m *Move) {
	if p.noNewWorkloadMounts(vol) {
		m.note("no pod, Deployment or StatefulSet here mounts this PVC")
	}
	if !p.Revoked && !createdByHandoverAwareDriver(vol.Volume) {
		m.note("an earlier or another CSI driver created it, and ignores handovers: revoke the old cluster's credentials before you restore that cluster from a backup")
	}
	var copies []string
	if n := len(lists.Filter(p.Snapshots, func(s block.Snapshot) bool { return s.VolumeID == vol.ID })); n > 0 {
		copies = append(copies, step.Count(n, "snapshot"))
	}
	if n := len(lists.Filter(p.Backups, func(b block.Backup) bool { return b.SourceVolumeID() == vol.ID })); n > 0 {
		copies = append(copies, step.Count(n, "backup"))
	}
	if len(copies) > 0 {
		m.note("it has %s, without a VolumeSnapshot here. Before you delete the old VolumeSnapshots or their namespace, set deletionPolicy: Retain in their VolumeSnapshotContents", strings.Join(copies, " and "))
	}
}

// checkExistingClaim returns a refusal if the new cluster's PVC of the same name could not be bound to pv, or "". claim
// is nil if the new cluster has no such PVC.
func (p *planner) checkExistingClaim(claim *v1.PersistentVolumeClaim, pv *v1.PersistentVolume) string {
	if claim == nil || claim.Spec.VolumeName == pv.Name {
		return ""
	}
	mode := func(m *v1.PersistentVolumeMode) v1.PersistentVolumeMode {
		return ptr.Deref(m, v1.PersistentVolumeFilesystem)
	}
	why := ""
	switch spec := claim.Spec; {
	case claim.DeletionTimestamp != nil:
		return "this cluster is still deleting its PVC of that name. Stop the pods that use it"
	case spec.VolumeName != "":
		why = "has PersistentVolume " + spec.VolumeName
	case claim.Annotations["volume.kubernetes.io/storage-provisioner"] != "":
		why = "is getting a new volume"
	case spec.Resources.Requests.Storage().Cmp(*pv.Spec.Capacity.Storage()) > 0:
		why = "asks for " + spec.Resources.Requests.Storage().String()
	case mode(spec.VolumeMode) != mode(pv.Spec.VolumeMode):
		why = "has volumeMode " + string(mode(spec.VolumeMode))
	case slices.ContainsFunc(spec.AccessModes, func(m v1.PersistentVolumeAccessMode) bool { return !slices.Contains(pv.Spec.AccessModes, m) }):
		why = "asks for other access modes"
	default:
		return ""
	}
	return fmt.Sprintf("this cluster's PVC of that name %s. %s", why, p.adviseDeletingClaim(claim))
}
