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

// Both the controller and users write the annotation load-balancer-id. A user's value stays when the load balancer is
// replaced, because Helm or an operator would restore it. spec.BalancerID then finds the current ID in the Service's status.

// annotatedID returns the ID in the annotation, or "" if that has none.
func annotatedID(service *v1.Service) string {
	id, _ := config.ParseUUID(strings.TrimSpace(service.Annotations[spec.LoadBalancerID]))
	return id
}

// setBalancerID adds the ID of the observed load balancer to the patch.
func (p *servicePatch) setBalancerID(service *v1.Service, observed *observation) {
	b, named, annotated := observed.actual.Balancer, spec.BalancerID(service), annotatedID(service)
	ids := stored.IDs{Current: b.ID, Former: b.Origin().Predecessors()}
	followedOwner := observed.actual.MissingID != "" && !observed.actual.Owned
	leadsHere := ids.Resolve(named) == b.ID || followedOwner
	switch {
	case annotated == b.ID:
	case leadsHere && declaresID(service, observed.actual.Owned):
		if !slices.Contains(ids.Former, annotated) {
			ids.Former = slices.Insert(ids.Former, 0, annotated)
		}
	default:
		p.annotate(service, spec.LoadBalancerID, &b.ID)
		p.Metadata.ResourceVersion = service.ResourceVersion // the user may be naming one to share right now
	}
	p.storeCondition(service.Status.Conditions, stored.ConditionReplaced, ids.Condition())
}

// declaresID reports whether the annotation has an ID from the user, as far as that is known.
func declaresID(service *v1.Service, ownsBalancer bool) bool {
	annotated := annotatedID(service)
	if annotated == "" {
		return false
	}
	shares := !ownsBalancer || spec.MentionsOf(service).SharedWith != ""
	isFormer := annotated != spec.BalancerID(service) // the controller would have written the current one
	return shares || isFormer || appliedBy(service, spec.LoadBalancerID) != ""
}

// appliedBy returns a field manager that has set the annotation with server-side apply, or "".
func appliedBy(service *v1.Service, annotation string) string {
	for _, entry := range lists.Pointers(service.ManagedFields) {
		applied := entry.Operation == metav1.ManagedFieldsOperationApply && entry.FieldsV1 != nil
		if applied && bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:`+annotation+`"`)) {
			return entry.Manager
		}
	}
	return ""
}

// warnOfOverwritten records an event for each annotation in the patch that the Service's manifest sets too.
func (c *Controller) warnOfOverwritten(service *v1.Service, p *servicePatch) {
	for key := range p.Metadata.Annotations {
		if manager := appliedBy(service, key); manager != "" {
			c.events.Event(service, signals.AnnotationOverwritten, key, fmt.Sprintf(
				"Underlay has changed the annotation %s, because it does not describe this Service's load balancer. Remove it from the manifest that %q applies", key, manager))
		}
	}
}

// successorOf returns the origin of the load balancer that follows the one with this origin and ID.
func (observed *observation) successorOf(origin owner.Origin, id string) owner.Origin {
	inUse := append(lists.Map(observed.neighbours(), annotatedID), annotatedID(observed.kube.Service))
	return origin.Successor(id, inUse...)
}

// originAfterLoss returns the origin of a new load balancer, which names the deleted one whose address it gets. A copy of
// the Service has its annotations but not its status, and gets an empty origin.
func (observed *observation) originAfterLoss() (origin owner.Origin) {
	lost, claim := observed.actual.MissingID, spec.ClaimOf(observed.kube.Input)
	switch {
	case claim.Shown == "", len(observed.assigned.Lost) > 0:
		return origin
	case lost == "", !claim.Recorded: // its annotations were removed
		// Not Replaces, which would allow the deletion of the load balancer that a guest names.
		return owner.Origin{FormerIDs: owner.NewHistory(observed.missingIDsOfGuests())}
	}
	if ids := stored.IDsOf(observed.kube.Service); ids.Current == lost {
		origin.FormerIDs = owner.NewHistory(ids.Former)
	}
	return observed.successorOf(origin, lost)
}

// missingIDsOfGuests returns the IDs that the Service's guests name, and that lead to no load balancer.
func (observed *observation) missingIDsOfGuests() (ids []string) {
	self := spec.ServiceOf(observed.kube.Service)
	for _, s := range observed.kube.services {
		id := annotatedID(s)
		if id == "" || !self.MatchesBalancerName(spec.MentionsOf(s).SharedWith) {
			continue
		}
		if !slices.ContainsFunc(observed.project, func(b *tree.Balancer) bool { return b.ID == id || slices.Contains(b.Origin().Predecessors(), id) }) {
			ids = append(ids, id)
		}
	}
	return lists.Unique(ids)
}

// differsBeyondID is spec.Differs without the annotation load-balancer-id, which some operators keep removing or restoring.
func differsBeyondID(a, b *v1.Service) bool {
	a, b = a.DeepCopy(), b.DeepCopy()
	delete(a.Annotations, spec.LoadBalancerID)
	delete(b.Annotations, spec.LoadBalancerID)
	return spec.Differs(a, b)
}
