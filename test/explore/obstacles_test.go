package explore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// scope is what an obstacle excuses.
type scope int

const (
	// nothing but Exposure.
	nothing scope = iota
	// members: no node or pod can serve the Service.
	members
	// oneFamily of the Service has no address.
	oneFamily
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
	// words name the cause. A Warning has to contain one of them.
	words []string
	// reasons are those that the Warning may have, besides failureReasons.
	reasons []string
}

// The obstacles that can keep a Service more open than it asks.
var (
	inError          = obstacle{scope: everything, words: []string{"ERROR", "does not accept updates", "accepts the request, but it has no effect"}, reasons: []string{"LoadBalancerFailed", "LoadBalancerIncomplete"}}
	notEnforced      = obstacle{scope: changes, words: []string{"loadBalancerSourceRanges"}, reasons: []string{"SettingNotSupported", "SourceRangesNotEnforced"}}
	notConfined      = obstacle{scope: changes, words: []string{"internal"}, reasons: []string{"InternalServiceBesideFloatingIP", "OpenAtGlobalAddress"}}
	atPeerPort       = obstacle{words: []string{"1025"}, reasons: []string{"SourceRangesNotEnforced"}}
	nodePortsExposed = obstacle{words: []string{"NodePorts"}, reasons: []string{"NodePortsExposed"}}
)

func (o obstacle) String() string { return strings.Join(o.words, " or ") }

type obstacles []obstacle

func (all *obstacles) include(is bool, o obstacle) {
	if is {
		*all = append(*all, o)
	}
}

// add is for an obstacle that lets a reconcile fail.
func (all *obstacles) add(is bool, scope scope, words ...string) {
	all.include(is, obstacle{scope: scope, words: words})
}

// notice is for an obstacle that has a Warning with a reason of its own.
func (all *obstacles) notice(is bool, scope scope, reason string, words ...string) {
	all.include(is, obstacle{scope: scope, words: words, reasons: []string{reason}})
}

// named returns the obstacles that one of the Warnings names.
func (all obstacles) named(warnings []string) obstacles {
	return slices.DeleteFunc(slices.Clone(all), func(o obstacle) bool { return !o.namedIn(warnings) })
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

// unreadable returns the values that cannot be read and do not decide exposure. Each needs a Warning, and excuses nothing.
func unreadable(s *v1.Service) []obstacle {
	var all []obstacle
	for _, name := range []string{timeoutKey, delayKey, proxyKey, keepKey} {
		if slices.Contains([]string{"soon", "600s", "10s", "True", "*", "yes"}, s.Annotations[name]) {
			all = append(all, obstacle{words: []string{name}, reasons: []string{"SettingHeldBack"}})
		}
	}
	return all
}

// refusedValues returns the values that cannot be used and decide exposure.
func refusedValues(s *v1.Service) []obstacle {
	var all obstacles
	all.add(s.Annotations[classKey] != "", changes, classKey)
	all.notice(wishOf(s).unclear, changes, "SettingHeldBack", internalKey)
	return all
}

// mistakes returns the settings of a Service that are invalid.
func (w *world) mistakes(s *v1.Service) obstacles {
	all := obstacles(refusedValues(s))
	wish, ovn := w.wish(s), w.onOVN(s)
	all.add(ovn && s.Annotations[proxyKey] == "v2", changes, "proxy-protocol")
	all.notice(wish.http && s.Annotations[proxyKey] == "v2", changes, "SettingHeldBack", "proxy-protocol")
	all.add((wish.tls || wish.badCiphers) && !wish.has(v1.ProtocolTCP, 443), changes, "443")
	all.add(wish.badCiphers && (ovn || !wish.tls), changes, "ciphers")
	all.add(ovn && wish.http, changes, "x-forwarded-for")
	all.add(ovn && wish.tls, changes, "tls")
	all.add(wish.reencrypt && (ovn || !slices.ContainsFunc(wish.ports, func(p v1.ServicePort) bool { return wish.reencrypts(int(p.Port)) })), changes, "tls-to-members")
	unsuited := obstacle{scope: changes, words: []string{wish.address}, reasons: []string{"SettingHeldBack", "SettingIsFixed"}}
	all.include(wish.address != "" && !wish.suits(wish.address), unsuited)
	all.add(len(wish.ranges) > 0 && !slices.ContainsFunc(wish.ranges, wish.hasFamilyOf), changes, "loadBalancerSourceRanges")
	return all
}

// invalid reports whether a Service has a mistake, has no port that may be opened, or is new and asks for a floating IP
// on a user's port, which ovn cannot serve.
func (w *world) invalid(s *v1.Service) bool {
	wish := wishOf(s)
	if !wish.served {
		return false
	}
	onUsersPort := wish.port != "" && wish.address != "" && w.onOVN(s)
	return onUsersPort && shown(s) == "" || len(w.mistakes(s)) > 0 || w.protectionObstacles(w.network(), s).block(changes)
}

// missingProtection is a protection that some ports of a Service request, and that cannot be given.
type missingProtection struct {
	cause obstacle
	// affects reports whether a port lacks the protection.
	affects func(v1.ServicePort) bool
	// widens is true if a port that serves would get wider. The Service then has to stay as it is.
	widens bool
}

func everyPort(v1.ServicePort) bool { return true }

func (w *world) missingProtections(n network, s *v1.Service) []missingProtection {
	var all []missingProtection
	add := func(is bool, cause obstacle, affects func(v1.ServicePort) bool, widens bool) {
		if is {
			all = append(all, missingProtection{cause, affects, widens})
		}
	}
	now := w.wish(s)
	unknown := func(words ...string) obstacle {
		o := obstacle{reasons: []string{"UnknownAnnotation"}}
		for _, word := range words {
			o.words = append(o.words, misspellings[word])
		}
		return o
	}
	// Any of the misspelled annotations may have replaced any protection.
	lost := slices.ContainsFunc(w.wishes[key(s)], func(old wish) bool {
		return len(old.ranges) > 0 && len(now.ranges) == 0 || old.tls && !now.tls || old.reencrypt && !now.reencrypt || old.internal && !now.internal
	})
	add(now.misspelled.internal, unknown("internal", "internal-lb"), everyPort, lost)
	add(now.misspelled.ranges, unknown("ranges"), everyPort, lost)
	add(now.misspelled.tls, unknown("tls"), everyPort, lost)

	dropsTLS := func(p v1.ServicePort) bool { return now.dropsTLS(int(p.Port)) }
	wasPlain := func(p v1.ServicePort) bool {
		port := w.record(key(s)).served[portName(p)]
		return port == nil || port.plainToMembers && (p.Port != 443 || !port.plainFromClients)
	}
	add(slices.ContainsFunc(now.ports, dropsTLS), obstacle{words: []string{"tls-to-members"}, reasons: []string{"SettingNotSupported"}}, dropsTLS,
		slices.ContainsFunc(now.ports, func(p v1.ServicePort) bool { return dropsTLS(p) && !wasPlain(p) }))

	add(len(now.ranges) > 0 && w.cannotRestrict(s), notEnforced, everyPort, w.wouldWiden(s))
	add(w.staysOpen(key(s), now) && now.hasFamilyOf(insider6), notConfined, everyPort, false)
	restricted := len(now.ranges) > 0 || now.internal && now.hasFamilyOf(insider6)
	add(!w.onOVN(s) && w.meetsPeerPort(n, s, restricted), atPeerPort, func(p v1.ServicePort) bool {
		return restricted && isLowPort(p) || !w.serves(s, p)
	}, false)
	return all
}

// wouldWiden reports whether a Service would let in a client that one of its ports has kept out, if nothing restricted it.
func (w *world) wouldWiden(s *v1.Service) bool {
	now, client := w.wish(s), stranger
	switch {
	case !now.hasFamilyOf(insider):
		client = stranger6
	case now.internal:
		client = colleague
	case !public(shown(s)):
		return true
	}
	return slices.ContainsFunc(now.ports, func(p v1.ServicePort) bool {
		return w.serves(s, p) && !w.record(key(s)).served[portName(p)].clients[client]
	})
}

const firstPeerPort = 1025

// isLowPort reports whether a port is among those that histories use to meet the peer ports.
func isLowPort(p v1.ServicePort) bool { return firstPeerPort <= p.Port && p.Port <= firstPeerPort+2 }

// meetsPeerPort reports whether a restricted port of a Service, or of another on its load balancer, may be a peer port
// once the Service has all its listeners. The API does not show peer ports, so each such port counts.
func (w *world) meetsPeerPort(n network, s *v1.Service, restricted bool) bool {
	b := cmp.Or(n.balancer(currentID(s)), w.home(n, s))
	return restricted && slices.ContainsFunc(s.Spec.Ports, isLowPort) || b != nil && slices.ContainsFunc(b.Listeners, func(l simulator.ListenerState) bool {
		return !holds(key(s), &l) && len(l.AllowedCIDRs) > 0 && isLowPort(v1.ServicePort{Port: int32(l.Port)})
	})
}

// serves reports whether a Service has served a port, and still has the status and the annotations that show it.
func (w *world) serves(s *v1.Service, p v1.ServicePort) bool {
	r := w.record(key(s))
	return r.served[portName(p)] != nil && shown(s) != "" && !r.forged
}

// protectionObstacles returns an obstacle for each port that lacks a protection. One that does not serve yet is refused.
// One that serves goes on, with a Warning. A Service all of whose ports are refused stays as it is.
func (w *world) protectionObstacles(n network, s *v1.Service) obstacles {
	var found obstacles
	for _, missing := range w.missingProtections(n, s) {
		for _, port := range s.Spec.Ports {
			o := missing.cause
			switch o.port = port.Port; {
			case !missing.affects(port):
				continue
			case !w.serves(s, port):
				o.scope = onePort
			case missing.widens:
				o.scope = changes
			default:
				o.scope = nothing
			}
			found = append(found, o)
		}
	}
	if all(s.Spec.Ports, found.freeze) {
		for i := range found {
			found[i].scope = changes
		}
	}
	return found
}

// home returns the load balancer that a Service is on, or nil.
func (w *world) home(n network, s *v1.Service) *simulator.LoadBalancerState {
	own := func(b *simulator.LoadBalancerState) bool { return serviceIn(b.Name) == key(s) && !w.foreign[b.ID] }
	return cmp.Or(n.balancerAt(shown(s)), find(n.Balancers, own))
}

// obstacles returns all that stands in the way of a Service now.
func (w *world) obstacles(n network, s *v1.Service) obstacles {
	all, wish := w.mistakes(s), w.wish(s)
	all.notice(w.limited, everything, "LoadBalancerMembersRefused", "quota", "409")
	all.add(w.lacks.octavia, everything, "Octavia", "load-balancer")
	getsNoFloatingIP := w.lacks.floatingIPs && !wish.internal
	all.notice(getsNoFloatingIP, placement, "NoFloatingNetwork", "floating IP", "floating IPs")
	// While it fails, an inherited Service keeps its status, even if a new load balancer has a second address.
	all.notice(getsNoFloatingIP && w.adopted[key(s)], oneFamily, "NoFloatingNetwork", "floating IP", "floating IPs")
	// A copy with the controller's annotations may get its own load balancer, and so the provider of cloud.conf.
	isNewCopy := w.record(key(s)).original != "" && shown(s) == ""
	all.include(isNewCopy && len(wish.ranges) > 0 && w.mixedProviders && w.ovn && w.nodesAdmitAll(), notEnforced)
	if wish.tls && wish.has(v1.ProtocolTCP, 443) {
		notUsed := []string{"CertificateNotUsed"}
		all.include(w.certificates[s.Namespace] == 0, obstacle{onePort, 443, []string{secretName}, notUsed})
		all.include(w.lacks.barbican, obstacle{onePort, 443, []string{secretName, "Barbican"}, notUsed})
		all.include(wish.badCiphers, obstacle{onePort, 443, []string{"ciphers", "443"}, nil})
	}
	all = append(all, w.protectionObstacles(n, s)...)
	w.memberObstacles(n, s, &all)
	// The load balancer that the Service names, and the one that it is on, may differ.
	named, home := n.balancerOrSuccessor(currentID(s)), w.home(n, s)
	all.include(w.stuck(home) && w.mayWait(n, key(s), home), inError)
	shares := w.record(key(s)).shares
	all.add(shares != "" && named == nil, changes, "does not exist", "no longer exists")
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
	w.familyObstacles(s, home, &all)
	return all
}

func (w *world) memberObstacles(n network, s *v1.Service, all *obstacles) {
	wish, ovn := wishOf(s), w.onOVN(s)
	reachesPods := !ovn && w.hasRoutes()
	all.notice(wish.pods && !reachesPods, members, "NoMembers", "NodePort")
	b := n.balancerAt(shown(s))
	inherited := b != nil && w.inherited[b.ID]
	all.notice(inherited && ovn && w.split, members, "WrongMemberSubnet", "member-subnet-id") // all were declared in the VIP's subnet
	getsNoMonitor := (inherited || w.adopted[key(s)]) && !w.monitored(s)
	notTCP := slices.ContainsFunc(s.Spec.Ports, func(p v1.ServicePort) bool { return p.Protocol != v1.ProtocolTCP })
	uncheckedByOVN := ovn && (notTCP || !w.monitored(s))
	unwatched := uncheckedByOVN || s.Annotations[monitorKey] == "false" || getsNoMonitor
	if w.followsPods(n, s) {
		unwatched = !w.backends(n, s).some
	}
	all.notice(wish.local && unwatched, members, "UnwatchedTraffic", "may be lost")
	if len(w.eligible(n, s)) > 0 {
		return
	}
	words, reasons := []string{v1.LabelNodeExcludeBalancers}, []string{"NoMembers", "UnAvailableLoadBalancer"}
	if len(n.Nodes) == 0 || wish.selector != "" {
		words = append(words, "no node", "no nodes", "no available nodes", "node-selector")
	}
	all.include(!wish.pods, obstacle{scope: members, words: words, reasons: reasons})
	all.include(b == nil, obstacle{scope: changes, words: words, reasons: reasons}) // a new load balancer takes its subnet from a node
}

// followsPods reports whether, with the policy Local, only the nodes with a pod may get a Service's packets although no
// health monitor finds them. That holds on ovn, unless the Service was inherited.
func (w *world) followsPods(n network, s *v1.Service) bool {
	b := n.balancerAt(shown(s))
	return w.onOVN(s) && !w.mixedProviders && !w.adopted[key(s)] && b != nil && !w.inherited[b.ID]
}

// familyObstacles: b is the Service's load balancer, or nil.
func (w *world) familyObstacles(s *v1.Service, b *simulator.LoadBalancerState, all *obstacles) {
	wish := w.wish(s)
	if wish.internal && wish.hasFamilyOf(insider6) && w.cannotRestrict(s) {
		all.include(true, notConfined)
		all.notice(true, oneFamily, "SingleStack", "IPv6")
	}
	if b == nil {
		// A user's port gives one VIP, of the first family.
		usable := slices.ContainsFunc(wish.ranges, func(cidr string) bool { return packet.Family(cidr) == wish.families[0] })
		all.add(wish.port != "" && len(wish.ranges) > 0 && !usable, changes, "loadBalancerSourceRanges")
		return
	}
	vips := packet.VIPs(b)
	hasVIP := func(family v1.IPFamily) bool {
		return slices.ContainsFunc(vips, func(vip string) bool { return packet.Family(vip) == family })
	}
	for _, family := range wish.families {
		all.notice(!hasVIP(family) && w.predates(b, s, family), oneFamily, "SingleStack", string(family), "one address")
	}
	all.add(wish.shutsOut(b), changes, "loadBalancerSourceRanges")
	all.notice(wish.address != "" && !hasVIP(packet.Family(wish.address)), placement, "SingleStack", wish.address, "one address")
	all.notice(!slices.ContainsFunc(wish.families, hasVIP), changes, "SingleStack", "family", "IPv4", "IPv6")
}

// predates reports whether a load balancer was created for something else than the Service's wish for an IP family. No
// VIP can be added later, and a repair adds none.
func (w *world) predates(b *simulator.LoadBalancerState, s *v1.Service, family v1.IPFamily) bool {
	older := w.inherited[b.ID] || predecessor(b) != ""
	if serviceIn(b.Name) != key(s) || older || b.VIPPortID == w.made.port {
		return true
	}
	return slices.ContainsFunc(w.wishesSince(key(s), b.Created.Add(-moment)), func(wish wish) bool {
		withheld := wish.internal && w.cannotRestrict(s)
		without := withheld || !slices.Contains(wish.families, family)
		return wish.served && without
	})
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
	name, wish := key(s), w.wish(s)
	owner, others := serviceIn(b.Name) == name, tenants(b, name)
	// A member of the project may not fail a load balancer over, and one that others use is not deleted for a repair.
	shared := slices.ContainsFunc(b.Tags, func(tag string) bool { return serviceIn(tag) != "" && serviceIn(tag) != name }) || len(others) > 0
	all.include(w.stuck(b) && (!owner || shared), inError)
	all.notice(w.dead[b.ID] && w.keptInError(s, b), everything, "LoadBalancerFailed", "only an update has failed", "cannot be replaced") // Octavia shows a dead amphora as ONLINE
	joined := slices.DeleteFunc(slices.Clone(w.family(name)), func(other string) bool { return other == name || !tagged(b, other) })
	all.add(max(len(others), len(joined)) >= maxShared-1 && len(partsOf(name, b).Listeners) == 0, changes, "max-shared-lb")
	all.include(wish.internal && n.floatingIPOf(b) != nil, notConfined)
	if o := n.service(serviceIn(b.Name)); !owner && wishOf(o).served && !w.wish(o).internal && n.floatingIPOf(b) == nil {
		all.add(true, placement, "owner", "internal")
	}
	internal := slices.ContainsFunc(others, func(other string) bool { return w.wish(n.service(other)).internal })
	all.add(internal && !wish.internal && n.floatingIPOf(b) == nil, placement, "internal")
	unenforced := slices.ContainsFunc(others, func(other string) bool {
		s := n.service(other)
		return len(wishOf(s).ranges) > 0 && w.cannotRestrict(s) && slices.Contains(packet.VIPs(b), shown(s))
	})
	all.add(unenforced && b.Provider == "ovn" && !wish.internal && n.floatingIPOf(b) == nil, placement, "protection")
	for _, port := range wish.ports {
		l := listenerAt(b, port.Protocol, int(port.Port))
		wanted := func(other string) bool {
			return other != name && wishOf(n.service(other)).served && wishOf(n.service(other)).has(port.Protocol, int(port.Port))
		}
		if l != nil && !holds(name, l) || l == nil && !owner && slices.ContainsFunc(w.family(name), wanted) {
			// Who cannot have one of its ports need not move to the load balancer.
			*all = append(*all, obstacle{onePort, port.Port, []string{fmt.Sprint(port.Port)}, nil})
			all.add(len(partsOf(name, b).Listeners) == 0, changes, fmt.Sprint(port.Port))
		}
	}
}

// addressObstacles: b is the Service's load balancer, or nil.
func (w *world) addressObstacles(n network, s *v1.Service, b *simulator.LoadBalancerState, all *obstacles) {
	name, wish := key(s), w.wish(s)
	user := find(n.Balancers, func(other *simulator.LoadBalancerState) bool { return other.VIPPortID == w.made.port })
	all.add(wish.port != "" && user != nil && (user != b || len(partsOf(name, user).Listeners) == 0 && serviceIn(user.Name) != name), changes, "port-id", w.made.port)
	hasPort := user != nil && user == b
	onUsersPort := hasPort || wish.port != ""
	all.notice(onUsersPort && !wish.internal && w.onOVN(s), placement, "SettingNotSupported", "port-id", "user-created port")
	all.add(wish.port != "" && wish.internal && wish.address != "", changes, "port-id", wish.address)
	if wish.address == "" || shows(s, wish.address) || !wish.suits(wish.address) {
		return
	}
	// A Service that is created again on an inherited load balancer takes that over, with its address, and keeps the
	// address if the load balancer is recreated.
	held := n.floatingIP(shown(s))
	inherited := b != nil && w.inherited[b.ID] || held != nil && w.inherited[held.ID]
	succeeds := inherited && w.record(name).inherited == ""
	all.notice(w.asksLate(s) || succeeds, placement, "SettingIsFixed", wish.address)
	ip := n.floatingIP(wish.address)
	// An address stays with the Service that shows it, also while that one has no load balancer.
	shownByOther := slices.ContainsFunc(n.Services, func(other v1.Service) bool {
		return shows(&other, wish.address) && wishOf(&other).served
	})
	switch {
	case !public(wish.address):
		taken, _ := n.NextHop(wish.address)
		all.notice(b != nil, placement, "SettingIsFixed", wish.address)
		all.add(taken != nil || shownByOther, changes, wish.address, "409")
		all.add(b == nil && w.outsideNetwork(s, wish.address), changes, wish.address)
	default:
		shared := b != nil && (serviceIn(b.Name) != name || len(tenants(b, name)) > 0 || slices.ContainsFunc(w.family(name), func(other string) bool {
			return other != name && (w.waitsOn(n, other, b) || w.limited && tagged(b, other))
		}))
		theirs := wish.address == shown(&w.made.neighbour) || shownByOther
		rival := find(n.Services, func(other *v1.Service) bool {
			return key(other) != name && wishOf(other).served && other.Spec.LoadBalancerIP == wish.address && !s.CreationTimestamp.Before(&other.CreationTimestamp)
		})
		// A rival that could attach the address has done so at a rest.
		all.add(rival != nil && len(w.family(key(rival))) > 1, placement, wish.address)
		all.add(ip == nil || ip.PortID != "" && (b == nil || ip.PortID != b.VIPPortID) || shared || theirs, placement, wish.address)
	}
}

// outsideNetwork reports whether subnet-id places a new load balancer in a network that does not have the address.
func (w *world) outsideNetwork(s *v1.Service, address string) bool {
	id := cmp.Or(s.Annotations[subnetKey], w.subnetID(w.subnet))
	for _, network := range w.cloud.Networks() {
		if slices.ContainsFunc(network.Subnets, func(subnet simulator.SubnetState) bool { return subnet.ID == id }) {
			return !slices.ContainsFunc(network.Subnets, func(subnet simulator.SubnetState) bool { return packet.Within(subnet.CIDR, address) })
		}
	}
	return false
}
