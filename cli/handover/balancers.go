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
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// newServiceNeedingBalancer returns the new cluster's Service with this namespace/name. It returns nil if there is no
// such Service, or if the Service does not need a load balancer from Underlay.
func (p *planner) newServiceNeedingBalancer(key string) *v1.Service {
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

// planBalancerMoves returns one Move for each load balancer that serves a Service which the request selects. It skips
// the checks for a load balancer that is already tagged as the new cluster's, so that an interrupted move can always be
// finished.
func (p *planner) planBalancerMoves(transfers []*balancerTransfer) (moves []Move) {
	for _, t := range transfers {
		address := t.VIP.Address
		for _, f := range p.floatingIPsOf(t.Balancer) {
			address = f.Address
		}
		m := Move{ID: t.ID, What: "load balancer " + t.ID + " at " + address}
		for _, s := range t.services {
			m.To = append(m.To, objectOf(s))
		}
		if !slices.ContainsFunc(m.To, p.selects) {
			continue
		}
		if !t.hasNewClusterMark {
			m.Refused = cmp.Or(
				p.checkBalancerMovable(t, transfers), p.checkOldClusterWillNotInterfere(t), p.checkBalancerOwner(t, transfers, &m),
				p.checkServiceVolumes(&m), p.checkNewServices(t),
				p.checkPreviews(t, &m), p.checkBalancerAccess(t, &m), p.checkNetwork(t, &m), p.checkNodesAdmitBalancer(t, &m), p.checkPathsToPods(&m),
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

// refuseMissingBalancers looks for selected Services of the old cluster that have an address in their status, although
// their load balancer is not in the OpenStack project. It returns a refused Move for each, unless moves already has a
// Move for that Service.
func (p *planner) refuseMissingBalancers(moves []Move) (refused []Move) {
	if p.Old == nil {
		return nil
	}
	for key, service := range p.Old.Services {
		id, o := spec.BalancerID(service), objectOf(serviceFromKey(key))
		hasBalancer := id != "" && len(service.Status.LoadBalancer.Ingress) > 0
		if !hasBalancer || !p.selects(o) {
			continue
		}
		inProject := slices.ContainsFunc(p.Balancers, func(b *tree.Balancer) bool { return b.ID == id })
		hasMove := slices.ContainsFunc(moves, func(m Move) bool { return slices.Contains(m.To, o) })
		if inProject || hasMove {
			continue
		}
		refused = append(refused, Move{
			To: []Object{o}, ID: id, What: "load balancer " + text.Short(id),
			Refused: "these credentials see no such load balancer. Both clusters need one project and one region",
		})
	}
	return refused
}

// checkBalancerMovable returns a refusal if a property of the load balancer itself prevents the move, or "".
func (p *planner) checkBalancerMovable(t *balancerTransfer, all []*balancerTransfer) string {
	sameService := slices.IndexFunc(all, func(other *balancerTransfer) bool {
		return other != t && slices.ContainsFunc(other.services, func(s owner.Service) bool { return slices.Contains(t.services, s) })
	})
	switch {
	case t.Tags == nil:
		return "a handover needs tags, which came with Octavia API 2.5"
	case t.ownerService() == "":
		return fmt.Sprintf("no cluster created it, so none can hand it over. Delete the Services in the old cluster, or remove their listeners with underlay cleanup; then name it here in %s", spec.LoadBalancerID)
	case t.foreignService != "":
		return fmt.Sprintf("it also serves %s. If that is of the old cluster under a former name, add --from %s", text.Short(t.foreignService), text.Quote(owner.ClusterOfBalancerName(t.foreignService)))
	case sameService >= 0:
		return fmt.Sprintf("load balancer %s is for the same Service. It may be that of another cluster with the same name: give --from only the old cluster's ID. If both are the old cluster's, delete the one that does not serve", all[sameService].ID)
	case t.Provisioning == tree.Failed:
		return "it is in ERROR and cannot be changed. Ask your OpenStack administrator to fail it over first"
	}
	return ""
}

// checkOldClusterWillNotInterfere returns a refusal if the old cluster might still change or delete the load balancer
// after the move, or "".
func (p *planner) checkOldClusterWillNotInterfere(t *balancerTransfer) string {
	if p.oldClusterActivity != "" && clusterIDOf(t.Balancer) == "" {
		return p.refuseUnmarkedResource()
	}
	for _, s := range t.services {
		old := p.oldService(s)
		if old != nil && old.DeletionTimestamp != nil && !p.Revoked {
			return fmt.Sprintf("the old cluster is deleting Service %s", s)
		}
	}
	return ""
}

// checkNewServices returns a refusal if the new cluster's Services are not ready to take over the load balancer, or "".
func (p *planner) checkNewServices(t *balancerTransfer) string {
	for _, s := range t.services {
		o, service := objectOf(s), p.newServiceNeedingBalancer(s.String())
		readyOnlyInOld := p.Old != nil && p.Old.hasReadyPod(s) && !p.New.hasReadyPod(s)
		switch {
		case !p.selects(o):
			return fmt.Sprintf("it also serves %s, which must move with it. Name that too", o)
		case service == nil && len(t.services) > 1:
			return fmt.Sprintf("it is shared, and this cluster has no Service %s of type LoadBalancer. Create that first", s)
		case service == nil && !p.isNamed(o):
			return fmt.Sprintf("this cluster has no Service %s of type LoadBalancer. Create it, or name %s to move the load balancer ahead of it", s, o)
		case service != nil && p.hasUnmarkedBalancer(service, t):
			return fmt.Sprintf("the load balancer that Service %s has here has no mark, so this cluster's controller manager is not Underlay. Move this cluster to Underlay first. To see that move, run: %s",
				s, p.NewKubectl.withFlags("underlay migrate"))
		case service != nil && readyOnlyInOld && !p.isNamed(o):
			return fmt.Sprintf("Service %s has ready pods in the old cluster and none here. Start them, or name %s to move it regardless", s, o)
		}
	}
	return ""
}

// hasUnmarkedBalancer reports whether a Service of the new cluster uses a load balancer, other than t, that has no
// cluster ID in its tags or description. Underlay always records that ID, so the new cluster must be running another
// controller manager.
func (p *planner) hasUnmarkedBalancer(service *v1.Service, t *balancerTransfer) bool {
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

// checkPreviews examines the steps that the new cluster's controller manager would take after the move. It returns a
// refusal if the load balancer could not serve the new Services at the same address, and otherwise "". It adds a note
// for each change that clients would notice.
func (p *planner) checkPreviews(t *balancerTransfer, m *Move) string {
	if p.PreviewErr != nil {
		return cloud.Text(p.PreviewErr)
	}
	for _, s := range t.services {
		preview, exists := p.Previews[s.String()]
		if !exists || p.newServiceNeedingBalancer(s.String()) == nil {
			continue
		}
		for _, planned := range preview.Steps {
			if p.changesAddress(t, planned) {
				return fmt.Sprintf("Service %s asks for another address here, or is internal in only one of the clusters. This cluster would: %s", s, planned)
			}
			noteListenerChange(t, planned, m)
		}
		if preview.Err != nil {
			return fmt.Sprintf("this cluster could not serve Service %s with it: %s", s, cloud.Text(preview.Err))
		}
		writesCertificate := slices.ContainsFunc(preview.Steps, func(planned step.Step) bool { return len(plan.Refs(planned)) > 0 })
		if spec.HasCertificates(spec.Input{Service: p.newServiceNeedingBalancer(s.String())}) && !writesCertificate && len(preview.Notices) > 0 {
			return fmt.Sprintf("this cluster has no certificate for Service %s: %s", s, strings.Join(preview.Notices, "; "))
		}
		for _, b := range p.balancersInNewCluster(s) {
			m.note("it replaces load balancer %s (VIP %s), which this cluster deletes once no Service uses it", b.ID, b.VIP.Address)
		}
		m.Notes = append(m.Notes, preview.Notices...)
		if !p.New.hasReadyPod(s) {
			m.note("Service %s has no ready pod here", s)
		}
	}
	return ""
}

// changesAddress reports whether a step of the new cluster's controller manager would give a Service another address,
// or would take the address away from the load balancer that moves.
func (p *planner) changesAddress(t *balancerTransfer, s step.Step) bool {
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

func noteListenerChange(t *balancerTransfer, s step.Step, m *Move) {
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

// checkNetwork adds a note if the load balancer is in a network that has none of the new cluster's nodes. It returns a
// refusal if the load balancer could not reach the nodes from that network, and otherwise "". Only the OVN provider can
// have this problem, because it needs both networks on one router. An amphora is plugged directly into its members'
// networks.
func (p *planner) checkNetwork(t *balancerTransfer, m *Move) string {
	hasNewNodes, routers := map[string]bool{}, map[string][]string{} // both keyed by network ID
	for _, port := range p.Ports {
		switch {
		case port.OfServer():
			hasNewNodes[port.NetworkID] = hasNewNodes[port.NetworkID] || p.New.hasNode(port.DeviceID)
		case strings.HasPrefix(port.DeviceOwner, "network:") && strings.Contains(port.DeviceOwner, "_interface"):
			routers[port.NetworkID] = append(routers[port.NetworkID], port.DeviceID)
		}
	}
	vipNetwork := t.VIP.NetworkID
	if hasNewNodes[vipNetwork] {
		return ""
	}
	m.note("it stays in network %s, which has no node of this cluster: keep that network and its router", vipNetwork)
	for network, hasNodes := range hasNewNodes {
		if hasNodes && slices.ContainsFunc(routers[network], func(id string) bool { return slices.Contains(routers[vipNetwork], id) }) {
			return ""
		}
	}
	if t.Provider == tree.OVN && len(routers[vipNetwork]) > 0 {
		return fmt.Sprintf("the provider ovn could not reach this cluster's nodes from network %s. Connect both networks to one router", vipNetwork)
	}
	return ""
}

// balancerSteps returns the steps that remain to move the load balancer, in the order that the package comment
// describes.
func (p *planner) balancerSteps(t *balancerTransfer, m *Move) (steps []Step) {
	if t.hasNewClusterMark && !p.New.Awaits(t.Tags) {
		return nil
	}
	addresses := slices.DeleteFunc(p.floatingIPsOf(t.Balancer), func(f tree.FloatingIP) bool { return !p.movesWithBalancer(t, f) })
	for i, f := range addresses {
		if !isMarkedAsKept(f) && slices.ContainsFunc(t.services, func(s owner.Service) bool { return p.oldServiceKeepsFloatingIP(s, f) }) {
			addresses[i].Description = owner.KeptPrefix // makes floatingIPDescription mark the address as kept
		}
	}
	replaced := p.replacedAddresses(t.services, t.ID)
	keep := stepsToKeepReplacedAddresses(replaced, m)
	if t.hasNewClusterMark {
		steps = keep
	} else {
		steps = t.stepsToTagListenersAndPools()
		steps = append(steps, stepsToSetFloatingIPOwner(addresses, p.New.Arrival(), t.services[0], "as moving")...)
		steps = append(steps, keep...)
		steps = append(steps, markBalancerArriving{t})
		for i, f := range addresses {
			addresses[i].Description = floatingIPDescription(f, p.New.Arrival(), t.services[0])
		}
	}
	steps = append(steps, stepsToSetFloatingIPOwner(addresses, p.New.Cluster, t.services[0], "as this cluster's")...)
	for _, s := range t.services {
		if old := p.oldService(s); old != nil && old.Annotations[handedOverAnnotation] == "" {
			steps = append(steps, annotateOldService{s, p.New.UID})
		}
	}
	if slices.ContainsFunc(t.services, func(s owner.Service) bool { return p.newServiceNeedingBalancer(s.String()) == nil }) {
		m.note("it keeps its old members until the Service exists here: create that, then run this command again")
		return steps
	}
	steps = append(steps, awaitServices{t, p.New.Cluster})
	for _, r := range replaced {
		steps = append(steps, setOwnerIfUnattached{r.markAsReplaced()})
	}
	return append(steps, finalizeBalancerMark{t, p.New.Cluster, addresses})
}

// oldServiceKeepsFloatingIP reports whether keep-floatingip applies to a Service in the old cluster. The handover then marks
// its floating IP as one that no cluster releases, even if the new cluster lacks the setting. The description of f shows
// what a lost Service requested. For a Service that requests no address, it also shows the default in the old cloud.conf.
func (p *planner) oldServiceKeepsFloatingIP(s owner.Service, f tree.FloatingIP) bool {
	recorded := owner.HasKeepRequest(f.Description)
	if old := p.oldService(s); old != nil {
		return spec.KeepsFloatingIP(old, config.LoadBalancer{KeepFloatingIP: recorded && spec.PinnedAddress(old) == ""})
	}
	return recorded
}

func (t *balancerTransfer) stepsToTagListenersAndPools() (steps []Step) {
	for _, l := range t.Listeners {
		if tag := t.newListenerAndPoolTags[l.ID]; tag != "" {
			steps = append(steps, tagListenerOrPool{balancerID: t.ID, id: l.ID, isListener: true, tags: append(slices.Clone(l.Tags), tag)})
		}
	}
	for _, pool := range t.AllPools() {
		if tag := t.newListenerAndPoolTags[pool.ID]; tag != "" {
			steps = append(steps, tagListenerOrPool{balancerID: t.ID, id: pool.ID, tags: append(slices.Clone(pool.Tags), tag)})
		}
	}
	return steps
}
