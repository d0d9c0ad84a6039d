package loadbalancer

import (
	"context"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// intent is what a Service asks for; refused is why some of it is invalid.
type intent struct {
	spec.Intent
	refused error
}

// parseService reads what the Service asks for.
func (c *Controller) parseService(s *serviceInfo) *intent {
	w, err := spec.Read(c.input(s))
	return &intent{w, cloud.Join(err, s.endpointsErr)}
}

// idle reports whether nothing is to be done for the Service: its settings are invalid, and it has no load balancer
// yet.
func (w *intent) idle(s *serviceInfo) bool { return w.refused != nil && !s.everServed() }

func (c *Controller) input(s *serviceInfo) spec.Input {
	return spec.Input{
		Service: s.service, Nodes: s.nodes, Config: c.config, Classes: c.classes, Cluster: s.cluster, ClusterCIDRs: c.clusterCIDRs,
		Endpoints: s.endpoints, PodRoutes: c.options.Endpoints != nil, Settings: c.states.settings(s),
	}
}

// computeDesired reads the facts that the desired state depends on, computes that state, and records the settings that
// cannot be applied.
func (c *Controller) computeDesired(ctx context.Context, s *serviceInfo, seen *observation, e observeOptions) error {
	if e.deleting() {
		seen.desired = spec.DesiredForDeletion(c.input(s))
		seen.desired.DepartingServices = c.deletingSharers(s, seen.found)
		return c.formerCertificates(ctx, s, seen)
	}
	if err := c.resolve(ctx, s, seen, e); err != nil || seen.found.balancer == nil {
		return err
	}
	unread := c.poolCache.estimated(seen.found.balancer)
	if group := seen.desired.SecurityGroup; len(unread) > 0 && seen.refused == nil && !e.intent.MovesMembers() && (group == nil || !group.SubnetsUnknown) {
		unread = poolsToRead(unread, seen.steps(), c.config.ProviderRequiresSerialAPICalls)
	}
	if len(unread) == 0 {
		return nil
	}
	if err := c.poolCache.readEstimated(ctx, unread); err != nil {
		return err
	}
	e.freshPorts = false // they are fresh now
	return c.resolve(ctx, s, seen, e)
}

// deletingSharers are the Services that share a load balancer in ERROR and are being deleted like this one, or are
// gone. If it cannot be repaired, no Service can remove its own part: the load balancer is deleted once no Service
// needs it. If another Service owns it, that Service must be gone, since it may want to keep the address.
func (c *Controller) deletingSharers(s *serviceInfo, found foundBalancer) []string {
	if found.balancer == nil || found.balancer.Provisioning != tree.Failed {
		return nil
	}
	staying := map[string]bool{}
	for _, service := range c.listServices() {
		if !found.owned || wantsBalancer(service) {
			staying[newServiceInfo(s.cluster, service, nil).name] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(found.balancer.Tags), func(tag string) bool {
		return staying[tag] || !s.cluster.MatchesBalancerName(tag)
	})
}

func (c *Controller) resolve(ctx context.Context, s *serviceInfo, seen *observation, e observeOptions) error {
	b, needs := seen.found.balancer, e.intent.Needs()
	if b != nil {
		needs.Port = "" // it has its address
	}
	seen.asked = time.Now()
	facts, err := c.facts(ctx, needs, s, e.freshPorts)
	if err != nil {
		return err
	}
	facts.Balancer, facts.Shared = b, b != nil && !seen.found.owned
	c.certificateFacts(ctx, s, e.intent, &facts)
	seen.actual.Certificates = facts.StoredCertificates
	if facts.Gateways, err = c.gatewaysOf(ctx, e.intent, &facts); err != nil {
		return err
	}
	seen.desired, seen.notices, seen.refused = e.intent.Resolve(facts)
	seen.subnets = facts.Subnets
	if e.intent.refused != nil {
		seen.refused = e.intent.refused
	}
	seen.membersUnknown = spec.MembersUndetermined(c.input(s), seen.refused)
	if facts.Shared {
		seen.desired.Shared = b.ID
	}
	return nil
}

// facts reads what Resolve needs, most of it from caches.
func (c *Controller) facts(ctx context.Context, needs spec.Needs, s *serviceInfo, freshPorts bool) (facts spec.Facts, err error) {
	if facts.Version, err = c.cloud.APIVersion(ctx); err != nil {
		return facts, fmt.Errorf("read the API version of Octavia: %w", err)
	}
	if needs.ExternalNetworks {
		if facts.ExternalNetworks, err = c.cloud.ExternalNetworks(ctx); err != nil {
			return facts, fmt.Errorf("list external networks: %w", err)
		}
	}
	if needs.Subnets {
		if facts.Subnets, err = c.cloud.Subnets(ctx); err != nil {
			return facts, fmt.Errorf("list subnets: %w", err)
		}
	}
	if needs.Ports {
		if facts.Ports, err = c.nodePorts(ctx, s, needs.Port, freshPorts); err != nil {
			return facts, fmt.Errorf("list ports: %w", err)
		}
	}
	return facts, nil
}

// nodePorts lists the ports, which show each node's subnet. That does not change while the node exists, so an old list
// is enough if it has all nodes and any user-created port that the Service names. A port without a device may have been
// listed before its server was created, or before it joined the server's trunk.
func (c *Controller) nodePorts(ctx context.Context, s *serviceInfo, users string, fresh bool) ([]tree.Port, error) {
	if fresh {
		return c.cloud.Ports(ctx, 0)
	}
	ports, err := c.cloud.Ports(ctx, stalePortCacheTTL)
	if err != nil {
		return nil, err
	}
	missing := nodeAddresses(s.nodes, v1.NodeInternalIP) // a floating IP is never a port's fixed address
	seen := users == ""
	for i := range ports {
		seen = seen || ports[i].ID == users
		if ports[i].DeviceID == "" {
			continue
		}
		for _, fixed := range ports[i].FixedIPs {
			delete(missing, fixed.Address)
		}
	}
	if len(missing) > 0 || !seen {
		return c.cloud.Ports(ctx, listCacheTTL)
	}
	return ports, nil
}
