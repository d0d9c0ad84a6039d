package handover

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// isManagedFloatingIP reports whether a controller manager created or kept a floating IP for a Service. Any other
// floating IP was created by a user, so a handover does not change its description, and no cluster releases it.
func isManagedFloatingIP(f tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.FloatingIPPrefix) || strings.HasPrefix(f.Description, owner.KeptPrefix)
}

// movesWithBalancer reports whether a floating IP on a moving load balancer must be marked as the new cluster's too.
// The mark is part of the description. The handover does not change the description of a floating IP that belongs to a
// user or to a third cluster.
func (p *planner) movesWithBalancer(t *balancerTransfer, f tree.FloatingIP) bool {
	id := owner.DescribedCluster(f.Description)
	_, arriving := owner.Destination(id)
	ofOldCluster := id == "" || slices.Contains(t.newTags, owner.FromTag(id))
	alreadyMoving := arriving || id == p.New.UID
	return isManagedFloatingIP(f) && (ofOldCluster || alreadyMoving)
}

// floatingIPDescription returns the description that marks a floating IP as belonging to Service s of cluster c. If the
// current description says that the floating IP is kept after its Service is deleted, the new one says so too.
func floatingIPDescription(f tree.FloatingIP, c owner.Cluster, s owner.Service) string {
	if isMarkedAsKept(f) {
		return c.KeptFloatingIPDescription(s)
	}
	return owner.WithKeepRequest(c.FloatingIPDescription(s), owner.HasKeepRequest(f.Description))
}

// stepsToSetFloatingIPOwner returns a step for each floating IP that is not yet marked as belonging to Service s of
// cluster c.
func stepsToSetFloatingIPOwner(all []tree.FloatingIP, c owner.Cluster, s owner.Service, purpose string) (steps []Step) {
	for _, f := range all {
		if description := floatingIPDescription(f, c, s); description != f.Description {
			steps = append(steps, setFloatingIPOwner{f, description, purpose})
		}
	}
	return steps
}

// planAddressMoves returns a Move for each floating IP that does not move together with a load balancer. Such a
// floating IP was kept after its Service was deleted, or its load balancer no longer exists. The Move marks the
// floating IP as kept, so that neither cluster releases it.
func (p *planner) planAddressMoves(transfers []*balancerTransfer) (moves []Move) {
	for _, f := range p.FloatingIPs {
		s, found := p.serviceOfAddress(f)
		if !found || !p.selects(objectOf(s)) {
			continue
		}
		m := Move{To: []Object{objectOf(s)}, ID: f.ID, What: "floating IP " + f.Address}
		service := p.newServiceNeedingBalancer(s.String())
		requested := service != nil && spec.AskedAddress(service) == f.Address
		hasMovingBalancer := slices.ContainsFunc(transfers, func(t *balancerTransfer) bool { return slices.Contains(t.services, s) })
		alreadyMoved := p.New.KeptFloatingIP(s, f.Description) && !hasMovingBalancer
		// An attached floating IP is handled here only if the new Service already uses it, which happens after an
		// interrupted move.
		usedByNewService := !hasMovingBalancer && requested && spec.ShownAddress(service) == f.Address
		attachedElsewhere := f.PortID != "" && !usedByNewService
		switch {
		case alreadyMoved && (requested || p.isNamed(m.To[0])): // reported as a finished move
		case !p.addressBelongsToOldCluster(f), attachedElsewhere:
			continue
		case !owner.HasClusterMark(f.Description) && p.oldClusterActivity != "":
			m.Refused = p.refuseUnmarkedResource()
		case hasMovingBalancer || slices.ContainsFunc(moves, func(other Move) bool { return other.To[0] == m.To[0] && len(other.Steps) > 0 }):
			p.addAddressSteps(f, s, nil, &m)
		default:
			p.addAddressSteps(f, s, service, &m)
		}
		moves = append(moves, m)
	}
	return moves
}

// addAddressSteps adds to m the steps that give a floating IP to Service s, or sets m.Refused. service is nil if the
// Service does not exist yet, or gets its address from another move. The steps then only reserve the floating IP for
// the Service.
func (p *planner) addAddressSteps(f tree.FloatingIP, s owner.Service, service *v1.Service, m *Move) {
	if !owner.HasClusterMark(f.Description) {
		m.note("its owner is known only by name, and another cluster may have that name")
	}
	if service == nil || !p.canAttachAddress(s, service, f) {
		m.note("it serves nothing yet. It is kept for the Service, which gets it when it needs a floating IP or asks for this one")
	} else {
		p.addAddressSwitchSteps(f, s, service, m)
	}
	if m.Refused != "" {
		m.Notes, m.After = nil, nil
		return
	}
	m.Steps = append(m.Steps, setFloatingIPOwner{f, p.New.KeptFloatingIPDescription(s), "as kept by this cluster"})
}

// canAttachAddress reports whether the new cluster's controller manager would attach a floating IP if the Service
// requested it. It would not if the Service is internal or requests another address. Nor would it if the Service shares
// its load balancer, because the other Services must keep their address.
func (p *planner) canAttachAddress(s owner.Service, service *v1.Service, f tree.FloatingIP) bool {
	if spec.ShownAddress(service) == f.Address {
		return true
	}
	namesOtherService := func(tag string) bool {
		return strings.HasPrefix(tag, owner.ServicePrefix) && !s.MatchesBalancerName(tag)
	}
	shared := slices.ContainsFunc(p.balancersInNewCluster(s), func(b *tree.Balancer) bool { return slices.ContainsFunc(b.Tags, namesOtherService) })
	requestsAnother := cmp.Or(spec.AskedAddress(service), f.Address) != f.Address
	return !shared && !requestsAnother && !spec.Internal(service, config.LoadBalancer{})
}

// addAddressSwitchSteps adds to m the steps that make the Service use the floating IP f instead of its current one. If
// that is not safe, it sets m.Refused.
func (p *planner) addAddressSwitchSteps(f tree.FloatingIP, s owner.Service, service *v1.Service, m *Move) {
	var request []Step
	if spec.AskedAddress(service) != f.Address {
		request = []Step{requestAddress{s, f.Address}}
		m.Refused = cmp.Or(p.checkServiceVolumes(m), p.checkPathsToPods(m))
	}
	if spec.ShownAddress(service) != f.Address {
		m.Refused = cmp.Or(m.Refused, p.checkAddressAccess(s, service, m))
	}
	if m.Refused != "" {
		return
	}
	replaced := p.replacedAddresses([]owner.Service{s}, f.ID)
	m.Steps = slices.Concat(stepsToKeepReplacedAddresses(replaced, m), request)
	for _, r := range replaced {
		m.Steps = append(m.Steps, r.markAsReplaced())
	}
}

// serviceOfAddress returns the Service that is named in the description of a managed floating IP. If the name was
// truncated to fit the description, it looks for a matching Service in the new cluster.
func (p *planner) serviceOfAddress(f tree.FloatingIP) (owner.Service, bool) {
	key := owner.ServiceOfDescription(f.Description)
	if !strings.Contains(key, "~") {
		return serviceFromKey(key), isManagedFloatingIP(f) && objectOf(serviceFromKey(key)).valid()
	}
	for candidate := range p.New.Services {
		if s := serviceFromKey(candidate); p.New.NewServices([]owner.Service{s}).Has(key) {
			return s, isManagedFloatingIP(f)
		}
	}
	return owner.Service{}, false
}

// addressBelongsToOldCluster reports whether the description of a floating IP has the old cluster's ID or name. It also
// returns true if the description shows that an unfinished handover is moving the floating IP to the new cluster.
func (p *planner) addressBelongsToOldCluster(f tree.FloatingIP) bool {
	if !owner.HasClusterMark(f.Description) {
		name, _ := owner.ParseDescription(owner.AsCreated(f.Description))
		return p.identifiesOldCluster(name)
	}
	to, moving := owner.Destination(owner.DescribedCluster(f.Description))
	return moving && to.UID == p.New.UID || slices.ContainsFunc(p.oldIdentifiers(), func(id string) bool {
		return owner.Cluster{UID: id, Alias: id}.Marked(nil, f.Description)
	})
}
