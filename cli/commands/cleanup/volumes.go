package cleanup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"underlay/cli/leftovers"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
)

// volumeClusterNames returns the values of the CSI driver's --cluster flag to search for: --volume-cluster if it is
// set, and otherwise the cluster's ID and name.
func (o *job) volumeClusterNames() []string {
	all := []string{o.VolumeCluster}
	if o.VolumeCluster == "" {
		all = []string{o.selector().UID, o.selector().Name}
	}
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

// addVolumes adds the cluster's volumes, snapshots and backups to the plan. They are deleted only with --delete-volumes
// or --delete-backups, and are otherwise reported as kept.
func (o *job) addVolumes(ctx context.Context, store *storage.Client, project leftovers.Project, owners leftovers.Owners, work *cleanupPlan) error {
	clusters := o.volumeClusterNames()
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
		Names: clusters, UID: o.ClusterID, RequireName: o.VolumeCluster != "",
		Servers: project.Servers, Owners: owners, KubeCluster: o.kubeCluster, DeleteBackups: o.DeleteBackups,
		Neighbours: findNeighbours(project, o.ClusterID), ServersWithPods: serversWithPods(project, o.CIDRs),
	}
	families := selection.Families(data)
	for _, c := range data.Clusters(project.Servers) {
		selected := func(v block.Volume) bool { return selection.Selects(ownerOfVolume(v)) }
		if part := c.Filter(selected); len(part.Volumes) > 0 && o.deletesData() {
			work.statusLines = append(work.statusLines, describeVolumes(project, part))
		}
		rest := c.Filter(func(v block.Volume) bool { return !selected(v) })
		work.retained = append(work.retained, o.otherVolumes(rest, project, selection, families)...)
	}
	deleter, err := newDataDeleter(store, selection, families)
	if err != nil {
		return err
	}
	var deleted []*volumeFamily
	var chains []chain
	for _, family := range families {
		exit := o.exitCodeForKeptData(family, clusters)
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
	work.warning = copyDeletionWarning(deleted)
	return nil
}

// exitCodeForKeptData returns the exit code for a family that is kept. Scripts pass only --cluster-id to remove
// everything except the data. So kept data affects the exit code only if --delete-volumes or --volume-cluster is set,
// or if its cluster name is one of names.
func (o *job) exitCodeForKeptData(f *volumeFamily, names []string) int {
	named := slices.ContainsFunc(f.DataOwners(), func(owner dataOwner) bool { return slices.Contains(names, owner.Name) })
	if named || o.DeleteVolumes || o.VolumeCluster != "" {
		return exitRemaining
	}
	return 0
}

// otherVolumes reports volumes that the flags do not select but the user may have meant. That can happen because the
// CSI driver's --cluster value is independent of the cluster's ID and of --cluster-name. families is the data that the
// flags do select.
func (o *job) otherVolumes(c volumeCluster, project leftovers.Project, selection dataSelection, families []*volumeFamily) []retained {
	found := len(families) > 0
	if slices.Contains(selection.Names, c.Name) { // The name matches, but the cluster IDs differ.
		return lists.Map(c.IDs(), func(id string) retained {
			return retained{What: step.Count(len(c.WithID(id).Volumes), "volume"), Why: "owned by cluster " + text.Short(id) + ", whose CSI driver uses the same cluster name"}
		})
	}
	if o.ClusterID != "" && o.VolumeCluster == "" {
		c = c.WithID("") // No flag can select volumes with another cluster's ID.
	}
	what := step.Count(len(c.Volumes), "volume")
	switch {
	case len(c.Volumes) == 0, o.VolumeCluster != "" && found:
		return nil
	case o.VolumeCluster != "":
		return []retained{{What: what, Why: "not selected, because their --volume-cluster is " + text.Short(c.Name)}}
	case slices.ContainsFunc(c.Volumes, func(v block.Volume) bool { return v.HandedOverTo() != "" }):
		return nil // the name is the ID of the cluster to which they were handed over
	}
	hint := retained{What: what, Why: "if this cluster's CSI driver used that name, add --volume-cluster " + text.Quote(c.Name)}
	hint.What += " with the cluster name " + text.Short(c.Name)
	sameName := lists.Filter(leftovers.Clusters(project), func(other leftovers.Cluster) bool {
		return other.UID == c.Name || slices.Contains(other.Names, c.Name)
	})
	hasName := slices.ContainsFunc(sameName, func(other leftovers.Cluster) bool { return other.Selector() == o.selector().Key() })
	hasName = hasName || slices.ContainsFunc(families, func(f *volumeFamily) bool { return f.DataOwners()[0].Name == c.Name })
	likely := hasName || c.Servers.Intersection(selection.Owners.Own).Len() > 0
	unclaimed := len(sameName) == 0 && selection.DescribeOtherUser(c) == ""
	onlyCandidate := unclaimed && !found && !o.ByName
	if o.DeleteVolumes && (likely || onlyCandidate) {
		hint.Exit = exitRemaining
	}
	return []retained{hint}
}

// describeVolumes returns a sentence about the number and age of the volumes, and the servers to which they are
// attached.
func describeVolumes(project leftovers.Project, c volumeCluster) string {
	return fmt.Sprintf("%s with the cluster name %s, %s.", step.Count(len(c.Volumes), "volume"), text.Short(c.Name), describeUse(project, c))
}

// describeUse describes the age of the volumes, and the servers to which they are attached.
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

// listFailure formats the error of a list for the report. The controller manager's credentials often may not list
// volumes, and that must not stop the rest of the cleanup.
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

// retainCopy returns the report entry for a snapshot or backup that is kept because its family is kept.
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
