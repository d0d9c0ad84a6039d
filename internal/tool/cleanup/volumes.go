package cleanup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
)

// storageClusters returns the values of the CSI driver's --cluster to search for: the given one,
// else the ID and the name of the cluster.
func (o *job) storageClusters() []string {
	all := []string{o.VolumeCluster}
	if o.VolumeCluster == "" {
		all = []string{o.selector().UID, o.selector().Name}
	}
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

// volumes adds the volumes, snapshots and backups of the cluster to the retained objects, or to the
// tasks with --delete-volumes and --delete-backups. No other flag deletes data.
func (o *job) volumes(ctx context.Context, store *storage.Client, project leftovers.Project, owners leftovers.Owners, work *removal) error {
	clusters := o.storageClusters()
	if len(clusters) == 0 {
		return nil
	}
	data, err := readData(ctx, store)
	if err != nil && o.deletesData() {
		return err
	}
	if err != nil {
		unread := retained{What: "volumes, snapshots and backups", Why: listFailure(err)}
		if o.VolumeCluster != "" || !errors.Is(err, cloud.ErrDenied) {
			unread.Exit = exitFailed
		}
		work.retained = append(work.retained, unread)
		return nil
	}
	selection := dataSelection{
		Names: clusters, UID: o.ClusterID, Narrow: o.VolumeCluster != "",
		Servers: project.Servers, Owners: owners, AtHand: o.atHand, DeleteBackups: o.DeleteBackups,
		Neighbours: findNeighbours(project, o.ClusterID), WithPods: serversWithPods(project, o.CIDRs),
	}
	families := selection.Families(data)
	for _, c := range data.Clusters(project.Servers) {
		selected := func(v block.Volume) bool { return selection.Has(markOfVolume(v)) }
		if part := c.Part(selected); len(part.Volumes) > 0 && o.deletesData() {
			work.life = append(work.life, describeVolumes(project, part))
		}
		rest := c.Part(func(v block.Volume) bool { return !selected(v) })
		work.retained = append(work.retained, o.otherVolumes(rest, project, selection, families)...)
	}
	deleter, err := newDataDeleter(store, selection, families)
	if err != nil {
		return err
	}
	var deleted []*volumeFamily
	var chains []chain
	for _, family := range families {
		exit := o.exitFor(family, clusters)
		switch {
		case !family.Decision.deletable:
			work.retained = append(work.retained, retainFamily(family, exit)...)
		case o.DeleteVolumes:
			deleted, chains = append(deleted, family), append(chains, deleter.chain(family))
		default: // without --delete-backups, the family has no deletable backups
			work.retained = append(work.retained, retainFamily(family, exit)...)
			deleted, chains = append(deleted, &volumeFamily{Backups: family.Backups}), append(chains, deleter.backupChain(family))
		}
		work.retained = append(work.retained, o.retainBackups(family)...)
	}
	work.phases = append(work.phases, chains)
	work.warning = warnOfCopies(deleted)
	return nil
}

// exitFor returns the exit code for data that remain. Scripts pass --cluster-id alone to remove all but the data, so
// data count only if a flag is about them, or gives their name.
func (o *job) exitFor(f *volumeFamily, names []string) int {
	named := slices.ContainsFunc(f.Marks(), func(m dataMark) bool { return slices.Contains(names, m.Name) })
	if named || o.DeleteVolumes || o.VolumeCluster != "" {
		return exitRemaining
	}
	return 0
}

// otherVolumes names volumes that the flags do not select, if the user may have meant them: the CSI driver's name of a
// cluster is independent of its ID and of --cluster-name. families are what the flags select.
func (o *job) otherVolumes(c volumeCluster, project leftovers.Project, selection dataSelection, families []*volumeFamily) []retained {
	found := len(families) > 0
	if slices.Contains(selection.Names, c.Name) { // only their IDs keep them out
		return lists.Map(c.IDs(), func(id string) retained {
			return retained{What: step.Count(len(c.WithID(id).Volumes), "volume"), Why: "owned by cluster " + text.Short(id) + ", whose CSI driver uses the same cluster name"}
		})
	}
	if o.ClusterID != "" && o.VolumeCluster == "" {
		c = c.WithID("") // no flag selects those of another cluster
	}
	what := step.Count(len(c.Volumes), "volume")
	switch {
	case len(c.Volumes) == 0, o.VolumeCluster != "" && found:
		return nil
	case o.VolumeCluster != "":
		return []retained{{What: what, Why: "not selected, because their --volume-cluster is " + text.Short(c.Name)}}
	case slices.ContainsFunc(c.Volumes, func(v block.Volume) bool { return v.Holder() != "" }):
		return nil // the name is the ID of the cluster to which they were handed over
	}
	hint := retained{What: what, Why: "if this cluster's CSI driver used that name, add --volume-cluster " + text.Quote(c.Name)}
	hint.What += " with the cluster name " + text.Short(c.Name)
	namesakes := lists.Filter(leftovers.Clusters(project), func(other leftovers.Cluster) bool {
		return other.UID == c.Name || slices.Contains(other.Names, c.Name)
	})
	hasName := slices.ContainsFunc(namesakes, func(other leftovers.Cluster) bool { return other.Selector() == o.selector().Key() })
	hasName = hasName || slices.ContainsFunc(families, func(f *volumeFamily) bool { return f.Marks()[0].Name == c.Name })
	likely := hasName || c.Servers.Intersection(selection.Owners.Own).Len() > 0
	unclaimed := len(namesakes) == 0 && selection.OtherUser(c) == ""
	onlyCandidate := unclaimed && !found && !o.ByName
	if o.DeleteVolumes && (likely || onlyCandidate) {
		hint.Exit = exitRemaining
	}
	return []retained{hint}
}

// describeVolumes returns a sentence on the age and the living servers of a cluster of the CSI driver.
func describeVolumes(project leftovers.Project, c volumeCluster) string {
	return fmt.Sprintf("%s with the cluster name %s, %s.", step.Count(len(c.Volumes), "volume"), text.Short(c.Name), describeUse(project, c))
}

// describeUse returns the age and the living servers of volumes.
func describeUse(project leftovers.Project, c volumeCluster) string {
	words := "up to " + age(c.Created) + " old"
	switch {
	case project.Servers == nil:
		return words
	case c.Servers.Len() == 0:
		return words + ", not attached to a server"
	}
	return words + ", attached to " + project.DescribeServers(c.Servers)
}

// listFailure returns why volumes could not be listed. The credentials of the controller manager
// often do not allow it, which must not stop the rest.
func listFailure(err error) string { return "they could not be listed: " + err.Error() }

// retainFamily returns a volume and its snapshots as retained objects.
func retainFamily(f *volumeFamily, exit int) []retained {
	var all []retained
	if f.Volume != nil {
		all = append(all, retained{What: volumeLabel(*f.Volume), Why: f.whyKept(), Exit: exit})
	}
	for _, v := range f.Temporary {
		all = append(all, retained{What: volumeLabel(v), Why: f.whyKept(), Exit: exit})
	}
	return append(all, lists.Map(f.Snapshots, func(c volumeCopy) retained { return retainCopy(f, c, exit) })...)
}

// whyKept returns the reason for a family that this run does not delete.
func (f *volumeFamily) whyKept() string {
	if f.Decision.deletable {
		return "it holds data. To delete it, add --delete-volumes"
	}
	return f.Decision.Reason()
}

// retainCopy returns a snapshot or a backup that stays because its family does.
func retainCopy(f *volumeFamily, c volumeCopy, exit int) retained {
	kept := retained{What: c.String(), Why: f.whyKept(), Exit: exit}
	switch {
	case f.Decision.deletable:
	case f.Volume != nil:
		kept.Why = "its volume is kept"
	default:
		kept.Why += ". To see who created the " + c.Kind + ", run"
		kept.Command = text.Commandf("openstack --os-volume-api-version 3.43 volume %s show %s", c.Kind, c.ID)
	}
	return kept
}

func volumeLabel(v block.Volume) string {
	label := fmt.Sprintf("volume %s (%d GiB", cmp.Or(v.Name, v.ID), v.SizeGiB)
	if v.IsTemporary() {
		label += ", temporary copy for a backup"
	}
	if claim := claimOf(v.Metadata); claim != "" {
		label += " of PVC " + claim
	}
	return label + ")"
}
