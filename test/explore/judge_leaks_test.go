package explore

import (
	"cmp"
	"encoding/json"
	"net/http"
	"path"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	pkcs12 "software.sslmate.com/src/go-pkcs12"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// judgeLeaks: each object of the cluster belongs to a Service, is kept on request, or is named as an orphan.
func (w *world) judgeLeaks(n network) *breach {
	for i := range n.Balancers {
		if b := w.judgeBalancerLeaks(n, &n.Balancers[i]); b != nil {
			return b
		}
	}
	return cmp.Or(w.judgeNeutronLeaks(n), w.judgeCertificateLeaks(n))
}

// wants reports whether a Service wants a load balancer, or still waits for the deletion of one.
func (n network) wants(name string) bool {
	s := n.service(name)
	return wishOf(s).served || s != nil && s.DeletionTimestamp != nil
}

// orphan judges an object whose Service does not want it.
func (w *world) orphan(service, kind, id string, parents ...string) *breach {
	if !w.unwatched[service] {
		return newBreach("No leak", "the "+kind+" %s of %s is left", id, service)
	}
	if b := w.cloud.LoadBalancer(cmp.Or(append(parents, id)...)); w.inherited[id] && !marked(&b) {
		return nil // nothing proves that it is this cluster's
	}
	if len(w.cluster().Nodes) > 0 && !w.namesOrphan(append(parents, id, service)...) { // without a node, nothing runs
		return newBreach("No leak", "no log line names the orphaned "+kind+" %s of %s", id, service)
	}
	return nil
}

// namesOrphan reports whether a log line about an orphan has one of the words.
func (w *world) namesOrphan(words ...string) bool {
	return slices.ContainsFunc(w.journal.all(), func(line string) bool {
		return strings.Contains(line, " log ") && strings.Contains(strings.ToLower(line), "orphan") &&
			slices.ContainsFunc(words, func(word string) bool { return strings.Contains(line, word) })
	})
}

func (w *world) judgeBalancerLeaks(n network, b *simulator.LoadBalancerState) *breach {
	if w.stuck(b) && len(w.family(serviceIn(b.Name))) > 1 {
		return nil // nothing can be removed from it
	}
	owner := serviceIn(b.Name)
	// On a hand-made load balancer, only a Service proves that something is of this cluster, by its members or its
	// annotation.
	provable := func(name string) bool {
		s, hasMembers := n.service(name), func(p simulator.PoolState) bool { return len(p.Members) > 0 }
		return !w.foreign[b.ID] || wishOf(s).served && currentID(s) == b.ID || !w.unwatched[name] && slices.ContainsFunc(partsOf(name, b).Pools, hasMembers)
	}
	for _, l := range b.Listeners {
		name := holder(&l)
		s := n.service(name)
		switch {
		case w.foreign[l.ID] || !provable(name):
		case !n.wants(name):
			if fault := w.orphan(name, "listener", l.ID, b.ID); fault != nil {
				return fault
			}
		case len(w.obstacles(n, s)) > 0 || s.DeletionTimestamp != nil:
		case !wishOf(s).has(packet.Transport(l.Protocol), l.Port) || n.balancerAt(shown(s)) != b:
			return newBreach("No leak", "%s does not use its listener %s", name, l.ID)
		}
	}
	if w.stuck(b) || w.limited {
		return nil
	}
	for _, p := range b.Pools {
		used := slices.ContainsFunc(b.Listeners, func(l simulator.ListenerState) bool { return l.DefaultPoolID == p.ID })
		if name := serviceIn(p.Name); !used && provable(name) && (!w.foreign[b.ID] || len(p.Members) > 0 || strings.Contains(p.Name, "_"+w.name+"_")) && !w.unwatched[name] && (!n.wants(name) || len(w.obstacles(n, n.service(name))) == 0) {
			return newBreach("No leak", "no listener uses the pool %s", p.Name)
		}
	}
	for _, tag := range b.Tags {
		if w.awaitsMark(b) && w.renamed {
			continue // it could be another cluster's
		}
		name := serviceIn(tag)
		// A Service that became invalid while it joined stays where it was then. One whose only free port waits for TLS tries on.
		wish := w.wish(n.service(name))
		awaitsTLS := wish.served && (wish.badCiphers || wish.tls && listenerAt(b, v1.ProtocolTCP, 443) == nil)
		if name != "" && !awaitsTLS && name != owner && provable(name) && len(partsOf(name, b).Listeners) == 0 && !w.invalid(n.service(name)) && !w.unwatched[name] && !w.waitsOn(n, name, b) {
			return newBreach("Isolation", "%s has no listener on %s, and has tagged it", name, b.Name)
		}
	}
	if w.foreign[b.ID] || len(b.Listeners) > 0 || slices.ContainsFunc(w.family(owner), func(name string) bool { return w.waitsOn(n, name, b) }) {
		return nil
	}
	if len(b.Tags) == 0 && len(w.family(owner)) > 1 && !n.wants(owner) {
		return nil // a hand has removed the cluster's mark, and no owner could restore it
	}
	if last := find(w.family(owner), func(name *string) bool { return w.unwatched[*name] && tagged(b, *name) }); last != nil {
		owner = *last
	}
	return w.orphan(owner, "load balancer", b.ID)
}

// cannotLeave reports whether a Service is on a shared load balancer that takes no change.
func (w *world) cannotLeave(n network, name string) bool {
	return len(w.family(name)) > 1 && slices.ContainsFunc(n.Balancers, func(b simulator.LoadBalancerState) bool {
		return w.stuck(&b) && (tagged(&b, name) || len(partsOf(name, &b).Pools) > 0)
	})
}

// waitsOn reports whether a Service has a load balancer although it has no listener there.
func (w *world) waitsOn(n network, name string, b *simulator.LoadBalancerState) bool {
	s := n.service(name)
	return wishOf(s).served && (serviceIn(b.Name) == name || n.balancerAt(shown(s)) == b || w.invalid(s) && tagged(b, name))
}

// describedService returns the Service in a description or a name that the product wrote, or "".
func describedService(text string) string {
	for word := range strings.FieldsSeq(text) {
		if strings.Contains(word, "/") {
			return word
		}
	}
	return ""
}

// awaitsHeir reports whether the product has created a floating IP, and a Service that stays on its load balancer shows it.
func (w *world) awaitsHeir(n network, ip *simulator.FloatingIPState) bool {
	b := n.balancerAt(ip.Address)
	if b == nil || w.foreign[ip.ID] || w.foreign[b.ID] || w.limited || !strings.HasPrefix(ip.Description, "Floating IP for ") {
		return false
	}
	return slices.ContainsFunc(n.Services, func(s v1.Service) bool {
		return wishOf(&s).served && !w.wish(&s).internal && shown(&s) == ip.Address && currentID(&s) == b.ID && tagged(b, key(&s))
	})
}

// staysUnmarked reports whether a floating IP is as openstack-cloud-controller-manager made it, and may stay so: on
// request, because it or another address was asked for, or because its load balancer no longer proves whose it is.
func (w *world) staysUnmarked(n network, ip simulator.FloatingIPState) bool {
	if !w.inherited[ip.ID] || strings.Contains(ip.Description, clusterMark) {
		return false
	}
	name, b := describedService(ip.Description), n.balancerAt(ip.Address)
	asked := slices.ContainsFunc(w.wishes[name], func(wish wish) bool { return wish.keep || wish.address != "" })
	for _, wishes := range w.wishes {
		asked = asked || slices.ContainsFunc(wishes, func(wish wish) bool { return wish.address == ip.Address })
	}
	proven := b != nil && w.inherited[b.ID] && marked(b)
	needsProof := len(w.family(name)) > 1 || !strings.HasSuffix(ip.Description, " "+w.name)
	unproven := needsProof && !proven
	return asked || unproven
}

func (w *world) judgeNeutronLeaks(n network) *breach {
	for _, ip := range n.FloatingIPs {
		name := describedService(ip.Description)
		asked := slices.ContainsFunc(n.Services, func(s v1.Service) bool {
			return wishOf(&s).served && (s.Spec.LoadBalancerIP == ip.Address || shown(&s) == ip.Address && len(w.obstacles(n, &s)) > 0)
		})
		s := n.service(name)
		waits := wishOf(s).served && (wishOf(s).keep || len(w.obstacles(n, s)) > 0)
		if w.staysUnmarked(n, ip) {
			continue
		}
		if s == nil && w.awaitsHeir(n, &ip) {
			return newBreach("No leak", "no guest has taken over the floating IP %s of %s", ip.Address, name)
		}
		if w.foreign[ip.ID] || n.balancerAt(ip.Address) != nil || strings.Contains(ip.Description, " kept ") || asked || waits || w.cannotLeave(n, name) {
			continue
		}
		if fault := w.orphan(name, "floating IP", ip.ID); fault != nil {
			return fault
		}
	}
	groups := map[string]int{}
	for _, g := range slices.Backward(n.Groups) { // of two, the older one is left over
		name := describedService(g.Description)
		if w.foreign[g.ID] || g.ProjectID != w.cloud.ProjectID() {
			continue
		}
		if w.inherited[g.ID] && w.cannotLeave(n, name) {
			continue // a successor of the same name has another
		}
		if groups[name]++; (n.wants(name) || w.cannotLeave(n, name)) && groups[name] == 1 {
			continue
		}
		if fault := w.orphan(name, "security group", g.ID); fault != nil {
			return fault
		}
	}
	return nil
}

func (w *world) judgeCertificateLeaks(n network) *breach {
	if w.lacks.barbican {
		return nil
	}
	var list struct {
		Secrets []struct {
			Name string `json:"name"`
			Ref  string `json:"secret_ref"`
		} `json:"secrets"`
	}
	check(json.Unmarshal(w.call(http.MethodGet, "/key-manager/v1/secrets?limit=100", ""), &list))
	spare := map[string]int{}
	for _, secret := range list.Secrets {
		name := describedService(secret.Name)
		used := slices.ContainsFunc(n.Balancers, func(b simulator.LoadBalancerState) bool {
			return slices.ContainsFunc(b.Listeners, func(l simulator.ListenerState) bool { return l.TLSContainerRef == secret.Ref })
		})
		if name == "" || used || w.cannotLeave(n, name) {
			continue
		}
		// A Service that waits may have its certificate ready, and the last good one.
		if spare[name]++; n.wants(name) && spare[name] <= 2 && len(w.obstacles(n, n.service(name))) > 0 {
			continue
		}
		if fault := w.orphan(name, "certificate", path.Base(secret.Ref)); fault != nil {
			return fault
		}
	}
	return nil
}

// serialOf returns the serial number of a certificate in Barbican, or -1 if there is none.
func (w *world) serialOf(ref string) int {
	if w.stored[ref] == 0 {
		_, leaf, _, err := pkcs12.DecodeChain(w.call(http.MethodGet, "/key-manager/v1/secrets/"+path.Base(ref)+"/payload", ""), "")
		if err != nil {
			return -1
		}
		w.stored[ref] = int(leaf.SerialNumber.Int64())
	}
	return w.stored[ref]
}
