package leftovers_test

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/leftovers"
	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

func connect(t *testing.T, c *simulator.Cloud) *openstack.Client {
	t.Helper()
	cfg, report := config.Read(strings.NewReader(c.CloudConf(simulator.Endpoint)), "cloud.conf", config.Env{})
	if err := report.Err(); err != nil {
		t.Fatal(err)
	}
	client, err := openstack.New(cfg.Global, openstack.Options{Transport: c.Transport()})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// Octavia takes its time to finish a change and to delete: each step waits for it,
// so that the next one finds the load balancer gone.
func TestApply_WaitsForOctavia(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulator.New(simulator.Options{})
		c.SetLoadBalancerPace(simulator.LoadBalancerPace{Update: 10 * time.Second, Delete: 30 * time.Second})
		net := c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}})
		b := c.AddLoadBalancer(simulator.Attributes{"name": "kube_service_blue_shop_web", "vip_subnet_id": net.SubnetIDs[0]})
		client := connect(t, c)
		if err := client.DeleteLoadBalancer(t.Context(), b.ID, false); err != nil {
			t.Fatal(err)
		}
		job := leftovers.Job{BalancerID: b.ID, Steps: []step.Step{plan.DeleteLoadBalancer{ID: b.ID, Cascade: true}}}
		if err := leftovers.NewRemover(client).Apply(t.Context(), job, job.Steps[0]); err != nil {
			t.Fatal(err)
		}
		if len(c.LoadBalancers()) != 0 {
			t.Error("it returned before the load balancer was gone")
		}
		c.ResetCalls()
		if err := leftovers.NewRemover(client).Apply(t.Context(), job, job.Steps[0]); err != nil {
			t.Errorf("again: %v, want nothing to do", err)
		}
	})
}

// Somebody deletes another group of the port meanwhile: Neutron refuses the list
// that still names it, which does not mean that the port is gone.
func TestApply_ChangingPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulator.New(simulator.Options{})
		net := c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}})
		port := c.AddPort(simulator.PortSpec{NetworkID: net.ID})
		client, other := connect(t, c), connect(t, c)
		var groups []string
		for _, name := range []string{"ours", "theirs"} {
			group, err := client.CreateSecurityGroup(t.Context(), name, "", false)
			if err != nil {
				t.Fatal(err)
			}
			groups = append(groups, group.ID)
		}
		if err := client.SetPortGroups(t.Context(), port, c.Port(port).Revision, groups); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Ports(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		if err := other.SetPortGroups(t.Context(), port, c.Port(port).Revision, groups[:1]); err != nil {
			t.Fatal(err)
		}
		if err := other.DeleteSecurityGroup(t.Context(), groups[1]); err != nil {
			t.Fatal(err)
		}
		if err := leftovers.NewRemover(client).Apply(t.Context(), leftovers.Job{}, plan.SetPortGroups{PortID: port, Remove: groups[:1]}); err != nil {
			t.Fatal(err)
		}
		if left := c.Port(port).SecurityGroups; len(left) != 0 {
			t.Errorf("the port has %v, want none", left)
		}
	})
}

func readStrayPorts(t *testing.T, client *openstack.Client) []leftovers.DeleteStrayPort {
	t.Helper()
	balancers, balancersErr := client.LoadBalancers(t.Context(), cloudapi.BalancerQuery{})
	ports, portsErr := client.Ports(t.Context(), 0)
	if err := errors.Join(balancersErr, portsErr); err != nil {
		t.Fatal(err)
	}
	return leftovers.StrayPorts(leftovers.Project{Balancers: balancers, Ports: ports})
}

func TestApply_OldStrayPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulator.New(simulator.Options{})
		net := c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}})
		c.AddPort(simulator.PortSpec{NetworkID: net.ID, DeviceOwner: "Octavia", DeviceID: "lb-5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2"})
		c.AddLoadBalancer(simulator.Attributes{"name": "lb", "vip_subnet_id": net.SubnetIDs[0]})
		client := connect(t, c)
		strays := readStrayPorts(t, client)
		if len(strays) != 1 { // not the VIP port and the amphora's
			t.Fatalf("got %v, want the one port without a load balancer", strays)
		}
		if err := leftovers.NewRemover(client).Apply(t.Context(), leftovers.Job{}, strays[0]); !errors.Is(err, cloud.ErrUnavailable) || len(c.Ports()) != 3 {
			t.Errorf("a young port: got %v and %d ports", err, len(c.Ports()))
		}
		time.Sleep(11 * time.Minute)
		if err := leftovers.NewRemover(client).Apply(t.Context(), leftovers.Job{}, strays[0]); err != nil || len(c.Ports()) != 2 {
			t.Errorf("an old port: got %v and %d ports", err, len(c.Ports()))
		}
	})
}

func TestStrayPorts_OfOVN(t *testing.T) {
	const gone = "5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2"
	c := simulator.New(simulator.Options{})
	net := c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}})
	serving := c.AddLoadBalancer(simulator.Attributes{"provider": "ovn", "vip_subnet_id": net.SubnetIDs[0]}).ID
	add := func(name, balancerID string) string {
		return c.AddPort(simulator.PortSpec{Name: name, NetworkID: net.ID, DeviceOwner: "ovn-lb:vip", DeviceID: "lb-" + balancerID})
	}
	want := []string{add("ovn-lb-vip-"+gone, gone), add("ovn-lb-vip-additional-1-"+gone, gone)}
	add("ovn-lb-vip-additional-1-"+serving, serving)
	add("reserved-by-a-user", gone)
	var got []string
	for _, stray := range readStrayPorts(t, connect(t, c)) {
		got = append(got, stray.PortID)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the ports %v, want %v", got, want)
	}
}

// addBalancers adds load balancers, and returns the jobs that delete them.
func addBalancers(c *simulator.Cloud, n int) []leftovers.Job {
	net := c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/22"}})
	var jobs []leftovers.Job
	for range n {
		b := c.AddLoadBalancer(simulator.Attributes{"vip_subnet_id": net.SubnetIDs[0]})
		jobs = append(jobs, leftovers.Job{BalancerID: b.ID, Steps: []step.Step{plan.DeleteLoadBalancer{ID: b.ID, Cascade: true}}})
	}
	return jobs
}

func countCalls(c *simulator.Cloud, method string) int {
	return len(slices.DeleteFunc(c.Calls(), func(call simulator.Call) bool { return call.Method != method }))
}

func TestDeletions_ShareOnePoller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulator.New(simulator.Options{})
		c.SetLoadBalancerPace(simulator.LoadBalancerPace{Delete: time.Minute})
		jobs, remover := addBalancers(c, 8), leftovers.NewRemover(connect(t, c))
		var all sync.WaitGroup
		for _, job := range jobs {
			all.Go(func() {
				if err := remover.Apply(t.Context(), job, job.Steps[0]); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if left, reads := len(c.LoadBalancers()), countCalls(c, http.MethodGet); left != 0 || reads > 30 {
			t.Errorf("got %d load balancers after %d reads, want none after 30 at most", left, reads)
		}
	})
}

func TestApply_DeleteEndsInError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulator.New(simulator.Options{})
		job := addBalancers(c, 1)[0]
		c.FailLoadBalancerChange(job.BalancerID)
		err := leftovers.NewRemover(connect(t, c)).Apply(t.Context(), job, job.Steps[0])
		if deletes := countCalls(c, http.MethodDelete); err == nil || !strings.Contains(err.Error(), "went to ERROR") || deletes != 1 {
			t.Errorf("got %v after %d deletes, want ERROR after one", err, deletes)
		}
	})
}

func TestApply_PortAlreadyGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulator.New(simulator.Options{})
		net := c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}})
		port := c.Port(c.AddPort(simulator.PortSpec{NetworkID: net.ID}))
		client := connect(t, c)
		group, err := client.CreateSecurityGroup(t.Context(), "ours", "", false)
		if err == nil {
			err = client.SetPortGroups(t.Context(), port.ID, port.Revision, []string{group.ID})
		}
		if err == nil {
			_, err = client.Ports(t.Context(), 0) // fills the cache that Apply reads
		}
		if err != nil {
			t.Fatal(err)
		}
		c.DeletePort(port.ID)
		remove := plan.SetPortGroups{PortID: port.ID, Remove: []string{group.ID}}
		if err := leftovers.NewRemover(client).Apply(t.Context(), leftovers.Job{}, remove); err != nil {
			t.Errorf("got %v, want nothing to do", err)
		}
	})
}

func TestDeletions_FollowTheirChecksPromptly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulator.New(simulator.Options{})
		c.SetLoadBalancerPace(simulator.LoadBalancerPace{})
		c.SetQuota(c.ProjectID(), "port", -1)
		jobs, remover := addBalancers(c, 200), leftovers.NewRemover(connect(t, c))
		c.SetLatency(simulator.LatencyProfile{Read: 50 * time.Millisecond})
		var all sync.WaitGroup
		for _, job := range jobs {
			all.Go(func() {
				if err := remover.Apply(t.Context(), job, job.Steps[0]); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		checked, longest := map[string]time.Time{}, time.Duration(0)
		for _, call := range c.Calls() {
			if call.Method == http.MethodDelete {
				longest = max(longest, call.At.Sub(checked[call.Path]))
			}
			checked[call.Path] = call.At
		}
		if longest > 3*time.Second {
			t.Errorf("a deletion came %s after its check", longest)
		}
	})
}
