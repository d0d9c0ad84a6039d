package inventory

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/poll"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// AnyAge is the maximum cache age for callers that tolerate an old port list, for example to look up a port's subnet.
	// Even an old list reflects the writes of this process.
	AnyAge = time.Hour
	// Recent is the maximum age at which a cached list still counts as fresh.
	Recent = 5 * time.Second
	// exposureCheckMaxAge is the maximum cache age of ports and security groups when checking which clients can reach a
	// load balancer. It has no effect if the controller manages security groups, because both lists are then refreshed
	// more often.
	exposureCheckMaxAge = 10 * time.Minute
)

// Facts reads the cloud data, such as networks, subnets and ports, that is needed to turn a Service's parsed settings
// (intent) into its desired state. Most of it comes from caches. needs selects the required lists; if intent is nil,
// Facts skips the gateways and the optional lists. b is the Service's load balancer, or nil.
func (i *Inventory) Facts(ctx context.Context, intent *spec.Intent, needs spec.Needs, nodes []*v1.Node, b *tree.Balancer) (facts spec.Facts, err error) {
	facts.Balancer = b
	if b != nil {
		needs.Port = "" // The requested VIP port matters only for creating a load balancer.
	}
	if facts.Version, err = i.cloud.APIVersion(ctx); err != nil {
		return facts, fmt.Errorf("read the API version of Octavia: %w", err)
	}
	if needs.ExternalNetworks {
		if facts.ExternalNetworks, err = i.cloud.ExternalNetworks(ctx); err != nil {
			return facts, fmt.Errorf("list external networks: %w", err)
		}
	}
	if needs.Subnets {
		if facts.Subnets, err = i.cloud.Subnets(ctx); err != nil {
			return facts, fmt.Errorf("list subnets: %w", err)
		}
	}
	if needs.UsableNetworks {
		if facts.UsableNetworks, err = i.cloud.UsableNetworks(ctx); err != nil {
			return facts, fmt.Errorf("list networks: %w", err)
		}
	}
	if needs.Ports {
		if facts.Ports, err = i.listPortsCoveringNodes(ctx, AnyAge, nodes, needs.Port); err != nil {
			return facts, fmt.Errorf("list ports: %w", err)
		}
		facts.PortIndex = i.neutron.portIndexFor(facts.Ports)
	}
	if intent == nil {
		return facts, nil
	}
	if !needs.Subnets {
		facts.Subnets = i.neutron.subnets.getPromptly(ctx, i.cloud.Subnets)
	}
	if facts.Gateways, err = i.gatewaysOf(ctx, intent, &facts); err != nil {
		return facts, err
	}
	if !needs.ExternalNetworks {
		facts.ExternalNetworks = i.neutron.externalNetworks.getPromptly(ctx, i.cloud.ExternalNetworks)
	}
	i.addOptionalFacts(ctx, &facts, intent.Checks(facts), nodes)
	return facts, nil
}

// addOptionalFacts adds the lists that are used only to check a Service's settings. Read errors are ignored.
func (i *Inventory) addOptionalFacts(ctx context.Context, facts *spec.Facts, checks spec.Checks, nodes []*v1.Node) {
	maxAge := AnyAge
	if checks.Filters && facts.Balancer == nil {
		maxAge = Recent
	} else if checks.Filters {
		maxAge = exposureCheckMaxAge
	}
	// UsableNetworks includes external networks. Read it only if ExternalNetworks is known, because otherwise the
	// external networks would be mistaken for internal ones.
	if checks.UsableNetworks && facts.UsableNetworks == nil && facts.ExternalNetworks != nil {
		facts.UsableNetworks = i.neutron.usableNetworks.getPromptly(ctx, i.cloud.UsableNetworks)
	}
	if checks.Ports {
		read := func(ctx context.Context) ([]neutron.Port, error) {
			return i.listPortsCoveringNodes(ctx, maxAge, nodes, "")
		}
		if ports, current := i.neutron.ports.read(ctx, read); current {
			facts.Ports = ports
			facts.PortIndex = i.neutron.portIndexFor(ports)
		}
	}
	if checks.Filters || checks.GroupAPI {
		// Read the security groups after the ports, so that the list includes every group that this process added to a
		// port.
		groups := i.securityGroupsIfReadable(ctx, maxAge)
		if checks.Filters && len(groups) > 0 && facts.Ports != nil {
			facts.Filters = i.neutron.securityGroupFiltersFor(facts.Ports, groups)
		}
	}
	facts.NoSecurityGroups = i.cloud.LacksSecurityGroups()
}

// listPortsCoveringNodes lists the project's ports, so that callers can find each node's subnet. A port's subnet never
// changes, so a list up to maxAge old is used, unless it lacks a node's port or userPortID. userPortID is the VIP port
// that the Service specifies, or "".
//
// A port that does not belong to the node's server counts as missing. The cached list might date from before the port was
// attached to its server or trunk, or have the port of a deleted server with the same address.
func (i *Inventory) listPortsCoveringNodes(ctx context.Context, maxAge time.Duration, nodes []*v1.Node, userPortID string) ([]neutron.Port, error) {
	ports, err := i.cloud.Ports(ctx, maxAge)
	if err != nil {
		return nil, err
	}
	index := i.neutron.portIndexFor(ports)
	hasUserPort := userPortID == "" || index.Port(userPortID) != nil
	missing := spec.AddressesWithoutPort(index, nodes)
	missingSince := i.neutron.recordMissingPorts(missing)
	if hasUserPort && len(missing) == 0 {
		return ports, nil
	}
	if ports, err = i.cloud.Ports(ctx, Recent); err != nil {
		return nil, err
	}
	// Even a recent list can be older than the port of a node that has just registered.
	if age := time.Since(missingSince); age < Recent && len(spec.AddressesWithoutPort(i.neutron.portIndexFor(ports), nodes)) > 0 {
		return i.cloud.Ports(ctx, age)
	}
	return ports, nil
}

// Ports returns the ports that have one of these IDs or one of these security groups, from a list at most maxAge old.
func (i *Inventory) Ports(ctx context.Context, maxAge time.Duration, ids []string, groups []neutron.SecurityGroup) ([]neutron.Port, error) {
	if len(ids)+len(groups) == 0 {
		return nil, nil
	}
	all, err := i.cloud.Ports(ctx, maxAge)
	if err != nil {
		return nil, fmt.Errorf("list ports: %w", err)
	}
	index := i.neutron.portIndexFor(all)
	found := sets.New(lists.Map(ids, index.Port)...).Delete(nil)
	for _, g := range groups {
		found.Insert(index.WithGroup(g.ID)...)
	}
	return lists.Values(slices.SortedFunc(maps.Keys(found), func(a, b *neutron.Port) int { return strings.Compare(a.ID, b.ID) })), nil
}

// CreateTimeout is the longest time that Octavia is expected to work on a request to create a load balancer.
const CreateTimeout = 3 * time.Minute

// AwaitCreate waits, at most until deadline, for Octavia to finish an earlier request to create the named load balancer.
//
// Octavia creates the VIP port first, and the load balancer might not appear in lists until long after the client has
// timed out (octavia/api/v2/controllers/load_balancer.py, post). So a VIP port without a load balancer indicates an
// unfinished request.
func (i *Inventory) AwaitCreate(ctx context.Context, name string, deadline time.Time) error {
	for began := time.Now(); time.Now().Before(deadline); {
		ports, err := i.cloud.Ports(ctx, min(time.Since(began), Recent/2)) // An older list may be missing ports.
		if err != nil {
			return fmt.Errorf("look for an unfinished load balancer: %w", err)
		}
		all, err := i.balancers.Since(ctx, time.Now().Add(-min(time.Since(began), Recent)))
		if err != nil {
			return fmt.Errorf("look for an unfinished load balancer: %w", err)
		}
		i.mu.Lock()
		tag := i.clusterTag
		i.mu.Unlock()
		known := map[string]bool{"": true}
		for _, b := range all {
			if known[b.ID] = true; b.Name == name && strings.Contains(b.Description, tag) {
				return nil
			}
		}
		if !slices.ContainsFunc(ports, func(p neutron.Port) bool { return !known[balancerIDOfVIPPort(&p)] }) {
			return nil
		}
		if err := poll.Sleep(ctx, Recent); err != nil {
			return err
		}
	}
	return nil
}

// balancerIDOfVIPPort returns the load balancer ID in the name of a VIP port that Octavia created, or "" for any other
// port. The ports of amphorae and additional VIPs have similar names, but do not indicate a creation in progress.
// Source: octavia/network/drivers/neutron/allowed_address_pairs.py, allocate_vip;
// ovn_octavia_provider/helper.py, create_vip_port.
func balancerIDOfVIPPort(p *neutron.Port) string {
	if id, ok := strings.CutPrefix(p.Name, "octavia-lb-"); ok && p.DeviceOwner == "Octavia" && !strings.HasPrefix(id, "vrrp-") {
		return id
	}
	if id, ok := strings.CutPrefix(p.Name, "ovn-lb-vip-"); ok && !strings.HasPrefix(id, "additional-") {
		return id
	}
	return ""
}
