//go:build linux

package ovn_test

import (
	"context"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"

	"underlay/internal/lists"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/packets"
	"underlay/test/internal/proxy"
)

// TestOVN_NodeChangeCost measures one Service of two ports. It limits the writes, and reports the calls, the times and
// Octavia's processor time, which depend on the speed of the machine.
func TestOVN_NodeChangeCost(t *testing.T) {
	skip.Large(t)
	c := openCloud(t)
	between := counted(t, c)
	l := &lab{suite: newSuiteWith(t, c, "lb-provider=ovn\nsubnet-id="+c.Net.SubnetID, packets.PodsCIDR), t: t, proxies: map[int32]bool{}}
	m := &nodeChanges{lab: l, between: between, kubelets: map[int]*kube.HollowNode{}}
	for n := 1; n <= 12; n++ {
		m.register(n)
	}
	l.Lead("--controllers=service")

	m.measure("a Service is created on 12 nodes", 2, func() {
		l.create("web", nil, 80, 443)
		l.AddressWithin(createTime, "web")
	})
	m.measure("a 13th node joins", 2, func() { m.untilBackend(m.register(13), true) })
	m.measure("it leaves", 2, func() { m.untilBackend(m.unregister(13), false) })
	m.measure("a node replaces another", 4, func() {
		m.register(13)
		m.untilBackend(m.unregister(1), false)
	})
	m.measure("12 nodes join", 24, func() {
		for n := 14; n <= 24; n++ {
			m.register(n)
		}
		m.untilBackend(m.register(1), true)
	})
	m.measure("one of 24 nodes leaves", 2, func() { m.untilBackend(m.unregister(2), false) })
}

// nodeChanges creates and deletes Nodes without servers, which the provider does not need.
type nodeChanges struct {
	*lab
	between  *proxy.Proxy
	kubelets map[int]*kube.HollowNode
}

func (m *nodeChanges) register(n int) *corev1.Node {
	address := packets.NodesCIDR.Addr().As4()
	address[3] = byte(100 + n)
	node := kubetest.Create(m.t, m.Client.CoreV1().Nodes(), &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "node-" + strconv.Itoa(n)},
		Spec:       corev1.NodeSpec{ProviderID: "openstack:///" + string(uuid.NewUUID())},
		Status:     corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: netip.AddrFrom4(address).String()}}},
	})
	// Only a node that is Ready becomes a member, and it stays Ready only with heartbeats.
	kubelet, err := kube.JoinNode(m.t.Context(), m.Client, kube.NodeSpec{Name: node.Name, Heartbeat: 20 * time.Second})
	must(m.t, err)
	m.t.Cleanup(kubelet.Stop)
	m.kubelets[n] = kubelet
	return node
}

func (m *nodeChanges) unregister(n int) *corev1.Node {
	m.kubelets[n].Stop()
	node := m.node(m.t, "node-"+strconv.Itoa(n))
	must(m.t, m.Client.CoreV1().Nodes().Delete(m.t.Context(), node.Name, metav1.DeleteOptions{}))
	return node
}

// untilBackend waits until OVN's database has the node as a backend of all ports, or of none.
func (m *nodeChanges) untilBackend(node *corev1.Node, want bool) {
	id, ports := m.balancerID("web"), m.Service("web").Spec.Ports
	m.Until(createTime, "OVN has the change of "+node.Name, func(ctx context.Context) bool {
		vips, err := exec.CommandContext(ctx, "chroot", os.Getenv("UNDERLAY_OPENSTACK_ROOT"), "/usr/bin/ovn-nbctl",
			"--bare", "--columns=vips", "find", "Load_Balancer", "name="+id).Output()
		must(m.t, err)
		return len(vips) > 0 && !slices.ContainsFunc(ports, func(p corev1.ServicePort) bool {
			return strings.Contains(string(vips), node.Status.Addresses[0].Address+":"+strconv.Itoa(int(p.NodePort))) != want
		})
	})
}

// measure reports how long a change takes, and what it costs until the product is quiet.
func (m *nodeChanges) measure(name string, writes int, change func()) {
	m.t.Helper()
	m.between.Reset()
	began, used := time.Now(), octaviaCPU(m.t)
	change()
	took := time.Since(began)
	m.untilQuiet(m.between, name, func() bool { return true })
	m.t.Logf("%s: %.1f s, %.1f CPU seconds of Octavia, %s", name, took.Seconds(), (octaviaCPU(m.t) - used).Seconds(), costOf(m.between))
	accepted := lists.Filter(m.between.Calls(), func(c proxy.Call) bool {
		return c.Method != http.MethodGet && !c.Is("POST /v3/auth/tokens") && c.Status < http.StatusBadRequest
	})
	if batches := m.between.Count(writeMembers); len(accepted) != writes || batches > 0 {
		m.t.Errorf("%s: got %d writes, %d of them batches; want %d and no batch", name, len(accepted), batches, writes)
	}
}

// octaviaCPU returns the processor time of Octavia's API and driver agent.
func octaviaCPU(t *testing.T) (used time.Duration) {
	for _, name := range []string{"octavia-api", "octavia-driver-agent"} {
		content, err := os.ReadFile(filepath.Join(os.Getenv("UNDERLAY_OPENSTACK_ROOT"), "srv/underlay/run", name+".pid"))
		must(t, err)
		pid, err := strconv.Atoi(strings.Fields(string(content))[0])
		must(t, err)
		used += processorTime(pid)
	}
	return used
}

// processorTime returns that of a process and its descendants, running or ended; see proc_pid_stat(5).
func processorTime(pid int) (used time.Duration) {
	const tick = 10 * time.Millisecond
	stat, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	if err != nil {
		return 0 // it has ended, and its parent has the time
	}
	for _, field := range strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))[11:15] {
		ticks, _ := strconv.Atoi(field)
		used += time.Duration(ticks) * tick
	}
	for _, child := range childrenOf(pid) {
		used += processorTime(child)
	}
	return used
}
