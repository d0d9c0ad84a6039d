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
	"underlay/internal/neutron"
	"underlay/internal/nodestate"
	"underlay/internal/poll"
	"underlay/internal/telemetry"
)

var eventTurnedOff = telemetry.Event{
	Reason: "PodRoutesOff", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.RoutesConfigured, Harm: telemetry.TrafficLoss,
	Meaning: "The cluster has pod routes, but `--cluster-cidr` or the `[Route]` section is missing now, for example after a `helm upgrade` without the earlier values. New nodes get no route. The event is recorded on each Node without a route or, if there is none, on the first Node in alphabetical order.",
	Advice:  "Restore the setting. If you no longer use pod routes, set `--configure-cloud-routes=false`.",
}

// turnedOffCheckPeriod is how often TurnedOff looks for new nodes.
const turnedOffCheckPeriod = 10 * time.Second

// turnedOffPortsMaxAge is how old the ports may be that TurnedOff looks at.
const turnedOffPortsMaxAge = 2 * time.Minute

// TurnedOff warns that a cluster with pod routes, or with the address pairs of allow-cluster-cidr, is no longer
// configured to manage them. It runs in place of a Controller.
type TurnedOff struct {
	Ledger *ConfigMapLedger
	Nodes  func() []*v1.Node
	// Ports lists the ports of the nodes. It is called only if the ledger has address pairs for a cluster CIDR.
	Ports func(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error)
	// MissingSetting says which setting for pod routes is missing. It is empty if a flag turns them off.
	MissingSetting string
	// RangeMissing is true if cloud.conf has the key allow-cluster-cidr, but no flag has a range for it.
	RangeMissing bool
}

// Run records Warning events for as long as there is a reason, or until the context ends.
func (t TurnedOff) Run(ctx context.Context, recorder telemetry.Recorder) {
	events := telemetry.NewDedupRecorder(recorder, telemetry.EventLifetime)
	// A cluster with an overlay network needs no RBAC permission for the ledger, so a denial is not logged.
	quiet := klog.NewContext(ctx, logr.Discard())
	for poll.Sleep(ctx, turnedOffCheckPeriod) == nil {
		warnings, done := t.check(quiet)
		if done {
			return
		}
		for _, w := range warnings {
			if events.Event(w.node, w.event, w.topic, w.message) {
				klog.FromContext(ctx).Error(nil, w.message, "node", w.node.Name)
			}
		}
	}
}

// check returns the current warnings. done is true if there will never be any.
func (t TurnedOff) check(ctx context.Context) (warnings []warning, done bool) {
	entries, err := t.Ledger.Load(ctx)
	if err != nil {
		return nil, false
	}
	nodes, written := t.Nodes(), WithoutClusterPairs(entries)
	if len(written) < len(entries) {
		listed, err := t.Ports(ctx, turnedOffPortsMaxAge)
		if err != nil || len(listed) == 0 || len(nodes) == 0 {
			return nil, false
		}
		ports := neutron.IndexPorts(listed)
		if kept := keptClusterPairs(entries, nodes, ports); len(kept) > 0 {
			return clusterPairsOffWarnings(kept, nodes, ports), false
		}
	}
	switch {
	case t.RangeMissing && len(nodes) == 0:
		return nil, false
	case t.RangeMissing:
		return []warning{{firstByName(nodes), eventClusterPairsOff.WithoutLoss(), "", "No node gets an allowed address pair, so keep the tunnel: " + t.MissingSetting}}, false
	case t.MissingSetting == "" || len(written) == 0:
		return nil, true
	}
	affected, event, effect := affectedByTurningOff(nodes, written)
	message := effect + ": " + t.MissingSetting + ". With Helm, set cluster.cidr. To turn pod routes off, set --configure-cloud-routes=false"
	return lists.Map(affected, func(node *v1.Node) warning { return warning{node, event, effect, message} }), false
}

// affectedByTurningOff returns the nodes on which to record the PodRoutesOff event, the event, and the first part of its
// message. No traffic is lost while every node has its route.
func affectedByTurningOff(nodes []*v1.Node, written []neutron.Route) (affected []*v1.Node, event telemetry.Event, effect string) {
	routes := sets.New(written...)
	unrouted := lists.Filter(nodes, func(node *v1.Node) bool {
		return !nodestate.Uninitialized(node) && !HadRoute(node) && slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool {
			// Compare the next hop too, because a new node may get the pod CIDR of a deleted node whose route still exists.
			return !slices.ContainsFunc(node.Status.Addresses, func(a v1.NodeAddress) bool { return routes.Has(neutron.Route{Destination: cidr, NextHop: a.Address}) })
		})
	})
	if len(unrouted) > 0 || len(nodes) == 0 {
		return unrouted, eventTurnedOff, "The pods on this node have no route, because pod routes are no longer managed"
	}
	return []*v1.Node{firstByName(nodes)}, eventTurnedOff.WithoutLoss(), "Pod routes are no longer managed, so new nodes will get no route"
}
