package explore

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// wish is what a Service asks for.
type wish struct {
	uid types.UID
	// served is false for a Service that is deleted, or has another type or class.
	served, classed          bool
	internal, pods, local    bool
	tls, http, keep, replace bool
	// unclear: the annotation that makes a Service internal cannot be read. badCiphers: HAProxy refuses them.
	unclear, badCiphers     bool
	families                []v1.IPFamily
	address, port, selector string
	ranges                  []string
	ports                   []v1.ServicePort
	// annotatedInternal: the Service itself asks to be internal. internalByConfig: cloud.conf does.
	annotatedInternal, internalByConfig bool
	// reencrypt: the Service asks for TLS to its members. proxy: it asks for the PROXY protocol.
	reencrypt, proxy bool
	misspelled       misspelled
	// limit is max-member-nodes. Only world.wish sets it.
	limit int
	// until is when the next wish replaced this one; zero for the present one.
	until time.Time
}

func wishOf(s *v1.Service) wish {
	if s == nil {
		return wish{}
	}
	return wish{
		uid: s.UID, served: s.Spec.Type == v1.ServiceTypeLoadBalancer && s.Spec.LoadBalancerClass == nil && s.DeletionTimestamp == nil,
		classed: s.Spec.LoadBalancerClass != nil, internal: s.Annotations[internalKey] == "true", pods: s.Spec.Ports[0].NodePort == 0,
		local: s.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal,
		tls:   s.Annotations[secretsKey] != "", http: s.Annotations[httpKey] == "true",
		unclear: !slices.Contains([]string{"", "true", "false"}, s.Annotations[internalKey]), families: s.Spec.IPFamilies,
		badCiphers: s.Annotations[ciphersKey] != "", keep: s.Annotations[keepKey] != "", replace: s.Annotations[replaceKey] != "",
		address: s.Spec.LoadBalancerIP, port: s.Annotations[portKey], selector: s.Annotations[selectorKey],
		ranges: s.Spec.LoadBalancerSourceRanges, ports: s.Spec.Ports, annotatedInternal: s.Annotations[internalKey] == "true",
		reencrypt: s.Annotations[reencryptKey] == "true", proxy: s.Annotations[proxyKey] == "v2", misspelled: misspelledIn(s),
	}
}

// wish is what a Service asks for under the present cloud.conf.
func (w *world) wish(s *v1.Service) wish {
	wish := wishOf(s)
	if s != nil {
		wish.limit = w.limitOf(s)
	}
	if s != nil && w.internal {
		wish.internal, wish.internalByConfig, wish.misspelled.internal = true, true, false
	}
	if address := shownIn(s, v1.IPv4Protocol); wish.misspelled.internal && address != "" && !public(address) {
		wish.internal = true // it stays as it is
	}
	return wish
}

// admits reports whether the Service wants a client's packets at some address.
func (wish wish) admits(p packet.Packet) bool {
	return wish.served && wish.has(p.Protocol, p.Port) && wish.admitsClient(p.From)
}

func (wish wish) admitsClient(client string) bool {
	if wish.internal && outside(client) {
		// IPv6 has no private side: there, a range is how an internal Service names clients in other networks.
		return ipv6(client) && slices.ContainsFunc(wish.ranges, func(cidr string) bool { return packet.Within(cidr, client) })
	}
	return len(wish.ranges) == 0 || slices.ContainsFunc(wish.ranges, func(cidr string) bool { return packet.Within(cidr, client) })
}

// admitsInternet reports whether an external Service admits everybody in an IP family, and names nobody in the other.
func (wish wish) admitsInternet() bool {
	everybody := len(wish.ranges) == 1 && strings.HasSuffix(wish.ranges[0], "/0")
	return everybody && !wish.internal
}

// hasFamilyOf reports whether the Service has the IP family of an address or a CIDR.
func (wish wish) hasFamilyOf(address string) bool {
	return slices.Contains(wish.families, packet.Family(address))
}

// shutsOut reports whether the source ranges are all of an IP family that the load balancer lacks.
func (wish wish) shutsOut(b *simulator.LoadBalancerState) bool {
	usable := func(cidr string) bool {
		return slices.ContainsFunc(packet.VIPs(b), func(vip string) bool { return ipv6(vip) == ipv6(cidr) })
	}
	return len(wish.ranges) > 0 && !slices.ContainsFunc(wish.ranges, usable)
}

// suits reports whether an address is of a kind that the Service can have.
func (wish wish) suits(address string) bool {
	rightSide := ipv6(address) || wish.internal != public(address)
	return rightSide && wish.hasFamilyOf(address)
}

func (wish wish) has(protocol v1.Protocol, port int) bool {
	return slices.ContainsFunc(wish.ports, func(p v1.ServicePort) bool { return p.Protocol == protocol && int(p.Port) == port })
}

// listener is the protocol that the listener of a port should have.
func (wish wish) listener(protocol v1.Protocol, port int, ovn bool) string {
	switch {
	case protocol != v1.ProtocolTCP || ovn:
		return string(protocol)
	case wish.tls && port == 443:
		return "TERMINATED_HTTPS"
	case wish.http:
		return "HTTP"
	}
	return "TCP"
}

// record is what the judge remembers of one Service. Its flags last until a rest.
type record struct {
	// address is the last one that the product put into the status.
	address string
	// address6 is the IPv6 address beside it, if any.
	address6 string
	// shares is the load balancer that the user named.
	shares string
	// original is the Service that this one is a copy of, until it has an address.
	original string
	// mayMove: the Service has asked for another address, or lost its own by a hand.
	mayMove bool
	// disturbed: a hand or a failure has changed its objects.
	disturbed bool
	// served are the ports that have had a listener, by portName. They last until the Service drops them.
	served map[string]*servedPort
	// sound: it had no obstacle at the last rest.
	sound bool
	// hadRoom: at some time, its limit of members left no node out.
	hadRoom bool
	// members are the servers that have been members, by ID.
	members []string
	// beforeEdit is the Service as it was before its last edit.
	beforeEdit *v1.Service
	// forged: its status or the controller's annotations were overwritten.
	forged bool
	// inherited is the load balancer that openstack-cloud-controller-manager served it with, and ignoredAddress a
	// loadBalancerIP that came later.
	inherited, ignoredAddress string
	// edited are the names of all edits and changes of cloud.conf since it was inherited.
	edited []string
}

func (r *record) hasEdited(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(r.edited, name) })
}

// leavesHost reports whether a guest has made an edit that may cost it its place.
func (r *record) leavesHost() bool { return r.shares != "" && r.hasEdited("internal", "ports") }

// owns reports whether the product last showed the address for the Service.
func (r *record) owns(address string) bool { return address == r.address || address == r.address6 }

// memory is what the judge remembers. Services are known by namespace/name.
type memory struct {
	records   map[string]*record
	wishes    map[string][]wish
	lastShown map[string]string
	// relatives are Services that have been asked to share a load balancer, directly or through others.
	relatives map[string][]string
	// left are Services that have stopped wanting a load balancer since the last rest, without a finalizer that holds
	// them. They become unwatched if no process sees that through: their objects may stay, as orphans.
	left, unwatched map[string]bool
	// unsteady are the nodes that have changed since the last rest.
	unsteady map[string]bool
	// nodeChanged is when a step last changed each node.
	nodeChanged map[string]time.Time
	// transitions counts the changes of each node's Ready condition.
	transitions map[types.UID]int
	// silent are the nodes that are NotReady only because their kubelets cannot reach the API server.
	silent []string
	// foreign are the IDs and routes of others.
	foreign map[string]bool
	// certificates are the serial numbers in the valid Secrets, by namespace; stored are those in Barbican, by reference.
	certificates, stored map[string]int
	warnings             map[types.UID][]warning
	events               map[string]*v1.Event
	// limited: a quota is full. failures counts what Octavia was told to let fail.
	limited  bool
	failures int
	// dead are the load balancers whose amphora was killed. poisoned had ciphers that HAProxy refuses when a process
	// started: only its predecessor knew those to go back to.
	dead, poisoned map[string]bool
	// inherited are the load balancers, listeners, floating IPs and groups of openstack-cloud-controller-manager, by ID.
	inherited map[string]bool
	// adopted are the names of the Services that had such a load balancer. What was noted outlives it.
	adopted map[string]bool
	// disabled are the members that a hand has disabled, by ID and by address.
	disabled map[string]bool
	// renamed: --cluster-name has changed.
	renamed bool
	// mixedProviders: lb-provider has changed.
	mixedProviders bool
	// nodesOpened is when a hand opened the nodes' own group.
	nodesOpened time.Time

	lastMove, lastWrite, lastRest time.Time
	// due is when the product has retried all that a quota refused or a call that hangs, and has seen what a hand did.
	due         time.Time
	lastRequest string
	writes      int
	// refusals counts the requests that were refused as invalid, by their text.
	refusals map[string]int
	// strays says when a request last left a port behind, and opened when a hand attached a floating IP, by its
	// address, or opened a listener, by its Service.
	strays, opened map[string]time.Time
}

func newMemory() memory {
	return memory{
		records: map[string]*record{}, wishes: map[string][]wish{}, lastShown: map[string]string{}, relatives: map[string][]string{},
		left: map[string]bool{}, unwatched: map[string]bool{}, unsteady: map[string]bool{}, foreign: map[string]bool{},
		certificates: map[string]int{}, stored: map[string]int{}, warnings: map[types.UID][]warning{}, events: map[string]*v1.Event{},
		refusals: map[string]int{}, strays: map[string]time.Time{}, opened: map[string]time.Time{}, dead: map[string]bool{}, poisoned: map[string]bool{},
		inherited: map[string]bool{}, adopted: map[string]bool{}, disabled: map[string]bool{}, nodeChanged: map[string]time.Time{},
		transitions: map[types.UID]int{},
	}
}

func (m *memory) record(name string) *record {
	if m.records[name] == nil {
		m.records[name] = &record{}
	}
	return m.records[name]
}

// family returns a Service and its relatives.
func (m *memory) family(name string) []string {
	if all := m.relatives[name]; all != nil {
		return all
	}
	return []string{name}
}

func (m *memory) related(a, b string) bool { return slices.Contains(m.family(a), b) }

func (m *memory) relate(a, b string) {
	if m.related(a, b) {
		return
	}
	all := slices.Concat(m.family(a), m.family(b))
	disturbed := slices.ContainsFunc(all, func(name string) bool { return m.record(name).disturbed })
	for _, name := range all {
		m.relatives[name], m.record(name).disturbed = all, disturbed
	}
}

// moment is how long the product may still act on a wish that has been replaced: a change takes time to apply, and a
// call may hang.
const moment = 3 * time.Minute

// recent returns the present wish of a Service and those of a moment ago.
func (m *memory) recent(name string) []wish { return m.wishesSince(name, time.Now().Add(-moment)) }

// wishesSince returns the wishes of a Service from that time on.
func (m *memory) wishesSince(name string, since time.Time) []wish {
	all := m.wishes[name]
	for len(all) > 1 && all[0].until.Before(since) {
		all = all[1:]
	}
	return all
}

// noteWishes follows each change of a Service.
func (w *world) noteWishes() {
	w.cached = nil
	for name := range w.records {
		s := network{&packet.Network{Cluster: w.cluster()}}.service(name)
		all, now := w.wishes[name], w.wish(s)
		if len(all) > 0 {
			last := &all[len(all)-1]
			last.until = time.Now()
			ended := last.uid != now.uid || last.served && !now.served || !last.classed && now.classed
			if ended && last.uid != "" && (s == nil || len(s.Finalizers) == 0 || s.Spec.LoadBalancerClass != nil) {
				w.left[name] = true
			}
		}
		w.wishes[name] = append(all, now)
	}
	if w.process == nil || time.Since(w.process.started) < 3*time.Second { // it has not listed the Services yet
		w.noteUnwatched()
	}
}

// noteCopies takes a copy for a request to share if it has another name and other ports than the load balancer that it
// names: nothing tells it from one that was written for that. Nor does anything, once a hand has given it a status.
func (w *world) noteCopies(n network) {
	for _, s := range n.Services {
		r, b := w.record(key(&s)), n.finished().balancer(currentID(&s))
		if r.original == "" || r.address != "" || b == nil || w.foreign[b.ID] && r.shares != b.ID || strings.HasSuffix(b.Name, "_"+s.Name) && !r.forged {
			continue
		}
		if r.forged || w.record(r.original).shares == b.ID && s.Annotations[prefix+"load-balancer-address"] == "" || all(s.Spec.Ports, func(p v1.ServicePort) bool { return listenerAt(b, p.Protocol, int(p.Port)) == nil }) {
			r.shares = b.ID
			w.relate(key(&s), r.original)
			w.relate(key(&s), cmp.Or(serviceIn(b.Name), "hand"))
		}
	}
}

func (m *memory) noteUnwatched() {
	for name := range m.left {
		m.unwatched[name] = true
	}
}

func (m *memory) noteWrite(request string) {
	m.writes++
	m.lastWrite, m.lastRequest = time.Now(), request
}

func (m *memory) noteRefusal(request string, status int) {
	if status == http.StatusBadRequest || status == http.StatusNotImplemented {
		m.refusals[request]++
	}
}

// noteForeign takes everything that exists for the property of others.
func (w *world) noteForeign() {
	for fact := range w.network().facts(func(string) bool { return true }) {
		id, _, _ := strings.Cut(fact, " ")
		w.foreign[id] = true
	}
}

func (w *world) notePoisoned() {
	for _, b := range w.network().finished().Balancers {
		if slices.ContainsFunc(b.Listeners, func(l simulator.ListenerState) bool { return l.Attributes["tls_ciphers"] == "NONE-KNOWN" }) {
			w.poisoned[b.ID] = true
		}
	}
}
