package loadbalancer_test

import (
	"slices"
	"time"

	"underlay/cli/commands/status"
	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/pkg/openstack/storage"
	simulator "underlay/sandbox/openstack"
)

// upkeepDiagnosisPeriod is how often status and explain run during an operation. It shares no factor with the steps of the
// operations, so that the runs fall into different phases.
const upkeepDiagnosisPeriod = 67 * time.Second

// upkeepDiagnosis has what the checks of status and explain remember.
type upkeepDiagnosis struct {
	// next is the time of the next run, or zero if there is none.
	next time.Time
	// lastLoss is when a connection last could have failed.
	lastLoss time.Time
}

// diagnoseIfDue notes whether connections can fail, and compares status and explain with that from time to time.
func (c *upkeepCluster) diagnoseIfDue() {
	d := &c.diagnosis
	if d.next.IsZero() {
		return
	}
	if loses, _ := c.losesConnections(); loses {
		d.lastLoss = time.Now()
	}
	if !time.Now().Before(d.next) {
		d.next = d.next.Add(upkeepDiagnosisPeriod)
		c.diagnose()
	}
}

// losesConnections reports whether some new connections fail now. visible is true if an API shows why.
func (c *upkeepCluster) losesConnections() (loses, visible bool) {
	inRotation := lists.Filter(c.client.members, func(m *upkeepMember) bool { return c.weightOf(m) > 0 })
	ready := lists.Filter(c.deployment.published, func(e upkeepEndpoint) bool { return e.serving && !e.terminating })
	loses = len(inRotation) == 0
	for _, m := range inRotation {
		n := c.byAddress[m.Address]
		if !c.accepts(n) {
			loses, visible = true, visible || !n.isReady()
		}
		// With the policy Cluster, a node forwards to any pod that its kube-proxy knows as ready.
		if !c.row.local && !n.isolated {
			loses = loses || len(ready) == 0 || slices.ContainsFunc(ready, func(e upkeepEndpoint) bool { return !c.machines[e.node].forwards })
		}
	}
	return loses, visible
}

// diagnose checks that the CLI reports no outage while all connections succeed, and that it finds the visible causes of failures.
func (c *upkeepCluster) diagnose() {
	c.cloud.SetLatency(simulator.LatencyProfile{}) // the measurement must not shift
	defer c.cloud.SetLatency(upkeepLatency)
	client, cfg := c.fixture.client()
	reader := &explain.Reader{
		Kubernetes: c.kube, Cloud: client, Volumes: storage.New(client.Session(), storage.Options{}),
		Config: cfg, ClusterName: clusterName, OnlyAPIs: true,
	}
	report, err := status.Of(c.t.Context(), reader, "")
	if err != nil {
		c.t.Fatal(err)
	}
	// Octavia shows a member's recovery only with the next heartbeat.
	recovering := time.Since(c.diagnosis.lastLoss) < 30*time.Second
	for _, o := range report.Outages {
		if c.isFalseOutage(o, recovering) {
			c.t.Errorf("status reports a false outage of %v: %s: %s: %s", o.Affects, o.Hop, o.Evidence, o.Cause)
		}
	}
	if _, visible := c.losesConnections(); !visible {
		return
	}
	chain, err := reader.Service(c.t.Context(), "shop", "web")
	if err != nil {
		c.t.Fatal(err)
	}
	if !slices.ContainsFunc(chain.Hops, func(h explain.Hop) bool { return h.Cause != "" || h.State == explain.Waiting }) {
		c.t.Errorf("explain says that nothing is broken, although connections are lost: %+v", chain.Hops)
	}
}

// isFalseOutage reports whether an outage names the Service although it has lost nothing, or a node that forwards, has not
// been Ready yet, or was drained.
func (c *upkeepCluster) isFalseOutage(o status.Outage, recovering bool) bool {
	if slices.Contains(o.Affects, "service/shop/web") && !recovering {
		return true
	}
	return slices.ContainsFunc(c.machines, func(n *upkeepNode) bool {
		hasNoPods := n.cordoned || n.markedForRemoval || !n.initialized
		return slices.Contains(o.Affects, "node/"+nodeName(n.index)) && (n.forwards || hasNoPods)
	})
}
