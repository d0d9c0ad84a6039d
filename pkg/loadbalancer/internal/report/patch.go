package report

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/cloud-provider/service/helpers"
	"k8s.io/klog/v2"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// servicePatch is a strategic merge patch of a Service; a nil annotation is removed.
type servicePatch struct {
	Metadata struct {
		UID             types.UID          `json:"uid"`
		ResourceVersion string             `json:"resourceVersion,omitempty"`
		Annotations     map[string]*string `json:"annotations,omitempty"`
	} `json:"metadata"`
	Status struct {
		LoadBalancer *ingressPatch    `json:"loadBalancer,omitempty"`
		Conditions   []conditionPatch `json:"conditions,omitempty"`
	} `json:"status,omitzero"`
	// publication is the load balancer status that the Service has after the patch, or nil if this controller has not
	// chosen that status.
	publication *publication
}

type ingressPatch struct {
	Ingress []v1.LoadBalancerIngress `json:"ingress"`
}

// conditionPatch sets or deletes the condition of one type, and leaves other conditions unchanged.
type conditionPatch struct {
	*metav1.Condition
	Type      string `json:"type"`
	Directive string `json:"$patch,omitempty"`
}

func (p *servicePatch) isEmpty() bool {
	return p.Status.LoadBalancer == nil && len(p.Metadata.Annotations)+len(p.Status.Conditions) == 0
}

// changesAddressOrID reports whether the patch changes the Service's published address or load balancer ID.
func (p *servicePatch) changesAddressOrID() bool {
	_, id := p.Metadata.Annotations[spec.LoadBalancerID]
	_, address := p.Metadata.Annotations[spec.LoadBalancerAddress]
	return id || address || p.Status.LoadBalancer != nil
}

// annotate sets an annotation in the patch, unless the Service already has that value. A nil value removes the annotation.
func (p *servicePatch) annotate(service *v1.Service, key string, value *string) {
	current, exists := service.Annotations[key]
	removed := value == nil && !exists
	same := value != nil && exists && current == *value
	if removed || same {
		return
	}
	if p.Metadata.Annotations == nil {
		p.Metadata.Annotations = map[string]*string{}
	}
	p.Metadata.Annotations[key] = value
}

// setOrRemoveCondition adds want to the patch, unless conditions already has it with the same message. If want is nil,
// the patch removes the condition.
func (p *servicePatch) setOrRemoveCondition(conditions []metav1.Condition, conditionType string, want *metav1.Condition) {
	switch have := meta.FindStatusCondition(conditions, conditionType); {
	case want == nil && have != nil:
		p.Status.Conditions = append(p.Status.Conditions, conditionPatch{Type: conditionType, Directive: "delete"})
	case want != nil && (have == nil || have.Message != want.Message):
		want.LastTransitionTime = metav1.Now()
		p.Status.Conditions = append(p.Status.Conditions, conditionPatch{Type: conditionType, Condition: want})
	}
}

// setStatusAndAnnotations adds changes of the load balancer status and annotations to the patch, and returns the new
// status. failure is the reconcile's error, if any.
func (r *Reporter) setStatusAndAnnotations(ctx context.Context, p *servicePatch, observed *observe.Observation, failure error) *v1.LoadBalancerStatus {
	service := r.service
	status, address := statusToPublish(observed, r.status.withPublishedStatus(service), failure)
	if !r.status.delaysWrite(service, status) {
		r.setStatus(ctx, p, observed, status, address)
	}
	if b := observed.Actual.Balancer; b != nil && address != "" {
		p.annotate(service, spec.LoadBalancerAddress, &address) // even if the status shows a host name
		if observed.Assigned.Refused == nil {
			p.setBalancerID(service, observed)
		}
		if observed.InvalidErr == nil {
			stale := len(observed.Actual.Certificates) > len(certificates.Served(observed.Actual.Certificates, b))
			r.setSettings(p, observed.Intent.Settings(observed.Actual, failure == nil && !stale))
		}
	}
	dropMisleadingAnnotations(observed, p, service, status)
	return status
}

// setSettings remembers the load-balancer-settings annotation and adds it to the patch. It keeps a value that lacks only the
// format, because that value may be from a manifest, which a GitOps tool would apply again after each write.
func (r *Reporter) setSettings(p *servicePatch, settings string) {
	if current := r.service.Annotations[spec.LoadBalancerSettings]; current != settings && current == stored.WithoutFormat(settings) {
		settings = current
	}
	r.settings = settings
	p.annotate(r.service, spec.LoadBalancerSettings, &settings)
}

// setStatus adds the load balancer status to the patch if it has changed, together with the record of any address that the
// Service has lost. status and address are the results of statusToPublish.
func (r *Reporter) setStatus(ctx context.Context, p *servicePatch, observed *observe.Observation, status *v1.LoadBalancerStatus, address string) {
	if !helpers.LoadBalancerStatusEqual(status, &r.service.Status.LoadBalancer) {
		p.Status.LoadBalancer = &ingressPatch{Ingress: status.Ingress}
	} else if address == "" {
		return // the status stays as it was found, whoever wrote it
	}
	patched := &v1.Service{Status: v1.ServiceStatus{LoadBalancer: *status}}
	patched.Annotations = map[string]string{spec.LoadBalancerAddress: cmp.Or(address, r.service.Annotations[spec.LoadBalancerAddress])}
	p.publication = &publication{status: status, addresses: spec.ShownAddresses(patched)}
	r.recordAddressChanges(ctx, p, observed, p.publication.addresses)
}

// errLeavingBalancer means that the Service is moving to another load balancer, and still has listeners or pools on the
// previous one.
var errLeavingBalancer = errors.New("the Service is leaving another load balancer")

// PublishEarly updates the Service's status and annotations before steps are applied, if the Service is about to
// leave its previous load balancer, or has no address and is about to lose its cloud resources. In both cases, an
// update at the end of the reconcile would be too late.
func (r *Reporter) PublishEarly(ctx context.Context, observed *observe.Observation, steps []step.Step) {
	var patch servicePatch
	switch b := observed.Actual.Balancer; {
	case b != nil && b.Provisioning == tree.Active && b.ID != observed.TargetBalancerID(steps):
		// The Service's load balancer is ACTIVE, and the first step targets something else. That step might remove the
		// Service from its previous load balancer, so publish the new address before the old one stops working.
		r.setStatusAndAnnotations(ctx, &patch, observed, errLeavingBalancer)
	case observed.Desired.Gone && len(r.service.Status.LoadBalancer.Ingress) == 0:
		// The Service has no address, and its cloud resources are about to be deleted. Remove its stale annotations
		// first. Otherwise a later reconcile would conclude that they were copied from another Service's manifest.
		r.setStatusAndAnnotations(ctx, &patch, observed, observed.Assigned.Refused)
	}
	r.tryPatchService(ctx, &patch)
	r.reportAddressChanges()
}

// removeConditionsAndAnnotations removes this controller's conditions and annotations from a Service after its cleanup.
// A leftover load-balancer-id annotation would be mistaken for a request to share a load balancer if the Service needed
// one again. observed may be nil. awaited is true if a call from the service controller waits for the cleanup.
func (r *Reporter) removeConditionsAndAnnotations(ctx context.Context, observed *observe.Observation, listed *v1.Service, awaited bool) error {
	// A Service that is being deleted normally needs no patch. But after a failed cleanup, the service controller backs
	// off for minutes before it removes the finalizer, and a patch makes it retry immediately.
	deleted, inBackoff := listed.DeletionTimestamp != nil, r.reported.failed && !awaited
	if deleted && !inBackoff {
		return nil
	}
	var patch servicePatch
	if readyConditionOf(listed) != nil || readyConditionOf(r.service) != nil {
		patch.Status.Conditions = []conditionPatch{{Type: ConditionReady, Directive: "delete"}}
	}
	others := []string{spec.ConditionExempt, stored.ConditionReplaced, stored.ConditionAddressChanged, stored.ConditionPortsNotServed}
	for _, conditionType := range others {
		patch.setOrRemoveCondition(slices.Concat(listed.Status.Conditions, r.service.Status.Conditions), conditionType, nil)
	}
	if !deleted && observed != nil && assign.Served(r.service) {
		patch.annotate(r.service, spec.LoadBalancerAddress, nil)
		patch.annotate(r.service, spec.LoadBalancerSettings, nil)
		switch ids, annotated := stored.BalancerIDsOf(r.service), observe.AnnotatedBalancerID(r.service); {
		case controllerWroteIDAnnotation(observed):
			patch.annotate(r.service, spec.LoadBalancerID, nil)
		case slices.Contains(ids.Former, annotated) && observed.IsDanglingID(annotated):
			// Only the condition that this patch removes maps the annotation's ID to the shared load balancer.
			patch.annotate(r.service, spec.LoadBalancerID, &ids.Current)
		}
	}
	return r.patchService(ctx, &patch)
}

// tryPatchService patches the Service and leaves failures to the next reconcile. It keeps a conflict for
// TakeConflict, and logs other errors.
func (r *Reporter) tryPatchService(ctx context.Context, p *servicePatch) {
	switch err := r.patchService(ctx, p); {
	case apierrors.IsConflict(err):
		r.conflicted = true
	case err != nil && ctx.Err() == nil:
		klog.FromContext(ctx).Error(err, "Cannot write the state of the load balancer to the Service; will retry")
	}
}

// patchService patches the Service, unless it was deleted or recreated. It uses the status subresource even for
// annotations, because the service account is not allowed to write any other part of a Service. The service controller
// writes its finalizer in the same way.
func (r *Reporter) patchService(ctx context.Context, p *servicePatch) error {
	before := r.service
	err := r.sendPatch(ctx, p)
	if err == nil && p.publication != nil {
		r.status.recordPublication(before, p.publication)
	}
	return err
}

func (r *Reporter) sendPatch(ctx context.Context, p *servicePatch) error {
	if p.isEmpty() {
		return nil
	}
	service := r.service
	r.warnOfOverwrittenAnnotations(service, p)
	p.Metadata.UID = service.UID
	body, err := json.Marshal(p)
	if err != nil {
		return err
	}
	services := r.options.Kubernetes.CoreV1().Services(service.Namespace)
	patched, err := services.Patch(ctx, service.Name, types.StrategicMergePatchType, body, metav1.PatchOptions{}, "status")
	recreated := apierrors.IsInvalid(err) && strings.Contains(err.Error(), "metadata.uid")
	switch {
	case apierrors.IsNotFound(err), recreated:
	case err != nil:
		return fmt.Errorf("write Service %s: %w", spec.ServiceOf(service), err)
	case !p.changesAddressOrID() && spec.Differs(service, patched): // the user edited the Service; let the informer deliver that version
	case assign.Wants(patched):
		r.service = patched
	}
	return nil
}
