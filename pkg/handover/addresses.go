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

// isManaged reports whether a floating IP was created or kept for a Service. One that a user created keeps its
// description, and is nobody's to release.
func isManaged(f tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.FloatingIPPrefix) || strings.HasPrefix(f.Description, owner.KeptPrefix)
}

// goesAlong reports whether a floating IP on a load balancer is to get the new cluster's mark. That of a third
// cluster does not.
func (p *planner) goesAlong(t *balancerTransfer, f tree.FloatingIP) bool {
	id := owner.DescribedCluster(f.Description)
	_, moving := owner.Destination(id)
	return isManaged(f) && (id == "" || moving || id == p.New.UID || slices.Contains(t.newTags, owner.FromTag(id)))
}

// describe returns the description of a floating IP for a Service of a cluster. One that is kept stays so.
func describe(f tree.FloatingIP, c owner.Cluster, s owner.Service) string {
	if isKept(f) {
		return c.KeptFloatingIPDescription(s)
	}
	return c.FloatingIPDescription(s)
}

// markAddresses returns the steps that mark floating IPs for a cluster.
func markAddresses(all []tree.FloatingIP, c owner.Cluster, s owner.Service, purpose string) (steps []Step) {
	for _, f := range all {
		if description := describe(f, c, s); description != f.Description {
			steps = append(steps, markAddress{f, description, purpose})
		}
	}
	return steps
}

// addressMoves are those of floating IPs that are on no load balancer: kept after their Service, or left by a lost
// load balancer. They are marked as kept, so that neither cluster releases them.
func (p *planner) addressMoves(transfers []*balancerTransfer) (moves []Move) {
	for _, f := range p.FloatingIPs {
		s, found := p.serviceOfAddress(f)
		if !found || !p.chooses(objectOf(s)) {
			continue
		}
		m := Move{To: []Object{objectOf(s)}, ID: f.ID, What: "floating IP " + f.Address}
		service := p.newServiceNeedingBalancer(s.String())
		asked := service != nil && spec.AskedAddress(service) == f.Address
		transferred := slices.ContainsFunc(transfers, func(t *balancerTransfer) bool { return slices.Contains(t.services, s) })
		switch {
		case p.New.KeptFloatingIP(s, f.Description) && !transferred && (asked || p.names(m.To[0])): // done
		case !p.hasOldMark(f), f.PortID != "" && (transferred || !asked || spec.ShownAddress(service) != f.Address):
			continue
		case !owner.HasClusterMark(f.Description) && p.running != "":
			m.Refused = p.notUnderlay()
		case transferred || slices.ContainsFunc(moves, func(other Move) bool { return other.To[0] == m.To[0] && len(other.Steps) > 0 }):
			p.keepAddress(f, s, nil, &m)
		default:
			p.keepAddress(f, s, service, &m)
		}
		moves = append(moves, m)
	}
	return moves
}

// keepAddress adds the steps that give a floating IP to a Service. service is nil unless that may use it now.
func (p *planner) keepAddress(f tree.FloatingIP, s owner.Service, service *v1.Service, m *Move) {
	if !owner.HasClusterMark(f.Description) {
		m.note("its owner is known only by name, and another cluster may have that name")
	}
	if service == nil || !p.canUse(s, service, f) {
		m.note("it serves nothing yet. It is kept for the Service, which gets it when it needs a floating IP or asks for this one")
	} else {
		p.useAddress(f, s, service, m)
	}
	if m.Refused != "" {
		m.Notes, m.After = nil, nil
		return
	}
	m.Steps = append(m.Steps, markAddress{f, p.New.KeptFloatingIPDescription(s), "as kept by this cluster"})
}

// canUse reports whether the controller manager would attach a floating IP if the Service asked for it. The address of a
// shared load balancer does not change.
func (p *planner) canUse(s owner.Service, service *v1.Service, f tree.FloatingIP) bool {
	if spec.ShownAddress(service) == f.Address {
		return true
	}
	isOther := func(tag string) bool {
		return strings.HasPrefix(tag, owner.ServicePrefix) && !s.MatchesBalancerName(tag)
	}
	shared := slices.ContainsFunc(p.balancersInNewCluster(s), func(b *tree.Balancer) bool { return slices.ContainsFunc(b.Tags, isOther) })
	asksForAnother := cmp.Or(spec.AskedAddress(service), f.Address) != f.Address
	return !shared && !asksForAnother && !spec.Internal(service, config.LoadBalancer{})
}

// useAddress adds the steps with which a floating IP replaces the one that the Service has, or a refusal.
func (p *planner) useAddress(f tree.FloatingIP, s owner.Service, service *v1.Service, m *Move) {
	var ask []Step
	if spec.AskedAddress(service) != f.Address {
		ask = []Step{requestAddress{s, f.Address}}
		m.Refused = cmp.Or(p.judgeVolumes(m), p.checkPathsToPods(m))
	}
	if m.Refused != "" {
		return
	}
	replaced := p.replacedAddresses([]owner.Service{s}, f.ID)
	m.Steps = slices.Concat(keepReplaced(replaced, m), ask)
	for _, r := range replaced {
		m.Steps = append(m.Steps, r.setAside())
	}
}

// serviceOfAddress returns the Service in the description of a floating IP. A shortened name is looked up here.
func (p *planner) serviceOfAddress(f tree.FloatingIP) (owner.Service, bool) {
	key := owner.ServiceOfDescription(f.Description)
	if !strings.Contains(key, "~") {
		return serviceFromKey(key), isManaged(f) && objectOf(serviceFromKey(key)).valid()
	}
	for candidate := range p.New.Services {
		if s := serviceFromKey(candidate); p.New.NewServices([]owner.Service{s}).Has(key) {
			return s, isManaged(f)
		}
	}
	return owner.Service{}, false
}

// hasOldMark reports whether the description of a floating IP names the old cluster, or a handover to this one.
func (p *planner) hasOldMark(f tree.FloatingIP) bool {
	if !owner.HasClusterMark(f.Description) {
		name, _ := owner.ParseDescription(owner.AsCreated(f.Description))
		return p.isOld(name)
	}
	to, moving := owner.Destination(owner.DescribedCluster(f.Description))
	return moving && to.UID == p.New.UID || slices.ContainsFunc(p.oldNames(), func(id string) bool {
		return owner.Cluster{UID: id, Alias: id}.Marked(nil, f.Description)
	})
}
