package handover

import (
	"context"
	"errors"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// A handover does not let the new cluster release the floating IP that a Service had there before. If the operator has
// swapped the two clusters by mistake, clients are using that address. So the handover marks the floating IP as kept
// before another address replaces it, and marks it as replaced afterwards.

// replacedAddress is a floating IP of the new cluster that its Service stops using because of the handover.
type replacedAddress struct {
	tree.FloatingIP
	// cluster and service are written into the floating IP's description as its owners. If the load balancer is shared,
	// service may be another Service, which stays on that load balancer.
	cluster owner.Cluster
	service owner.Service
}

// balancersInNewCluster returns the load balancers that a Service uses in the new cluster.
func (p *planner) balancersInNewCluster(s owner.Service) []*tree.Balancer {
	service := p.New.Services[s.String()]
	return lists.Filter(p.Balancers, func(b *tree.Balancer) bool {
		named := service != nil && spec.BalancerID(service) == b.ID
		used := named || s.MatchesBalancerName(b.Name) || slices.ContainsFunc(b.Tags, s.MatchesBalancerName)
		return used && p.New.Marked(b.Tags, b.Description)
	})
}

// replacedAddresses returns the floating IPs that the new cluster has allocated for the Services. arriving is the ID of
// the load balancer or the floating IP that replaces them.
func (p *planner) replacedAddresses(services []owner.Service, arriving string) (replaced []replacedAddress) {
	serviceByVIPPort := map[string]owner.Service{}
	for _, s := range services {
		for _, b := range p.balancersInNewCluster(s) {
			if b.ID != arriving && b.Public().PortID != "" {
				serviceByVIPPort[b.Public().PortID] = s
			}
		}
	}
	for _, f := range p.FloatingIPs {
		marked := p.New.Marked(nil, f.Description)
		foreign := owner.HasClusterMark(f.Description) && !marked
		if f.ID == arriving || !isManagedFloatingIP(f) || foreign {
			continue
		}
		attachedTo, attached := serviceByVIPPort[f.PortID]
		described, _ := p.serviceOfAddress(f)
		unattachedOfService := f.PortID == "" && marked && slices.Contains(services, described)
		if !attached && !unattachedOfService {
			continue
		}
		r := replacedAddress{f, p.New.Cluster, described}
		if attached && p.newServiceNeedingBalancer(described.String()) == nil {
			r.service = attachedTo
		}
		if marked && owner.DescribedCluster(f.Description) == "" { // the description has the cluster's alias, which is used if its UID cannot be read
			r.cluster.UID = ""
		}
		replaced = append(replaced, r)
	}
	return replaced
}

// stepsToKeepReplacedAddresses returns the steps that mark each floating IP in replaced as kept. No controller manager
// releases such a floating IP when its Service stops using it.
func stepsToKeepReplacedAddresses(replaced []replacedAddress, m *Move) (steps []Step) {
	for _, r := range replaced {
		if !isMarkedAsKept(r.FloatingIP) {
			steps = append(steps, setOwnerIfExists{setFloatingIPOwner{r.FloatingIP, r.cluster.KeptFloatingIPDescription(r.service), "as kept"}})
		}
		if r.PortID != "" {
			m.note("%s, the address that the Service has here now, stops leading to it. That floating IP is kept in the project", r.Address)
		}
	}
	return steps
}

func isMarkedAsKept(f tree.FloatingIP) bool {
	return strings.HasPrefix(f.Description, owner.KeptPrefix)
}

// markAsReplaced returns the step that changes the Service name in the floating IP's description to one that no Service
// can have. A Service that is created again takes any kept floating IP with its name. It must get the floating IP that
// has moved, and not this one.
func (r replacedAddress) markAsReplaced() setFloatingIPOwner {
	return setFloatingIPOwner{r.FloatingIP, r.cluster.KeptFloatingIPDescription(r.service.Replaced()), "as replaced"}
}

// setOwnerIfUnattached is a setFloatingIPOwner step that does nothing if the floating IP is still attached to a port.
// The floating IP stays attached if other Services still share its load balancer.
type setOwnerIfUnattached struct{ setFloatingIPOwner }

func (s setOwnerIfUnattached) apply(ctx context.Context, c *applier) error {
	current, err := c.Cloud.FindFloatingIP(yielding(ctx), s.ID)
	if err != nil || current == nil || current.PortID != "" {
		return err
	}
	return s.setFloatingIPOwner.apply(ctx, c)
}

// setOwnerIfExists is a setFloatingIPOwner step that succeeds if the floating IP no longer exists. Its Service may have
// released it since the plan.
type setOwnerIfExists struct{ setFloatingIPOwner }

func (s setOwnerIfExists) apply(ctx context.Context, c *applier) error {
	if err := s.setFloatingIPOwner.apply(ctx, c); !errors.Is(err, cloud.ErrNotFound) {
		return err
	}
	return nil
}
