package cleanup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/volumes/block"
)

// metadataFrom in the metadata of a volume that was handed over is the --cluster that it had before.
const metadataFrom = block.DriverName + "/handed-over-from"

// projectData are all volumes, snapshots and backups of a project, each oldest first.
type projectData struct {
	Volumes   []block.Volume
	Snapshots []block.Snapshot
	Backups   []block.Backup
}

// volumeCluster has the volumes with one value of the CSI driver's --cluster.
type volumeCluster struct {
	Name    string
	Volumes []block.Volume
	// Created is that of the oldest volume. Servers are the living servers to which volumes are attached.
	Created time.Time
	Servers sets.Set[string]
}

// Clusters groups the volumes of the CSI driver, sorted by name. servers are the living ones, by ID.
func (d projectData) Clusters(servers map[string]string) []volumeCluster {
	var all []volumeCluster
	nameOf := func(v block.Volume) string { return v.Metadata[block.MetadataCluster] }
	for _, name := range lists.Unique(lists.Map(d.Volumes, nameOf)) {
		if name == "" {
			continue
		}
		volumes := lists.Filter(d.Volumes, func(v block.Volume) bool { return nameOf(v) == name })
		attached := sets.New[string]()
		for _, v := range volumes {
			attached.Insert(attachedTo(v)...)
		}
		all = append(all, volumeCluster{name, volumes, volumes[0].CreatedAt, attached.Intersection(sets.KeySet(servers))})
	}
	return all
}

// attachedTo returns the IDs of the servers that Cinder shows for a volume, deleted ones too.
func attachedTo(v block.Volume) []string {
	return lists.Map(v.Attachments, func(a block.Attachment) string { return a.ServerID })
}

// volumeCopy is a snapshot or a backup.
type volumeCopy struct {
	// Kind is "snapshot" or "backup". Cluster is the CSI driver's --cluster.
	Kind, ID, Name, Cluster string
}

func (c volumeCopy) String() string { return c.Kind + " " + cmp.Or(c.Name, c.ID) }

// volumeFamily is a volume with the cluster's copies of it. It goes or stays as one.
type volumeFamily struct {
	// Volume is nil if it no longer exists or is not the cluster's.
	Volume    *block.Volume
	Snapshots []volumeCopy
	// Backups are newest first: an incremental backup needs the earlier ones.
	Backups []volumeCopy
	// Kept is why the family stays even with --delete-volumes, or "".
	Kept string
	// Warnings are reasons to think again before it is deleted.
	Warnings []string
}

// dataSelection selects the data of one cluster.
type dataSelection struct {
	// Names are values of the CSI driver's --cluster. UID is the cluster's ID, which a volume has after a handover.
	Names []string
	UID   string
	// Servers are the names of the living servers, by ID.
	Servers map[string]string
	Owners  leftovers.Owners
	AtHand  clusterAtHand
}

// Has reports whether the metadata are those of the cluster.
func (s dataSelection) Has(metadata map[string]string) bool {
	cluster := metadata[block.MetadataCluster]
	arrived := s.UID != "" && cluster == s.UID && metadata[block.MetadataHolder] != ""
	return arrived || slices.Contains(s.Names, cluster)
}

// Families returns the data of the cluster. It is pure.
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
	volumes := map[string]*block.Volume{}
	for _, v := range lists.Pointers(d.Volumes) {
		volumes[v.ID] = v
		if s.Has(v.Metadata) {
			family(v.ID).Volume = v
		}
	}
	for _, snapshot := range d.Snapshots {
		if s.Has(snapshot.Metadata) {
			f := family(snapshot.VolumeID)
			f.Snapshots = append(f.Snapshots, volumeCopy{"snapshot", snapshot.ID, snapshot.Name, snapshot.Metadata[block.MetadataCluster]})
		}
	}
	for _, backup := range slices.Backward(d.Backups) {
		if s.Has(backup.Metadata) {
			f := family(backup.VolumeID)
			f.Backups = append(f.Backups, volumeCopy{"backup", backup.ID, backup.Name, backup.Metadata[block.MetadataCluster]})
		}
	}
	shared := s.sharedNames(d)
	for id, f := range byVolume {
		switch v := volumes[id]; {
		case v == nil:
			f.Kept = shared[slices.Concat(f.Snapshots, f.Backups)[0].Cluster]
		case f.Volume != nil:
			f.Kept = cmp.Or(s.Obstacle(*v, d.Snapshots), shared[v.Metadata[block.MetadataCluster]])
			f.Warnings = s.warnings(*v, d)
		case v.Holder() != "":
			f.Kept = "its volume was handed over to cluster " + text.Short(v.Metadata[block.MetadataCluster])
		default:
			f.Kept = "its volume " + cmp.Or(v.Name, v.ID) + " is not the cluster's, and is kept"
		}
	}
	return lists.Map(ids, family)
}

// claimedStatuses are those in which somebody holds a volume that shows no attachment.
var claimedStatuses = []block.Status{block.StatusReserved, block.StatusAttaching, block.StatusAwaitingTransfer, block.StatusMaintenance}

// Obstacle returns why a volume of the cluster may not be deleted, or "". snapshots may be those of all volumes.
func (s dataSelection) Obstacle(v block.Volume, snapshots []block.Snapshot) string {
	if pv := s.AtHand.Volumes[v.ID]; pv != nil && s.AtHand.Stays {
		return "the kubeconfig's cluster has it as PersistentVolume " + pv.Name
	}
	for _, server := range attachedTo(v) {
		if name := s.Servers[server]; name != "" {
			return fmt.Sprintf("it is attached to server %s (%s)", name, server)
		}
	}
	for _, snapshot := range snapshots {
		switch name := cmp.Or(snapshot.Name, snapshot.ID); {
		case snapshot.VolumeID != v.ID:
		case snapshot.GroupSnapshotID != "":
			return "its snapshot " + name + " is part of group snapshot " + snapshot.GroupSnapshotID + ": delete that first"
		case !s.Has(snapshot.Metadata):
			return "its snapshot " + name + " does not belong to the cluster"
		case slices.Contains(claimedStatuses, v.Status): // the snapshot would be gone before Cinder refuses the volume
			return "its status is " + string(v.Status)
		}
	}
	return ""
}

// sharedNames returns why the data with a name stay, for each name that another cluster uses. Nothing tells whose a
// detached volume of that name is.
func (s dataSelection) sharedNames(d projectData) map[string]string {
	shared := map[string]string{}
	for _, c := range d.Clusters(s.Servers) {
		if user := s.OtherUser(c); user != "" && c.Name != s.UID {
			shared[c.Name] = "only the name " + text.Short(c.Name) + " matches, and " + user + " uses volumes of that name"
		}
	}
	return shared
}

// OtherUser names who uses one of the volumes and is not the selected cluster, or returns "".
func (s dataSelection) OtherUser(c volumeCluster) string {
	if server := lists.First(sets.List(c.Servers), s.Owners.Foreign); server != nil {
		return "another cluster's server " + s.Servers[*server]
	}
	if s.AtHand.Stays && slices.ContainsFunc(c.Volumes, func(v block.Volume) bool { return s.AtHand.Volumes[v.ID] != nil }) {
		return "the kubeconfig's cluster"
	}
	return ""
}

func (s dataSelection) warnings(v block.Volume, d projectData) []string {
	var all []string
	if pv := s.AtHand.Volumes[v.ID]; pv != nil && pv.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimRetain {
		all = append(all, "Warning: its PersistentVolume "+pv.Name+" has the policy Retain")
	}
	movedOut := func(other block.Volume) bool {
		return other.Metadata[metadataFrom] == v.Metadata[block.MetadataCluster] && !s.Has(other.Metadata)
	}
	if slices.ContainsFunc(d.Volumes, movedOut) {
		all = append(all, "Warning: it was not handed over, unlike other volumes of the cluster")
	}
	return all
}
