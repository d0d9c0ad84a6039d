package loadbalancer

import (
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
}

type ingressPatch struct {
	Ingress []v1.LoadBalancerIngress `json:"ingress"`
}

// conditionPatch sets the condition of a type, or deletes it. The conditions of others stay.
type conditionPatch struct {
	*metav1.Condition
	Type      string `json:"type"`
	Directive string `json:"$patch,omitempty"`
}

func (p *servicePatch) isEmpty() bool {
	return p.Status.LoadBalancer == nil && len(p.Metadata.Annotations)+len(p.Status.Conditions) == 0
}

// showsAddress reports whether the patch changes the address or the load balancer that the Service shows.
func (p *servicePatch) showsAddress() bool {
	_, id := p.Metadata.Annotations[spec.LoadBalancerID]
	_, address := p.Metadata.Annotations[spec.LoadBalancerAddress]
	return id || address || p.Status.LoadBalancer != nil
}

// annotate adds an annotation to the patch, unless the Service has it.
func (p *servicePatch) annotate(service *v1.Service, key string, value *string) {
	now, there := service.Annotations[key]
	removed := value == nil && !there
	same := value != nil && there && now == *value
	if removed || same {
		return
	}
	if p.Metadata.Annotations == nil {
		p.Metadata.Annotations = map[string]*string{}
	}
	p.Metadata.Annotations[key] = value
}

// storeCondition adds a condition to the patch if its message differs from that in conditions. nil removes it.
func (p *servicePatch) storeCondition(conditions []metav1.Condition, conditionType string, want *metav1.Condition) {
	switch have := meta.FindStatusCondition(conditions, conditionType); {
	case want == nil && have != nil:
		p.Status.Conditions = append(p.Status.Conditions, conditionPatch{Type: conditionType, Directive: "delete"})
	case want != nil && (have == nil || have.Message != want.Message):
		want.LastTransitionTime = metav1.Now()
		p.Status.Conditions = append(p.Status.Conditions, conditionPatch{Type: conditionType, Condition: want})
	}
}

// show adds the status and the annotations where they differ, and returns the status. failure is what is not as asked.
func (p *servicePatch) show(state *serviceState, observed *observation, failure error) *v1.LoadBalancerStatus {
	service := state.service
	status, address := observed.status(service, failure)
	if !helpers.LoadBalancerStatusEqual(status, &service.Status.LoadBalancer) {
		p.Status.LoadBalancer = &ingressPatch{Ingress: status.Ingress}
	}
	if b := observed.actual.Balancer; b != nil && address != "" {
		p.annotate(service, spec.LoadBalancerAddress, &address) // even if the status shows a host name
		if observed.assigned.Refused == nil {
			p.setBalancerID(service, observed)
		}
		if observed.invalid == nil {
			stale := len(observed.actual.Certificates) > len(certificates.Served(observed.actual.Certificates, b))
			state.settings = observed.intent.Settings(observed.actual, failure == nil && !stale)
			p.annotate(service, spec.LoadBalancerSettings, &state.settings)
		}
	}
	observed.dropMisleadingAnnotations(p, service, status)
	return status
}

// errMoving is what is not as asked while a Service still has parts on a former load balancer.
var errMoving = errors.New("the Service is leaving another load balancer")

// publishBefore writes what the Service has to show or record before the steps are applied.
func (c *Controller) publishBefore(ctx context.Context, state *serviceState, observed *observation, steps []step.Step) {
	var patch servicePatch
	switch b := observed.actual.Balancer; {
	case b != nil && b.Provisioning == tree.Active && b.ID != observed.targetOf(steps):
		patch.show(state, observed, errMoving) // the old address is about to end
	case observed.desired.Gone && len(state.service.Status.LoadBalancer.Ingress) == 0:
		patch.show(state, observed, observed.assigned.Refused) // while its tag still tells the refused Service from a copy
	}
	c.publish(ctx, state, &patch)
}

// removeTraces removes our condition and annotations from a Service that stays without a load balancer: a stale id
// would later be mistaken for a request to share. seen may be nil.
func (c *Controller) removeTraces(ctx context.Context, state *serviceState, observed *observation) error {
	listed := c.services.now().versionOf(state.service)
	if listed == nil {
		return nil
	}
	// After failures the framework pauses for minutes before it removes the finalizer, unless the Service changes.
	awaited, _ := c.queue.awaited(keyOf(listed))
	deleted, frameworkPauses := listed.DeletionTimestamp != nil, state.reported.failed && !awaited
	if deleted && !frameworkPauses {
		return nil
	}
	var patch servicePatch
	if conditionOf(listed) != nil || conditionOf(state.service) != nil {
		patch.Status.Conditions = []conditionPatch{{Type: ConditionReady, Directive: "delete"}}
	}
	for _, conditionType := range []string{spec.ConditionExempt, stored.ConditionReplaced} {
		patch.storeCondition(slices.Concat(listed.Status.Conditions, state.service.Status.Conditions), conditionType, nil)
	}
	if !deleted && observed != nil && assign.Served(state.service) {
		patch.annotate(state.service, spec.LoadBalancerAddress, nil)
		patch.annotate(state.service, spec.LoadBalancerSettings, nil)
		if observed.wroteBalancerID() {
			patch.annotate(state.service, spec.LoadBalancerID, nil)
		}
	}
	return c.patch(ctx, state, &patch)
}

// publish is patch for what the next reconcile writes if this write fails.
func (c *Controller) publish(ctx context.Context, state *serviceState, p *servicePatch) {
	switch err := c.patch(ctx, state, p); {
	case apierrors.IsConflict(err):
		c.queue.add(keyOf(state.service), forService, debounce)
	case err != nil && ctx.Err() == nil:
		klog.FromContext(ctx).Error(err, "Cannot write the state of the load balancer to the Service; will retry")
	}
}

// patch writes to the Service, unless that was deleted or recreated. It goes the way of the framework's finalizer: the
// controllers' service accounts may not write elsewhere.
func (c *Controller) patch(ctx context.Context, state *serviceState, p *servicePatch) error {
	if p.isEmpty() {
		return nil
	}
	service := state.service
	c.warnOfOverwritten(service, p)
	p.Metadata.UID = service.UID
	body, err := json.Marshal(p)
	if err != nil {
		return err
	}
	services := c.kubernetes.CoreV1().Services(service.Namespace)
	now, err := services.Patch(ctx, service.Name, types.StrategicMergePatchType, body, metav1.PatchOptions{}, "status")
	recreated := apierrors.IsInvalid(err) && strings.Contains(err.Error(), "metadata.uid")
	switch {
	case apierrors.IsNotFound(err), recreated:
	case err != nil:
		return fmt.Errorf("write Service %s: %w", keyOf(service), err)
	case !p.showsAddress() && spec.Differs(service, now): // the informer brings the user's edit
	case assign.Wants(now):
		state.service = now
	}
	return nil
}
