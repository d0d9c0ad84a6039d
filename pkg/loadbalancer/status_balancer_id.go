package loadbalancer

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Both the controller and users write the annotation load-balancer-id. After the controller replaces a load balancer,
// it does not overwrite an ID that the user set, because Helm or an operator would write the old ID back. The
// controller stores the new ID in a condition instead, where spec.BalancerID finds it.

// annotatedBalancerID returns the ID in the load-balancer-id annotation, or "" if there is no valid ID.
func annotatedBalancerID(service *v1.Service) string {
	id, _ := config.ParseUUID(strings.TrimSpace(service.Annotations[spec.LoadBalancerID]))
	return id
}

// setBalancerID adds the current load balancer's ID to the patch, in two places:
//   - the load-balancer-id annotation, unless the user set it to a load balancer that has since been replaced
//   - after a replacement, the status condition stored.ConditionReplaced, which also lists the former IDs
func (p *servicePatch) setBalancerID(service *v1.Service, observed *observation) {
	b, referenced, annotated := observed.actual.Balancer, spec.BalancerID(service), annotatedBalancerID(service)
	ids := stored.BalancerIDs{Current: b.ID, Former: b.Origin().Predecessors()}
	followedOwner := observed.actual.MissingID != "" && !observed.actual.Owned
	resolvesToBalancer := ids.CurrentIDFor(referenced) == b.ID || followedOwner
	switch {
	case annotated == b.ID:
	case resolvesToBalancer && hasUserSpecifiedID(service, observed.actual.Owned):
		if !slices.Contains(ids.Former, annotated) {
			ids.Former = slices.Insert(ids.Former, 0, annotated)
		}
	default:
		p.annotate(service, spec.LoadBalancerID, &b.ID)
		p.Metadata.ResourceVersion = service.ResourceVersion // do not overwrite an ID that the user sets concurrently
	}
	p.setOrRemoveCondition(service.Status.Conditions, stored.ConditionReplaced, ids.Condition())
}

// hasUserSpecifiedID reports whether the load-balancer-id annotation appears to have been set by the user. ownsBalancer
// is false if the Service shares another Service's load balancer.
func hasUserSpecifiedID(service *v1.Service, ownsBalancer bool) bool {
	annotated := annotatedBalancerID(service)
	if annotated == "" {
		return false
	}
	shares := !ownsBalancer || spec.MentionsOf(service).SharedWith != ""
	isPrevious := annotated != spec.BalancerID(service) // the controller would have written the current ID
	return shares || isPrevious || fieldManagerOf(service, spec.LoadBalancerID) != ""
}

// fieldManagerOf returns a field manager that has set the annotation with server-side apply, or "".
func fieldManagerOf(service *v1.Service, annotation string) string {
	for _, entry := range lists.Pointers(service.ManagedFields) {
		applied := entry.Operation == metav1.ManagedFieldsOperationApply && entry.FieldsV1 != nil
		if applied && bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:`+annotation+`"`)) {
			return entry.Manager
		}
	}
	return ""
}

// warnOfOverwrittenAnnotations records an event if the patch overwrites an annotation from the user's manifest.
func (c *Controller) warnOfOverwrittenAnnotations(service *v1.Service, p *servicePatch) {
	for key := range p.Metadata.Annotations {
		if manager := fieldManagerOf(service, key); manager != "" {
			c.events.Event(service, signals.AnnotationOverwritten, key, fmt.Sprintf(
				"Underlay has changed the annotation %s, because it does not describe this Service's load balancer. Remove it from the manifest that %q applies", key, manager))
		}
	}
}

// replacementOrigin returns the owner.Origin to store on a new load balancer. origin and id describe the load balancer
// that it replaces. The result lists a limited number of earlier load balancer IDs, but never drops an ID that is still
// in the load-balancer-id annotation of this Service or a related one.
func (observed *observation) replacementOrigin(origin owner.Origin, id string) owner.Origin {
	inUse := append(lists.Map(observed.relatedServices(), annotatedBalancerID), annotatedBalancerID(observed.kube.Service))
	return origin.Successor(id, inUse...)
}

// originForRecreation returns the owner.Origin to store on a load balancer that is recreated at the same address. It
// lists the IDs of the earlier load balancers, so that a Service that still has an old ID can find the new one.
//
// The result is empty if the Service has no address in its status. The IDs cannot be trusted then, because the
// annotations might have been copied from another Service's manifest.
func (observed *observation) originForRecreation() (origin owner.Origin) {
	lost, claim := observed.actual.MissingID, spec.ClaimOf(observed.kube.Input)
	switch {
	case claim.Shown == "", len(observed.assigned.Lost) > 0:
		return origin
	case lost == "", !claim.Recorded: // the Service's annotations were removed
		// Leave Origin.Replaces empty. These IDs come from other Services, and the controller is allowed to delete the
		// load balancer that Replaces names.
		return owner.Origin{FormerIDs: owner.NewHistory(observed.danglingIDsOfSharingServices())}
	}
	if ids := stored.BalancerIDsOf(observed.kube.Service); ids.Current == lost {
		origin.FormerIDs = owner.NewHistory(ids.Former)
	}
	return observed.replacementOrigin(origin, lost)
}

// danglingIDsOfSharingServices returns the IDs of deleted load balancers that other Services shared with this Service,
// and still have in their load-balancer-id annotation. It omits an ID if an existing load balancer has replaced that
// one.
func (observed *observation) danglingIDsOfSharingServices() (ids []string) {
	self := spec.ServiceOf(observed.kube.Service)
	for _, s := range observed.kube.services {
		id := annotatedBalancerID(s)
		if id == "" || !self.MatchesBalancerName(spec.MentionsOf(s).SharedWith) {
			continue
		}
		if observed.isDanglingID(id) {
			ids = append(ids, id)
		}
	}
	return lists.Unique(ids)
}

// isDanglingID reports whether no load balancer has this ID, or lists it as a predecessor.
func (observed *observation) isDanglingID(id string) bool {
	return !slices.ContainsFunc(observed.projectBalancers, func(b *tree.Balancer) bool {
		return b.ID == id || slices.Contains(b.Origin().Predecessors(), id)
	})
}

// differsIgnoringBalancerID is like spec.Differs, but ignores the load-balancer-id annotation, which some operators keep removing
// or restoring.
func differsIgnoringBalancerID(a, b *v1.Service) bool {
	a, b = a.DeepCopy(), b.DeepCopy()
	delete(a.Annotations, spec.LoadBalancerID)
	delete(b.Annotations, spec.LoadBalancerID)
	return spec.Differs(a, b)
}
