package cleanup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/leftovers"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// metadataHandedOverFrom is the metadata key in which a handover records the previous --cluster value of a volume.
const metadataHandedOverFrom = block.DriverName + "/handed-over-from"

// projectData has all volumes, snapshots and backups of a project. Each list is sorted oldest first.
type projectData struct {
	Volumes   []block.Volume
	Snapshots []block.Snapshot
	Backups   []block.Backup
}

// dataOwner identifies the cluster that owns a volume, snapshot or backup, according to its metadata.
type dataOwner struct {
	// Name is the value of the CSI driver's --cluster flag. ID is the cluster's ID, or "" if the driver did not know
	// it.
	Name, ID string
}

func ownerOfVolume(v block.Volume) dataOwner {
	return dataOwner{v.Metadata[block.MetadataCluster], v.ClusterID()}
}

// ownerOfCopy returns the owner of a snapshot or backup. source is its volume, or nil if that is deleted. If the volume
// was handed over to another cluster, its snapshots and backups count as having that cluster's ID too.
func ownerOfCopy(metadata map[string]string, source *block.Volume) dataOwner {
	owner := dataOwner{metadata[block.MetadataCluster], metadata[block.MetadataClusterID]}
	if owner.ID != "" && source != nil && source.HandedOverTo() != "" {
		owner.ID = source.ClusterID()
	}
	return owner
}

// volumesByID returns the volumes, indexed by ID.
func (d projectData) volumesByID() map[string]*block.Volume {
	volumes := map[string]*block.Volume{}
	for _, v := range lists.Pointers(d.Volumes) {
		volumes[v.ID] = v
	}
	return volumes
}

// sourceOfTemporaryVolume returns the ID of the original volume if v is an unattached temporary volume that the CSI
// driver created to back up a snapshot. Otherwise it returns "".
func (d projectData) sourceOfTemporaryVolume(v block.Volume) string {
	if !v.IsTemporary() || len(v.Attachments) > 0 {
		return ""
	}
	if from := lists.First(d.Snapshots, func(s block.Snapshot) bool { return s.ID == v.SourceSnapshotID }); from != nil {
		return from.VolumeID
	}
	return ""
}

// DataOwners returns the distinct owners of all volumes, snapshots and backups.
func (d projectData) DataOwners() sets.Set[dataOwner] {
	owners, volumes := sets.New(lists.Map(d.Volumes, ownerOfVolume)...), d.volumesByID()
	for _, snapshot := range d.Snapshots {
		owners.Insert(ownerOfCopy(snapshot.Metadata, volumes[snapshot.VolumeID]))
	}
	for _, backup := range d.Backups {
		owners.Insert(ownerOfCopy(backup.Metadata, volumes[backup.SourceVolumeID()]))
	}
	return owners
}

// volumeCluster has all or some of the volumes that share one value of the CSI driver's --cluster flag.
type volumeCluster struct {
	Name    string
	Volumes []block.Volume
	// Created is the creation time of the oldest volume. Servers has the IDs of the existing servers to which the
	// volumes are attached.
	Created time.Time
	Servers sets.Set[string]
}

// Clusters groups the CSI driver's volumes by cluster name, and sorts the groups by that name. servers maps the ID of
// each existing server to its name.
func (d projectData) Clusters(servers map[string]string) []volumeCluster {
	var all []volumeCluster
	nameOf := func(v block.Volume) string { return v.Metadata[block.MetadataCluster] }
	for _, name := range lists.Unique(lists.Map(d.Volumes, nameOf)) {
		if name != "" {
			whole := volumeCluster{Name: name, Volumes: d.Volumes, Servers: sets.KeySet(servers)}
			all = append(all, whole.Filter(func(v block.Volume) bool { return nameOf(v) == name }))
		}
	}
	return all
}

// Filter returns the volumes that match, with Created and Servers computed for them.
func (c volumeCluster) Filter(matches func(block.Volume) bool) volumeCluster {
	part := volumeCluster{Name: c.Name, Volumes: lists.Filter(c.Volumes, matches), Servers: sets.New[string]()}
	for _, v := range slices.Backward(part.Volumes) {
		part.Created = v.CreatedAt
		part.Servers.Insert(lists.Filter(attachedTo(v), c.Servers.Has)...)
	}
	return part
}

// IDs returns the distinct cluster IDs of the volumes, sorted.
func (c volumeCluster) IDs() []string {
	return lists.Filter(lists.Unique(lists.Map(c.Volumes, block.Volume.ClusterID)), func(id string) bool { return id != "" })
}

// WithID returns the volumes that have the given cluster ID. If id is "", it returns those without a cluster ID.
func (c volumeCluster) WithID(id string) volumeCluster {
	return c.Filter(func(v block.Volume) bool { return v.ClusterID() == id })
}

// attachedTo returns the IDs of the servers to which Cinder shows the volume as attached. They may include deleted
// servers.
func attachedTo(v block.Volume) []string {
	return lists.Map(v.Attachments, func(a block.Attachment) string { return a.ServerID })
}

// volumeCopy is a snapshot or a backup.
type volumeCopy struct {
	// Kind is "snapshot" or "backup".
	Kind, ID, Name string
	Owner          dataOwner
	// WhyKept is the reason to keep a backup even if its volume is deleted, or "".
	WhyKept string
	// CreatorID is the cluster ID in a backup's metadata. It differs from Owner.ID if the backup's volume was handed
	// over and still exists.
	CreatorID string
	// Creating and NeverScheduled are states of a backup.
	Creating, NeverScheduled bool
}

func (c volumeCopy) String() string { return c.Kind + " " + cmp.Or(c.Name, c.ID) }

// volumeFamily is a volume together with the selected cluster's snapshots and backups of it. They are deleted or kept
// together, except for backups that have WhyKept set.
type volumeFamily struct {
	// Volume is nil if the volume no longer exists, or does not belong to the selected cluster.
	Volume    *block.Volume
	Snapshots []volumeCopy
	// Backups are sorted newest first, which is the order of deletion, because an incremental backup depends on earlier
	// ones.
	Backups []volumeCopy
	// LastFromSnapshot is the ID of the newest available backup that was created directly from a snapshot and is not
	// kept, or "".
	LastFromSnapshot string
	// Temporary are the volumes that the CSI driver created from Snapshots to back them up.
	Temporary []block.Volume
	// Decision says whether --delete-volumes or --delete-backups may delete the family.
	Decision decision
	// Warnings are printed with the step that deletes the volume.
	Warnings []string
}

// DataOwners returns the owner of the volume, if there is one, followed by the owners of the snapshots, backups and
// temporary volumes.
func (f *volumeFamily) DataOwners() []dataOwner {
	owners := lists.Map(slices.Concat(f.Snapshots, f.Backups), func(c volumeCopy) dataOwner { return c.Owner })
	if f.Volume != nil {
		owners = slices.Insert(owners, 0, ownerOfVolume(*f.Volume))
	}
	return append(owners, lists.Map(f.Temporary, ownerOfVolume)...)
}

// dataSelection selects the volumes, snapshots and backups of one cluster, and decides which of them may be deleted.
type dataSelection struct {
	// Names are values of the CSI driver's --cluster flag, and UID is the cluster's ID. If RequireName is true, data
	// with that ID is selected only if it also has one of the names, or was handed over to the cluster.
	Names       []string
	UID         string
	RequireName bool
	// Servers maps the ID of each existing server to its name.
	Servers     map[string]string
	Owners      leftovers.Owners
	KubeCluster kubeCluster
	// Neighbours are the other clusters that have load balancers, floating IPs or security groups.
	Neighbours []neighbour
	// ServersWithPods has the IDs of the existing servers that have a pod CIDR.
	ServersWithPods sets.Set[string]
	// DeleteBackups is --delete-backups.
	DeleteBackups bool
}

// Selects reports whether the owner is the selected cluster. If both have a cluster ID, the IDs must match, whatever
// the names are.
func (s dataSelection) Selects(owner dataOwner) bool {
	named := slices.Contains(s.Names, owner.Name)
	if s.UID == "" || owner.ID == "" {
		return named
	}
	handedOver := owner.Name == s.UID
	included := named || handedOver || !s.RequireName
	return owner.ID == s.UID && included
}

// hasClusterID reports whether the owner has the selected cluster's ID, in either field. Unlike a name, the ID cannot
// be shared with another cluster.
func (s dataSelection) hasClusterID(owner dataOwner) bool {
	return s.UID != "" && (owner.ID == s.UID || owner.Name == s.UID)
}

// Families returns the cluster's data, grouped by volume, with the decision for each group. It makes no API calls.
func (s dataSelection) Families(d projectData) []*volumeFamily {
	var ids []string
	byVolume := map[string]*volumeFamily{}
	family := func(id string) *volumeFamily {
		if byVolume[id] == nil {
			byVolume[id] = &volumeFamily{}
			ids = append(ids, id)
		}
		return byVolume[id]
	}
	volumes := d.volumesByID()
	for _, v := range lists.Pointers(d.Volumes) {
		if !s.Selects(ownerOfVolume(*v)) {
			continue
		}
		if source := d.sourceOfTemporaryVolume(*v); source != "" {
			family(source).Temporary = append(family(source).Temporary, *v)
		} else {
			family(v.ID).Volume = v
		}
	}
	for _, snapshot := range d.Snapshots {
		if owner := ownerOfCopy(snapshot.Metadata, volumes[snapshot.VolumeID]); s.Selects(owner) {
			f := family(snapshot.VolumeID)
			f.Snapshots = append(f.Snapshots, volumeCopy{Kind: "snapshot", ID: snapshot.ID, Name: snapshot.Name, Owner: owner})
		}
	}
	kept := s.keptBackups(d.Backups)
	for _, backup := range slices.Backward(d.Backups) {
		if owner := ownerOfCopy(backup.Metadata, volumes[backup.SourceVolumeID()]); s.Selects(owner) {
			family(backup.SourceVolumeID()).addBackup(backup, owner, kept[backup.ID])
		}
	}
	shared, users := s.sharedNames(d), s.checkOtherUsers(d)
	checkOwner := func(owner dataOwner) decision {
		if reason, isShared := shared[owner.Name]; isShared && !s.hasClusterID(owner) {
			return keep(reason)
		}
		return users
	}
	for id, f := range byVolume {
		switch v := volumes[id]; {
		case v == nil:
			f.Decision = allOf(lists.Map(f.DataOwners(), checkOwner)...)
		case f.Volume != nil:
			f.Decision = allOf(s.CheckVolume(*v, d.Snapshots), checkOwner(ownerOfVolume(*v)))
			f.Warnings = s.warnings(*v, d)
		case v.HandedOverTo() != "":
			f.Decision = keep("its volume was handed over to cluster " + text.Short(v.Metadata[block.MetadataCluster]))
		default:
			f.Decision = keep("its volume " + cmp.Or(v.Name, v.ID) + " does not belong to the cluster, and is kept")
		}
		f.Decision = allOf(f.Decision, s.checkSnapshotsUnused(f), f.checkBackupsFinished())
	}
	return lists.Map(ids, family)
}

// checkSnapshotsUnused keeps a family if the kubeconfig's cluster may use one of its snapshots. The volume is kept too,
// because a snapshot depends on it.
func (s dataSelection) checkSnapshotsUnused(f *volumeFamily) decision {
	for _, c := range f.Snapshots {
		if why := s.KubeCluster.reasonToKeepCopy(c.ID, c.String()); why != "" {
			return keep(why)
		}
	}
	return mayDelete
}

// checkOtherUsers keeps all selected data if another cluster may use any of the selected cluster's volumes. A cluster
// ID shows only which cluster created a volume. A rebuilt cluster that uses one of the volumes may also have
// PersistentVolumes for those that are currently detached.
func (s dataSelection) checkOtherUsers(d projectData) decision {
	if s.KubeCluster.protectsAllVolumes() {
		return keep("the cluster in your kubeconfig may use it: " + s.KubeCluster.VolumesErr.Error())
	}
	for _, v := range lists.Filter(d.Volumes, func(v block.Volume) bool { return s.Selects(ownerOfVolume(v)) || s.hasClusterID(ownerOfVolume(v)) }) {
		name := "the selected volume " + cmp.Or(v.Name, v.ID)
		if s.KubeCluster.protectsVolume(v) {
			return keep("the cluster in your kubeconfig uses " + name + ", and may need the other selected volumes too")
		}
		for _, server := range attachedTo(v) {
			if s.Servers[server] != "" && s.Owners.Foreign(server) {
				return keep(name + " is attached to server " + s.Servers[server] + ", which may belong to another cluster")
			}
		}
	}
	return mayDelete
}

// claimedStatuses are the statuses in which a volume is in use although it shows no attachment.
var claimedStatuses = []block.Status{block.StatusReserved, block.StatusAttaching, block.StatusAwaitingTransfer, block.StatusMaintenance}

// CheckVolume decides whether one of the cluster's volumes may be deleted. snapshots may include those of other
// volumes.
func (s dataSelection) CheckVolume(v block.Volume, snapshots []block.Snapshot) decision {
	if s.KubeCluster.protectsVolume(v) {
		return keep("the cluster in your kubeconfig uses it for PersistentVolume " + s.KubeCluster.Volumes[v.ID].Name + s.KubeCluster.selectionHint())
	}
	if s.KubeCluster.protectsAllVolumes() {
		return keep("the cluster in your kubeconfig may use it: " + s.KubeCluster.VolumesErr.Error())
	}
	for _, server := range attachedTo(v) {
		if name := s.Servers[server]; name != "" {
			return keep(fmt.Sprintf("it is attached to server %s (%s)", name, server))
		}
	}
	for _, snapshot := range lists.Filter(snapshots, func(snapshot block.Snapshot) bool { return snapshot.VolumeID == v.ID }) {
		switch name := cmp.Or(snapshot.Name, snapshot.ID); {
		case snapshot.GroupSnapshotID != "":
			return keep("its snapshot " + name + " is part of group snapshot " + snapshot.GroupSnapshotID + ", which another cluster or a backup tool may need")
		case !s.Selects(ownerOfCopy(snapshot.Metadata, &v)):
			return keep("its snapshot " + name + " does not belong to the cluster")
		case slices.Contains(claimedStatuses, v.Status): // Cinder would reject the volume's deletion only after the snapshot is deleted.
			return keep("its status is " + string(v.Status))
		}
	}
	return mayDelete
}

func (s dataSelection) warnings(v block.Volume, d projectData) []string {
	var all []string
	if pv := s.KubeCluster.Volumes[v.ID]; pv != nil && pv.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimRetain {
		all = append(all, "Warning: its PersistentVolume "+pv.Name+" has the reclaim policy Retain")
	}
	movedOut := func(other block.Volume) bool {
		return other.Metadata[metadataHandedOverFrom] == v.Metadata[block.MetadataCluster] && !s.Selects(ownerOfVolume(other))
	}
	if slices.ContainsFunc(d.Volumes, movedOut) {
		all = append(all, "Warning: it was not handed over, unlike other volumes of the cluster")
	}
	return all
}
