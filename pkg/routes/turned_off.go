package routes

import (
	"context"
	"slices"
	"time"

	"github.com/go-logr/logr"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"

	"underlay/internal/lists"
	"underlay/internal/poll"
	"underlay/internal/telemetry"
)

var eventTurnedOff = telemetry.Event{
	Reason: "PodRoutesOff", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.RoutesConfigured,
	Meaning: "The cluster has pod routes, but `--cluster-cidr` or the `[Route]` section is missing now, for example after a `helm upgrade` without the earlier values. New nodes get no route. The event is recorded on each Node without a route or, if there is none, on the first Node in alphabetical order.",
	Advice:  "Restore the setting. If you no longer use pod routes, set `--configure-cloud-routes=false`.",
}

// turnedOffCheckPeriod is how often WarnIfTurnedOff looks for new nodes.
const turnedOffCheckPeriod = 10 * time.Second

// WarnIfTurnedOff warns that a cluster with pod routes is no longer configured to manage them. reason says which setting
// is missing. It records Warning events for as long as the ledger has routes, or until the context ends.
func WarnIfTurnedOff(ctx context.Context, ledger Ledger, nodes func() []*v1.Node, recorder telemetry.Recorder, reason string) {
	events := telemetry.NewDedupRecorder(recorder, telemetry.EventLifetime)
	// A cluster with an overlay network needs no RBAC permission for the ledger, so a denial is not logged.
	quiet := klog.NewContext(ctx, logr.Discard())
	for poll.Sleep(ctx, turnedOffCheckPeriod) == nil {
		written, err := ledger.Load(quiet)
		if err != nil {
			continue
		}
		if len(written) == 0 {
			return
		}
		affected, effect := affectedByTurningOff(nodes(), written)
		message := effect + ": " + reason + ". With Helm, set cluster.cidr. To turn pod routes off, set --configure-cloud-routes=false"
		for _, node := range affected {
			if events.Event(node, eventTurnedOff, effect, message) {
				klog.FromContext(ctx).Error(nil, message, "node", node.Name)
			}
		}
	}
}

// affectedByTurningOff returns the nodes on which to record the PodRoutesOff event, and the first part of the event's
// message.
func affectedByTurningOff(nodes []*v1.Node, written []Route) (affected []*v1.Node, effect string) {
	routes := sets.New(written...)
	unrouted := lists.Filter(nodes, func(node *v1.Node) bool {
		return !Uninitialized(node) && !HadRoute(node) && slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool {
			// Compare the next hop too, because a new node may get the pod CIDR of a deleted node whose route still exists.
			return !slices.ContainsFunc(node.Status.Addresses, func(a v1.NodeAddress) bool { return routes.Has(Route{Destination: cidr, NextHop: a.Address}) })
		})
	})
	if len(unrouted) > 0 || len(nodes) == 0 {
		return unrouted, "The pods on this node have no route, because pod routes are no longer managed"
	}
	return []*v1.Node{firstByName(nodes)}, "Pod routes are no longer managed, so new nodes will get no route"
}
