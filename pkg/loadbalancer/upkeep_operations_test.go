package loadbalancer_test

import (
	"iter"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
)

type upkeepKind int

const (
	// upkeepPlanned is announced in the Node before a server stops.
	upkeepPlanned upkeepKind = iota
	// upkeepOneFailure and upkeepManyFailures stop servers without notice.
	upkeepOneFailure
	upkeepManyFailures
	// upkeepHarmless changes Nodes while all servers keep forwarding.
	upkeepHarmless
)

// upkeepOperation is something that happens to a cluster. The times in it are those of a brisk operator.
type upkeepOperation struct {
	name string
	kind upkeepKind
	// prepare builds the cluster and creates the Service. If it is nil, the nodes are spread over three zones.
	prepare func(c *upkeepCluster)
	// run is measured, together with the aftermath.
	run func(c *upkeepCluster)
}

func (o *upkeepOperation) isFailure() bool {
	return o.kind == upkeepOneFailure || o.kind == upkeepManyFailures
}

// aftermath returns the time for which the measurement continues. After a failure, it is long enough for Kubernetes to
// replace the pods of a dead node.
func (o *upkeepOperation) aftermath() time.Duration {
	if o.isFailure() {
		return 7 * time.Minute
	}
	return 3 * time.Minute
}

var upkeepZones = []string{"zone-a", "zone-b", "zone-c"}

var upkeepOperations = []upkeepOperation{
	{name: "join", kind: upkeepPlanned, run: func(c *upkeepCluster) { c.startServer(upkeepZones[0], 45*time.Second) }},
	{name: "reboot", kind: upkeepPlanned, run: func(c *upkeepCluster) { c.drainAndReboot(c.busyWorker()) }},
	{name: "delete", kind: upkeepPlanned, run: func(c *upkeepCluster) { c.drainAndDelete(time.Minute, c.busyWorker()) }},
	{name: "swap-group", kind: upkeepPlanned, run: (*upkeepCluster).swapGroup},
	{name: "replace-all", kind: upkeepPlanned, run: (*upkeepCluster).replaceAll},
	{name: "scale-down", kind: upkeepPlanned, run: (*upkeepCluster).scaleDown},

	{name: "hang", kind: upkeepOneFailure, run: func(c *upkeepCluster) { c.hang(c.busyWorker()) }},
	{name: "stop", kind: upkeepOneFailure, run: func(c *upkeepCluster) { c.stopServer(c.busyWorker()) }},
	{name: "zone-fails", kind: upkeepManyFailures, run: func(c *upkeepCluster) { c.failZone(c.busyWorker().zone) }},
	{
		name: "oldest-zone-fails", kind: upkeepManyFailures,
		prepare: (*upkeepCluster).growByZone, run: (*upkeepCluster).failFirstZone,
	},
	{
		name: "other-zone-fails", kind: upkeepManyFailures,
		prepare: (*upkeepCluster).surviveZoneOutage, run: (*upkeepCluster).failFirstZone,
	},
	{
		name: "spot-reclaimed", kind: upkeepManyFailures,
		prepare: (*upkeepCluster).rebootBesideSpotNodes, run: (*upkeepCluster).reclaimSpotNodes,
	},

	{name: "api-outage", kind: upkeepHarmless, run: (*upkeepCluster).isolateWorkers},
	// In these two, the control plane has nodes, which stay Ready. Only kubeadm excludes them from load balancers.
	{name: "api-outage-kubeadm", kind: upkeepHarmless, prepare: withControlPlane(true), run: (*upkeepCluster).isolateWorkers},
	{name: "api-outage-k3s", kind: upkeepHarmless, prepare: withControlPlane(false), run: (*upkeepCluster).isolateWorkers},
	{name: "cordon-all", kind: upkeepHarmless, run: func(c *upkeepCluster) { c.cordonForAWhile(c.workers()) }},
	{name: "cordon-but-one", kind: upkeepHarmless, run: func(c *upkeepCluster) { c.cordonForAWhile(c.workers()[1:]) }},
	{name: "flap", kind: upkeepHarmless, run: (*upkeepCluster).flap},
}

func (c *upkeepCluster) serveInThreeZones() {
	c.addGroup(c.row.nodes, upkeepZones...)
	c.createService()
}

func withControlPlane(excluded bool) func(*upkeepCluster) {
	return func(c *upkeepCluster) {
		for _, zone := range upkeepZones {
			n := c.startServer(zone, upkeepPluginStart)
			n.labels = map[string]string{"node-role.kubernetes.io/control-plane": ""}
			if excluded {
				n.labels[v1.LabelNodeExcludeBalancers] = ""
			}
		}
		c.serveInThreeZones()
	}
}

func (c *upkeepCluster) drainAndDelete(notice time.Duration, nodes ...*upkeepNode) {
	c.drainNodes(notice, nodes...)
	c.deleteServers(nodes...)
}

// swapGroup adds as many nodes as there are, drains all old ones at once, and deletes them three minutes later.
func (c *upkeepCluster) swapGroup() {
	old := c.workers()
	c.addGroup(len(old), upkeepZones...)
	c.wait(time.Minute)
	c.drainAndDelete(3*time.Minute, old...)
}

// inTurn splits nodes into the steps of a rolling operation. A step has 5% of the cluster, and at least one node.
func (c *upkeepCluster) inTurn(nodes []*upkeepNode) iter.Seq[[]*upkeepNode] {
	return slices.Chunk(nodes, max(c.row.nodes/20, 1))
}

// replaceAll drains the nodes of each step as soon as their successors are Ready.
func (c *upkeepCluster) replaceAll() {
	for old := range c.inTurn(c.workers()) {
		c.addGroup(len(old), lists.Map(old, func(n *upkeepNode) string { return n.zone })...)
		c.drainAndDelete(time.Minute, old...)
	}
}

// scaleDown removes the newest third of the nodes, ten at a time, 30 seconds after it has tainted them.
func (c *upkeepCluster) scaleDown() {
	workers := c.workers()
	for some := range slices.Chunk(workers[len(workers)-len(workers)/3:], 10) {
		for _, n := range some {
			c.update(n, func() { n.markedForRemoval = true })
		}
		c.evictPods(30*time.Second, some...)
		c.deleteServers(some...)
		c.wait(10 * time.Second)
	}
}

// failZone leaves the load balancer itself running.
func (c *upkeepCluster) failZone(zone string) { c.hang(c.workersIn(zone)...) }

func (c *upkeepCluster) failFirstZone() { c.failZone(upkeepZones[0]) }

// growByZone creates the Service while the cluster has one zone, and then adds a node group for each of the others.
func (c *upkeepCluster) growByZone() {
	perZone := c.row.nodes / len(upkeepZones)
	c.addGroup(c.row.nodes-2*perZone, upkeepZones[0])
	c.createService()
	for _, zone := range upkeepZones[1:] {
		c.addGroup(perZone, zone)
		c.wait(5 * time.Minute)
	}
}

// surviveZoneOutage lets the second of two zones fail for ten minutes.
func (c *upkeepCluster) surviveZoneOutage() {
	c.addGroup(c.row.nodes, upkeepZones[1], upkeepZones[0])
	c.createService()
	failed := c.workersIn(upkeepZones[1])
	c.hang(failed...)
	c.wait(10 * time.Minute)
	c.revive(failed...)
	c.wait(10 * time.Minute)
}

// rebootBesideSpotNodes adds spot nodes as the newer half of the cluster, and then reboots the others in turn.
func (c *upkeepCluster) rebootBesideSpotNodes() {
	regular := c.addGroup(c.row.nodes-c.row.nodes/2, upkeepZones...)
	c.createService()
	c.addGroup(c.row.nodes/2, upkeepZones...)
	for some := range c.inTurn(regular) {
		c.drainAndReboot(some...)
	}
	c.wait(5 * time.Minute)
}

func (c *upkeepCluster) reclaimSpotNodes() {
	c.deleteServers(c.workers()[c.row.nodes-c.row.nodes/2:]...)
}

// isolateWorkers cuts the workers off from the API server for five minutes. Kubelets report every ten seconds, so their
// Nodes become NotReady one after another, and recover in the same way.
func (c *upkeepCluster) isolateWorkers() {
	const outage, reportPeriod = 5 * time.Minute, 10 * time.Second
	workers := c.workers()
	for i, n := range workers {
		n.isolated = true
		phase := (reportPeriod * time.Duration(i) / time.Duration(len(workers))).Truncate(time.Second)
		c.after(upkeepGracePeriod-reportPeriod+phase, func() { c.report(n, v1.ConditionUnknown) })
		c.after(outage+phase, func() {
			n.isolated = false
			c.report(n, v1.ConditionTrue)
		})
	}
	c.wait(outage)
}

func (c *upkeepCluster) cordonForAWhile(nodes []*upkeepNode) {
	c.setCordons(true, nodes...)
	c.wait(5 * time.Minute)
	c.setCordons(false, nodes...)
}

// flap makes one node NotReady twelve times in 14 minutes.
func (c *upkeepCluster) flap() {
	n := c.busyWorker()
	for _, notReady := range slices.Repeat([]time.Duration{10 * time.Second, 40 * time.Second, 70 * time.Second}, 4) {
		c.report(n, v1.ConditionFalse)
		c.wait(notReady)
		c.report(n, v1.ConditionTrue)
		c.wait(30 * time.Second)
	}
}
