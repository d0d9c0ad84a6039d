package assign

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

var (
	errExposed  = errors.New("its floating IP would make this internal Service public; remove the annotation " + spec.LoadBalancerID + " to get an internal load balancer")
	errDeleting = errors.New("it is being deleted")
	errNoTags   = errors.New("sharing requires tags, which need Octavia API 2.5")
	errOutside  = errors.New("restrict=sharing in cloud.conf allows only load balancers of Services in this namespace")
)

// admit returns why the Service may not use a load balancer that it does not own. A Service that is on the load balancer
// stays, unless it has become internal beside a floating IP.
func (a *assigner) admit(b *tree.Balancer) error {
	names, hasParts := a.namesOn(b)
	others := lists.Filter(a.othersOn(b), func(name string) bool { // a tag alone may be all that is left of a Service
		return a.otherNamed(name) != nil || len(listenersOf(b, name)) > 0
	})
	lastOnOurs := len(others) == 0 && a.marked(b)
	confinable := b.HasVIP(a.claim.Shown) || lastOnOurs
	staysConfined := hasParts && confinable
	full := a.Config.MaxSharedLB > 0 && len(others) >= a.Config.MaxSharedLB
	switch {
	case a.leaving:
		return nil
	case a.claim.Internal && a.public(b) && !staysConfined:
		return errExposed
	case hasParts:
		return nil
	case b.Provisioning == tree.PendingDelete:
		return errDeleting
	case b.Tags == nil:
		return errNoTags
	case a.outside(b):
		return errOutside
	case full && len(names) == 0:
		return fmt.Errorf("it already serves %s, and max-shared-lb is %d", strings.Join(others, ", "), a.Config.MaxSharedLB)
	}
	knownThere := len(names) > 0 && a.marked(b) && a.hasAddress(b, a.claim.Shown)
	return a.checkPorts(b, knownThere)
}

// listenersOf returns the listeners of the Service with this generated name.
func listenersOf(b *tree.Balancer, name string) []*tree.Listener {
	return lists.Filter(lists.Pointers(b.Listeners), func(l *tree.Listener) bool { return slices.Contains(owner.ServicesOfPart(l.Tags, l.Name), name) })
}

// checkPorts returns an error unless the Service gets one of its ports, and all that it has on other load balancers.
// waits: the Service keeps its address there while another Service gives up a port.
func (a *assigner) checkPorts(b *tree.Balancer, waits bool) error {
	reserved := a.reserved(b)
	taken := lists.Filter(a.claim.Keys, func(port tree.Key) bool {
		if l := b.Listener(port); l != nil {
			return !waits || !a.givenUp(l)
		}
		return reserved[port] != ""
	})
	for _, port := range taken {
		servedElsewhere := slices.ContainsFunc(a.used, func(other *tree.Balancer) bool { return other != b && other.Listener(port) != nil })
		if len(taken) < len(a.claim.Keys) && !servedElsewhere {
			continue
		}
		holder := reserved[port]
		if l := b.Listener(port); l != nil {
			holder = strings.Join(owner.ServicesOfPart(l.Tags, l.Name), ", ")
		}
		return fmt.Errorf("port %s belongs to %s: use a different port in this Service", port, cmp.Or(holder, "a listener that no Service owns"))
	}
	return nil
}

// givenUp reports whether a listener is that of a Service which no longer wants its port.
func (a *assigner) givenUp(l *tree.Listener) bool {
	return slices.ContainsFunc(owner.ServicesOfPart(l.Tags, l.Name), func(name string) bool {
		p := a.otherNamed(name)
		return p == nil || !slices.Contains(p.claim.Keys, l.Key())
	})
}

// outside reports whether restrict=sharing forbids the Service to join the load balancer.
func (a *assigner) outside(b *tree.Balancer) bool {
	name := b.Name[:max(strings.LastIndex(b.Name, "_"), 0)]
	ofNamespace := a.marked(b) && strings.HasPrefix(name, owner.ServicePrefix) && strings.HasSuffix(name, "_"+a.who.Namespace)
	return a.Config.Restricts(config.RestrictSharing) && !ofNamespace
}

// othersOn returns one name for each of the other Services on a load balancer, sorted.
func (a *assigner) othersOn(b *tree.Balancer) (others []string) {
	mine, _ := a.namesOn(b)
	seen := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(usersOf(b))) {
		service := name
		if a.marked(b) && len(name) < owner.MaxName {
			service = keyOfName(name).text
		}
		if !seen[service] && !slices.Contains(mine, name) && strings.HasPrefix(name, owner.ServicePrefix) {
			others = append(others, name)
		}
		seen[service] = true
	}
	return others
}

// otherOwner returns the other Service that a load balancer was created for, if that Service still uses it; else nil.
func (a *assigner) otherOwner(b *tree.Balancer) *claimant {
	if a.foreign(b) || !slices.Contains(b.Tags, b.Name) {
		return nil
	}
	return a.otherNamed(b.Name)
}

// public reports whether a load balancer has a floating IP, or its owner is about to attach one.
func (a *assigner) public(b *tree.Balancer) bool {
	if a.hasFloatingIP(b) {
		return true
	}
	p := a.otherOwner(b)
	if p == nil || p.claim.Internal || isIPv6(b.Public().Address) {
		return false
	}
	// An owner that shows its VIP gets no floating IP, unless it has yet to attach again the one that the Service shows.
	f := a.floatingIP(a.claim.Shown)
	reattaches := a.described(p.who, f) && f.PortID == "" && p.claim.PortID == ""
	return reattaches || !b.HasVIP(spec.ShownAddress(p.service))
}

// reserved returns the ports of the Service that have no listener, and that another Service on the load balancer wants
// with a better claim: the owner's comes first, then those of the guests by age, then that of a Service that joins.
func (a *assigner) reserved(b *tree.Balancer) map[tree.Key]string {
	if a.ownerOf(b) == own {
		return nil
	}
	onIt := a.hasPartsOn(b)
	reserved := map[tree.Key]string{}
	for _, name := range a.othersOn(b) {
		p := a.otherNamed(name)
		if p == nil {
			continue
		}
		yields := onIt && !p.is(a.otherOwner(b)) && byAge(&a.claimant, p) < 0
		movesAway := p.named != b.ID && a.balancer(p.named) != nil
		if yields || movesAway {
			continue
		}
		for _, port := range p.claim.Keys {
			if slices.Contains(a.claim.Keys, port) && b.Listener(port) == nil {
				reserved[port] = name
			}
		}
	}
	return reserved
}

// joinGroup decides what the Service may have on its load balancer beside the other Services there.
func (a *assigner) joinGroup() {
	g, b := &a.grant, a.grant.Balancer
	if b == nil {
		return
	}
	g.Departing = a.departing(b)
	if a.leaving {
		return
	}
	g.Reserved = a.reserved(b)
	g.Outside = !g.Owned && a.outside(b)
	switch {
	case a.claim.Internal && g.Owned:
		g.Exposed = a.hasFloatingIP(b) && len(a.othersOn(b)) > 0
	case a.claim.Internal:
		g.Exposed = a.public(b)
	case a.hasFloatingIP(b):
		return
	case g.Owned:
		g.Claims.Private = a.whyPrivate(b)
	default:
		g.Role = a.roleOfGuest(b)
	}
	if g.Role == Deputy {
		g.Claims.Leads = true
		g.Claims.Private = a.whyPrivate(b)
	}
}

// roleOfGuest returns the role of an external guest on a load balancer without a floating IP.
func (a *assigner) roleOfGuest(b *tree.Balancer) Role {
	ownerLeft := a.marked(b) && a.otherOwner(b) == nil && a.sameOwner(b)
	switch f := a.floatingIP(a.claim.Shown); {
	case a.public(b):
		return Follower
	case !ownerLeft, f == nil:
		return Member
	case a.idle(f) && a.holdingGuest() != nil:
		return Follower
	default:
		return Deputy
	}
}

// whyPrivate is tree.Claims.Private. A group that was internal until now waits for its internal Services to leave. One
// that has lost its floating IP only waits for them to shut outside clients out. Both wait for the listeners of a Service
// that is being cleaned up, as long as Octavia can delete those.
func (a *assigner) whyPrivate(b *tree.Balancer) string {
	wasInternal := b.HasVIP(a.claim.Shown)
	for _, name := range a.othersOn(b) {
		s, listeners := a.serviceNamed(name), listenersOf(b, name)
		if s == nil || len(listeners) == 0 {
			continue
		}
		exposes := wasInternal || slices.ContainsFunc(listeners, admitsAll)
		if exposes && spec.Internal(s, a.Config) {
			return fmt.Sprintf("it would make the internal Service %s public, which shares the load balancer", spec.ServiceOf(s))
		}
		if awaitsCleanUp(s) && !failed(b) {
			return fmt.Sprintf("it would expose Service %s, which has not left the shared load balancer yet", spec.ServiceOf(s))
		}
	}
	return ""
}

// admitsAll reports whether a listener admits every client of a floating IP.
func admitsAll(l *tree.Listener) bool {
	return len(l.Settings.AllowedCIDRs) == 0 || slices.Contains(l.Settings.AllowedCIDRs, "0.0.0.0/0")
}

// awaitsCleanUp reports whether this controller is going to remove the listeners of a Service.
func awaitsCleanUp(s *v1.Service) bool {
	if Wants(s) || !helpers.HasLBFinalizer(s) {
		return false
	}
	wasOurs := s.Annotations[spec.LoadBalancerSettings] != "" && s.DeletionTimestamp == nil
	return s.Spec.LoadBalancerClass == nil || wasOurs
}

// failed reports whether a load balancer or a part of it is in ERROR.
func failed(b *tree.Balancer) bool {
	return b.Provisioning == tree.Failed || b.HasFailedParts()
}

// departing returns the Services that are gone and have left only a tag. On a load balancer in ERROR no Service can remove
// its own parts. For a Service that leaves it, gone Services count with their parts, too. So do those that are being
// deleted, also where only parts are in ERROR. A guest waits until the owner is gone, because the owner may want to
// keep the address.
func (a *assigner) departing(b *tree.Balancer) []string {
	hasParts := usersOf(b)
	stuck := a.leaving && b.Provisioning == tree.Failed
	deletesForAll := a.leaving && failed(b) && (a.grant.Owned || a.serviceNamed(b.Name) == nil)
	return lists.Filter(slices.Sorted(maps.Keys(hasParts)), func(name string) bool {
		onlyTag := a.marked(b) && !hasParts[name] && name != b.Name
		if !a.Cluster.MatchesBalancerName(name) {
			return false
		}
		s := a.serviceNamed(name)
		if s == nil {
			return onlyTag || stuck
		}
		wentToAnotherController := s.Spec.LoadBalancerClass != nil && !hasParts[name] && (onlyTag || stuck)
		return wentToAnotherController || deletesForAll && !Wants(s)
	})
}
