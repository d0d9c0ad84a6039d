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

// Step is one write, or a wait for its effect. It checks first that what the plan saw still holds.
type Step interface {
	step.Step
	apply(ctx context.Context, c *Clients) error
}

// Move is the handover of one load balancer, floating IP or volume. Without steps or a refusal it is done.
type Move struct {
	// To are the Services or the claim that get it.
	To []Object
	// ID is that of the object in the cloud, What describes it.
	ID, What string
	Steps    []Step
	// After are the IDs of the volumes that move first. If one of those moves fails, this one does not begin.
	After []string
	// Notes are consequences that the operator should know.
	Notes []string
	// Refused is why it does not move, and what to do about that. It has no steps then.
	Refused string
}

func (m *Move) note(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(m.Notes, note) {
		m.Notes = append(m.Notes, note)
	}
}

// movesAddress reports whether something is left to do for a Service.
func movesAddress(m Move) bool { return m.To[0].Kind == Service && len(m.Steps) > 0 }

// Moves is a plan. Its moves are independent of each other, but for Move.After.
type Moves struct {
	All []Move
	// Notes are about the plan as a whole, and about what was not chosen.
	Notes []string
	// Missing are objects that were named, and of which the old cluster has nothing.
	Missing []Object
}

// Plan returns what is left to do.
func Plan(s *State, r *Request) Moves {
	p := newPlanner(s, r)
	transfers := p.transfers()
	p.running = p.signOfLife(transfers)
	p.namesakes = map[string]string{}
	for _, name := range r.From {
		p.namesakes[name] = p.namesake(name)
	}
	p.allVolumes = p.collectVolumeStates()
	p.volumeMoves = p.planVolumeMoves()
	network := slices.Concat(p.planBalancerMoves(transfers), p.planAddressMoves(transfers))
	plan := Moves{
		All:   slices.Concat(network, p.refuseMissingBalancers(network), p.volumeMoves),
		Notes: slices.Concat(p.directionWarnings(), p.guesses(network), p.balancerHints(), p.volumeHints(), p.unclaimedHints()),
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

type planner struct {
	*State
	*Request
	// running is what shows that the old cluster may still reach the cloud, or "".
	running string
	// namesakes has, for each name in From, what shows that another cluster may have it; or "".
	namesakes map[string]string
	// allVolumes are the volumes of the project, volumeMoves the moves of the chosen ones.
	allVolumes  []*volumeState
	volumeMoves []Move
}

func newPlanner(s *State, r *Request) *planner { return &planner{State: s, Request: r} }

// oldNames are the IDs and names by which the old cluster is known.
func (p *planner) oldNames() []string {
	all := slices.Clone(p.From)
	if p.Old != nil {
		all = append(all, p.Old.UID, p.Old.Alias)
	}
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

func (p *planner) isOld(name string) bool { return slices.Contains(p.oldNames(), name) }

// orRevoke ends the advice of a refusal that protects against the old cluster.
const orRevoke = "or revoke its credentials and add --old-credentials-revoked"

// notUnderlay is the refusal of an object without a mark while the old cluster may run.
func (p *planner) notUnderlay() string {
	advice := p.running + ", and its controller manager marks nothing, so it is not Underlay and would take this back. Move it to Underlay first, " + orRevoke
	if p.Old == nil { // no flag is known that leads there
		return advice
	}
	return fmt.Sprintf("%s. To see that move, run: %s", advice, p.OldKubectl.complete("underlay migrate"))
}

// guesses says where the plan rests on less than facts. network are the moves of addresses.
func (p *planner) guesses(network []Move) (notes []string) {
	for _, vol := range p.chosenVolumes() {
		name := vol.Metadata[block.MetadataCluster]
		byName := p.isOld(name) && !isID(name) && !p.isOld(vol.ClusterID())
		if byName && vol.oldPV == nil {
			notes = append(notes, fmt.Sprintf("Volumes are chosen by the name %s, which other clusters may have too. Check each PVC.", text.Short(name)))
		}
	}
	for _, c := range []*Cluster{&p.New, p.Old} {
		if c != nil && c.WorkloadsErr != nil && len(network) > 0 {
			notes = append(notes, fmt.Sprintf("Which volumes the Services need is not fully checked: %s.", c.WorkloadsErr))
		}
	}
	return lists.Unique(notes)
}

// unclaimedHints names the volumes of a living old cluster that stay behind because no claim has them.
func (p *planner) unclaimedHints() (hints []string) {
	for _, vol := range p.allVolumes {
		unclaimed := vol.oldPV != nil && !vol.claimedInOld && vol.Status != block.StatusGone
		omitted := vol.newPV == nil && p.chooses(vol.claim) && !p.isChosen(vol)
		if unclaimed && omitted {
			hints = append(hints, fmt.Sprintf("PersistentVolume %s of the old cluster (%s) has no PVC, and stays behind, so underlay cleanup --delete-volumes may delete its volume. To move it, name volume/%s.",
				vol.oldPV.Name, vol.describeUnclaimedPV(), vol.ID))
		}
	}
	return lists.Unique(hints)
}

// balancerHints names what the operator may have meant too. A name never chooses objects that have the ID of a cluster:
// several clusters may have that name.
func (p *planner) balancerHints() (hints []string) {
	for _, b := range p.Balancers {
		if id, name := identityOf(b), clusterNameOf(b); !p.isPartOfHandover(b) && id != "" && !p.New.Marked(b.Tags, b.Description) && p.isOld(name) {
			hints = append(hints, fmt.Sprintf("Cluster %s is named %s. To move its load balancers, add --from %s.", text.Short(id), text.Short(name), text.Quote(id)))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(hints)))
}

// volumeHints names the volumes that an interrupted handover has left between the clusters and, if the request matches
// none of a lost cluster, the names that volumes have. The CSI driver's name of a cluster is independent of all others.
func (p *planner) volumeHints() (hints []string) {
	here, chosen := pvsByVolumeID(p.New.Volumes), p.chosenVolumes()
	named := p.Old != nil || len(p.Objects) > 0 || slices.ContainsFunc(p.Volumes, func(v block.Volume) bool {
		return p.isOld(v.Metadata[block.MetadataCluster]) || p.isOld(v.Metadata[metadataFromName])
	})
	for _, v := range p.Volumes {
		ofThirdCluster := p.ownedByOtherCluster(v) && v.ClusterID() != p.New.UID
		switch name, from := v.Metadata[block.MetadataCluster], v.Metadata[metadataFromName]; {
		case here[v.ID] != nil, slices.ContainsFunc(chosen, func(vol *volumeState) bool { return vol.ID == v.ID }):
		case v.Holder() == p.newPVNameFor(v.ID) && from != "" && !p.isOld(from):
			hints = append(hints, fmt.Sprintf("Volume %s has begun to move here. To finish that, add --from %s.", v.ID, text.Quote(from)))
		case p.Old == nil && p.isOld(name) && ofThirdCluster:
			hints = append(hints, fmt.Sprintf("Cluster %s has volumes named %s too. To move those, add --from %s.", text.Short(v.ClusterID()), text.Short(name), text.Quote(v.ClusterID())))
		case v.ClusterID() != "" && (p.isOld(v.ClusterID()) || p.ownedByOtherCluster(v)): // its ID has decided
		case !named && name != "" && name != p.New.UID:
			hints = append(hints, fmt.Sprintf("Volumes have only the name of their cluster. To move those of %s, add --from %s.", text.Short(name), text.Quote(name)))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(hints)))
}

// identityOf returns the UID or alias of the cluster that has a load balancer, or is getting it; "" for none.
func identityOf(b *tree.Balancer) string {
	id := owner.MarkedCluster(b.Tags, b.Description)
	if to, ok := owner.Destination(id); ok {
		return to.UID
	}
	for _, tag := range b.Tags {
		id = cmp.Or(id, owner.IdentityOfTag(tag))
	}
	return id
}

// clusterNameOf returns the name of the cluster that has a load balancer, or "".
func clusterNameOf(b *tree.Balancer) string {
	described, _ := owner.ParseDescription(b.Description)
	return cmp.Or(described, owner.ClusterOfBalancerName(b.Name))
}
