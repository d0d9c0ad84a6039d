package report

import (
	"bytes"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
)

// Both the controller and users write the annotation load-balancer-id. After the controller replaces a load balancer,
// it does not overwrite an ID that the user set, because Helm or an operator would write the old ID back. The
// controller stores the new ID in a condition instead, where spec.BalancerID finds it.

// setBalancerID adds the current load balancer's ID to the patch, in two places:
//   - the load-balancer-id annotation, unless the user set it to a load balancer that has since been replaced
//   - after a replacement, the status condition stored.ConditionReplaced, which also lists the former IDs
func (p *servicePatch) setBalancerID(service *v1.Service, observed *observe.Observation) {
	b, referenced, annotated := observed.Actual.Balancer, spec.BalancerID(service), observe.AnnotatedBalancerID(service)
	ids := stored.BalancerIDs{Current: b.ID, Former: b.Origin().Predecessors()}
	followedOwner := observed.Actual.MissingID != "" && !observed.Actual.Owned
	resolvesToBalancer := ids.CurrentIDFor(referenced) == b.ID || followedOwner
	switch {
	case annotated == b.ID:
	case resolvesToBalancer && hasUserSpecifiedID(service, observed.Actual.Owned):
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
	annotated := observe.AnnotatedBalancerID(service)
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
func (r *Reporter) warnOfOverwrittenAnnotations(service *v1.Service, p *servicePatch) {
	for key := range p.Metadata.Annotations {
		if manager := fieldManagerOf(service, key); manager != "" {
			r.events.Event(service, signals.AnnotationOverwritten, key, fmt.Sprintf(
				"Underlay has changed the annotation %s, because it does not describe this Service's load balancer. Remove it from the manifest that %q applies", key, manager))
		}
	}
}
