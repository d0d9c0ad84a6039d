package handover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// wanting returns the new cluster's Service with this namespace/name if it wants a load balancer, else nil.
func (p *planner) wanting(key string) *v1.Service {
	if s := p.New.Services[key]; s != nil && assign.Wants(s) {
		return s
	}
	return nil
}

func (p *planner) oldService(s owner.Service) *v1.Service {
	if p.Old == nil {
		return nil
	}
	return p.Old.Services[s.String()]
}

func objectOf(s owner.Service) Object { return Object{Service, s.Namespace, s.Name} }

func (p *planner) floatingIPsOf(b *tree.Balancer) []tree.FloatingIP {
	return slices.DeleteFunc(slices.Clone(p.FloatingIPs), func(f tree.FloatingIP) bool { return f.PortID == "" || f.PortID != b.Public().PortID })
}

func (p *planner) balancerMoves(transfers []*transfer) (moves []Move) {
	for _, t := range transfers {
		address := t.VIP.Address
		for _, f := range p.floatingIPsOf(t.Balancer) {
			address = f.Address
		}
		m := Move{ID: t.ID, What: "load balancer " + t.ID + " at " + address}
		for _, s := range t.services {
			m.To = append(m.To, objectOf(s))
		}
		if !slices.ContainsFunc(m.To, p.chooses) || t.replaces(transfers) {
			continue
		}
		if !t.arrived {
			m.Refused = cmp.Or(
				p.refuseBalancer(t, transfers), p.refuseUnsafe(t), p.judgeBalancerOwner(t, transfers, &m),
				p.judgeVolumes(&m), p.refuseServices(t),
				p.judgePreviews(t, &m), p.judgeNetwork(t, &m), p.judgeAdmission(t, &m), p.judgePaths(&m),
			)
		}
		if m.Refused != "" {
			m.Notes, m.After = nil, nil
		} else {
			m.Steps = p.balancerSteps(t, &m)
		}
		moves = append(moves, m)
	}
	return moves
}

// replaces reports whether the old cluster has made the load balancer for Services that have begun to move, as earlier
// releases do.
func (t *transfer) replaces(all []*transfer) bool {
	return !t.begun && !slices.ContainsFunc(t.services, func(s owner.Service) bool {
		return !slices.ContainsFunc(all, func(other *transfer) bool { return other.begun && slices.Contains(other.services, s) })
	})
}

// unseenMoves are the refusals for Services of the old cluster that show an address, but whose load balancer is not in
// the project. moves are the others.
func (p *planner) unseenMoves(moves []Move) (unseen []Move) {
	if p.Old == nil {
		return nil
	}
	for key, service := range p.Old.Services {
		id, o := spec.BalancerID(service), objectOf(serviceOf(key))
		if id == "" || len(service.Status.LoadBalancer.Ingress) == 0 || !p.chooses(o) ||
			slices.ContainsFunc(p.Balancers, func(b *tree.Balancer) bool { return b.ID == id }) ||
			slices.ContainsFunc(moves, func(m Move) bool { return slices.Contains(m.To, o) }) {
			continue
		}
		unseen = append(unseen, Move{
			To: []Object{o}, ID: id, What: "load balancer " + text.Short(id),
			Refused: "these credentials see no such load balancer. Both clusters need one project and one region",
		})
	}
	return unseen
}

// refuseBalancer returns why the load balancer itself cannot move, or "".
func (p *planner) refuseBalancer(t *transfer, all []*transfer) string {
	twin := slices.IndexFunc(all, func(other *transfer) bool {
		return other != t && !other.replaces(all) && slices.ContainsFunc(other.services, func(s owner.Service) bool { return slices.Contains(t.services, s) })
	})
	switch {
	case t.Tags == nil:
		return "a handover needs tags, which came with Octavia API 2.5"
	case t.creator() == "":
		return fmt.Sprintf("no cluster created it, so none can hand it over. Delete the Services in the old cluster, or remove their listeners with underlay cleanup; then name it here in %s", spec.LoadBalancerID)
	case t.stranger != "":
		return fmt.Sprintf("it also serves %s. If that is of the old cluster under a former name, add --from %s", text.Short(t.stranger), text.Quote(owner.ClusterOfBalancerName(t.stranger)))
	case twin >= 0:
		return fmt.Sprintf("load balancer %s is for the same Service. It may be that of another cluster with the same name: give --from only the old cluster's ID. If both are the old cluster's, delete the one that does not serve", all[twin].ID)
	case t.Provisioning == tree.Failed:
		return "it is in ERROR and cannot be changed. Ask your OpenStack administrator to fail it over first"
	}
	return ""
}

// refuseUnsafe returns why the old cluster would not let go, or "".
func (p *planner) refuseUnsafe(t *transfer) string {
	if p.running != "" && identityOf(t.Balancer) == "" {
		return p.notUnderlay()
	}
	for _, s := range t.services {
		old := p.oldService(s)
		if old != nil && old.DeletionTimestamp != nil && !p.Revoked {
			return fmt.Sprintf("the old cluster is deleting Service %s", s)
		}
		// Earlier releases go on sharing while they find their tag. They did not record what a Service shares.
		current := old != nil && spec.ClaimOf(spec.Input{Service: old}).SharedWith != ""
		if p.running != "" && s.String() != t.creator() && slices.Contains(t.Tags, p.New.BalancerName(s)) && !current {
			return fmt.Sprintf("%s under the same --cluster-name, and an earlier release of Underlay would go on sharing the load balancer for %s. Upgrade it and name it with --from-kubeconfig, %s", p.running, s, orRevoke)
		}
	}
	return ""
}

// refuseServices returns why the new cluster's Services are not ready for the load balancer, or "".
func (p *planner) refuseServices(t *transfer) string {
	for _, s := range t.services {
		o, service := objectOf(s), p.wanting(s.String())
		switch {
		case !p.chooses(o):
			return fmt.Sprintf("it also serves %s, which must move with it. Name that too", o)
		case service == nil && len(t.services) > 1:
			return fmt.Sprintf("it is shared, and this cluster has no Service %s of type LoadBalancer. Create that first", s)
		case service == nil && !p.names(o):
			return fmt.Sprintf("this cluster has no Service %s of type LoadBalancer. Create it, or name %s to move the load balancer ahead of it", s, o)
		case service != nil && p.keptByAnother(service, t):
			return fmt.Sprintf("the load balancer that Service %s has here has no mark, so this cluster's controller manager is not Underlay. Move this cluster to Underlay first. To see that move, run: %s",
				s, p.NewKubectl.complete("underlay migrate"))
		case service != nil && p.Old != nil && p.Old.hasReadyPod(s) && !p.New.hasReadyPod(s) && !p.names(o):
			return fmt.Sprintf("Service %s has ready pods in the old cluster and none here. Start them, or name %s to move it regardless", s, o)
		}
	}
	return ""
}

// keptByAnother reports whether a Service of the new cluster has a load balancer, beside the one that moves, that
// Underlay has not marked.
func (p *planner) keptByAnother(service *v1.Service, t *transfer) bool {
	return slices.ContainsFunc(p.Balancers, func(b *tree.Balancer) bool {
		return b.ID != t.ID && b.ID == spec.BalancerID(service) && owner.IsUnmarked(b.Name, b.Description, b.Tags)
	})
}

func (c *Cluster) hasReadyPod(s owner.Service) bool { return len(c.readyEndpoints(s)) > 0 }

func (c *Cluster) readyEndpoints(s owner.Service) (ready []discovery.Endpoint) {
	for _, slice := range c.Endpoints {
		if slice.Namespace == s.Namespace && slice.Labels[discovery.LabelServiceName] == s.Name {
			ready = append(ready, lists.Filter(slice.Endpoints, func(e discovery.Endpoint) bool { return ptr.Deref(e.Conditions.Ready, true) })...)
		}
	}
	return ready
}

// judgePreviews notes what the new cluster would change that clients notice. It returns why it could not serve its
// Services at the same address, or "".
func (p *planner) judgePreviews(t *transfer, m *Move) string {
	if p.PreviewErr != nil {
		return cloud.Text(p.PreviewErr)
	}
	for _, s := range t.services {
		preview, exists := p.Previews[s.String()]
		if !exists || p.wanting(s.String()) == nil {
			continue
		}
		for _, one := range preview.Steps {
			if p.changesAddress(t, one) {
				return fmt.Sprintf("Service %s asks for another address here, or is internal in only one of the clusters. This cluster would: %s", s, one)
			}
			noteEffect(t, one, m)
		}
		if preview.Err != nil {
			return fmt.Sprintf("this cluster could not serve Service %s with it: %s", s, cloud.Text(preview.Err))
		}
		writesCertificate := slices.ContainsFunc(preview.Steps, func(one step.Step) bool { return len(plan.Refs(one)) > 0 })
		if spec.HasCertificates(spec.Input{Service: p.wanting(s.String())}) && !writesCertificate && len(preview.Notices) > 0 {
			return fmt.Sprintf("this cluster has no certificate for Service %s: %s", s, strings.Join(preview.Notices, "; "))
		}
		for _, b := range p.balancersHere(s) {
			m.note("it replaces load balancer %s (VIP %s), which this cluster deletes once no Service uses it", b.ID, b.VIP.Address)
		}
		m.Notes = append(m.Notes, preview.Notices...)
		if !p.New.hasReadyPod(s) {
			m.note("Service %s has no ready pod here", s)
		}
	}
	return ""
}

func (p *planner) changesAddress(t *transfer, s step.Step) bool {
	moving := func(id string) bool {
		return slices.ContainsFunc(p.floatingIPsOf(t.Balancer), func(f tree.FloatingIP) bool { return f.ID == id })
	}
	switch s := s.(type) {
	case plan.CreateLoadBalancer, plan.CreateFloatingIP, plan.AttachFloatingIP:
		return true
	case plan.DeleteLoadBalancer:
		return s.ID == t.ID
	case plan.DetachFloatingIP:
		return moving(s.ID)
	case plan.DeleteFloatingIP:
		return moving(s.ID)
	}
	return false
}

func noteEffect(t *transfer, s step.Step, m *Move) {
	switch s := s.(type) {
	case plan.CreateListener:
		m.note("port %s is opened", s.Desired.Key())
	case plan.DeleteListener:
		if l := t.Listener(s.Key); l != nil && l.ID == s.ID {
			m.note("port %s is closed: %s", s.Key, s.Why)
		}
	case plan.UpdateListener:
		if s.Settings.AllowedCIDRs != nil {
			m.note("port %s gets other source ranges: %s", s.Key, cmp.Or(strings.Join(s.Settings.AllowedCIDRs, ", "), "any"))
		}
	}
}

// judgeNetwork notes that the load balancer is in another network than the nodes. It returns why it could not reach
// them, or "": an amphora is plugged into the members' networks, while OVN needs one router.
func (p *planner) judgeNetwork(t *transfer, m *Move) string {
	nodes, routers := map[string]bool{}, map[string][]string{} // by network
	for _, port := range p.Ports {
		switch {
		case port.OfServer():
			nodes[port.NetworkID] = nodes[port.NetworkID] || p.New.hasNode(port.DeviceID)
		case strings.HasPrefix(port.DeviceOwner, "network:") && strings.Contains(port.DeviceOwner, "_interface"):
			routers[port.NetworkID] = append(routers[port.NetworkID], port.DeviceID)
		}
	}
	home := t.VIP.NetworkID
	if nodes[home] {
		return ""
	}
	m.note("it stays in network %s, which has no node of this cluster: keep that network and its router", home)
	for network, hasNodes := range nodes {
		if hasNodes && slices.ContainsFunc(routers[network], func(id string) bool { return slices.Contains(routers[home], id) }) {
			return ""
		}
	}
	if t.Provider == tree.OVN && len(routers[home]) > 0 {
		return fmt.Sprintf("the provider ovn could not reach this cluster's nodes from network %s. Connect both networks to one router", home)
	}
	return ""
}

// balancerSteps returns the steps that are left.
func (p *planner) balancerSteps(t *transfer, m *Move) (steps []Step) {
	if t.arrived && !p.New.Awaits(t.Tags) {
		return nil
	}
	addresses := slices.DeleteFunc(p.floatingIPsOf(t.Balancer), func(f tree.FloatingIP) bool { return !p.goesAlong(t, f) })
	for i, f := range addresses {
		if !isKept(f) && slices.ContainsFunc(t.services, p.keptItsAddress) {
			addresses[i].Description = owner.KeptPrefix // describe goes by the prefix
		}
	}
	replaced := p.replacedAddresses(t.services, t.ID)
	keep := keepReplaced(replaced, m)
	if t.arrived {
		steps = keep
	} else {
		steps = t.partSteps()
		steps = append(steps, markAddresses(addresses, p.New.Arrival(), t.services[0], "as moving")...)
		steps = append(steps, keep...)
		steps = append(steps, markBalancer{t})
		for i, f := range addresses {
			addresses[i].Description = describe(f, p.New.Arrival(), t.services[0])
		}
	}
	steps = append(steps, markAddresses(addresses, p.New.Cluster, t.services[0], "as this cluster's")...)
	for _, s := range t.services {
		if old := p.oldService(s); old != nil && old.Annotations[handedOverAnnotation] == "" {
			steps = append(steps, tellOldService{s, p.New.UID})
		}
	}
	if slices.ContainsFunc(t.services, func(s owner.Service) bool { return p.wanting(s.String()) == nil }) {
		m.note("it keeps its old members until the Service exists here: create that, then run this command again")
		return steps
	}
	steps = append(steps, awaitServices{t, p.New.Cluster})
	for _, r := range replaced {
		steps = append(steps, ifIdle{r.setAside()})
	}
	return append(steps, settleBalancer{t, p.New.Cluster, addresses})
}

// keptItsAddress reports whether a Service has keep-floatingip in the old cluster. Its address stays kept, whatever the
// Service here says.
func (p *planner) keptItsAddress(s owner.Service) bool {
	old := p.oldService(s)
	return old != nil && spec.DesiredForDeletion(spec.Input{Service: old}).KeepFloatingIP
}

func (t *transfer) partSteps() (steps []Step) {
	for _, l := range t.Listeners {
		if tag := t.partTags[l.ID]; tag != "" {
			steps = append(steps, tagPart{balancerID: t.ID, id: l.ID, listener: true, tags: append(slices.Clone(l.Tags), tag)})
		}
	}
	for _, pool := range t.AllPools() {
		if tag := t.partTags[pool.ID]; tag != "" {
			steps = append(steps, tagPart{balancerID: t.ID, id: pool.ID, tags: append(slices.Clone(pool.Tags), tag)})
		}
	}
	return steps
}
