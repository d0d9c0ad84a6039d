//go:build linux

package ovn_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/nodestate"
	"underlay/internal/testing/kubetest"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/packets"
	"underlay/test/internal/tenant"
	"underlay/test/internal/testcluster"
)

var controllerManager = flag.String("controller-manager", "",
	"the binary that TestAmphora_NodeUpkeep measures, in place of one that is built from this tree")

const (
	// nodeGrace is the default of kube-controller-manager's --node-monitor-grace-period.
	nodeGrace = 50 * time.Second
	// slowPluginTime is the time from the registration of a node to the start of a network plugin that is slow.
	slowPluginTime = 40 * time.Second
	// cordonTime is the time from the cordon of a node to its reboot or deletion.
	cordonTime = time.Minute
	// rebootTime is how long a node that reboots forwards nothing.
	rebootTime = time.Minute
	// failureTime is how long a node can get new connections after it has become NotReady: 45 seconds until the
	// controller manager updates the pool, and the time that Octavia takes for that on a busy machine.
	failureTime = 45*time.Second + 30*time.Second
	// afterTime is how long an operation is watched after its last step.
	afterTime = 30 * time.Second
)

// TestAmphora_NodeUpkeep counts the connections that Services lose while nodes join, reboot, are replaced and hang. The
// providers amphora and ovn share the nodes, so both see the same operations at the same time. The Services have the
// policy Cluster and managed security groups, and no health monitor.
func TestAmphora_NodeUpkeep(t *testing.T) {
	c := openAmphoraCloud(t)
	c.NodeGrace = nodeGrace
	u := &upkeep{
		lab:      &lab{suite: newSuiteWith(t, c, "manage-security-groups=true", packets.PodsCIDR), t: t},
		machines: map[string]*machine{},
	}
	if *controllerManager != "" {
		u.Use(*controllerManager, nil)
	}
	u.Lead()
	u.startControl()
	u.boot("old-1", "old-2", "old-3", "new-1", "new-2", "new-3")
	u.joinNodes(0, "old-1", "old-2")
	u.createServices()

	// Each operation begins with the nodes that the one before it leaves.
	u.measure("a node joins with a slow network plugin", u.slowJoin)
	u.measure("a node is cordoned and reboots", u.cordonAndReboot)
	u.measure("a group of nodes replaces the other", u.swapGroups)
	u.measure("a node hangs", u.hang)

	for _, s := range u.services {
		if warnings := u.events(s.name, corev1.EventTypeWarning); len(warnings) > 0 {
			t.Logf("Warnings of %s:\n%s", s.name, strings.Join(warnings, "\n"))
		}
	}
	u.deleteServices()
}

// upkeep is a cluster whose nodes forward only while their server and their network plugin run.
type upkeep struct {
	*lab
	machines map[string]*machine
	services []measuredService
	// control sends requests through the switch and the router, but through no load balancer. If they are slow, the
	// machine that runs the test has stalled.
	control client
	// operations is the number of operations that have begun.
	operations int
}

// measuredService is a Service and its client outside.
type measuredService struct {
	name string
	// drains is true if the provider keeps the connections of a member that gets no new ones.
	drains bool
	// limited is true if the Service has a limit of two member nodes, and false if it has the default.
	limited bool
	client  client
}

// machine is a server, and what has happened to it during the current operation.
type machine struct {
	packets.Host
	sandbox.Machine
	// kubelet is nil while the node does not forward.
	kubelet *kube.HollowNode
	// cordoned and died are zero unless that has happened.
	cordoned, died time.Time
}

func (u *upkeep) slowJoin(*traffic) {
	u.joinNodes(slowPluginTime, "old-3")
	u.untilAllServe()
}

func (u *upkeep) cordonAndReboot(tr *traffic) {
	name := tr.busiestNode()
	groups := u.drainingGroups(name)
	u.setCordon(true, name)
	time.Sleep(cordonTime)
	u.kill(name)
	time.Sleep(rebootTime)
	if got := u.drainingGroups(name); !slices.Equal(got, groups) {
		u.t.Errorf("the cordoned node has the managed security groups of %q, want those of %q", got, groups)
	}
	u.start(name)
	u.untilReady(name, true)
	u.setCordon(false, name)
	u.untilAllServe()
}

// swapGroups leaves the Nodes of the deleted servers to the controller manager.
func (u *upkeep) swapGroups(*traffic) {
	old := u.forwardingNodes()
	u.joinNodes(0, "new-1", "new-2", "new-3")
	u.untilAllServe()
	u.setCordon(true, old...)
	time.Sleep(cordonTime)
	u.kill(old...)
	for _, name := range old {
		must(u.t, u.cloud.Delete(u.t.Context(), u.machines[name].Machine))
	}
	u.Until(balancerTime, "the Nodes of the deleted servers are gone", func(ctx context.Context) bool {
		nodes, err := u.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		return err == nil && len(nodes.Items) == len(u.forwardingNodes())
	})
	u.note("the old Nodes are gone")
	u.untilNoneFails()
}

// hang leaves the server ACTIVE, so nothing deletes the Node.
func (u *upkeep) hang(tr *traffic) {
	name := tr.busiestNode()
	u.kill(name)
	u.untilReady(name, false)
	tr.mayLoseUntil = time.Now().Add(failureTime)
	time.Sleep(failureTime)
}

// startControl boots a server that is not a node, and has it send requests to the computer outside.
func (u *upkeep) startControl() {
	server, err := u.cloud.Boot(u.t.Context(), "control")
	must(u.t, err)
	address := backend(u.t, u.away, packets.OutsideAddress.String()+":0", func() bool { return true }).String()
	u.control = client{on: packets.NewHost(u.t, "control", server.ServerID), to: address, timeout: giveUpTime}
	u.answers(u.control, packets.Outside)
}

// boot creates servers whose network plugin does not run yet.
func (u *upkeep) boot(names ...string) {
	for _, name := range names {
		server, err := u.cloud.Boot(u.t.Context(), name)
		must(u.t, err)
		m := &machine{Host: packets.NewHost(u.t, name, server.ServerID), Machine: server}
		m.Shell(u.t, "nft add table inet node; nft add chain inet node input '{ type filter hook input priority 0; }'")
		m.Shell(u.t, dropAll)
		u.machines[name] = m
	}
}

const dropAll = "nft add rule inet node input drop"

// createServices creates two Services for each provider, and has all servers answer at their NodePorts.
func (u *upkeep) createServices() {
	for _, provider := range []string{"amphora", "ovn"} {
		for _, limited := range []bool{false, true} {
			s := measuredService{name: provider, drains: provider == "amphora", limited: limited}
			annotations := map[string]string{testcluster.Annotation + "lb-provider": provider}
			if limited {
				s.name += "-limited"
				annotations[testcluster.Annotation+"max-member-nodes"] = "2"
			}
			u.Serve(s.name, annotations, testcluster.TCP(80))
			address := fmt.Sprint(":", u.Service(s.name).Spec.Ports[0].NodePort)
			for _, m := range u.machines {
				backend(u.t, m.Host, address, func() bool { return true })
			}
			u.services = append(u.services, s)
		}
	}
	for i, s := range u.services {
		u.services[i].client = client{on: u.away, to: u.Address(s.name) + ":80", timeout: giveUpTime}
		u.answers(u.services[i].client, u.forwardingNodes()...)
	}
	u.settled()
}

// joinNodes registers Nodes as their kubelets do, and starts their network plugins after a delay.
func (u *upkeep) joinNodes(delay time.Duration, names ...string) {
	for _, name := range names {
		kubetest.Create(u.t, u.Client.CoreV1().Nodes(), &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec: corev1.NodeSpec{Taints: []corev1.Taint{
				{Key: cloudproviderapi.TaintExternalCloudProvider, Value: "true", Effect: corev1.TaintEffectNoSchedule},
			}},
			Status: corev1.NodeStatus{
				NodeInfo: corev1.NodeSystemInfo{SystemUUID: u.machines[name].ServerID},
				Conditions: []corev1.NodeCondition{{
					Type: corev1.NodeReady, Status: corev1.ConditionFalse, Reason: "KubeletNotReady",
					LastHeartbeatTime: metav1.Now(), LastTransitionTime: metav1.Now(),
				}},
			},
		})
		u.note(name + " registers")
	}
	time.Sleep(delay)
	for _, name := range names {
		u.start(name)
	}
	u.Untainted(names...)
}

// start makes a node forward, and then report that it is Ready.
func (u *upkeep) start(name string) {
	m := u.machines[name]
	m.Shell(u.t, "nft flush chain inet node input")
	kubelet, err := kube.JoinNode(u.t.Context(), u.Client, kube.NodeSpec{Name: name, Heartbeat: 3 * time.Second})
	must(u.t, err)
	u.whole.Cleanup(kubelet.Stop)
	m.kubelet = kubelet
	u.note(name + " forwards")
}

// kill makes nodes drop all packets and end their heartbeats, without notice.
func (u *upkeep) kill(names ...string) {
	for _, name := range names {
		m := u.machines[name]
		m.died = time.Now()
		m.Shell(u.t, dropAll)
		m.kubelet.Stop()
		m.kubelet = nil
		u.note(name + " dies")
	}
}

func (u *upkeep) setCordon(cordoned bool, names ...string) {
	for _, name := range names {
		if cordoned {
			u.machines[name].cordoned = time.Now()
		}
		kubetest.Update(u.t, u.Client.CoreV1().Nodes(), name, func(n *corev1.Node) { n.Spec.Unschedulable = cordoned })
		u.note(fmt.Sprintf("%s is cordoned: %t", name, cordoned))
	}
}

func (u *upkeep) untilReady(name string, want bool) {
	u.Until(balancerTime, fmt.Sprintf("%s is Ready: %t", name, want), func(context.Context) bool {
		return (nodestate.ReadyCondition(u.node(u.t, name)).Status == corev1.ConditionTrue) == want
	})
	u.note(fmt.Sprintf("%s is Ready: %t", name, want))
}

func (u *upkeep) forwardingNodes() []string {
	names := slices.Sorted(maps.Keys(u.machines))
	return slices.DeleteFunc(names, func(name string) bool { return u.machines[name].kubelet == nil })
}

// untilAllServe waits until each Service with the default limit has had an answer from each node that forwards.
func (u *upkeep) untilAllServe() {
	for _, s := range u.services {
		if s.limited {
			continue
		}
		silent := u.forwardingNodes()
		u.Until(balancerTime, "all nodes serve "+s.name, func(context.Context) bool {
			answer := s.client.request()
			silent = slices.DeleteFunc(silent, func(name string) bool { return name == answer })
			return len(silent) == 0
		})
	}
	u.note("all nodes serve")
}

// untilNoneFails waits until each Service has answered many requests in a row, so that an outage is counted to its end.
func (u *upkeep) untilNoneFails() {
	for _, s := range u.services {
		c := s.client
		c.timeout = requestTime
		u.Until(balancerTime, s.name+" answers all requests", func(context.Context) bool {
			for range 30 {
				if c.request() == failed {
					return false
				}
			}
			return true
		})
	}
}

// drainingGroups returns the Services on amphorae whose managed security groups the node has.
func (u *upkeep) drainingGroups(node string) (services []string) {
	port, err := u.cloud.Port(u.t.Context(), u.machines[node].PortID)
	must(u.t, err)
	groups, err := u.cloud.Groups(u.t.Context())
	must(u.t, err)
	for _, s := range u.services {
		uid := string(u.Service(s.name).UID)
		isAttached := func(g tenant.Group) bool { return strings.Contains(g.Name, uid) && slices.Contains(port.Groups, g.ID) }
		if s.drains && slices.ContainsFunc(groups, isAttached) {
			services = append(services, s.name)
		}
	}
	if len(services) == 0 {
		u.t.Errorf("%s has no managed security group of an amphora", node)
	}
	return services
}

func (u *upkeep) note(text string) {
	u.t.Helper()
	u.t.Log(time.Now().Format(time.TimeOnly), text)
}
