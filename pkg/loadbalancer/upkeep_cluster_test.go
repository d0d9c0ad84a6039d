package loadbalancer_test

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/lists"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// These are the times that servers and Kubernetes take. docs/developing/performance.md lists them too.
const (
	// upkeepBoot is the time from the creation of a server until its kubelet registers the Node.
	upkeepBoot = 40 * time.Second
	// upkeepInitialization is the time from then until the cloud provider has initialized the Node.
	upkeepInitialization = 3 * time.Second
	// upkeepPluginStart is the time until the network plugin runs, after the initialization or after a reboot.
	upkeepPluginStart = 10 * time.Second
	// upkeepStatusReport is the time until the kubelet of a new node reports that the plugin runs.
	upkeepStatusReport = 2 * time.Second
	// upkeepGracePeriod is the default node-monitor-grace-period of kube-controller-manager.
	upkeepGracePeriod = 50 * time.Second
	// upkeepLifecycleCheck is the time until the cloud provider acts on a NotReady node whose server is off or gone.
	upkeepLifecycleCheck = 5 * time.Second
	// upkeepReboot is the time from a reboot until the kubelet runs again.
	upkeepReboot = 70 * time.Second
)

// upkeepNode is a server and what Kubernetes knows about it.
type upkeepNode struct {
	index  int
	server simulator.Server
	zone   string
	labels map[string]string
	// forwards is true while the server and its network plugin run.
	forwards bool
	// isolated is true while the kubelet and kube-proxy cannot reach the API server.
	isolated bool
	// draining is true while its pods are being evicted.
	draining bool
	// hasGroup is true while its port has the Service's managed security group.
	hasGroup bool
	pods     upkeepNodePods

	// The remaining fields are shown in the Node.
	initialized, cordoned, markedForRemoval, shutDown bool
	ready                                             v1.ConditionStatus
	readyChanged, removed                             time.Time
}

func (n *upkeepNode) isReady() bool { return n.ready == v1.ConditionTrue }

func (n *upkeepNode) isWorker() bool { return n.labels == nil }

func (n *upkeepNode) setReady(status v1.ConditionStatus) {
	if n.ready != status {
		n.ready, n.readyChanged = status, time.Now()
	}
}

// writeTo sets the fields of a Node as the kubelet and the controllers of Kubernetes do.
func (n *upkeepNode) writeTo(node *v1.Node) {
	node.Labels = map[string]string{v1.LabelHostname: node.Name}
	for key, value := range n.labels {
		node.Labels[key] = value
	}
	node.Spec.ProviderID, node.Spec.Unschedulable, node.Spec.Taints = "", n.cordoned, nil
	if n.initialized {
		node.Spec.ProviderID, node.Labels[v1.LabelTopologyZone] = "openstack:///"+n.server.ID, n.zone
	}
	taint := func(wanted bool, key string) {
		if wanted {
			node.Spec.Taints = append(node.Spec.Taints, v1.Taint{Key: key, Effect: v1.TaintEffectNoSchedule})
		}
	}
	taint(!n.initialized, cloudproviderapi.TaintExternalCloudProvider)
	taint(n.ready == v1.ConditionFalse, v1.TaintNodeNotReady)
	taint(n.ready == v1.ConditionUnknown, v1.TaintNodeUnreachable)
	taint(n.cordoned, v1.TaintNodeUnschedulable)
	taint(n.markedForRemoval, "ToBeDeletedByClusterAutoscaler")
	taint(n.shutDown, cloudproviderapi.TaintNodeShutdown)
	changed := metav1.NewTime(n.readyChanged)
	node.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: n.ready, LastTransitionTime: changed}}
}

// upkeepCluster is a cluster with one Service, in which time passes second by second.
type upkeepCluster struct {
	*fixture
	row     upkeepRow
	process *process
	// machines has all nodes that ever had a server, oldest first.
	machines  []*upkeepNode
	byAddress map[string]*upkeepNode
	// agenda has what happens in each future second, by its Unix time.
	agenda     map[int64][]func()
	deployment upkeepDeployment
	client     upkeepClient
	diagnosis  upkeepDiagnosis
}

// after schedules something that happens without the operator.
func (c *upkeepCluster) after(d time.Duration, happen func()) {
	at := time.Now().Add(d).Unix()
	c.agenda[at] = append(c.agenda[at], happen)
}

// wait lets the cluster run.
func (c *upkeepCluster) wait(d time.Duration) {
	for range d / time.Second {
		now := time.Now().Unix()
		for i := 0; i < len(c.agenda[now]); i++ { // an entry can add others
			c.agenda[now][i]()
		}
		delete(c.agenda, now)
		if c.process == nil {
			pass(time.Second)
			continue
		}
		c.runDeployment()
		c.connectForOneSecond()
		c.diagnoseIfDue()
	}
}

// waitUntil lets the cluster run until a condition holds.
func (c *upkeepCluster) waitUntil(done func() bool) {
	for deadline := time.Now().Add(time.Hour); !done(); c.wait(time.Second) {
		if time.Now().After(deadline) {
			c.t.Fatal("the operation does not end")
		}
	}
}

func (c *upkeepCluster) update(n *upkeepNode, change func()) {
	change()
	c.changeNode(n.index, n.writeTo)
}

// workers returns the worker nodes that have not been removed.
func (c *upkeepCluster) workers() []*upkeepNode {
	return lists.Filter(c.machines, func(n *upkeepNode) bool { return n.isWorker() && n.removed.IsZero() })
}

func (c *upkeepCluster) workersIn(zone string) []*upkeepNode {
	return lists.Filter(c.workers(), func(n *upkeepNode) bool { return n.zone == zone })
}

// startServer creates a server that joins the cluster. Its kubelet has --node-ip, so the Node has an address at once.
func (c *upkeepCluster) startServer(zone string, pluginStart time.Duration) *upkeepNode {
	n := &upkeepNode{index: len(c.machines), zone: zone}
	node := c.node(n.index)
	n.server = c.servers[node.Name]
	c.machines, c.byAddress[n.server.Addresses[0]] = append(c.machines, n), n
	c.after(upkeepBoot, func() {
		n.setReady(v1.ConditionFalse)
		n.writeTo(node)
		node.CreationTimestamp = metav1.Now()
		kubetest.Create(c.t, c.kube.CoreV1().Nodes(), node)
	})
	initialized := upkeepBoot + upkeepInitialization
	c.after(initialized, func() { c.update(n, func() { n.initialized = true }) })
	c.after(initialized+pluginStart, func() { n.forwards = true })
	c.after(initialized+pluginStart+upkeepStatusReport, func() { c.report(n, v1.ConditionTrue) })
	return n
}

func (c *upkeepCluster) report(n *upkeepNode, ready v1.ConditionStatus) {
	c.update(n, func() { n.setReady(ready) })
}

// addGroup starts one server a second, in the zones in turn, and waits until all are Ready.
func (c *upkeepCluster) addGroup(count int, zones ...string) (group []*upkeepNode) {
	for i := range count {
		group = append(group, c.startServer(zones[i%len(zones)], upkeepPluginStart))
		c.wait(time.Second)
	}
	c.waitUntil(group[count-1].isReady)
	return group
}

// setCordons cordons or uncordons ten nodes a second.
func (c *upkeepCluster) setCordons(cordoned bool, nodes ...*upkeepNode) {
	for some := range slices.Chunk(nodes, 10) {
		for _, n := range some {
			c.update(n, func() { n.cordoned, n.draining = cordoned, false })
		}
		c.wait(time.Second)
	}
}

// evictPods evicts the pods of nodes, and waits until they are gone and the given time has passed.
func (c *upkeepCluster) evictPods(atLeast time.Duration, nodes ...*upkeepNode) {
	for _, n := range nodes {
		n.draining = true
	}
	c.wait(atLeast)
	c.waitUntil(func() bool { return !slices.ContainsFunc(nodes, func(n *upkeepNode) bool { return n.pods.running }) })
}

// drainNodes cordons nodes and evicts their pods. It returns no earlier than the given time after the last cordon.
func (c *upkeepCluster) drainNodes(atLeast time.Duration, nodes ...*upkeepNode) {
	c.setCordons(true, nodes...)
	c.evictPods(atLeast-time.Second, nodes...)
}

// hang stops nodes in a way that Nova does not show.
func (c *upkeepCluster) hang(nodes ...*upkeepNode) {
	for _, n := range nodes {
		n.forwards = false
		c.after(upkeepGracePeriod, func() { c.report(n, v1.ConditionUnknown) })
	}
}

// revive starts the kubelets of hung nodes. They find the plugin's configuration, so they are Ready before it runs.
func (c *upkeepCluster) revive(nodes ...*upkeepNode) {
	for _, n := range nodes {
		c.report(n, v1.ConditionTrue)
		c.after(upkeepPluginStart, func() { n.forwards = true })
	}
}

func (c *upkeepCluster) stopServer(n *upkeepNode) {
	c.hang(n)
	c.cloud.SetServerStatus(n.server.ID, "SHUTOFF")
	c.after(upkeepGracePeriod+upkeepLifecycleCheck, func() { c.update(n, func() { n.shutDown = true }) })
}

func (c *upkeepCluster) deleteServers(nodes ...*upkeepNode) {
	c.hang(nodes...)
	for _, n := range nodes {
		c.cloud.DeleteServer(n.server.ID)
		c.after(upkeepGracePeriod+upkeepLifecycleCheck, func() {
			n.removed = time.Now()
			c.leave(n.index)
		})
	}
}

// drainAndReboot reboots nodes a minute after their cordon, and uncordons them 30 seconds after they are Ready again.
func (c *upkeepCluster) drainAndReboot(nodes ...*upkeepNode) {
	c.drainNodes(time.Minute, nodes...)
	c.hang(nodes...)
	c.wait(upkeepReboot)
	c.revive(nodes...)
	c.wait(30 * time.Second)
	c.setCordons(false, nodes...)
}
