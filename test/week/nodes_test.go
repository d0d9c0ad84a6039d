package week

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/nodestate"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

type node struct {
	simulator.Server
	zone string
}

// addNodes boots servers in the zones in turn, and registers their Nodes.
func (c *cluster) addNodes(count int) outcome {
	var all []outcome
	for range count {
		zone := c.model.Options.Zones[c.nodesAdded%len(c.model.Options.Zones)]
		server := c.cloud.AddServer(simulator.ServerSpec{Name: fmt.Sprint("node-", c.nodesAdded), Zone: zone, Networks: []simulator.NIC{{NetworkID: c.cloud.Nodes.ID}}})
		kubetest.Create(c.t, c.api.CoreV1().Nodes(), kubetest.NewNode(server.Name, fmt.Sprintf("10.244.%d.0/24", c.nodesAdded)))
		c.nodes = append(c.nodes, node{server, zone})
		c.nodesAdded++
		all = append(all, await(c.pendingNodeChange))
	}
	return combine(all)
}

// deleteOldestServer leaves the deletion of the Node to the controller manager.
func (c *cluster) deleteOldestServer() outcome {
	c.cloud.DeleteServer(c.nodes[0].ID)
	kubetest.Update(c.t, c.api.CoreV1().Nodes(), c.nodes[0].Name, func(n *v1.Node) {
		ready := slices.IndexFunc(n.Status.Conditions, func(condition v1.NodeCondition) bool { return condition.Type == v1.NodeReady })
		n.Status.Conditions[ready].Status = v1.ConditionUnknown
	})
	c.nodes = c.nodes[1:]
	return await(c.pendingNodeChange)
}

// deleteNodes deletes each Node and then its server.
func (c *cluster) deleteNodes() outcome {
	var all []outcome
	for _, n := range c.nodes {
		must(c.t, c.api.CoreV1().Nodes().Delete(c.t.Context(), n.Name, metav1.DeleteOptions{}))
		c.nodes = c.nodes[1:]
		all = append(all, await(c.pendingNodeChange))
		c.cloud.DeleteServer(n.ID)
	}
	return combine(all)
}

// pendingNodeChange returns what does not match the cluster's servers yet, or "".
func (c *cluster) pendingNodeChange() string {
	list, err := c.api.CoreV1().Nodes().List(c.t.Context(), metav1.ListOptions{})
	must(c.t, err)
	switch {
	case len(list.Items) != len(c.nodes):
		return "Node not deleted"
	case slices.ContainsFunc(list.Items, func(n v1.Node) bool { return nodestate.Uninitialized(&n) }):
		return "Node not initialized"
	case !c.model.OnShared && len(c.cloud.Router(c.cloud.RouterID).Routes) != c.initialObjects["route"]+len(c.nodes):
		return "routes not updated"
	}
	for _, balancer := range c.cloud.LoadBalancers() {
		if slices.ContainsFunc(balancer.Pools, func(p simulator.PoolState) bool { return len(p.Members) != len(c.nodes) }) {
			return "members not updated"
		}
	}
	return ""
}
