package e2e

import (
	"net/http"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/api"
)

// balancer is the only one that has the name of a Service; the zero value when there is none.
func (c *cluster) balancer(name string) simulator.LoadBalancerState {
	c.t.Helper()
	var found []simulator.LoadBalancerState
	for _, b := range c.Cloud.LoadBalancers() {
		if b.Name == "kube_service_kubernetes_default_"+name {
			found = append(found, b)
		}
	}
	switch len(found) {
	case 0:
		return simulator.LoadBalancerState{}
	case 1:
		return found[0]
	}
	c.t.Fatalf("%s has %d load balancers", name, len(found))
	return simulator.LoadBalancerState{}
}

// members reports whether the load balancer of a Service is done and has so many
// listeners, each with a pool of so many members.
func (c *cluster) members(name string, listeners, each int) bool {
	b := c.balancer(name)
	if b.ProvisioningStatus != "ACTIVE" || len(b.Listeners) != listeners || len(b.Pools) != listeners {
		return false
	}
	return !slices.ContainsFunc(b.Pools, func(p simulator.PoolState) bool { return len(p.Members) != each })
}

// weight is that of a node in the first pool of a Service; -1 for none.
func (c *cluster) weight(name, node string) int {
	ips := c.Cloud.Port(c.Member(node).PortID).FixedIPs
	for _, p := range c.balancer(name).Pools {
		for _, m := range p.Members {
			if m.Address == ips[0].Address {
				return m.Weight
			}
		}
	}
	return -1
}

// drain taints a node as the cluster autoscaler does before it takes it away.
func (c *cluster) drain(name string) {
	c.t.Helper()
	kubetest.Update(c.t, c.Client.CoreV1().Nodes(), name, func(node *corev1.Node) {
		node.Spec.Taints = append(node.Spec.Taints, corev1.Taint{Key: "ToBeDeletedByClusterAutoscaler", Effect: corev1.TaintEffectNoSchedule})
	})
}

// balancerCalls are those that load balancers have cost since the last reset, but
// for the polls of the one waiter.
func (c *cluster) balancerCalls() []string {
	var all []string
	for _, call := range c.Cloud.Calls() {
		about := call.Service == "load-balancer" || strings.Contains(call.Path, "/floatingips") || strings.Contains(call.Path, "/security-group")
		poll := strings.HasPrefix(call.Path, "/v2/lbaas/loadbalancers") && call.Query.Has("fields")
		if about && !poll {
			all = append(all, call.Method+" "+call.Path)
		}
	}
	return all
}

// balancerWrites are those of the balancerCalls that change something.
func (c *cluster) balancerWrites() []string {
	return slices.DeleteFunc(c.balancerCalls(), func(call string) bool { return strings.HasPrefix(call, http.MethodGet+" ") })
}

// spent holds what load balancers have cost since the last reset to a number of
// calls, and the writes among them to another.
func (c *cluster) spent(calls, writes int) {
	c.t.Helper()
	all, changes := c.balancerCalls(), c.balancerWrites()
	c.t.Logf("%d calls, %d writes", len(all), len(changes))
	if len(all) > calls || len(changes) > writes {
		c.t.Errorf("got %d calls and %d writes, want at most %d and %d:\n%s", len(all), len(changes), calls, writes, strings.Join(all, "\n"))
	}
}

// nodeGroups counts the security groups on the ports of all nodes.
func (c *cluster) nodeGroups() int {
	count := 0
	for _, p := range c.Cloud.Ports() {
		if strings.HasPrefix(p.DeviceOwner, "compute:") {
			count += len(p.SecurityGroups)
		}
	}
	return count
}

// nothingLeft looks for what load balancers have left in the project.
func (c *cluster) nothingLeft() {
	c.t.Helper()
	if got := c.Cloud.LoadBalancers(); len(got) > 0 {
		c.t.Errorf("left load balancers: %+v", got)
	}
	if got := c.Cloud.FloatingIPs(); len(got) > 0 {
		c.t.Errorf("left floating IPs: %+v", got)
	}
	for _, p := range c.Cloud.Ports() {
		if p.DeviceOwner == "Octavia" {
			c.t.Errorf("left port %s", p.Name)
		}
	}
	client, err := api.Login(c.t.Context(), http.DefaultClient, api.Account{
		AuthURL: simulator.IdentityURL(c.URL), Username: "demo", Password: "simulated", Project: "demo", Region: "RegionOne",
	})
	if err != nil {
		c.t.Fatal(err)
	}
	var groups struct {
		SecurityGroups []struct{ Name string } `json:"security_groups"`
	}
	if err := client.Do(c.t.Context(), http.MethodGet, "network", "/v2.0/security-groups", nil, &groups); err != nil {
		c.t.Fatal(err)
	}
	for _, group := range groups.SecurityGroups {
		if strings.HasPrefix(group.Name, "lb-sg-") {
			c.t.Errorf("left security group %s", group.Name)
		}
	}
}
