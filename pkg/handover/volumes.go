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

// Keys in the metadata of a volume. external-provisioner writes those of the claim.
const (
	metadataFrom      = block.DriverName + "/handed-over-from"
	metadataFromID    = block.DriverName + "/handed-over-from-id"
	metadataNamespace = "csi.storage.k8s.io/pvc/namespace"
	metadataClaim     = "csi.storage.k8s.io/pvc/name"
)

// Annotations that keep what unbindOld changes on a PersistentVolume of the old cluster.
const (
	formerClaimKey  = "underlay/former-claim"
	formerPolicyKey = "underlay/former-reclaim-policy"
)

// disk is a volume, with what both clusters have of it.
type disk struct {
	block.Volume
	claim Object
	// oldVolume and oldClaim are nil where the old cluster is lost, or has none.
	oldVolume *v1.PersistentVolume
	oldClaim  *v1.PersistentVolumeClaim
	// holder is the name of its PersistentVolume in the new cluster.
	holder string
	// newVolume is a PersistentVolume of any name that the new cluster has of it, or nil.
	newVolume *v1.PersistentVolume
	// claimed: oldVolume has a claim, or had one until the handover.
	claimed bool
}

// history describes an old PersistentVolume that has no claim.
func (d *disk) history() string {
	if ref := d.oldVolume.Spec.ClaimRef; ref != nil && ref.UID != "" {
		return "Released by " + d.claim.String()
	}
	return "Available"
}

// volumesByID returns the PersistentVolumes of Cinder by the ID of their volume.
func volumesByID(all map[string]*v1.PersistentVolume) map[string]*v1.PersistentVolume {
	byID := map[string]*v1.PersistentVolume{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if id := volumeID(all[name]); id != "" && (byID[id] == nil || weight(all[name]) > weight(byID[id])) {
			byID[id] = all[name]
		}
	}
	return byID
}

// weight orders the PersistentVolumes of one volume: one that is claimed counts most, one that was handed over least.
func weight(pv *v1.PersistentVolume) int {
	switch {
	case isUnbound(pv):
		return 0
	case pv.Spec.ClaimRef == nil || pv.Status.Phase == v1.VolumeReleased:
		return 1
	}
	return 2
}

// volumeID returns the ID of the Cinder volume of a PersistentVolume, or "" for another kind.
func volumeID(pv *v1.PersistentVolume) string {
	switch {
	case pv.Spec.CSI != nil && pv.Spec.CSI.Driver == block.DriverName:
		return pv.Spec.CSI.VolumeHandle
	case pv.Spec.Cinder != nil:
		return pv.Spec.Cinder.VolumeID
	}
	return ""
}

// holderOf returns the name of a volume's PersistentVolume in the new cluster.
func (p *planner) holderOf(id string) string {
	return "pv-" + id + "-" + p.New.UID[:min(len(p.New.UID), 8)]
}

// isUnbound reports whether unbindOld has been applied to a PersistentVolume.
func isUnbound(pv *v1.PersistentVolume) bool {
	ref := pv.Spec.ClaimRef
	return ref != nil && pv.Annotations[handedOverKey] != "" && ref.Name == placeholderPrefix+pv.Annotations[handedOverKey]
}

func (p *planner) volumeMoves() (moves []Move) {
	disks := p.disks()
	for _, d := range disks {
		m := Move{To: []Object{d.claim}, ID: d.ID, What: fmt.Sprintf("volume %s, %d GiB", d.ID, d.SizeGiB)}
		if !d.claim.valid() {
			m.To[0] = Object{Kind: Volume, Name: d.ID}
		}
		if d.Holder() != d.holder {
			m.Refused = cmp.Or(p.refuseDisk(d, disks), p.refuseInUse(d), refuseTwice(d, d.newVolume), p.judgeVolumeOwner(d, &m))
		}
		if m.Refused == "" {
			p.volumeSteps(d, &m)
		}
		moves = append(moves, m)
	}
	return moves
}

// disks returns the chosen volumes.
func (p *planner) disks() []*disk { return lists.Filter(p.allDisks, p.isChosen) }

// isChosen is true for the volumes of the old cluster's claims or, if it is lost, for those with its ID or name. A
// volume that its claim has released must be named.
func (p *planner) isChosen(d *disk) bool {
	switch {
	case p.names(Object{Kind: Volume, Name: d.ID}):
		return true
	case d.oldVolume != nil && !d.claimed:
		return p.names(d.claim) && p.Old.Claims[d.claim.key()] == nil
	}
	markedAsOld := p.hasOldVolume(d.Volume) && !p.isStrangers(d.Volume)
	ofLost := p.Old == nil && d.newVolume == nil && markedAsOld
	begun := d.Holder() == d.holder && (p.isOld(d.Metadata[metadataFrom]) || p.isOld(d.Metadata[metadataFromID]))
	old := d.claimed || ofLost || begun
	return old && p.chooses(d.claim)
}

// hasOldVolume reports whether a volume has the old cluster's ID or name.
func (p *planner) hasOldVolume(v block.Volume) bool {
	return p.isOld(v.ClusterID()) || p.isOld(v.Metadata[block.MetadataCluster])
}

// isStrangers reports whether a volume was created by a cluster that is not the old one, whatever its name says.
func (p *planner) isStrangers(v block.Volume) bool {
	id := v.ClusterID()
	if id == "" || v.Holder() != "" || p.isOld(id) {
		return false
	}
	namedByID := isID(v.Metadata[block.MetadataCluster]) // as under Magnum
	return id == p.New.UID || slices.ContainsFunc(p.From, isID) && !namedByID
}

// readDisks returns the volumes of the project, and those that only the old cluster knows.
func (p *planner) readDisks() (all []*disk) {
	here, there := volumesByID(p.New.Volumes), map[string]*v1.PersistentVolume{}
	if p.Old != nil {
		there = volumesByID(p.Old.Volumes)
	}
	volumes := slices.Clone(p.Volumes)
	for _, id := range slices.Sorted(maps.Keys(there)) {
		if !slices.ContainsFunc(p.Volumes, func(v block.Volume) bool { return v.ID == id }) {
			volumes = append(volumes, block.Volume{ID: id, Status: block.StatusGone})
		}
	}
	for _, v := range volumes {
		d := &disk{
			Volume: v, claim: Object{Claim, v.Metadata[metadataNamespace], v.Metadata[metadataClaim]},
			oldVolume: there[v.ID], newVolume: here[v.ID], holder: p.holderOf(v.ID),
		}
		d.claimed = d.oldVolume != nil && p.readOldClaim(d)
		all = append(all, d)
	}
	return all
}

// readOldClaim finds the claim of a volume in the old cluster, and reports whether it has one or had until the handover.
func (p *planner) readOldClaim(d *disk) bool {
	ref, unbound := d.oldVolume.Spec.ClaimRef, isUnbound(d.oldVolume)
	if ref == nil {
		return false
	}
	if d.claim = (Object{Claim, ref.Namespace, ref.Name}); unbound {
		d.claim.Namespace, d.claim.Name, _ = strings.Cut(d.oldVolume.Annotations[formerClaimKey], "/")
	}
	if claim := p.Old.Claims[d.claim.key()]; claim != nil && claim.Spec.VolumeName == d.oldVolume.Name {
		d.oldClaim = claim
	}
	return unbound || d.oldClaim != nil
}

// refuseDisk returns why a volume cannot get a claim here, or "".
func (p *planner) refuseDisk(d *disk, all []*disk) string {
	twin, copies := slices.IndexFunc(all, func(other *disk) bool { return other != d && other.claim == d.claim }), p.oldVolumesOf(d)
	switch {
	case d.Status == block.StatusGone:
		return "this project has no such volume, or these credentials may not list it"
	case !d.claim.valid():
		return "its metadata name no PVC. Write a PersistentVolume for it by hand"
	case twin >= 0:
		return fmt.Sprintf("volume %s was for a PVC of the same name. Choose one with volume/ID", all[twin].ID)
	case len(copies) > 1:
		return fmt.Sprintf("the old cluster has %d PersistentVolumes for it, and could go on using it: %s. Set their reclaim policy to Retain, then delete all but that of this PVC", len(copies), strings.Join(copies, ", "))
	case d.oldVolume != nil && d.Holder() != "" && d.Holder() != d.oldVolume.Name:
		return fmt.Sprintf("the old cluster has handed it over to cluster %s", text.Short(d.Metadata[block.MetadataCluster]))
	}
	return ""
}

// oldVolumesOf returns the names of the PersistentVolumes by which the old cluster can reach a volume.
func (p *planner) oldVolumesOf(d *disk) (names []string) {
	if d.oldVolume == nil {
		return nil
	}
	for name, pv := range p.Old.Volumes {
		if volumeID(pv) == d.ID && !isUnbound(pv) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// refuseInUse returns why the old cluster has not let go of a volume, or "".
func (p *planner) refuseInUse(d *disk) string {
	switch {
	case d.oldClaim != nil && p.Old.Users[d.claim.key()] != "":
		return p.adviseStopping(d, p.Old.Users[d.claim.key()])
	case d.oldVolume != nil && (d.oldVolume.DeletionTimestamp != nil || d.oldClaim != nil && d.oldClaim.DeletionTimestamp != nil) && !isUnbound(d.oldVolume):
		return "the old cluster is deleting it"
	case whyBusy(d.Volume) != "":
		return whyBusy(d.Volume)
	case p.Old == nil && p.running != "" && !respectsHandovers(d.Volume):
		return p.running + ", and its CSI driver may be one that would delete the volume with its PVC. Name that cluster with --from-kubeconfig, " + orRevoke
	}
	return ""
}

// respectsHandovers reports whether the driver that created a volume is known to leave alone what was handed over.
func respectsHandovers(v block.Volume) bool { return v.Metadata[block.MetadataAccessModes] != "" }

// whyBusy returns why a volume is not free, or "".
func whyBusy(v block.Volume) string {
	if len(v.Attachments) > 0 {
		server := v.Attachments[0].ServerID
		return fmt.Sprintf("it is still attached to server %s. If that server's cluster runs, set the reclaim policy to Retain there, stop the pod and wait. If that cluster is lost, stop the server and run: %s", server, text.Commandf("openstack server remove volume %s %s", server, v.ID))
	}
	if v.Status != block.StatusAvailable {
		return fmt.Sprintf("its status is %s, not available", v.Status)
	}
	return ""
}

// refuseTwice returns why a PersistentVolume that the new cluster has of the volume is in the way, or "".
func refuseTwice(d *disk, pv *v1.PersistentVolume) string {
	if pv == nil || isUnbound(pv) && pv.Name != d.holder {
		return ""
	}
	return fmt.Sprintf("this cluster already has PersistentVolume %s for it. Set its reclaim policy to Retain, then delete it and its PVC", pv.Name)
}

// volumeSteps adds the steps that are left, or a refusal.
func (p *planner) volumeSteps(d *disk, m *Move) {
	pv, claim := p.New.Volumes[d.holder], p.New.Claims[d.claim.key()]
	if d.oldVolume != nil && !isUnbound(d.oldVolume) { // also after the move: that cluster may have been lost, or restored
		m.Steps = []Step{unbindOld{d, p.New.UID}}
	}
	if pv != nil && pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID != "" && d.Holder() == d.holder { // it has been bound
		if claim != nil && claim.UID == pv.Spec.ClaimRef.UID && claim.Status.Phase != v1.ClaimBound {
			m.Steps = append(m.Steps, awaitBinding{d.claim, d.holder})
		}
		if p.isAbandoned(d) {
			p.judgeAbandoned(pv, claim, m)
		}
		return
	}
	wanted := pv
	if pv == nil {
		wanted = p.newVolume(d, claim, m)
	}
	if m.Refused = p.refuseClaim(claim, wanted); m.Refused != "" {
		m.Steps, m.Notes = nil, nil
		return
	}
	if d.Holder() != d.holder {
		m.Steps = append(m.Steps, markVolume{d, p.New.UID})
	}
	if pv == nil {
		m.Steps = append(m.Steps, createVolume{wanted})
	}
	if claim == nil {
		m.Steps = append(m.Steps, createClaim{newClaim(d, wanted), p.New.Namespaces[d.claim.Namespace] == nil})
	}
	m.Steps = append(m.Steps, awaitBinding{d.claim, d.holder})
	p.noteRisks(d, m)
}

// isAbandoned reports whether a volume has moved, and the claim that got it was deleted.
func (p *planner) isAbandoned(d *disk) bool {
	pv, claim := p.New.Volumes[d.holder], p.New.Claims[d.claim.key()]
	wasBound := pv != nil && pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.UID != ""
	if !wasBound || pv.Spec.ClaimRef.Namespace+"/"+pv.Spec.ClaimRef.Name != d.claim.key() {
		return false
	}
	return claim == nil || claim.UID != pv.Spec.ClaimRef.UID
}

// judgeAbandoned says how the volume gets a claim again. That is a refusal if another claim of the name is without the data.
func (p *planner) judgeAbandoned(pv *v1.PersistentVolume, claim *v1.PersistentVolumeClaim, m *Move) {
	advice := fmt.Sprintf("its PVC here was deleted after the move. To let the next handover bind the volume again, run: %s && %s",
		p.NewKubectl.retain(pv.Name), p.NewKubectl.command("delete pv %s", pv.Name))
	if claim == nil || len(m.Steps) > 0 {
		m.note("%s", advice)
	} else {
		m.Refused = advice
	}
}

func (p *planner) noteRisks(d *disk, m *Move) {
	if p.isUnmounted(d) {
		m.note("no pod, Deployment or StatefulSet here mounts this PVC")
	}
	if !p.Revoked && !respectsHandovers(d.Volume) {
		m.note("an earlier or another CSI driver created it, and ignores handovers: revoke the old cluster's credentials before you restore that cluster from a backup")
	}
	var copies []string
	if n := len(lists.Filter(p.Snapshots, func(s block.Snapshot) bool { return s.VolumeID == d.ID })); n > 0 {
		copies = append(copies, step.Count(n, "snapshot"))
	}
	if n := len(lists.Filter(p.Backups, func(b block.Backup) bool { return b.SourceVolumeID() == d.ID })); n > 0 {
		copies = append(copies, step.Count(n, "backup"))
	}
	if len(copies) > 0 {
		m.note("it has %s, without a VolumeSnapshot here. Before you delete the old VolumeSnapshots or their namespace, set deletionPolicy: Retain in their VolumeSnapshotContents", strings.Join(copies, " and "))
	}
}

// refuseClaim returns why a claim that the new cluster has (nil: none) would not be bound to the volume, or "".
func (p *planner) refuseClaim(claim *v1.PersistentVolumeClaim, pv *v1.PersistentVolume) string {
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
	return fmt.Sprintf("this cluster's PVC of that name %s. %s", why, p.adviseMakingRoom(claim))
}
