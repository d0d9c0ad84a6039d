package instances_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	cloudproviderapi "k8s.io/cloud-provider/api"
	"k8s.io/klog/v2"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/instances"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// period is that of the framework's node lifecycle controller.
const period = 5 * time.Second

// lifecycle asks Instances of the Nodes of a cluster, as the framework's node lifecycle controller does.
type lifecycle struct {
	*testing.T
	ctx    context.Context
	cloud  *cloudtest.Cloud
	client *openstack.Client
	inst   *instances.Instances
	// informer and writer are the cluster's side of the next Instances.
	informer func() []*v1.Node
	writer   instances.Writer

	mu     sync.Mutex
	nodes  []*v1.Node
	events []string // "Reason node: message"
	log    []string
}

// newLifecycle creates one without servers and Nodes. change may alter the options.
func newLifecycle(t *testing.T, change func(*instances.Options)) *lifecycle {
	t.Helper()
	return newLifecycleOn(t, simulator.Options{}, change)
}

// hiding is a Nova from before microversion 2.69: its lists hide the servers
// of a cell that is down.
var hiding = simulator.Options{MaxMicroversion: "2.68"}

func newLifecycleOn(t *testing.T, options simulator.Options, change func(*instances.Options)) *lifecycle {
	t.Helper()
	w := &lifecycle{T: t, cloud: cloudtest.New(options)}
	w.ctx = klog.NewContext(t.Context(), funcr.New(func(_, args string) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.log = append(w.log, args)
	}, funcr.Options{}))
	w.client = cloudtest.Client(t, w.cloud, openstack.New, openstack.Options{MaxAttempts: 1, RequestsPerSecond: 1e6, Burst: 1e6})
	w.informer, w.writer = w.list, &disks{lifecycle: w}
	w.restart(change)
	return w
}

// restart creates a new Instances, which remembers nothing.
func (l *lifecycle) restart(change func(*instances.Options)) {
	options := instances.Options{Region: "RegionOne", BrakePercent: instances.DefaultBrakePercent, MonitorPeriod: period}
	if change != nil {
		change(&options)
	}
	l.inst = instances.New(l.client, l.informer, l.writer, l, options)
}

func (l *lifecycle) list() []*v1.Node {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]*v1.Node(nil), l.nodes...)
}

// Event records an event.
func (l *lifecycle) Event(object runtime.Object, _, reason, message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, fmt.Sprintf("%s %s: %s", reason, object.(*v1.Node).Name, message))
}

// count is the number of events with the reason.
func (l *lifecycle) count(reason string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, e := range l.events {
		if strings.HasPrefix(e, reason+" ") {
			n++
		}
	}
	return n
}

// logged is the number of log lines with the text.
func (l *lifecycle) logged(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, line := range l.log {
		if strings.Contains(line, text) {
			n++
		}
	}
	return n
}

// node adds a Node; a change makes it what the test needs.
func (l *lifecycle) node(name string, changes ...func(*v1.Node)) *v1.Node {
	node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID("uid-" + name), CreationTimestamp: metav1.Now()}}
	for _, change := range changes {
		change(node)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nodes = append(l.nodes, node)
	return node
}

// joined adds a server and its initialized Node.
func (l *lifecycle) joined(name string, changes ...func(*v1.Node)) (simulator.Server, *v1.Node) {
	s := l.cloud.Boot(name)
	return s, l.node(name, append([]func(*v1.Node){providerID("openstack:///" + s.ID), ready(v1.ConditionTrue)}, changes...)...)
}

// forget deletes a Node.
func (l *lifecycle) forget(node *v1.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var kept []*v1.Node
	for _, n := range l.nodes {
		if n != node {
			kept = append(kept, n)
		}
	}
	l.nodes = kept
}

func providerID(id string) func(*v1.Node) { return func(n *v1.Node) { n.Spec.ProviderID = id } }

func systemUUID(id string) func(*v1.Node) {
	return func(n *v1.Node) { n.Status.NodeInfo.SystemUUID = id }
}

func nodeIP(ip string) func(*v1.Node) {
	return func(n *v1.Node) {
		n.Annotations = map[string]string{cloudproviderapi.AnnotationAlphaProvidedIPAddr: ip}
	}
}

func tainted(n *v1.Node) {
	n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: cloudproviderapi.TaintExternalCloudProvider, Value: "true", Effect: v1.TaintEffectNoSchedule})
}

func ready(status v1.ConditionStatus) func(*v1.Node) {
	return func(n *v1.Node) {
		n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: status}}
	}
}

// answer is what one pass of the lifecycle controller learns of one Node.
type answer struct {
	exists, shutdown bool
	failed           bool
}

// ask does what the lifecycle controller does for a Node that is not Ready.
func (l *lifecycle) ask(node *v1.Node) answer {
	l.Helper()
	exists, err := l.inst.InstanceExists(l.ctx, node)
	if err != nil {
		if !exists {
			l.Errorf("InstanceExists(%s) says false with an error: %v", node.Name, err)
		}
		return answer{exists: exists, failed: true}
	}
	if !exists {
		return answer{}
	}
	shutdown, err := l.inst.InstanceShutdown(l.ctx, node)
	return answer{exists: true, shutdown: shutdown, failed: err != nil}
}

// passes asks for every Node that is not Ready, once a period, and returns the
// names of those that were reported gone.
func (l *lifecycle) passes(count int) []string {
	l.Helper()
	var gone []string
	for range count {
		for _, node := range l.list() {
			if kubetest.Condition(node, v1.NodeReady) == v1.ConditionTrue {
				continue
			}
			if !l.ask(node).exists {
				gone = append(gone, node.Name)
				l.forget(node)
			}
		}
		time.Sleep(period)
	}
	return gone
}
