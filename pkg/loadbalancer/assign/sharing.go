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
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

var (
	errExposed          = errors.New("its floating IP would make this internal Service public; remove the annotation " + spec.LoadBalancerID + " to get an internal load balancer")
	errDeleting         = errors.New("it is being deleted")
	errNoTags           = errors.New("sharing requires tags, which need Octavia API 2.5")
	errSharingForbidden = errors.New("restrict=sharing in cloud.conf allows only load balancers of Services in this namespace")
)

// checkSharing returns an error if the Service is not allowed to share b. Most checks apply only when the Service first
// joins b.
func (a *assigner) checkSharing(b *tree.Balancer) error {
	names, hasChildren := a.ownTagsOn(b)
	// others are the other Services on b. A deleted Service that has no listener left, only its tag, does not count.
	others := lists.Filter(a.otherServicesOn(b), func(name string) bool {
		return a.otherServiceByName(name) != nil || len(listenersOf(b, name)) > 0
	})
	lastOnManagedBalancer := len(others) == 0 && a.hasClusterTag(b)
	canRestrictAccess := b.HasVIP(a.claim.Shown) || lastOnManagedBalancer
	staysRestricted := hasChildren && canRestrictAccess
	full := a.Config.MaxSharedLB > 0 && len(others) >= a.Config.MaxSharedLB
	switch {
	case a.cleaningUp:
		return nil
	case a.claim.Internal && a.isPublic(b) && !staysRestricted:
		return errExposed
	case hasChildren:
		return nil
	case b.Provisioning == tree.PendingDelete:
		return errDeleting
	case b.Tags == nil:
		return errNoTags
	case a.sharingForbidden(b):
		return errSharingForbidden
	case full && len(names) == 0:
		return fmt.Errorf("it already serves %s, and max-shared-lb is %d", strings.Join(others, ", "), a.Config.MaxSharedLB)
	}
	publishesItsAddress := len(names) > 0 && a.hasClusterTag(b) && a.hasAddress(b, a.claim.Shown)
	return a.checkPortConflicts(b, publishesItsAddress)
}

// listenersOf returns the listeners of the Service with this kube_service_* tag.
func listenersOf(b *tree.Balancer, name string) []*tree.Listener {
	return lists.Filter(lists.Pointers(b.Listeners), func(l *tree.Listener) bool { return slices.Contains(owner.ServicesOfPart(l.Tags, l.Name), name) })
}

// checkPortConflicts returns an error if the Service cannot join b because its ports are taken there. That is the case
// if all its ports are taken, or if moving to b would cost it a port that it serves on another load balancer.
// If canWait is true, a listener that its Service no longer needs does not count as taking a port.
func (a *assigner) checkPortConflicts(b *tree.Balancer, canWait bool) error {
	reserved := a.reservedPorts(b)
	taken := lists.Filter(a.claim.Keys, func(port tree.Key) bool {
		if l := b.Listener(port); l != nil {
			return !canWait || !a.isListenerObsolete(l)
		}
		return reserved[port] != ""
	})
	for _, port := range taken {
		servedElsewhere := slices.ContainsFunc(a.usedBalancers, func(other *tree.Balancer) bool { return other != b && other.Listener(port) != nil })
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

// isListenerObsolete reports whether a listener belongs to a Service that no longer needs its port.
func (a *assigner) isListenerObsolete(l *tree.Listener) bool {
	return slices.ContainsFunc(owner.ServicesOfPart(l.Tags, l.Name), func(name string) bool {
		c := a.otherServiceByName(name)
		return c == nil || !slices.Contains(c.claim.Keys, l.Key())
	})
}

// sharingForbidden reports whether restrict=sharing in cloud.conf forbids the Service to join b. That setting allows
// only load balancers that this cluster created for a Service in the same namespace.
func (a *assigner) sharingForbidden(b *tree.Balancer) bool {
	name := b.Name[:max(strings.LastIndex(b.Name, "_"), 0)]
	ofNamespace := a.hasClusterTag(b) && strings.HasPrefix(name, owner.ServicePrefix) && strings.HasSuffix(name, "_"+a.serviceRef.Namespace)
	return a.Config.Restricts(config.RestrictSharing) && !ofNamespace
}

// otherServicesOn returns one kube_service_* tag for each of the other Services on b, sorted.
func (a *assigner) otherServicesOn(b *tree.Balancer) (others []string) {
	mine, _ := a.ownTagsOn(b)
	seen := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(serviceTagsOn(b))) {
		service := name
		if a.hasClusterTag(b) && len(name) < owner.MaxName {
			service = keyOfName(name).text
		}
		if !seen[service] && !slices.Contains(mine, name) && strings.HasPrefix(name, owner.ServicePrefix) {
			others = append(others, name)
		}
		seen[service] = true
	}
	return others
}

// ownerIfOtherService returns the other Service for which a load balancer was created, or nil if that Service no longer
// uses it.
func (a *assigner) ownerIfOtherService(b *tree.Balancer) *claimant {
	if a.belongsToOtherCluster(b) || !slices.Contains(b.Tags, b.Name) {
		return nil
	}
	return a.otherServiceByName(b.Name)
}

// isPublic reports whether a load balancer has a floating IP, or its owner is about to attach one.
func (a *assigner) isPublic(b *tree.Balancer) bool {
	if a.hasFloatingIP(b) {
		return true
	}
	c := a.ownerIfOtherService(b)
	if c == nil || c.claim.Internal || isIPv6(b.Public().Address) {
		return false
	}
	// The owner is not an internal Service. It is expected to attach a floating IP in two cases: this Service's status
	// has a detached floating IP of the owner, or the owner's status does not have b's VIP.
	f := a.floatingIP(a.claim.Shown)
	reattaches := a.isFloatingIPOf(c.serviceRef, f) && f.PortID == "" && c.claim.PortID == ""
	return reattaches || !b.HasVIP(spec.ShownAddress(c.service))
}

// reservedPorts returns the Service's ports that have no listener on b yet, but that another Service on b has priority
// for. Each value is the tag of that Service. The owner of b has the highest priority, followed by the Services already
// on b from oldest to newest.
func (a *assigner) reservedPorts(b *tree.Balancer) map[tree.Key]string {
	if a.ownershipOfBalancer(b) == ownedByService {
		return nil
	}
	usesBalancer := a.hasListenerOrPoolOn(b)
	reserved := map[tree.Key]string{}
	for _, name := range a.otherServicesOn(b) {
		c := a.otherServiceByName(name)
		if c == nil {
			continue
		}
		hasPrecedence := usesBalancer && !c.sameService(a.ownerIfOtherService(b)) && oldestFirst(&a.claimant, c) < 0
		movesAway := c.balancerID != b.ID && a.balancer(c.balancerID) != nil
		if hasPrecedence || movesAway {
			continue
		}
		for _, port := range c.claim.Keys {
			if slices.Contains(a.claim.Keys, port) && b.Listener(port) == nil {
				reserved[port] = name
			}
		}
	}
	return reserved
}

// applySharingRules records how the other Services on the load balancer affect this Service: which ports are reserved,
// whether attaching a floating IP is allowed, and which Service attaches it.
func (a *assigner) applySharingRules() {
	g, b := &a.assigned, a.assigned.Balancer
	if b == nil {
		return
	}
	g.Departing = a.departingServices(b)
	if a.cleaningUp {
		return
	}
	g.Reserved = a.reservedPorts(b)
	g.Outside = !g.Owned && a.sharingForbidden(b)
	switch {
	case a.claim.Internal && g.Owned:
		g.Exposed = a.hasFloatingIP(b) && len(a.otherServicesOn(b)) > 0
	case a.claim.Internal:
		g.Exposed = a.isPublic(b)
	case a.hasFloatingIP(b):
		return
	case g.Owned:
		g.Claims.Private = a.reasonToStayPrivate(b)
	default:
		g.Role = a.roleOfGuest(b)
	}
	if g.Role == Deputy {
		g.Claims.Leads = true
		g.Claims.Private = a.reasonToStayPrivate(b)
	}
}

// roleOfGuest decides whether this Service reattaches the missing floating IP of a shared load balancer (Deputy), waits
// for another Service to do so (Follower), or does neither (Member).
func (a *assigner) roleOfGuest(b *tree.Balancer) Role {
	ownerLeft := a.hasClusterTag(b) && a.ownerIfOtherService(b) == nil && a.isNamedForPreviousOwner(b)
	switch f := a.floatingIP(a.claim.Shown); {
	case a.isPublic(b):
		return Follower
	case !ownerLeft, f == nil:
		return Member
	case a.isUnattached(f) && a.sharingServiceWithPriority() != nil:
		return Follower
	default:
		return Deputy
	}
}

// reasonToStayPrivate returns why a shared load balancer must not get a floating IP yet, or "". The floating IP
// must not expose other Services:
//   - If b has been internal so far, the internal Services on b must leave it first.
//   - If b was public and has lost its floating IP, the internal Services must first restrict their allowed CIDRs.
//   - A Service that has been reached only at the VIP must first have its source ranges enforced.
//   - The listeners of a deleted Service must be removed first, unless an ERROR state prevents that.
func (a *assigner) reasonToStayPrivate(b *tree.Balancer) string {
	wasInternal := b.HasVIP(a.claim.Shown)
	for _, name := range a.otherServicesOn(b) {
		s, listeners := a.serviceByName(name), listenersOf(b, name)
		if s == nil || len(listeners) == 0 {
			continue
		}
		exposes := wasInternal || slices.ContainsFunc(listeners, func(l *tree.Listener) bool {
			return access.Admitted(b, l, access.Groups{}).AtMost().HasAll(v1.IPv4Protocol)
		})
		other := a.claimantOf(s).claim
		if exposes && other.Internal {
			return fmt.Sprintf("it would make the internal Service %s public, which shares the load balancer", spec.ServiceOf(s))
		}
		if neverPublic := wasInternal || a.claim.Shown == ""; neverPublic && other.Unenforced && b.HasVIP(other.Shown) {
			return fmt.Sprintf("it would expose Service %s, which shares the load balancer and lacks a protection that it requests; see its events", spec.ServiceOf(s))
		}
		if awaitsCleanUp(s) && !hasErrorState(b) {
			return fmt.Sprintf("it would expose Service %s, which has not left the shared load balancer yet", spec.ServiceOf(s))
		}
	}
	return ""
}

// awaitsCleanUp reports whether this controller is going to remove the listeners of a Service.
func awaitsCleanUp(s *v1.Service) bool {
	if Wants(s) || !helpers.HasLBFinalizer(s) {
		return false
	}
	wasOurs := s.Annotations[spec.LoadBalancerSettings] != "" && s.DeletionTimestamp == nil
	return s.Spec.LoadBalancerClass == nil || wasOurs
}

func hasErrorState(b *tree.Balancer) bool {
	return b.Provisioning == tree.Failed || b.HasFailedParts()
}

// departingServices returns the tags of the Services that are still on b but no longer need it. Normally these are
// deleted Services that have left only a tag behind.
//
// An ERROR state keeps Services from removing their listeners. So while this Service is being cleaned up, the result
// includes these Services even if they still have listeners:
//   - deleted Services, if b is in ERROR
//   - Services that wait for cleanup, if b or a child resource is in ERROR. This applies only if this Service owns b or
//     the owner is deleted, because it is the owner that might have to keep b's address.
func (a *assigner) departingServices(b *tree.Balancer) []string {
	hasChildren := serviceTagsOn(b)
	stuck := a.cleaningUp && b.Provisioning == tree.Failed
	deletesForAll := a.cleaningUp && hasErrorState(b) && (a.assigned.Owned || a.serviceByName(b.Name) == nil)
	return lists.Filter(slices.Sorted(maps.Keys(hasChildren)), func(name string) bool {
		onlyTag := a.hasClusterTag(b) && !hasChildren[name] && name != b.Name
		if !a.Cluster.MatchesBalancerName(name) {
			return false
		}
		s := a.serviceByName(name)
		if s == nil {
			return onlyTag || stuck
		}
		wentToAnotherController := s.Spec.LoadBalancerClass != nil && !hasChildren[name] && (onlyTag || stuck)
		return wentToAnotherController || deletesForAll && !Wants(s)
	})
}
