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

// The floating IP that a Service has in the new cluster may be the one that clients use: the contexts may be swapped. It
// is marked as kept before anything replaces it, and set aside afterwards.

// replacedAddress is a floating IP of the new cluster that a Service gives up.
type replacedAddress struct {
	tree.FloatingIP
	// cluster and service are whose it is. On a shared load balancer that may be another Service, which stays there.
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

// replacedAddresses returns the floating IPs that the new cluster has made for the Services. arriving is the ID of the
// load balancer or the floating IP that replaces them.
func (p *planner) replacedAddresses(services []owner.Service, arriving string) (replaced []replacedAddress) {
	users := map[string]owner.Service{} // by VIP port
	for _, s := range services {
		for _, b := range p.balancersInNewCluster(s) {
			if b.ID != arriving && b.Public().PortID != "" {
				users[b.Public().PortID] = s
			}
		}
	}
	for _, f := range p.FloatingIPs {
		marked := p.New.Marked(nil, f.Description)
		foreign := owner.HasClusterMark(f.Description) && !marked
		if f.ID == arriving || !isManaged(f) || foreign {
			continue
		}
		user, attached := users[f.PortID]
		described, _ := p.serviceOfAddress(f)
		idle := f.PortID == "" && marked && slices.Contains(services, described)
		if !attached && !idle {
			continue
		}
		r := replacedAddress{f, p.New.Cluster, described}
		if attached && p.newServiceNeedingBalancer(described.String()) == nil {
			r.service = user
		}
		if marked && owner.DescribedCluster(f.Description) == "" { // the controller manager may not read the UID
			r.cluster.UID = ""
		}
		replaced = append(replaced, r)
	}
	return replaced
}

// keepReplaced returns the steps after which no controller manager releases the addresses.
func keepReplaced(replaced []replacedAddress, m *Move) (steps []Step) {
	for _, r := range replaced {
		if !isKept(r.FloatingIP) {
			steps = append(steps, unlessGone{markAddress{r.FloatingIP, r.cluster.KeptFloatingIPDescription(r.service), "as kept"}})
		}
		if r.PortID != "" {
			m.note("%s, the address that the Service has here now, stops leading to it. That floating IP is kept in the project", r.Address)
		}
	}
	return steps
}

func isKept(f tree.FloatingIP) bool { return strings.HasPrefix(f.Description, owner.KeptPrefix) }

// setAside keeps the address for a name that no Service can have. A Service that is created again takes any floating IP
// that is kept for it, and must find the one that has moved.
func (r replacedAddress) setAside() markAddress {
	return markAddress{r.FloatingIP, r.cluster.KeptFloatingIPDescription(r.service.Replaced()), "as replaced"}
}

// ifIdle marks a floating IP unless it still leads somewhere, as to the Services that stay on a shared load balancer.
type ifIdle struct{ markAddress }

func (s ifIdle) apply(ctx context.Context, c *Clients) error {
	all, err := c.Cloud.FloatingIPs(ctx, "")
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(all, func(f tree.FloatingIP) bool { return f.ID == s.ID && f.PortID == "" }) {
		return nil
	}
	return s.markAddress.apply(ctx, c)
}

// unlessGone marks a floating IP that its Service may have released since the plan.
type unlessGone struct{ markAddress }

func (s unlessGone) apply(ctx context.Context, c *Clients) error {
	if err := s.markAddress.apply(ctx, c); !errors.Is(err, cloud.ErrNotFound) {
		return err
	}
	return nil
}
