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

// Both the controller and users write the annotation load-balancer-id. The controller does not overwrite a user's value after
// it replaces the load balancer, because Helm or an operator would write the old ID back. It stores the new ID in a
// condition instead, where spec.BalancerID finds it.

// annotatedID returns the ID in the load-balancer-id annotation, or "" if there is no valid ID.
func annotatedID(service *v1.Service) string {
	id, _ := config.ParseUUID(strings.TrimSpace(service.Annotations[spec.LoadBalancerID]))
	return id
}

// setBalancerID adds the ID of the observed load balancer to the patch.
func (p *servicePatch) setBalancerID(service *v1.Service, observed *observation) {
	b, referenced, annotated := observed.actual.Balancer, spec.BalancerID(service), annotatedID(service)
	ids := stored.IDs{Current: b.ID, Former: b.Origin().Predecessors()}
	followedOwner := observed.actual.MissingID != "" && !observed.actual.Owned
	resolvesToBalancer := ids.Resolve(referenced) == b.ID || followedOwner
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
	p.storeCondition(service.Status.Conditions, stored.ConditionReplaced, ids.Condition())
}

// hasUserSpecifiedID reports whether the load-balancer-id annotation appears to have been set by the user.
func hasUserSpecifiedID(service *v1.Service, ownsBalancer bool) bool {
	annotated := annotatedID(service)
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

// replacementOrigin adds id, the load balancer being replaced, to the predecessor IDs in origin.
func (observed *observation) replacementOrigin(origin owner.Origin, id string) owner.Origin {
	inUse := append(lists.Map(observed.relatedServices(), annotatedID), annotatedID(observed.kube.Service))
	return origin.Successor(id, inUse...)
}

// originForRecreation returns the predecessor IDs to store on a load balancer that is recreated at the same address. A
// Service without a status gets none, because its annotations may come from another Service's manifest.
func (observed *observation) originForRecreation() (origin owner.Origin) {
	lost, claim := observed.actual.MissingID, spec.ClaimOf(observed.kube.Input)
	switch {
	case claim.Shown == "", len(observed.assigned.Lost) > 0:
		return origin
	case lost == "", !claim.Recorded: // the Service's annotations were removed
		// Leave Origin.Replaces empty: it would allow deleting a load balancer that another Service refers to.
		return owner.Origin{FormerIDs: owner.NewHistory(observed.danglingIDsOfSharingServices())}
	}
	if ids := stored.IDsOf(observed.kube.Service); ids.Current == lost {
		origin.FormerIDs = owner.NewHistory(ids.Former)
	}
	return observed.replacementOrigin(origin, lost)
}

// danglingIDsOfSharingServices returns the load-balancer-id annotations that no longer lead to any load balancer. It checks
// the Services that shared this Service's load balancer.
func (observed *observation) danglingIDsOfSharingServices() (ids []string) {
	self := spec.ServiceOf(observed.kube.Service)
	for _, s := range observed.kube.services {
		id := annotatedID(s)
		if id == "" || !self.MatchesBalancerName(spec.MentionsOf(s).SharedWith) {
			continue
		}
		if !slices.ContainsFunc(observed.projectBalancers, func(b *tree.Balancer) bool { return b.ID == id || slices.Contains(b.Origin().Predecessors(), id) }) {
			ids = append(ids, id)
		}
	}
	return lists.Unique(ids)
}

// differsIgnoringBalancerID is like spec.Differs, but ignores the load-balancer-id annotation, which some operators keep removing
// or restoring.
func differsIgnoringBalancerID(a, b *v1.Service) bool {
	a, b = a.DeepCopy(), b.DeepCopy()
	delete(a.Annotations, spec.LoadBalancerID)
	delete(b.Annotations, spec.LoadBalancerID)
	return spec.Differs(a, b)
}
