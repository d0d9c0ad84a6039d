package handover

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/volumes/block"
)

// Step is one write, or a wait for the effect of a write. The steps that transfer the ownership of a load balancer or a
// volume first check that it has not changed since the plan.
type Step interface {
	step.Step
	apply(ctx context.Context, c *applier) error
}

// Move is the handover of one load balancer, floating IP or volume. A Move that has neither steps nor a refusal is
// already complete.
type Move struct {
	// To has the Services or the PVC that receive the resource.
	To []Object
	// ID is the resource's ID in OpenStack, and What describes the resource to the operator.
	ID, What string
	Steps    []Step
	// After has the IDs of the volumes that must move first. If one of those moves fails, this one does not begin.
	After []string
	// Notes are consequences that the operator should know.
	Notes []string
	// Refused explains why the resource cannot move, and what to do about it. A refused Move has no steps.
	Refused string
}

func (m *Move) note(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(m.Notes, note) {
		m.Notes = append(m.Notes, note)
	}
}

// hasServiceSteps reports whether m moves a load balancer or a floating IP to a Service, and still has steps to run.
func hasServiceSteps(m Move) bool { return m.To[0].Kind == Service && len(m.Steps) > 0 }

// Moves is the plan of a handover. Its moves can run in any order, except that each waits for the volumes in its
// Move.After.
type Moves struct {
	All []Move
	// Notes concern the plan as a whole, or resources that the request does not select.
	Notes []string
	// Missing has the objects that the operator has named, but for which the old cluster has no resource.
	Missing []Object
}

// Plan returns the moves that the request selects, each with its remaining steps. It makes no API call.
func Plan(s *State, r *Request) Moves {
	p := newPlanner(s, r)
	transfers := p.transfers()
	p.oldClusterActivity = p.findOldClusterActivity(transfers)
	p.nameConflicts = map[string]string{}
	for _, name := range r.From {
		p.nameConflicts[name] = p.findNameConflict(name)
	}
	p.allVolumes = p.collectVolumeStates()
	p.volumeMoves, p.volumeNeeds = p.planVolumeMoves(), map[string]*volumeNeeds{}
	networkMoves := slices.Concat(p.planBalancerMoves(transfers), p.planAddressMoves(transfers))
	plan := Moves{
		All:   slices.Concat(networkMoves, p.refuseMissingBalancers(networkMoves), p.volumeMoves),
		Notes: slices.Concat(p.directionWarnings(), p.uncertaintyNotes(networkMoves), p.balancerHints(), p.volumeHints(), p.unclaimedVolumeHints()),
	}
	slices.SortStableFunc(plan.All, func(a, b Move) int {
		return cmp.Or(-cmp.Compare(a.To[0].Kind, b.To[0].Kind), cmp.Compare(a.To[0].key(), b.To[0].key()), cmp.Compare(a.ID, b.ID))
	})
	for _, o := range r.Objects {
		if !slices.ContainsFunc(plan.All, func(m Move) bool { return slices.Contains(m.To, o) || m.ID == o.Name }) {
			plan.Missing = append(plan.Missing, o)
		}
	}
	return plan
}

// planner holds the inputs of Plan, and the intermediate results that several checks need.
type planner struct {
	*State
	*Request
	// oldClusterActivity is the reason to assume that the old cluster can still change cloud resources, or "" if there is
	// none.
	oldClusterActivity string
	// nameConflicts has, for each name in Request.From, the evidence that another cluster may have the same name, or "".
	nameConflicts map[string]string
	// allVolumes has the state of every volume, selected or not. volumeMoves has the moves of the selected ones.
	allVolumes  []*volumeState
	volumeMoves []Move
	// volumeNeeds caches the results of volumeNeedsOf, by namespace.
	volumeNeeds map[string]*volumeNeeds
}

func newPlanner(s *State, r *Request) *planner { return &planner{State: s, Request: r} }

// oldIdentifiers returns the IDs and names of the old cluster that the request gives. If the cluster is reachable, it
// adds the cluster's UID and its alias, which is the UID of the Service default/kubernetes.
func (p *planner) oldIdentifiers() []string {
	all := slices.Clone(p.From)
	if p.Old != nil {
		all = append(all, p.Old.UID, p.Old.Alias)
	}
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

func (p *planner) identifiesOldCluster(name string) bool {
	return slices.Contains(p.oldIdentifiers(), name)
}

// adviceToRevoke ends the message for each refused move that the operator can allow by revoking the old cluster's
// credentials.
const adviceToRevoke = "or revoke its credentials and add --old-credentials-revoked"

// refuseUnmarkedResource returns why a resource without a cluster ID in its tags or description cannot move while the
// old cluster may still be running. Underlay always records that ID, so the old cluster runs another controller
// manager, which would take the resource back.
func (p *planner) refuseUnmarkedResource() string {
	advice := p.oldClusterActivity + ", and its controller manager marks nothing, so it is not Underlay and would take this back. Move it to Underlay first, " + adviceToRevoke
	if p.Old == nil { // without the old cluster's kubeconfig, there is no command to suggest
		return advice
	}
	return fmt.Sprintf("%s. To see that move, run: %s", advice, p.OldKubectl.withFlags("underlay migrate"))
}

// uncertaintyNotes returns notes about the parts of the plan that rest on assumptions: volumes that were selected only
// by a cluster name, and workloads that could not be listed.
func (p *planner) uncertaintyNotes(networkMoves []Move) (notes []string) {
	for _, vol := range p.selectedVolumes() {
		name := vol.Metadata[block.MetadataCluster]
		byName := p.identifiesOldCluster(name) && !isUUID(name) && !p.identifiesOldCluster(vol.ClusterID())
		if byName && vol.oldPV == nil {
			notes = append(notes, fmt.Sprintf("Volumes are chosen by the name %s, which other clusters may have too. Check each PVC.", text.Short(name)))
		}
	}
	for _, c := range []*Cluster{&p.New, p.Old} {
		if c != nil && c.WorkloadsErr != nil && len(networkMoves) > 0 {
			notes = append(notes, fmt.Sprintf("Which volumes the Services need is not fully checked: %s.", c.WorkloadsErr))
		}
	}
	return lists.Unique(notes)
}

// unclaimedVolumeHints returns a note for each volume that stays in a reachable old cluster because its
// PersistentVolume has no PVC.
func (p *planner) unclaimedVolumeHints() (hints []string) {
	for _, vol := range p.allVolumes {
		unclaimed := vol.oldPV != nil && !vol.claimedInOld && vol.Status != block.StatusGone
		omitted := vol.newPV == nil && p.selects(vol.claim) && !p.isSelected(vol)
		if unclaimed && omitted {
			hints = append(hints, fmt.Sprintf("PersistentVolume %s of the old cluster (%s) has no PVC, and stays behind, so underlay cleanup --delete-volumes may delete its volume. To move it, name volume/%s.",
				vol.oldPV.Name, vol.describeUnclaimedPV(), vol.ID))
		}
	}
	return lists.Unique(hints)
}

// balancerHints looks for load balancers that have the old cluster's name, but a cluster ID that the request lacks. It
// returns notes that suggest adding that ID to --from. A name alone never selects a resource that is marked with a
// cluster ID, because several clusters may have that name.
func (p *planner) balancerHints() (hints []string) {
	for _, b := range p.Balancers {
		id, name := clusterIDOf(b), clusterNameOf(b)
		markedByOther := id != "" && !p.New.Marked(b.Tags, b.Description)
		if markedByOther && p.identifiesOldCluster(name) && !p.isPartOfHandover(b) {
			hints = append(hints, fmt.Sprintf("Cluster %s is named %s. To move its load balancers, add --from %s.", text.Short(id), text.Short(name), text.Quote(id)))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(hints)))
}

// volumeHints returns notes that suggest further values for --from in three cases. First, an interrupted handover from
// another cluster has left volumes unfinished. Second, volumes have the old cluster's name but another cluster's ID.
// Third, the old cluster is unreachable and the request matches no volume. In that case the notes list the cluster
// names on the existing volumes, because the CSI driver's --cluster can differ from the cluster's other names.
func (p *planner) volumeHints() (hints []string) {
	newPVs, selected := pvsByVolumeID(p.New.Volumes), p.selectedVolumes()
	oldVolumesIdentified := p.Old != nil || len(p.Objects) > 0 || slices.ContainsFunc(p.Volumes, func(v block.Volume) bool {
		return p.identifiesOldCluster(v.Metadata[block.MetadataCluster]) || p.identifiesOldCluster(v.Metadata[metadataFromName])
	})
	for _, v := range p.Volumes {
		ofThirdCluster := p.ownedByOtherCluster(v) && v.ClusterID() != p.New.UID
		switch name, from := v.Metadata[block.MetadataCluster], v.Metadata[metadataFromName]; {
		case newPVs[v.ID] != nil, slices.ContainsFunc(selected, func(vol *volumeState) bool { return vol.ID == v.ID }):
		case v.HandedOverTo() == p.newPVNameFor(v.ID) && from != "" && !p.identifiesOldCluster(from):
			hints = append(hints, fmt.Sprintf("Volume %s has begun to move here. To finish that, add --from %s.", v.ID, text.Quote(from)))
		case p.Old == nil && p.identifiesOldCluster(name) && ofThirdCluster:
			hints = append(hints, fmt.Sprintf("Cluster %s has volumes named %s too. To move those, add --from %s.", text.Short(v.ClusterID()), text.Short(name), text.Quote(v.ClusterID())))
		case v.ClusterID() != "" && (p.identifiesOldCluster(v.ClusterID()) || p.ownedByOtherCluster(v)): // the cluster ID settles who owns it
		case !oldVolumesIdentified && name != "" && name != p.New.UID:
			hints = append(hints, fmt.Sprintf("Volumes have only the name of their cluster. To move those of %s, add --from %s.", text.Short(name), text.Quote(name)))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(hints)))
}

// clusterIDOf returns the UID or alias of the cluster that owns a load balancer, or to which it is moving. It returns
// "" if neither the tags nor the description have a cluster ID.
func clusterIDOf(b *tree.Balancer) string {
	id := owner.MarkedCluster(b.Tags, b.Description)
	if to, ok := owner.Destination(id); ok {
		return to.UID
	}
	for _, tag := range b.Tags {
		id = cmp.Or(id, owner.IdentityOfTag(tag))
	}
	return id
}

// clusterNameOf returns the cluster name in a load balancer's description or name, or "".
func clusterNameOf(b *tree.Balancer) string {
	described, _ := owner.ParseDescription(b.Description)
	return cmp.Or(described, owner.ClusterOfBalancerName(b.Name))
}
