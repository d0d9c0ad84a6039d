//go:build linux

package ovn_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/spec"
	"underlay/test/internal/packets"
	"underlay/test/internal/testcluster"
)

// amphorae is the environment variable with the folder that has a folder for each amphora.
const amphorae = "UNDERLAY_OPENSTACK_AMPHORAE"

// allNodes are those of a lab.
var allNodes = []string{"node-1", "node-2", "node-3"}

// lab is a cluster of three nodes whose Services have real amphorae, within one test.
type lab struct {
	*suite
	t *testing.T
	// proxies are the NodePorts and health ports at which the nodes answer.
	proxies map[int32]bool
	// memberTLS has the TLS settings of the nodes that speak TLS at new NodePorts.
	memberTLS map[string]*tls.Config
}

// openAmphoraCloud is openCloud for tests that need real amphorae, and skips them elsewhere.
func openAmphoraCloud(t *testing.T) *packets.Cloud {
	t.Helper()
	if os.Getenv(amphorae) == "" {
		skip.Missing(t, "amphora", "no real amphorae; `make test-amphora` starts an OpenStack with them")
	}
	return openCloud(t)
}

// scenario is independent of the others: it creates its Services, and leaves the nodes as they were.
type scenario struct {
	name string
	run  func(*lab)
}

func runScenarios(t *testing.T, all []scenario) {
	t.Parallel()
	s := newSuiteWith(t, openAmphoraCloud(t), "manage-security-groups=true", packets.PodsCIDR)
	s.Lead()
	s.join(t, 1, len(allNodes))
	for _, scenario := range all {
		t.Run(scenario.name, func(t *testing.T) {
			within := *s
			within.World = s.In(t)
			l := &lab{suite: &within, t: t, proxies: map[int32]bool{}}
			defer l.deleteServices()
			scenario.run(l)
		})
	}
}

// deleteServices ends a scenario, and shows the events of one that has failed.
func (l *lab) deleteServices() {
	list, err := l.Client.CoreV1().Services(metav1.NamespaceDefault).List(l.t.Context(), metav1.ListOptions{})
	if err != nil {
		l.t.Fatal(err)
	}
	for _, s := range list.Items {
		if s.Spec.Type != corev1.ServiceTypeLoadBalancer {
			continue
		}
		if l.t.Failed() {
			l.t.Logf("events of %s:\n%s", s.Name, strings.Join(l.events(s.Name, ""), "\n"))
		}
		l.Forget(s.Name)
	}
}

// create makes a Service with TCP ports, at whose NodePorts all nodes answer.
func (l *lab) create(name string, change func(*corev1.Service), ports ...int32) {
	l.t.Helper()
	s := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": name}},
	}
	for _, port := range ports {
		s.Spec.Ports = append(s.Spec.Ports, testcluster.TCP(port))
	}
	if change != nil {
		change(s)
	}
	l.followService(kubetest.Create(l.t, l.Client.CoreV1().Services(metav1.NamespaceDefault), s))
}

// edit changes a Service; the nodes answer at the ports that it gains.
func (l *lab) edit(name string, change func(*corev1.Service)) {
	l.t.Helper()
	l.Edit(name, change)
	l.followService(l.Service(name))
}

// annotated sets annotations, given as keys without their prefix and values; "" removes one.
func annotated(pairs ...string) func(*corev1.Service) {
	return func(s *corev1.Service) {
		for pair := range slices.Chunk(pairs, 2) {
			metav1.SetMetaDataAnnotation(&s.ObjectMeta, testcluster.Annotation+pair[0], pair[1])
		}
		maps.DeleteFunc(s.Annotations, func(_, value string) bool { return value == "" })
	}
}

// followService does what kube-proxy does, but that a node without a pod answers at the NodePorts of
// a Local Service too: so a request that should not have gone there shows.
func (l *lab) followService(s *corev1.Service) {
	l.t.Helper()
	listen := func(port int32, healthy func(node string) bool) {
		if port == 0 || l.proxies[port] {
			return
		}
		l.proxies[port] = true
		for name, node := range l.nodes {
			tlsBackend(l.t, node.Host, fmt.Sprint(":", port), func() bool { return healthy(name) }, l.memberTLS[name])
		}
	}
	for _, port := range s.Spec.Ports {
		listen(port.NodePort, func(string) bool { return true })
	}
	listen(s.Spec.HealthCheckNodePort, func(node string) bool {
		pods, err := l.Client.CoreV1().Pods(s.Namespace).List(l.t.Context(), metav1.ListOptions{
			LabelSelector: "app=" + s.Name, FieldSelector: "spec.nodeName=" + node,
		})
		return err == nil && len(pods.Items) > 0
	})
}

// addPod does what a kubelet does for a pod of a Service whose containers are ready.
func (l *lab) addPod(service, name, node, address string, gates ...corev1.PodReadinessGate) {
	l.t.Helper()
	pods := l.Client.CoreV1().Pods(metav1.NamespaceDefault)
	p := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": service}},
		Spec: corev1.PodSpec{
			NodeName: node, ReadinessGates: gates, TerminationGracePeriodSeconds: new(int64(0)),
			Containers: []corev1.Container{{Name: "server", Image: "server"}},
		},
	}
	ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue}
	if len(gates) > 0 {
		ready.Status, ready.Reason = corev1.ConditionFalse, "ReadinessGatesNotReady"
	}
	p.Status = corev1.PodStatus{Phase: corev1.PodRunning, PodIP: address, PodIPs: []corev1.PodIP{{IP: address}}, Conditions: []corev1.PodCondition{
		{Type: corev1.ContainersReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()}, ready,
	}}
	kubetest.Create(l.t, pods, p)
}

// exclude takes a node out of all load balancers, until the returned function is called.
func (l *lab) exclude(node string) (undo func()) {
	l.t.Helper()
	change := func(change func(*corev1.Node)) { kubetest.Update(l.t, l.Client.CoreV1().Nodes(), node, change) }
	change(func(n *corev1.Node) { n.Labels[corev1.LabelNodeExcludeBalancers] = "" })
	return func() { change(func(n *corev1.Node) { delete(n.Labels, corev1.LabelNodeExcludeBalancers) }) }
}

// events are those of a Service, each as "Type Reason: message", that begin with a text.
func (l *lab) events(service, prefix string) []string {
	l.t.Helper()
	list, err := l.Client.CoreV1().Events(metav1.NamespaceDefault).List(l.t.Context(), metav1.ListOptions{
		FieldSelector: "involvedObject.kind=Service,involvedObject.name=" + service,
	})
	if err != nil {
		l.t.Fatal(err)
	}
	var all []string
	for _, e := range list.Items {
		if line := e.Type + " " + e.Reason + ": " + e.Message; strings.HasPrefix(line, prefix) {
			all = append(all, line)
		}
	}
	return all
}

// warned waits for a Warning on a Service that has a word in it.
func (l *lab) warned(service, word string, within time.Duration) {
	l.t.Helper()
	l.Until(within, fmt.Sprintf("%s has a Warning with %q", service, word), func(context.Context) bool {
		return slices.ContainsFunc(l.events(service, corev1.EventTypeWarning), func(e string) bool { return strings.Contains(e, word) })
	})
}

// settled waits until all load balancers have been ACTIVE and unchanged for ten seconds.
func (l *lab) settled() {
	l.t.Helper()
	last, since := "", time.Now()
	l.Until(balancerTime, "the load balancers are at rest", func(ctx context.Context) bool {
		time.Sleep(time.Second) // Octavia has other things to do
		all, err := l.cloud.Balancers(ctx, l.cloud.Net.ID)
		if now := fmt.Sprint(all); err != nil || now != last || strings.Contains(now, "PENDING") {
			last, since = now, time.Now()
		}
		return time.Since(since) > 10*time.Second
	})
}

// balancerID is that of a Service's load balancer.
func (l *lab) balancerID(service string) string {
	l.t.Helper()
	var id string
	l.Until(balancerTime, service+" names its load balancer", func(context.Context) bool {
		id = spec.BalancerID(l.Service(service))
		return id != ""
	})
	return id
}

// killAmphora ends the amphora that has the configuration of a Service's load balancer.
func (l *lab) killAmphora(service string) {
	l.t.Helper()
	outer, _ := l.amphoraOf(l.balancerID(service))
	must(l.t, syscall.Kill(outer, syscall.SIGKILL))
}

// amphoraOf returns the process that holds the amphora of a load balancer, and the first process within.
func (l *lab) amphoraOf(id string) (outer, first int) {
	l.t.Helper()
	files, _ := filepath.Glob(filepath.Join(os.Getenv(amphorae), "*", "pid")) // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file) // one that is gone has no process
		pid, _ := strconv.Atoi(string(text))
		for _, child := range childrenOf(pid) {
			if _, err := os.Stat(fmt.Sprintf("/proc/%d/root/var/lib/octavia/%s/haproxy.cfg", child, id)); err == nil {
				return pid, child
			}
		}
	}
	l.t.Fatalf("none of %d amphorae has load balancer %s", len(files), id)
	return 0, 0
}

func childrenOf(pid int) []int {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid)) // one that is gone has none
	var children []int
	for field := range strings.FieldsSeq(string(text)) {
		if child, err := strconv.Atoi(field); err == nil {
			children = append(children, child)
		}
	}
	return children
}
