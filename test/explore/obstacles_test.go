package explore

import (
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// scope is what an obstacle excuses.
type scope int

const (
	// members: no node or pod can serve the Service.
	members scope = iota
	// onePort cannot be served or changed.
	onePort
	// placement: the Service cannot have the address or the load balancer that it asks for.
	placement
	// changes: the Service keeps what it has, and follows nodes and pods.
	changes
	// everything but Exposure.
	everything
)

// obstacle is a reason why no controller could serve a Service as it asks.
type obstacle struct {
	scope scope
	port  int32
	// words name the cause. A Warning has to contain one of them, in any case.
	words []string
}

func (o obstacle) String() string { return strings.Join(o.words, " or ") }

func (o obstacle) namedIn(warnings []string) bool {
	text := strings.ToLower(strings.Join(warnings, "\n"))
	return slices.ContainsFunc(o.words, func(word string) bool { return strings.Contains(text, strings.ToLower(word)) })
}

type obstacles []obstacle

func (all *obstacles) add(is bool, scope scope, words ...string) {
	if is {
		*all = append(*all, obstacle{scope: scope, words: words})
	}
}

func (all obstacles) block(scopes ...scope) bool {
	return slices.ContainsFunc(all, func(o obstacle) bool { return slices.Contains(scopes, o.scope) })
}

// freeze reports whether the listener of a port cannot be created or changed.
func (all obstacles) freeze(port v1.ServicePort) bool {
	return slices.ContainsFunc(all, func(o obstacle) bool { return o.scope == changes || o.scope == onePort && o.port == port.Port })
}

// holdGates reports whether pods cannot become members of all ports. A port that waits for its Secret does not count.
func (all obstacles) holdGates() bool {
	return slices.ContainsFunc(all, func(o obstacle) bool { return o.scope == changes || o.scope == onePort && o.words[0] != secretName })
}

// mistakes returns the settings of a Service that are invalid.
func (w *world) mistakes(s *v1.Service) obstacles {
	var all obstacles
	wish := wishOf(s)
	all.add(wish.invalid, changes, timeoutKey)
	all.add((wish.http || w.ovn) && s.Annotations[prefix+"proxy-protocol"] != "", changes, "proxy-protocol")
	all.add((wish.tls || wish.badCiphers) && !wish.has(v1.ProtocolTCP, 443), changes, "443")
	all.add(wish.badCiphers && (w.ovn || !wish.tls), changes, "cipher")
	all.add(w.ovn && wish.http, changes, "x-forwarded-for")
	all.add(w.ovn && wish.tls, changes, "tls")
	all.add(wish.address != "" && wish.internal == public(wish.address), changes, wish.address)
	return all
}

// invalid reports whether a Service has a mistake, or is new and asks for what the provider cannot do: source ranges,
// or a floating IP on a user's port.
func (w *world) invalid(s *v1.Service) bool {
	wish := wishOf(s)
	return wish.served && (len(w.mistakes(s)) > 0 || w.ovn && shown(s) == "" && (!w.groups && len(wish.ranges) > 0 || wish.port != "" && wish.address != ""))
}

// obstacles returns all that stands in the way of a Service now.
func (w *world) obstacles(n network, s *v1.Service) obstacles {
	all, wish := w.mistakes(s), wishOf(s)
	all.add(w.limited, everything, "quota", "409")
	if wish.tls && wish.has(v1.ProtocolTCP, 443) && w.certificates[s.Namespace] == 0 {
		all = append(all, obstacle{onePort, 443, []string{secretName}})
	}
	if wish.tls && wish.badCiphers {
		all = append(all, obstacle{onePort, 443, []string{"cipher", "443"}})
	}
	all.add(w.ovn && !w.groups && len(wish.ranges) > 0, changes, "range")
	all.add(w.ovn && wish.pods, members, "NodePort")
	all.add(w.ovn && wish.local, members, "UnwatchedTraffic")
	all.add(wish.local && s.Annotations[prefix+"enable-health-monitor"] == "false", members, "UnwatchedTraffic")
	if len(w.eligible(n, s)) == 0 {
		words := []string{v1.LabelNodeExcludeBalancers}
		if len(n.Nodes) == 0 || wish.selector != "" {
			words = append(words, "no node", "no available nodes", "node-selector")
		}
		all.add(!wish.pods, members, words...)
		all.add(n.balancerAt(shown(s)) == nil, changes, words...) // a new load balancer takes its subnet from a node
	}
	// The load balancer that the Service names, and the one that it is on, may differ.
	named, home := n.balancer(s.Annotations[idKey]), n.balancerAt(shown(s))
	if home == nil {
		home = find(n.Balancers, func(b *simulator.LoadBalancerState) bool { return serviceIn(b.Name) == key(s) && !w.foreign[b.ID] })
	}
	shares := w.record(key(s)).shares
	all.add(shares != "" && named == nil, changes, "does not exist")
	all.add(named != nil && named.ID == w.made.neighbour.Annotations[idKey], changes, "another cluster")
	for _, b := range []*simulator.LoadBalancerState{named, home} {
		if b != nil && len(w.family(key(s))) > 1 {
			w.sharingObstacles(n, s, b, &all)
		}
	}
	if named != nil && shares != "" {
		home = named
	}
	w.addressObstacles(n, s, home, &all)
	return all
}

// stuck reports whether a load balancer (nil: none) shows that it takes no change until it is failed over or replaced.
func (w *world) stuck(b *simulator.LoadBalancerState) bool {
	return b != nil && (b.ProvisioningStatus == "ERROR" || (w.dead[b.ID] || w.poisoned[b.ID]) && failed(b) != "")
}

// tagged reports whether a Service has its tag or a listener on a load balancer.
func tagged(b *simulator.LoadBalancerState, name string) bool {
	return slices.ContainsFunc(b.Tags, func(tag string) bool { return serviceIn(tag) == name }) || len(partsOf(name, b).Listeners) > 0
}

// tenants returns the other Services that have listeners on a load balancer.
func tenants(b *simulator.LoadBalancerState, except string) []string {
	var names []string
	for _, l := range b.Listeners {
		if name := holder(&l); name != "" && name != except && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func (w *world) sharingObstacles(n network, s *v1.Service, b *simulator.LoadBalancerState, all *obstacles) {
	name, wish := key(s), wishOf(s)
	owner, others := serviceIn(b.Name) == name, tenants(b, name)
	// A member of the project may not fail a load balancer over, and one that others use is not deleted for a repair.
	shared := slices.ContainsFunc(b.Tags, func(tag string) bool { return serviceIn(tag) != "" && serviceIn(tag) != name }) || len(others) > 0
	all.add(w.stuck(b) && (!owner || shared || len(partsOf(name, b).Pools) < len(b.Pools)), everything, "ERROR")
	all.add(w.dead[b.ID] && w.keptInError(s, b), everything, "If it does not answer") // Octavia shows a dead amphora as ONLINE
	joined := slices.DeleteFunc(slices.Clone(w.family(name)), func(other string) bool { return other == name || !tagged(b, other) })
	all.add(max(len(others), len(joined)) >= maxShared-1 && len(partsOf(name, b).Listeners) == 0, changes, "max-shared-lb")
	all.add(wish.internal && n.floatingIPOf(b) != nil, changes, "internal")
	if o := n.service(serviceIn(b.Name)); !owner && wishOf(o).served && !wishOf(o).internal && n.floatingIPOf(b) == nil {
		all.add(true, placement, "owner", "internal")
	}
	internal := slices.ContainsFunc(others, func(other string) bool { return wishOf(n.service(other)).internal })
	all.add(internal && !wish.internal && n.floatingIPOf(b) == nil, placement, "internal")
	for _, port := range wish.ports {
		l := listenerAt(b, port.Protocol, int(port.Port))
		wanted := func(other string) bool {
			return other != name && wishOf(n.service(other)).served && wishOf(n.service(other)).has(port.Protocol, int(port.Port))
		}
		if l != nil && !holds(name, l) || l == nil && !owner && slices.ContainsFunc(w.family(name), wanted) {
			// Who cannot have one of its ports need not move to the load balancer.
			*all = append(*all, obstacle{onePort, port.Port, []string{fmt.Sprint(port.Port)}})
			all.add(len(partsOf(name, b).Listeners) == 0, changes, fmt.Sprint(port.Port))
		}
	}
}

// addressObstacles: b is the Service's load balancer, or nil.
func (w *world) addressObstacles(n network, s *v1.Service, b *simulator.LoadBalancerState, all *obstacles) {
	name, wish := key(s), wishOf(s)
	user := find(n.Balancers, func(other *simulator.LoadBalancerState) bool { return other.VIPPortID == w.made.port })
	all.add(wish.port != "" && user != nil && (user != b || len(partsOf(name, user).Listeners) == 0 && serviceIn(user.Name) != name), changes, "port")
	all.add(w.ovn && !wish.internal && (wish.port != "" || user != nil && user == b), placement, "port")
	all.add(wish.port != "" && wish.internal && wish.address != "", changes, "port", wish.address)
	if wish.address == "" || wish.address == shown(s) || wish.internal == public(wish.address) {
		return
	}
	ip := n.floatingIP(wish.address)
	switch {
	case wish.internal:
		taken, _ := n.NextHop(wish.address)
		all.add(b != nil, placement, wish.address)
		all.add(taken != nil, changes, wish.address, "409")
	default:
		shared := b != nil && (serviceIn(b.Name) != name || len(tenants(b, name)) > 0 || slices.ContainsFunc(w.family(name), func(other string) bool {
			return other != name && (w.waitsOn(n, other, b) || w.limited && tagged(b, other))
		}))
		theirs := wish.address == shown(&w.made.neighbour) || slices.ContainsFunc(n.Services, func(other v1.Service) bool {
			return shown(&other) == wish.address && wishOf(&other).served
		})
		rival := find(n.Services, func(other *v1.Service) bool {
			return key(other) != name && wishOf(other).served && other.Spec.LoadBalancerIP == wish.address && !s.CreationTimestamp.Before(&other.CreationTimestamp)
		})
		// A rival that could attach the address has done so at a rest.
		all.add(rival != nil && len(w.family(key(rival))) > 1, placement, wish.address)
		all.add(ip == nil || ip.PortID != "" && (b == nil || ip.PortID != b.VIPPortID) || shared || theirs, placement, wish.address)
	}
}
