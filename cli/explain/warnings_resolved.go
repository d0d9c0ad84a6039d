package explain

import (
	"cmp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"
	"k8s.io/utils/ptr"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
	"underlay/internal/telemetry"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// stateCheck reports whether an object is known to have reached a state after the time of a warning. It returns false
// if the necessary data could not be read.
type stateCheck func(state telemetry.State, after time.Time) bool

// withoutResolved removes the warnings that are resolved. Each of Underlay's events declares, in its Until field, the
// state that resolves it.
func withoutResolved(events []v1.Event, reached stateCheck) []v1.Event {
	return lists.Filter(events, func(e v1.Event) bool {
		declared := first(underlayEvents, func(d *telemetry.Event) bool { return d.Reason == e.Reason })
		return declared == nil || !reached(declared.Until, snapshot.SeenAt(&e))
	})
}

// reachedState is the stateCheck of a Service.
func (f *serviceFacts) reachedState(state telemetry.State, after time.Time) bool {
	b := f.balancer.Value
	switch state {
	case telemetry.Synced:
		ready := meta.FindStatusCondition(f.service.Status.Conditions, loadbalancer.ConditionReady)
		recovered := ready != nil && ready.Status == metav1.ConditionTrue && !ready.LastTransitionTime.Time.Before(after)
		return recovered && (b == nil || b.Provisioning != tree.Failed)
	case telemetry.Online:
		return b != nil && b.Operating == tree.Online
	case telemetry.PodsAdmitted:
		return cmp.Or(f.endpoints.Err, f.gatedPods.Err) == nil && len(f.gatedPods.Value) == 0
	case telemetry.Private:
		return len(f.assignment.Listeners) > 0 && f.floatingIPs.Err == nil && f.assignment.FloatingIP == ""
	default:
		return false
	}
}

// reachedState is the stateCheck of a node.
func (f *nodeFacts) reachedState(state telemetry.State, after time.Time) bool {
	switch state {
	case telemetry.Initialized:
		return !f.uninitialized() && f.matchesServer()
	case telemetry.InService:
		return nodestate.Ready(f.node) && !nodestate.OutOfService(f.node) && f.serverHop().State == OK
	case telemetry.VolumeZoneCurrent:
		return f.server() != nil && !instances.VolumeZoneDiffers(f.node, f.server())
	case telemetry.Routed:
		cidrs := podCIDRs(f.node)
		delivery := mergeWorst(f.routeHop(cidrs), f.pairsHop(cidrs))
		return delivery.severity() == 0
	case telemetry.NetworkAvailable:
		c := first(f.node.Status.Conditions, func(c *v1.NodeCondition) bool { return c.Type == v1.NodeNetworkUnavailable })
		return c != nil && c.Status == v1.ConditionFalse && !c.LastTransitionTime.Time.Before(after)
	case telemetry.ClusterCIDRAllowed:
		inEffect := f.config.Route.Present && f.config.Route.AllowClusterCIDR && f.routesDropped == ""
		return inEffect || f.routesDisabled && !f.config.Route.AllowClusterCIDR
	case telemetry.RoutesConfigured:
		return f.routesDisabled || f.config.Route.Present && f.routesDropped == ""
	default:
		return false
	}
}

// routeFailures are the reasons of the events that say why a node gets no route or address pair.
var routeFailures = []string{"FailedToCreateRoute", "RoutesBlocked", "ForeignNextHop", "RouteLimitReached", "AddressPairLimitReached"}

// mayBeCurrentCause reports whether a node's event can be the cause of a current fault. It cannot if it has expired, or if
// it is about a route that was created afterwards.
func (f *nodeFacts) mayBeCurrentCause(e *v1.Event) bool {
	c := first(f.node.Status.Conditions, func(c *v1.NodeCondition) bool { return c.Type == v1.NodeNetworkUnavailable })
	routedSince := c != nil && c.Reason == "RouteCreated" && c.LastTransitionTime.After(snapshot.SeenAt(e))
	return !isExpired(e, f.now) && (!routedSince || !slices.Contains(routeFailures, e.Reason))
}

// mayBeCurrentCause reports whether a Service's event can be the cause of a current fault. It cannot if it has expired, if
// it reports a failed sync from before the Service was deleted, or if it reports missing members that the dry run no
// longer finds.
func (f *serviceFacts) mayBeCurrentCause(e *v1.Event) bool {
	deleted := f.service.DeletionTimestamp
	beforeDeletion := deleted != nil && e.Reason == signals.NotSynced.Reason && deleted.After(snapshot.SeenAt(e))
	corrected := f.hasDryRun() && e.Reason == spec.NoMembers && first(f.preview.Value.Warnings, isAboutMembers) == nil
	return !isExpired(e, f.now) && !beforeDeletion && !corrected
}

// latestFailure is like latestMessage for the Service's events. If the event is more than a minute older than the
// Service's change to not ready, it belongs to an earlier failure, and the message of the condition is returned
// instead.
func (f *serviceFacts) latestFailure(reasons ...string) string {
	e := first(f.warnings.Value, func(e *v1.Event) bool { return slices.Contains(reasons, e.Reason) })
	ready := meta.FindStatusCondition(f.service.Status.Conditions, loadbalancer.ConditionReady)
	switch {
	case e == nil:
		return ""
	case ready != nil && ready.Status == metav1.ConditionFalse && ready.LastTransitionTime.Sub(snapshot.SeenAt(e)) > time.Minute:
		return "The controller manager reports: " + oneLine(ready.Message)
	}
	return describeEvent(e)
}

// matchesServer reports whether the node's provider ID, its addresses and the kubelet's --node-ip all match its server.
func (f *nodeFacts) matchesServer() bool {
	s := f.server()
	if s == nil || nodeidentity.Of(f.node).FromProviderID != s.ID {
		return false
	}
	nodeIPs := nonEmpty(strings.Split(f.node.Annotations[cloudproviderapi.AnnotationAlphaProvidedIPAddr], ","))
	isForeign := func(address string) bool { return !f.serverHasAddress(s, address) }
	return f.addressesHop().State == OK && !slices.ContainsFunc(nodeIPs, isForeign)
}

// reachedState is the stateCheck of a PVC.
func (f *claimFacts) reachedState(state telemetry.State, _ time.Time) bool {
	if !f.bound() {
		return false
	}
	switch state {
	case telemetry.Bound:
		return true
	case telemetry.Schedulable:
		return f.topologyHop().State == OK
	case telemetry.Attached:
		return f.attachedAsRequested()
	case telemetry.Resized:
		return f.claim != nil && !f.needsResize()
	case telemetry.Modified:
		return f.claim != nil && ptr.Deref(f.claim.Spec.VolumeAttributesClassName, "") == ptr.Deref(f.claim.Status.CurrentVolumeAttributesClassName, "")
	default:
		return false
	}
}

// attachedAsRequested reports whether the volume is on the node that needs it, or is detached and no pod needs it.
func (f *claimFacts) attachedAsRequested() bool {
	if a := f.attachment.Value; a != nil {
		return a.Status.Attached && a.DeletionTimestamp == nil
	}
	unused := cmp.Or(f.attachment.Err, f.pods.Err) == nil && len(f.pods.Value) == 0
	return unused && f.volume.Value != nil && len(f.volume.Value.Attachments) == 0
}
