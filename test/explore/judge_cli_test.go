package explore

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"underlay/cli/commands/status"
	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	"underlay/test/explore/packet"
)

// cliView is what status and explain say about a world.
type cliView struct {
	report   *status.Report
	overview *explain.Overview
}

// judgeCLI runs status and explain, and compares what they say with the packets. It must be called at rest, without w.mu.
func (w *world) judgeCLI() {
	if w.broken() || w.lacks.octavia {
		return
	}
	var reader *explain.Reader
	w.locked(func() { reader = w.newReader() })
	// An error means that a part could not be read, which the result says too.
	report, _ := status.Of(w.t.Context(), reader, "")
	view := cliView{report, must(reader.Cluster(w.t.Context()))}
	w.locked(func() {
		n := w.network()
		for _, s := range lists.Pointers(n.Services) {
			if wishOf(s).served {
				w.report(w.judgeServiceVerdict(n, s, view))
			}
		}
		for _, node := range lists.Pointers(n.Nodes) {
			w.report(w.judgeNodeVerdict(n, node, view))
		}
	})
}

// newReader returns a reader with the settings of the controller manager. It sees the current Warnings as events.
func (w *world) newReader() *explain.Reader {
	events := &v1.EventList{}
	for _, s := range w.cluster().Services {
		for i, warning := range w.warnings[s.UID] {
			reason, message, _ := strings.Cut(warning.text, ": ")
			if time.Since(warning.at) < eventLifetime {
				events.Items = append(events.Items, v1.Event{
					ObjectMeta:     metav1.ObjectMeta{Namespace: s.Namespace, Name: fmt.Sprint(s.Name, i)},
					InvolvedObject: v1.ObjectReference{Kind: "Service", Namespace: s.Namespace, Name: s.Name, UID: s.UID},
					Type:           v1.EventTypeWarning, Reason: reason, Message: message, LastTimestamp: metav1.NewTime(warning.at),
				})
			}
		}
	}
	kube := &fake.Clientset{}
	kube.AddReactor("list", "events", func(kubetesting.Action) (bool, runtime.Object, error) { return true, events.DeepCopy(), nil })
	kube.AddReactor("*", "*", func(action kubetesting.Action) (bool, runtime.Object, error) {
		object, err := w.api.Invokes(action, nil)
		return true, object, err
	})
	client := cloudtest.Client(w.t, w.cloud, openstack.New, openstack.Options{MaxAttempts: 1})
	return &explain.Reader{
		Kubernetes: kube, Cloud: client, Volumes: storage.New(client.Session(), storage.Options{}), OnlyAPIs: true,
		Config: cloudtest.Config(w.t, w.cloud, w.cloudConf()...), ClusterName: w.name,
		ClusterCIDRs: lists.Map(w.perFamily("10.244.0.0/16", "fd00:244::/32"), netip.MustParsePrefix),
	}
}

// outage returns the first fault for which status lists an object as not serving, or nil.
func (v cliView) outage(object string) *status.Outage {
	return lists.First(v.report.Outages, func(o status.Outage) bool { return slices.Contains(o.Affects, object) })
}

// warnsOfLoss reports whether explain has a fault for a Service, or says that its packets may be lost.
func (v cliView) warnsOfLoss(s *v1.Service) bool {
	return slices.ContainsFunc(v.overview.Findings, func(f explain.Finding) bool {
		return f.Cause != "" && slices.ContainsFunc(f.Objects, func(o explain.ObjectState) bool { return o.Kind == explain.KindService && o.Name == key(s) })
	})
}

// falseOutage is the breach for an object whose packets all arrive.
func falseOutage(object string, o *status.Outage) *breach {
	words := strings.Fields(o.Cause)
	b := newBreach("Diagnosis", "status says that %s is not serving, although all packets arrive: %s: %s: %s", object, o.Hop, o.Evidence, o.Cause)
	b.kind = "Diagnosis: a false outage at " + o.Hop + ": " + strings.Join(words[:min(len(words), 5)], " ")
	return b
}

func (w *world) judgeServiceVerdict(n network, s *v1.Service, view cliView) *breach {
	shownLoss := w.findLoss(n, s)
	realLoss := w.findLoss(network{n.Served(w.cloud.Cloud)}, s)
	if o := view.outage("service/" + key(s)); o != nil && shownLoss == "" && realLoss == "" && !w.mayLoseUnseen(n, s) {
		return falseOutage(key(s), o)
	}
	// Nothing but its Ready condition shows that a node forwards nothing.
	visible := shownLoss != "" && realLoss != "" && shownLoss != packet.NotForwarded
	if visible && !view.warnsOfLoss(s) {
		b := newBreach("Diagnosis", "explain finds no fault of %s, although packets are lost: %s", key(s), shownLoss)
		b.kind += shownLoss
		return b
	}
	return nil
}

// findLoss returns why some packet of a client that the Service admits does not reach a pod, or "".
func (w *world) findLoss(n network, s *v1.Service) string {
	switch {
	case len(s.Status.LoadBalancer.Ingress) == 0:
		return "the Service has no address"
	case !slices.ContainsFunc(n.Nodes, func(node v1.Node) bool { return n.HasPod(node.Name, s) }):
		return "the Service has no ready pod"
	}
	for _, port := range s.Spec.Ports {
		for _, p := range w.wantedPackets(n, s, port) {
			fate := n.Send(p)
			taken := lists.Filter(fate.Paths, func(path packet.Path) bool { return !path.Down })
			if len(taken) == 0 {
				return "no member takes it: " + fate.Dropped
			}
			if lost := lists.First(taken, func(path packet.Path) bool { return path.Lost != "" }); lost != nil {
				return lost.Lost
			}
			if slices.ContainsFunc(taken, func(path packet.Path) bool { return path.Service != key(s) }) {
				return "it reaches another Service"
			}
		}
	}
	return ""
}

// mayLoseUnseen reports whether a Service can lose packets that findLoss does not follow: those that a node forwards to a
// pod on a stalled node, and those of a client that the product may shut out, or that the model does not have. The model also
// lets a UDP monitor find the nodes without a pod, whereas a real one takes their silence for success.
func (w *world) mayLoseUnseen(n network, s *v1.Service) bool {
	onStalledNode := slices.ContainsFunc(n.Stalled, func(node string) bool { return n.HasPod(node, s) })
	noClient := slices.ContainsFunc(s.Spec.Ports, func(port v1.ServicePort) bool { return len(w.wantedPackets(n, s, port)) == 0 })
	blindMonitor := w.wish(s).local && w.onOVN(s) && slices.ContainsFunc(s.Spec.Ports, func(port v1.ServicePort) bool { return port.Protocol == v1.ProtocolUDP })
	return onStalledNode || noClient || blindMonitor
}

func (w *world) judgeNodeVerdict(n network, node *v1.Node, view cliView) *breach {
	routed, _ := n.routed(node)
	if o := view.outage("node/" + node.Name); o != nil && (routed || !w.hasRoutes()) && w.stalled[node.Name] == nil {
		return falseOutage(node.Name, o)
	}
	return nil
}
