package loadbalancer_test

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/lists"
)

const (
	// upkeepPodStart is the time from the scheduling of a pod until it is ready.
	upkeepPodStart = 10 * time.Second
	// upkeepPodStop is the time for which an evicted pod keeps serving.
	upkeepPodStop = 15 * time.Second
	// upkeepToleration is the time for which pods tolerate a NotReady node by default.
	upkeepToleration = 5 * time.Minute
	// upkeepPodCollection is the time until the garbage collector deletes the pods of a removed Node.
	upkeepPodCollection = time.Minute
)

// upkeepDeployment runs the pods of the Service. Its disruption budget is a quarter of the replicas, and at least one.
type upkeepDeployment struct {
	replicas, created int
	pods              []*upkeepPod
	published         []upkeepEndpoint
}

type upkeepPod struct {
	number             int
	node               *upkeepNode
	scheduled, evicted time.Time
}

// upkeepEndpoint is what the EndpointSlice shows of a pod.
type upkeepEndpoint struct {
	pod, node            int
	serving, terminating bool
}

// upkeepNodePods describes the Service's pods on one node.
type upkeepNodePods struct {
	// running is true if a pod keeps its open connections.
	running bool
	// serving is true if kube-proxy has a pod for new connections, and healthy if that pod is not terminating.
	serving, healthy bool
}

func (p *upkeepPod) isTerminating() bool { return !p.evicted.IsZero() }

func (p *upkeepPod) hasStarted() bool { return time.Since(p.scheduled) >= upkeepPodStart }

func (p *upkeepPod) isAvailable() bool {
	return p.hasStarted() && !p.isTerminating() && p.node.isReady()
}

func (p *upkeepPod) isGone() bool {
	if !p.node.removed.IsZero() {
		return time.Since(p.node.removed) >= upkeepPodCollection
	}
	lost := !p.node.isReady() && time.Since(p.node.readyChanged) >= upkeepToleration
	return lost || p.isTerminating() && time.Since(p.evicted) >= upkeepPodStop
}

// runDeployment does one second's work of the controllers that evict, replace and publish pods.
func (c *upkeepCluster) runDeployment() {
	d := &c.deployment
	for _, p := range d.pods {
		p.node.pods = upkeepNodePods{}
	}
	d.pods = slices.DeleteFunc(d.pods, (*upkeepPod).isGone)
	budget := max(d.replicas/4, 1) - d.replicas + len(lists.Filter(d.pods, (*upkeepPod).isAvailable))
	missing := d.replicas
	for _, p := range d.pods {
		if p.node.draining && !p.isTerminating() && budget > 0 {
			p.evicted = time.Now()
			budget--
		}
		if !p.isTerminating() {
			missing--
		}
	}
	for range missing {
		c.schedulePod()
	}
	for _, p := range d.pods {
		// Kubernetes marks the pods of a NotReady node as not ready, but an isolated kube-proxy does not learn of that.
		serves, pods := p.hasStarted() && (p.node.isReady() || p.node.isolated), &p.node.pods
		pods.running = pods.running || p.hasStarted()
		pods.serving = pods.serving || serves
		pods.healthy = pods.healthy || serves && !p.isTerminating()
	}
	c.publishEndpoints()
}

// schedulePod spreads the pods over nodes, and then over zones. Among equal nodes, it takes the newest.
func (c *upkeepCluster) schedulePod() {
	d := &c.deployment
	nodes := lists.Filter(c.workers(), func(n *upkeepNode) bool { return n.isReady() && !n.cordoned && !n.markedForRemoval })
	if len(nodes) == 0 {
		return
	}
	onNode, inZone := map[*upkeepNode]int{}, map[string]int{}
	for _, p := range d.pods {
		if !p.isTerminating() {
			onNode[p.node]++
			inZone[p.node.zone]++
		}
	}
	best := slices.MinFunc(nodes, func(a, b *upkeepNode) int {
		return cmp.Or(onNode[a]-onNode[b], inZone[a.zone]-inZone[b.zone], b.index-a.index)
	})
	d.created++
	d.pods = append(d.pods, &upkeepPod{number: d.created, node: best, scheduled: time.Now()})
}

func (c *upkeepCluster) publishEndpoints() {
	d := &c.deployment
	var current []upkeepEndpoint
	for _, p := range d.pods {
		if p.node.removed.IsZero() {
			current = append(current, upkeepEndpoint{p.number, p.node.index, p.hasStarted() && p.node.isReady(), p.isTerminating()})
		}
	}
	if slices.Equal(current, d.published) {
		return
	}
	d.published = current
	c.placePods("web", lists.Map(current, func(e upkeepEndpoint) discovery.Endpoint {
		return discovery.Endpoint{
			Addresses: []string{fmt.Sprintf("10.244.%d.%d", e.pod/250, 1+e.pod%250)},
			NodeName:  new(nodeName(e.node)),
			Conditions: discovery.EndpointConditions{
				Ready: new(e.serving && !e.terminating), Serving: new(e.serving), Terminating: new(e.terminating),
			},
		}
	})...)
}
