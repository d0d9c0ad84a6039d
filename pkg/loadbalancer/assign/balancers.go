package assign

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// chooseBalancer decides which load balancer serves the Service:
//
//	its annotation names one that is
//	  its own                             → that
//	  handed over to another cluster      → it is refused
//	  unrelated                           → that, if it may share it; a copy of a Service there gets its own
//	  foreign                             → that, if it shares it already; else it is refused, or gets its own as a copy
//	  missing, and it shared that         → the one that its owner has now
//	  missing, and it never had an address → it is refused
//	otherwise
//	  its own by name, or a new one
//
// All others on which it has something are former ones.
func (a *assigner) chooseBalancer() {
	g, used := &a.grant, a.findUsed()
	if wanted := a.wantedBalancer(used); wanted != nil && wanted != g.Balancer {
		if err := a.admit(wanted, used); err == nil {
			g.Balancer, g.Owned = wanted, false
		} else {
			g.Refused = fmt.Errorf("load balancer %s cannot be shared: %w", text.Short(wanted.Label()), err)
		}
	}
	for _, b := range used {
		if _, hasParts := a.namesOn(b); g.Balancer == nil && g.Refused != nil && hasParts && a.admit(b, nil) == nil {
			g.Balancer = b // it stays where it is
		}
		if b != g.Balancer {
			g.Former = append(g.Former, *b)
		}
	}
	if a.leaving || a.claim.PortID == "" {
		return
	}
	if err := a.admitToPort(used); g.Balancer != nil {
		g.PortTaken = err != nil && g.Balancer.VIP.PortID != a.claim.PortID
	} else if g.Refused == nil {
		g.Refused, g.PortTaken = err, err != nil
	}
}

// admitToPort returns why the Service may not create its load balancer on the port that it names. One that has lost its
// load balancer is still the port of those who show its address.
func (a *assigner) admitToPort(used []*tree.Balancer) error {
	port := a.claim.PortID
	if b := a.balancerOnPort(port); b != nil && !slices.Contains(used, a.Trees[b.ID]) {
		return fmt.Errorf("port %s is the VIP port of load balancer %s; name a free port", port, text.Short(b.Label()))
	}
	holders := a.others(func(s *v1.Service) bool {
		if len(s.Status.LoadBalancer.Ingress) == 0 || spec.ShownAddress(s) == a.claim.Shown || a.balancer(spec.BalancerID(s)) != nil {
			return false
		}
		f := a.floatingIP(spec.ShownAddress(s))
		return f != nil && f.PortID == port || a.claimOf(s).HadPortID == port && a.claimOf(s).PortID == port && a.claim.HadPortID != port
	})
	if len(holders) > 0 {
		return fmt.Errorf("port %s has the address of Service %s; name a free port", port, spec.ServiceOf(holders[0]))
	}
	return nil
}

// findUsed returns the load balancers on which the Service has something, its own first, and grants it that one, unless it
// has left it to its guests. It notes its names on each, and those that only have its name.
func (a *assigner) findUsed() (used []*tree.Balancer) {
	g := &a.grant
	g.Aliases = map[string][]string{}
	for _, b := range slices.SortedFunc(maps.Values(a.Trees), preferred) {
		who := a.ownerOf(b)
		g.Aliases[b.ID], _ = a.namesOn(b)
		switch left := g.Guest && a.claim.Recorded && a.named != "" && len(g.Aliases[b.ID]) == 0 && !a.hasAddress(b, a.claim.Shown); {
		case who == own && g.Balancer == nil && !left, who == own && b.ID == a.named:
			g.Balancer, g.Owned, used = b, true, slices.Insert(used, 0, b)
		case who == own, who == unrelated && len(g.Aliases[b.ID]) > 0, who == foreign && a.alreadyShares(b):
			used = append(used, b)
		}
	}
	for _, b := range a.Balancers {
		if whole := a.Trees[b.ID]; (b.Name == a.name || b.ID == a.named && a.mayBeName(b.Name)) && (a.foreign(b) && !a.Cluster.HandedOver(b.Tags) || whole != nil && a.ownerOf(whole) == unproven) {
			g.Unproven = append(g.Unproven, b)
		}
	}
	return used
}

// wantedBalancer returns the load balancer of others that the Service asks to share; nil for none. It refuses a Service
// that names one which it cannot have. used are those on which the Service has something.
func (a *assigner) wantedBalancer(used []*tree.Balancer) *tree.Balancer {
	g, b := &a.grant, a.Trees[a.named]
	switch {
	case a.named == "":
		return nil
	case b == nil:
		g.MissingID = a.named
		return a.successor()
	case a.Cluster.HandedOver(b.Tags):
		a.giveUp(b)
		return nil
	}
	switch who := a.ownerOf(b); {
	case who == own || who == unproven || who == foreign && a.mayBeName(b.Name):
		return nil
	case who == foreign && !slices.Contains(used, b):
		if !a.leaving {
			g.Refused = fmt.Errorf("annotation %s names load balancer %s (%s), which belongs to another cluster", spec.LoadBalancerID, b.ID, text.Short(b.Name))
		}
		return nil
	case a.isCopy(b):
		g.Copied = !g.Guest
		return nil
	case a.leaving && !slices.Contains(used, b):
		g.Copied = !g.Guest && len(a.service.Status.LoadBalancer.Ingress) == 0 // the original may be going, too
		return nil
	}
	return b
}

// successor returns the load balancer that replaces a missing one which the Service shared, or nil. Those who shared one
// stay together: its owner creates the next, or else the guest with the best claim to the address, and the others follow.
func (a *assigner) successor() *tree.Balancer {
	g := &a.grant
	for _, b := range slices.SortedFunc(maps.Values(a.Trees), preferred) {
		if g.Balancer == nil && a.succeeds(b) {
			return b
		}
	}
	switch shared := g.Guest && a.claim.Shown != ""; {
	case a.leaving || g.Balancer != nil:
	case !Served(a.service):
		g.Refused = fmt.Errorf("annotation %s names load balancer %s, which does not exist; specify an existing one, or remove the annotation", spec.LoadBalancerID, text.Short(a.named))
	case !shared:
	case a.leader() != a.service:
		g.Refused, g.Awaited = fmt.Errorf("the shared load balancer %s does not exist any more; Service %s has to recreate it first", a.named, spec.ServiceOf(a.leader())), true
	case !a.claim.Internal && a.floatingIP(a.claim.Shown) == nil:
		g.Refused = fmt.Errorf("the shared load balancer %s does not exist any more, and a new one would make the Service public; name another one, or remove the annotation %s", a.named, spec.LoadBalancerID)
	}
	return nil
}

// maySucceed reports whether a load balancer has the owner or the address of one that the Service shared.
func (a *assigner) maySucceed(b *tree.Balancer) bool {
	return a.claim.SharedWith != "" && len(a.service.Status.LoadBalancer.Ingress) > 0 && a.marked(b) && b.Provisioning != tree.PendingDelete &&
		(a.sameOwner(b) || a.claim.Recorded && a.hasAddress(b, a.claim.Shown))
}

// succeeds reports whether a load balancer replaces one that the Service shared. The address counts only while no owner is
// left to recreate that, and a private one, which may have gone to a stranger, only where another guest has it.
func (a *assigner) succeeds(b *tree.Balancer) bool {
	s := a.serviceNamed(b.Name)
	stranger := b.HasVIP(a.claim.Shown) && (a.public(b) || s == nil || spec.BalancerID(s) != a.named && a.claimOf(s).Replaces != a.named)
	return a.maySucceed(b) && (a.sameOwner(b) || !stranger && a.leader() != a.serviceNamed(a.claim.SharedWith))
}

// sameOwner reports whether a load balancer was created for the same Service as the one that this Service shared.
func (a *assigner) sameOwner(b *tree.Balancer) bool {
	service := owner.ServiceOfBalancerName(b.Name)
	return b.Name == a.claim.SharedWith || service != "" && service == owner.ServiceOfBalancerName(a.claim.SharedWith)
}

// leader returns the Service that is to recreate a missing load balancer which this one shared.
func (a *assigner) leader() *v1.Service {
	if s := a.serviceNamed(a.claim.SharedWith); s != nil {
		id, claim := spec.BalancerID(s), a.claimOf(s)
		if id == "" && claim.Valid || id != "" && Served(s) && (id == a.named || claim.SharedWith == "" && a.balancer(id) == nil) {
			return s
		}
	}
	if s := a.holder(a.claim.Shown, a.floatingIP(a.claim.Shown)); s != nil && spec.BalancerID(s) == a.named {
		return s
	}
	return a.service
}

// isCopy reports whether the Service is a copy of one on the load balancer. It has the annotations that the controller
// wrote for that, without the status, and that one's name or one of its ports. Nobody asked it to share.
func (a *assigner) isCopy(b *tree.Balancer) bool {
	address := a.service.Annotations[spec.LoadBalancerAddress]
	recorded := a.hasAddress(b, address)
	switch names, hasParts := a.namesOn(b); {
	case hasParts || len(names) > 0 && !a.grant.Owned || !Served(a.service):
		return false
	case a.grant.Owned && (recorded || a.hasAddress(a.grant.Balancer, address)):
		return recorded // it was taken for one before; with its own address, only the user can have written the id
	case len(a.service.Status.LoadBalancer.Ingress) > 0 && (!recorded || a.hasAddress(b, a.claim.Shown) || a.claim.Shown == ""):
		return false
	}
	sameName := strings.HasPrefix(b.Name, owner.ServicePrefix) && strings.HasSuffix(b.Name, "_"+a.who.Name)
	return sameName || len(a.reserved(b)) > 0 || slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return slices.Contains(a.claim.Keys, l.Key()) })
}

// admit returns why the Service may not use a load balancer that it does not own. One that is on it stays, unless it
// has become internal beside a floating IP.
func (a *assigner) admit(b *tree.Balancer, used []*tree.Balancer) error {
	names, hasParts := a.namesOn(b)
	others := slices.DeleteFunc(a.othersOn(b), func(name string) bool { // a tag alone may be all that is left of one
		return a.serviceNamed(name) == nil && !slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return slices.Contains(owner.ServicesOfPart(l.Tags, l.Name), name) })
	})
	switch {
	case a.leaving:
		return nil
	case a.claim.Internal && a.public(b) && (!hasParts || !b.HasVIP(a.claim.Shown) && (len(others) > 0 || !a.marked(b))):
		return errExposed
	case hasParts:
		return nil
	case b.Provisioning == tree.PendingDelete:
		return errDeleting
	case b.Tags == nil:
		return errNoTags
	case a.outside(b):
		return errOutside
	case len(names) == 0 && a.Config.MaxSharedLB > 0 && len(others) >= a.Config.MaxSharedLB:
		return fmt.Errorf("it already serves %s, and max-shared-lb is %d", strings.Join(others, ", "), a.Config.MaxSharedLB)
	}
	return a.checkPorts(b, used, len(names) > 0 && a.marked(b) && a.hasAddress(b, a.claim.Shown))
}

// checkPorts returns an error unless the Service gets one of its ports, and all that it would give up on used. waits:
// it is known by an address there, and keeps that while another Service gives up a port.
func (a *assigner) checkPorts(b *tree.Balancer, used []*tree.Balancer, waits bool) error {
	reserved := a.reserved(b)
	taken := lists.Filter(a.claim.Keys, func(key tree.Key) bool {
		return reserved[key] != "" || b.Listener(key) != nil && (!waits || !a.givenUp(b.Listener(key)))
	})
	for _, key := range taken {
		if len(taken) == len(a.claim.Keys) || slices.ContainsFunc(used, func(other *tree.Balancer) bool { return other != b && other.Listener(key) != nil }) {
			holder := reserved[key]
			if l := b.Listener(key); l != nil {
				holder = strings.Join(owner.ServicesOfPart(l.Tags, l.Name), ", ")
			}
			return fmt.Errorf("port %s belongs to %s: give this Service another port", key, cmp.Or(holder, "a listener that no Service owns"))
		}
	}
	return nil
}

// givenUp reports whether a listener is that of a Service which no longer wants its port.
func (a *assigner) givenUp(l *tree.Listener) bool {
	return slices.ContainsFunc(owner.ServicesOfPart(l.Tags, l.Name), func(name string) bool {
		s := a.serviceNamed(name)
		return s == nil || !slices.Contains(a.claimOf(s).Keys, l.Key())
	})
}

var (
	errExposed  = errors.New("its floating IP would make this internal Service public; remove the annotation " + spec.LoadBalancerID + " to get an internal load balancer")
	errDeleting = errors.New("it is being deleted")
	errNoTags   = errors.New("sharing requires tags, which need Octavia API 2.5")
	errOutside  = errors.New("restrict=sharing in cloud.conf allows only load balancers of Services in this namespace")
)

// outside reports whether restrict=sharing forbids the Service to join the load balancer.
func (a *assigner) outside(b *tree.Balancer) bool {
	name := b.Name[:max(strings.LastIndex(b.Name, "_"), 0)]
	return a.Config.Restricts(config.RestrictSharing) && (!a.marked(b) || !strings.HasPrefix(name, owner.ServicePrefix) || !strings.HasSuffix(name, "_"+a.who.Namespace))
}

// othersOn returns the names of the other Services on a load balancer, sorted; of each only one.
func (a *assigner) othersOn(b *tree.Balancer) []string {
	mine, _ := a.namesOn(b)
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(usersOf(b))), func(name string) bool {
		service := name
		if a.marked(b) {
			service = strings.TrimPrefix(name, owner.ServicePrefix+owner.ClusterOfBalancerName(name))
		}
		skip := seen[service] || slices.Contains(mine, name) || !strings.HasPrefix(name, owner.ServicePrefix)
		seen[service] = true
		return skip
	})
}

// ownerService returns the other Service that a load balancer was created for, if it still uses that; else nil.
func (a *assigner) ownerService(b *tree.Balancer) *v1.Service {
	s := a.serviceNamed(b.Name)
	if s == nil || a.foreign(b) || !slices.Contains(b.Tags, b.Name) {
		return nil
	}
	return s
}

// public reports whether a load balancer has a floating IP, or its owner is about to attach one.
func (a *assigner) public(b *tree.Balancer) bool {
	if len(a.floatingIPsOf(b)) > 0 {
		return true
	}
	s := a.ownerService(b)
	if s == nil || spec.Internal(s, a.Config) || strings.Contains(b.Public().Address, ":") {
		return false
	}
	// An owner that shows its VIP gets none, unless it has yet to attach its own again, which this Service shows.
	f := a.floatingIP(a.claim.Shown)
	return !b.HasVIP(spec.ShownAddress(s)) || f != nil && f.PortID == "" && a.described(spec.ServiceOf(s), f) && a.claimOf(s).PortID == ""
}

// reserved returns the ports of the Service that have no listener, and that another Service on the load balancer wants
// with a better claim.
func (a *assigner) reserved(b *tree.Balancer) map[tree.Key]string {
	if a.ownerOf(b) == own {
		return nil
	}
	_, hasParts := a.namesOn(b)
	reserved := map[tree.Key]string{}
	for _, name := range a.othersOn(b) {
		s := a.serviceNamed(name)
		if s == nil || hasParts && s != a.ownerService(b) && older(a.service, s) {
			continue
		}
		if id := spec.BalancerID(s); id != b.ID && a.balancer(id) != nil {
			continue // it is leaving
		}
		for _, key := range a.claimOf(s).Keys {
			if slices.Contains(a.claim.Keys, key) && b.Listener(key) == nil {
				reserved[key] = name
			}
		}
	}
	return reserved
}

// shareBalancer decides what the Service may have on its load balancer beside the others there.
func (a *assigner) shareBalancer(b *tree.Balancer) {
	g, others := &a.grant, a.othersOn(b)
	g.Reserved = a.reserved(b)
	g.Outside = !g.Owned && a.outside(b)
	if g.Owned {
		g.Exposed = a.claim.Internal && len(others) > 0 && len(a.floatingIPsOf(b)) > 0
	} else {
		g.Exposed = a.claim.Internal && a.public(b)
		if !a.claim.Internal && len(a.floatingIPsOf(b)) == 0 {
			g.Awaited, g.Restores = a.public(b), a.inherits(b)
		}
	}
	// An owner that was internal until now waits for internal Services to leave. One that has lost its floating IP only
	// waits for them to shut outside clients out.
	for _, l := range lists.Pointers(b.Listeners) {
		for _, name := range owner.ServicesOfPart(l.Tags, l.Name) {
			if !g.Owned && !g.Restores || a.claim.Internal || !slices.Contains(others, name) {
				continue
			}
			open := len(l.Settings.AllowedCIDRs) == 0 || slices.Contains(l.Settings.AllowedCIDRs, "0.0.0.0/0")
			if s := lists.Find(a.Services, generates(name)); s != nil && spec.Internal(s, a.Config) && (open || b.HasVIP(a.claim.Shown)) {
				g.Withheld = fmt.Sprintf("it would make the internal Service %s public, which shares the load balancer", spec.ServiceOf(s))
			}
		}
	}
}

// inherits reports whether the Service shows a floating IP that it got as a guest of an owner that has left.
func (a *assigner) inherits(b *tree.Balancer) bool {
	return a.marked(b) && a.ownerService(b) == nil && a.sameOwner(b) && a.floatingIP(a.claim.Shown) != nil
}

// departing returns the Services that are gone and have left only a tag. If the load balancer is in ERROR and cannot be
// repaired, no Service can remove its own part: for one that leaves, those count too that have parts, and for the owner
// those that are being deleted like itself. A guest waits until the owner is gone, which may want to keep the address.
func (a *assigner) departing(b *tree.Balancer) []string {
	users, stuck := usersOf(b), a.leaving && b.Provisioning == tree.Failed
	return lists.Filter(slices.Sorted(maps.Keys(users)), func(name string) bool {
		s := lists.Find(a.Services, generates(name))
		gone := s == nil || s.Spec.LoadBalancerClass != nil && !users[name]
		return a.Cluster.MatchesBalancerName(name) && (stuck || a.marked(b) && !users[name] && name != b.Name) && (gone || stuck && a.grant.Owned && !Wants(s))
	})
}
