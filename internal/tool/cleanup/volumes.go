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
// tasks with --delete-volumes. No other flag deletes data.
func (o *job) volumes(ctx context.Context, store *storage.Client, project leftovers.Project, owners leftovers.Owners, work *removal) error {
	clusters := o.storageClusters()
	if len(clusters) == 0 {
		return nil
	}
	data, err := readData(ctx, store)
	if err != nil && o.DeleteVolumes {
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
	selection := dataSelection{Names: clusters, UID: o.selector().UID, Servers: project.Servers, Owners: owners, AtHand: o.atHand}
	families := selection.Families(data)
	for _, c := range data.Clusters(project.Servers) {
		if !slices.Contains(clusters, c.Name) {
			work.retained = append(work.retained, o.otherVolumes(c, project, selection, len(families) > 0)...)
		} else if o.DeleteVolumes {
			work.life = append(work.life, describeVolumes(project, c))
		}
	}
	deleter, err := newDataDeleter(store, selection)
	if err != nil {
		return err
	}
	var phase []chain
	for _, family := range families {
		if o.DeleteVolumes && family.Kept == "" {
			phase = append(phase, deleter.chain(family))
		} else {
			work.retained = append(work.retained, retainFamily(family)...)
		}
	}
	work.phases = append(work.phases, phase)
	return nil
}

// otherVolumes names volumes that the flags do not select, if the user may have meant them: the CSI driver's name of a
// cluster is independent of its ID and of --cluster-name. found: the flags select other data.
func (o *job) otherVolumes(c volumeCluster, project leftovers.Project, selection dataSelection, found bool) []retained {
	what := step.Count(len(c.Volumes), "volume")
	if o.VolumeCluster != "" {
		if found {
			return nil
		}
		return []retained{{What: what, Why: "their --volume-cluster is " + text.Short(c.Name)}}
	}
	if slices.ContainsFunc(c.Volumes, func(v block.Volume) bool { return v.Holder() != "" }) {
		return nil // the name is the ID of the cluster to which they were handed over
	}
	hint := retained{What: what, Why: "if the cluster's CSI driver had that name, add --volume-cluster " + text.Quote(c.Name)}
	hint.What += " of the CSI driver's cluster " + text.Short(c.Name)
	namesakes := lists.Filter(leftovers.Clusters(project), func(other leftovers.Cluster) bool {
		return other.UID == c.Name || slices.Contains(other.Names, c.Name)
	})
	hasName := slices.ContainsFunc(namesakes, func(other leftovers.Cluster) bool { return other.Selector() == o.selector().Key() })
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
	sentence := fmt.Sprintf("%s of the CSI driver's cluster %s, up to %s old", step.Count(len(c.Volumes), "volume"), text.Short(c.Name), age(c.Created))
	switch {
	case project.Servers == nil:
		return sentence + "."
	case c.Servers.Len() == 0:
		return sentence + ", on no living server."
	}
	return sentence + ", on " + project.DescribeServers(c.Servers) + "."
}

// listFailure returns why volumes could not be listed. The credentials of the controller manager
// often do not allow it, which must not stop the rest.
func listFailure(err error) string { return "they could not be listed: " + err.Error() }

// retainFamily returns a volume and its copies as retained objects.
func retainFamily(f *volumeFamily) []retained {
	const notAsked = "it holds data; --delete-volumes deletes it"
	var all []retained
	if f.Volume != nil {
		all = append(all, retained{volumeLabel(*f.Volume), cmp.Or(f.Kept, notAsked), exitRemaining})
	}
	for _, c := range slices.Concat(f.Snapshots, f.Backups) {
		var why string
		switch {
		case f.Kept == "":
			why = notAsked
		case f.Volume != nil:
			why = "its volume is kept"
		default:
			why = fmt.Sprintf("%s. If nobody needs the %s: %s", f.Kept, c.Kind, text.Commandf("openstack volume %s delete %s", c.Kind, c.ID))
		}
		all = append(all, retained{c.String(), why, exitRemaining})
	}
	return all
}

func volumeLabel(v block.Volume) string {
	label := fmt.Sprintf("volume %s (%d GiB", cmp.Or(v.Name, v.ID), v.SizeGiB)
	if claim := claimOf(v.Metadata); claim != "" {
		label += " of claim " + claim
	}
	return label + ")"
}
