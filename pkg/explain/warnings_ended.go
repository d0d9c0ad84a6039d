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

	"underlay/internal/lists"
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
	"underlay/internal/snapshot"
	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// stateCheck reports whether an object is known to have reached a state after the time of a warning. It is false for
// what could not be read.
type stateCheck func(state telemetry.State, after time.Time) bool

// withoutEnded drops each warning whose object has reached the state that the warning declares.
func withoutEnded(events []v1.Event, reached stateCheck) []v1.Event {
	return lists.Filter(events, func(e v1.Event) bool {
		declared := first(ourEvents, func(d *telemetry.Event) bool { return d.Reason == e.Reason })
		return declared == nil || !reached(declared.Until, snapshot.SeenAt(&e))
	})
}

// reached is the stateCheck of a Service.
func (f *serviceFacts) reached(state telemetry.State, after time.Time) bool {
	b := f.balancer.Value
	switch state {
	case telemetry.Synced:
		ready := meta.FindStatusCondition(f.service.Status.Conditions, loadbalancer.ConditionReady)
		recovered := ready != nil && ready.Status == metav1.ConditionTrue && !ready.LastTransitionTime.Time.Before(after)
		return recovered && (b == nil || b.Provisioning != tree.Failed)
	case telemetry.Online:
		return b != nil && b.Operating == tree.Online
	case telemetry.PodsAdmitted:
		return cmp.Or(f.endpoints.Err, f.waiting.Err) == nil && len(f.waiting.Value) == 0
	case telemetry.Private:
		return len(f.holding.Listeners) > 0 && f.floating.Err == nil && f.holding.FloatingIP == ""
	default:
		return false
	}
}

// reached is the stateCheck of a node.
func (f *nodeFacts) reached(state telemetry.State, after time.Time) bool {
	switch state {
	case telemetry.Initialized:
		return !f.uninitialized() && f.matchesServer()
	case telemetry.InService:
		return nodestate.Ready(f.node) && !nodestate.OutOfService(f.node) && f.serverHop().State == OK
	case telemetry.Routed:
		cidrs := podCIDRs(f.node)
		delivery := worst(f.routeHop(cidrs), f.pairsHop(cidrs))
		return delivery.severity() == 0
	case telemetry.NetworkAvailable:
		c := first(f.node.Status.Conditions, func(c *v1.NodeCondition) bool { return c.Type == v1.NodeNetworkUnavailable })
		return c != nil && c.Status == v1.ConditionFalse && !c.LastTransitionTime.Time.Before(after)
	case telemetry.RoutesConfigured:
		return f.routesDisabled || f.config.Route.Present && f.routesDropped == ""
	default:
		return false
	}
}

// routeFailures are the reasons of the events that say why a node gets no route or address pair.
var routeFailures = []string{"FailedToCreateRoute", "RoutesBlocked", "ForeignNextHop", "RouteLimitReached", "AddressPairLimitReached"}

// mayStillHold is false for a node's event that cannot be the cause of a current fault: it has not been repeated, or the
// route that it is about was created afterwards.
func (f *nodeFacts) mayStillHold(e *v1.Event) bool {
	c := first(f.node.Status.Conditions, func(c *v1.NodeCondition) bool { return c.Type == v1.NodeNetworkUnavailable })
	routedSince := c != nil && c.Reason == "RouteCreated" && c.LastTransitionTime.After(snapshot.SeenAt(e))
	return !isExpired(e, f.now) && (!routedSince || !slices.Contains(routeFailures, e.Reason))
}

// mayStillHold is false for a Service's event that cannot be the cause of a current fault: it has not been repeated, it is
// from before the Service's deletion, or it reports a lack of members that the dry run no longer finds.
func (f *serviceFacts) mayStillHold(e *v1.Event) bool {
	deleted := f.service.DeletionTimestamp
	beforeDeletion := deleted != nil && e.Reason == signals.NotSynced.Reason && deleted.After(snapshot.SeenAt(e))
	corrected := f.hasDryRun() && e.Reason == spec.NoMembers && first(f.preview.Value.Warnings, isAboutMembers) == nil
	return !isExpired(e, f.now) && !beforeDeletion && !corrected
}

// latestFailure is latestMessage for a Service. An event from well before the Service stopped being ready belongs to an
// earlier failure, and the condition has the current one.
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

// matchesServer reports whether the node's provider ID and addresses, and the kubelet's --node-ip, are its server's.
func (f *nodeFacts) matchesServer() bool {
	s := f.server()
	if s == nil || nodeidentity.Of(f.node).FromProviderID != s.ID {
		return false
	}
	nodeIPs := nonEmpty(strings.Split(f.node.Annotations[cloudproviderapi.AnnotationAlphaProvidedIPAddr], ","))
	isForeign := func(address string) bool { return !f.has(s, address) }
	return f.addressesHop().State == OK && !slices.ContainsFunc(nodeIPs, isForeign)
}

// reached is the stateCheck of a PVC.
func (f *claimFacts) reached(state telemetry.State, _ time.Time) bool {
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
		return f.claim != nil && !f.grows()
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
