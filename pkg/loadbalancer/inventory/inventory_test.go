package inventory_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

const tag = "underlay_cluster_blue"

type attributes = simulator.Attributes

type fixture struct {
	*inventory.Inventory

	t      *testing.T
	cloud  *cloudtest.Cloud
	client *openstack.Client
}

func withFixture(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		w := &fixture{t: t, cloud: cloudtest.New(simulator.Options{})}
		w.cloud.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond, Write: 50 * time.Millisecond})
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 20 * time.Second, Update: 2 * time.Second, Delete: 5 * time.Second})
		w.client = cloudtest.Client(t, w.cloud, openstack.New, openstack.Options{})
		w.Inventory = inventory.New(w.client)
		test(t, w)
	})
}

// must returns the value of a call that is not under test.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// add makes an ACTIVE load balancer of the cluster with a listener, a pool, a member and a monitor.
func (f *fixture) add() simulator.LoadBalancerState {
	return f.cloud.AddLoadBalancer(attributes{"vip_subnet_id": f.cloud.Nodes.SubnetIDs[0], "tags": []string{tag}, "listeners": []attributes{{
		"protocol": "TCP", "protocol_port": 80, "default_pool": attributes{
			"name": "pool", "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "members": []attributes{{"address": "10.0.9.1", "protocol_port": 30080}},
			"healthmonitor": attributes{"type": "TCP", "delay": 5, "timeout": 3, "max_retries": 1},
		},
	}}})
}

// find returns a load balancer without its parts from a new list, or nil.
func (f *fixture) find(id, named string) *tree.Balancer {
	for _, b := range must(f.Balancers(f.t.Context(), time.Now(), tag, named)) {
		if b.ID == id {
			return b
		}
	}
	return nil
}

func (f *fixture) read(id string) *tree.Balancer {
	return must(f.WithParts(f.t.Context(), f.find(id, id)))
}

func (f *fixture) weight(id string) int { return *f.read(id).Listeners[0].Pool.Members[0].Weight }

func TestWithParts_NoCallAtRest(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		lb := w.add()
		w.read(lb.ID)
		w.cloud.ResetCalls()
		time.Sleep(10 * time.Minute)
		if b := w.read(lb.ID); b.Listeners[0].Pool.Monitor == nil || w.cloud.Count("*") != 1 {
			t.Errorf("got %+v with %d calls, want all parts and only the list", b, w.cloud.Count("*"))
		}
		w.cloud.EditLoadBalancer(lb.Listeners[0].ID, attributes{"name": "new"})
		if b := w.read(lb.ID); b.Listeners[0].Name != "new" || w.cloud.Count("*/members") > 0 {
			t.Errorf("got %+v, want the new name without a read of members", b.Listeners[0])
		}
		if w.Wrote(lb.ID, lb.Pools[0].ID); w.weight(lb.ID) != 1 || w.cloud.Count("*/members") != 1 {
			t.Error("the members were not read after a write of ours")
		}
	})
}

func TestWithParts_MembersOfANewAmphora(t *testing.T) {
	for name, c := range map[string]struct {
		provider, method string
		weight, reads    int
	}{
		"as created":   {"amphora", "ROUND_ROBIN", 1, 0},
		"changed":      {"amphora", "ROUND_ROBIN", 7, 1},
		"provider ovn": {"ovn", "SOURCE_IP_PORT", 1, 1},
	} {
		withFixture(t, func(t *testing.T, w *fixture) {
			pool := &tree.Pool{Name: "pool", Protocol: tree.TCP, Settings: tree.PoolSettings{Method: &c.method}, Members: []tree.Member{{Target: tree.Target{Address: "10.0.9.1", Port: 30080}}}}
			b := must(w.client.CreateLoadBalancer(t.Context(), tree.Balancer{
				Provider: c.provider, VIP: tree.VIP{SubnetID: w.cloud.Nodes.SubnetIDs[0]}, Listeners: []tree.Listener{{Protocol: tree.TCP, Port: 80, Pool: pool}},
			}))
			w.Created(b)
			must(w.Await(t.Context(), b.ID, inventory.Create))
			if time.Sleep(time.Second); c.weight != 1 {
				w.cloud.EditLoadBalancer(b.Listeners[0].Pool.Members[0].ID, attributes{"weight": c.weight})
			}
			if got, reads := w.weight(b.ID), w.cloud.Count("*/members"); got != c.weight || reads != c.reads {
				t.Errorf("%s: got the weight %d with %d reads of members, want %d with %d", name, got, reads, c.weight, c.reads)
			}
		})
	}
}

// updated_at has whole seconds, so two writes may have the same.
func TestWithParts_ChangesInOneSecond(t *testing.T) {
	for name, during := range map[string]func(*fixture, string) func(){
		"around a list": func(w *fixture, id string) func() { return func() { w.find(id, "") } },
		"around a read of parts": func(w *fixture, id string) func() {
			w.Wrote(id, "")
			b := w.find(id, "")
			return func() { must(w.WithParts(w.t.Context(), b)) }
		},
	} {
		withFixture(t, func(t *testing.T, w *fixture) {
			lb := w.add()
			w.read(lb.ID)
			look := during(w, lb.ID)
			time.Sleep(time.Until(time.Now().Add(time.Minute).Truncate(time.Second)))
			w.cloud.EditLoadBalancer(lb.Pools[0].Members[0].ID, attributes{"weight": 2})
			look()
			w.cloud.EditLoadBalancer(lb.Pools[0].Members[0].ID, attributes{"weight": 3})
			if got := w.weight(lb.ID); got != 3 {
				t.Errorf("%s: got the weight %d, want the last", name, got)
			}
		})
	}
}

func TestWithParts_UnsettledAreReadAgain(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		lb := w.add()
		for _, status := range []string{"ERROR", "PENDING_CREATE"} {
			w.cloud.SetLoadBalancerStatus(lb.Pools[0].Members[0].ID, status)
			w.Wrote(lb.ID, lb.Pools[0].ID)
			got := w.read(lb.ID).Unsettled()
			w.cloud.SetLoadBalancerStatus(lb.Pools[0].Members[0].ID, "ACTIVE")
			if after := w.read(lb.ID).Unsettled(); len(got) != 1 || len(after) > 0 {
				t.Errorf("%s: got %v, then %v", status, got, after)
			}
		}
	})
}

func TestWithParts_CallersShareLists(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		for range 20 {
			w.add()
		}
		var readers sync.WaitGroup
		for _, b := range must(w.Balancers(t.Context(), time.Now(), tag, "")) {
			readers.Go(func() {
				if got := must(w.WithParts(t.Context(), b)).Listeners; len(got) != 1 || got[0].BalancerID != b.ID || got[0].Pool.Monitor == nil {
					t.Errorf("got %+v, want its own parts", got)
				}
			})
		}
		readers.Wait()
		if n := w.cloud.Count("*/listeners") + w.cloud.Count("*/pools") + w.cloud.Count("*/healthmonitors*"); n != 3 {
			t.Errorf("got %d calls, want one list of each kind", n)
		}
	})
}

// Load balancers change one after the other for ten seconds, as when many are created.
func TestWithParts_LongListsAreRare(t *testing.T) {
	const balancers, pause = 400, 4 * time.Second
	for priority, longest := range map[cloud.Priority]time.Duration{cloud.Normal: pause + 2*time.Second, cloud.Urgent: 1200 * time.Millisecond} {
		withFixture(t, func(t *testing.T, w *fixture) {
			for range balancers {
				w.cloud.AddLoadBalancer(attributes{"vip_subnet_id": w.cloud.Nodes.SubnetIDs[0], "tags": []string{tag}})
			}
			ctx := cloud.WithPriority(t.Context(), priority, nil)
			var readers sync.WaitGroup
			for _, b := range must(w.Balancers(ctx, time.Now(), tag, ""))[:50] {
				w.Wrote(b.ID, "")
				readers.Go(func() {
					began := time.Now()
					if must(w.WithParts(ctx, b)); time.Since(began) > longest {
						t.Errorf("priority %d: waited %v, want at most %v", priority, time.Since(began), longest)
					}
				})
				time.Sleep(200 * time.Millisecond)
			}
			readers.Wait()
			lists := slices.DeleteFunc(w.cloud.Calls(), func(c simulator.Call) bool {
				return !strings.HasSuffix(c.Path, "/listeners") || c.Query.Has("loadbalancer_id")
			})
			if priority == cloud.Normal && len(lists) > 4 {
				t.Errorf("got %d lists of all listeners, want at most 4", len(lists))
			}
		})
	}
}

func TestBalancers_CrowdedProject(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		cloudtest.Crowd{Balancers: 200}.Add(w.cloud.Cloud)
		shared, ours := w.cloud.LoadBalancers()[0].ID, w.add().ID
		w.read(shared)
		w.cloud.EditLoadBalancer(shared, attributes{"name": "new"})
		w.cloud.DeleteLoadBalancer(ours)
		late := w.create("late")
		w.cloud.ResetCalls()
		if b := w.find(shared, ""); b.Name != "new" || w.find(ours, "") != nil {
			t.Error("a change of one in use, or the deletion of ours, is not seen")
		}
		for _, call := range w.cloud.Calls() {
			if call.Query.Get("tags") != tag && call.Query.Get("id") != shared && !strings.HasSuffix(call.Path, shared) {
				t.Errorf("got %s?%s, want only reads by tag or id", call.Path, call.Query.Encode())
			}
		}
		if time.Sleep(11 * time.Minute); w.find(late, "") == nil {
			t.Error("the whole project is not listed again")
		}
		if later := w.create("later"); w.find(later, later) == nil {
			t.Error("a named one is not found at once")
		}
	})
}

func TestBalancers_OtherProject(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		lb := w.add()
		as := func(role string) *inventory.Inventory {
			w.cloud.AddUser(simulator.UserSpec{Name: role, Password: "simulated", ProjectName: "other", Roles: []string{role}})
			return inventory.New(cloudtest.Client(t, w.cloud, openstack.New, openstack.Options{}, "username="+role, "password=simulated", "tenant-id=", "tenant-name=other"))
		}
		if _, err := as("member").Balancers(t.Context(), time.Now(), tag, lb.ID); !errors.Is(err, inventory.ErrUnreadable) {
			t.Errorf("without the right: got %v", err)
		}
		w.Inventory = as("admin")
		w.read(lb.ID)
		time.Sleep(time.Minute)
		w.cloud.EditLoadBalancer(lb.Pools[0].Members[0].ID, attributes{"weight": 2})
		if got := w.weight(lb.ID); got != 2 {
			t.Errorf("got the weight %d, want 2", got)
		}
		if w.cloud.DeleteLoadBalancer(lb.ID); w.find(lb.ID, lb.ID) != nil {
			t.Error("it is found after its deletion")
		}
	})
}

func TestList_HasOurWrites(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		began := time.Now()
		ids := func() (ids []string) {
			for _, f := range must(w.FloatingIPs.Since(t.Context(), began)) {
				ids = append(ids, f.ID)
			}
			return ids
		}
		id := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).ID
		ids()
		w.FloatingIPs.Put(tree.FloatingIP{ID: "new"})
		w.FloatingIPs.Put(tree.FloatingIP{ID: "new"})
		if w.FloatingIPs.Remove(id); !slices.Equal(ids(), []string{"new"}) {
			t.Errorf("got %q, want the list as written", ids())
		}
		if w.FloatingIPs.Invalidate(); !slices.Equal(ids(), []string{id}) {
			t.Errorf("got %q, want the list of the cloud", ids())
		}
	})
}

func TestFacts(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.cloud.AddNetwork(simulator.NetworkSpec{Name: "unrouted", Subnets: []string{"198.51.100.0/24"}, External: true})
		intent := must(spec.Read(spec.Input{
			Config: config.LoadBalancer{LBProvider: "amphora", LBMethod: "ROUND_ROBIN", SubnetID: w.cloud.Nodes.SubnetIDs[0]},
			Service: &v1.Service{Spec: v1.ServiceSpec{
				Type: v1.ServiceTypeLoadBalancer, IPFamilies: []v1.IPFamily{v1.IPv4Protocol}, Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: 80, NodePort: 30080}},
			}},
		}))
		var nodes []*v1.Node
		facts := func() spec.Facts {
			return must(w.Facts(t.Context(), &intent, spec.Needs{ExternalNetworks: true, Subnets: true, Ports: true}, nodes, nil))
		}
		if got := facts().Gateways.NetworkIDs; !slices.Equal(got, []string{w.cloud.External.ID}) {
			t.Errorf("got the gateways %q, want the router's", got)
		}
		w.cloud.ResetCalls()
		time.Sleep(time.Minute)
		if facts(); w.cloud.Count("*") > 0 {
			t.Errorf("got %d calls for what is known", w.cloud.Count("*"))
		}

		server := w.cloud.Boot("node")
		nodes = []*v1.Node{{Status: v1.NodeStatus{Addresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: server.Addresses[0]}}}}}
		facts()
		if got := must(w.Ports(t.Context(), inventory.AnyAge, server.PortIDs, nil)); len(got) != 1 {
			t.Errorf("got %v, want the port of the new node", got)
		}

		w.Unreachable(w.cloud.Nodes.SubnetIDs[0], "network")
		refused := facts().Gateways.Refused
		if time.Sleep(61 * time.Minute); len(refused) != 1 || len(facts().Gateways.Refused) > 0 {
			t.Errorf("got the refusals %q, want one for an hour", refused)
		}
	})
}

func TestAwaitCreate(t *testing.T) {
	for port, waits := range map[string]bool{"octavia-lb-1": true, "ovn-lb-vip-1": true, "octavia-lb-vrrp-1": false, "ovn-lb-vip-additional-1": false} {
		withFixture(t, func(t *testing.T, w *fixture) {
			w.add()
			w.cloud.AddPort(simulator.PortSpec{Name: port, DeviceOwner: "Octavia", NetworkID: w.cloud.Nodes.ID})
			deadline := time.Now().Add(time.Minute)
			if err := w.AwaitCreate(t.Context(), "web", deadline); err != nil || time.Now().Before(deadline) == waits {
				t.Errorf("%s: got %v at %s before the deadline", port, err, time.Until(deadline))
			}
		})
	}
}

func TestFacts_FiltersOutlastADenial(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.cloud.Boot("node")
		must(w.client.CreateSecurityGroup(t.Context(), "nodes", "", false))
		intent := must(spec.Read(spec.Input{
			Config: config.LoadBalancer{LBProvider: "ovn", LBMethod: "SOURCE_IP_PORT", SubnetID: w.cloud.Nodes.SubnetIDs[0], ManageSecurityGroups: true},
			Service: &v1.Service{Spec: v1.ServiceSpec{
				Type: v1.ServiceTypeLoadBalancer, LoadBalancerSourceRanges: []string{"192.0.2.0/24"},
				Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: 80, NodePort: 30080}},
			}},
		}))
		filters := func() *neutron.Filters { return must(w.Facts(t.Context(), &intent, spec.Needs{}, nil, nil)).Filters }
		if first := filters(); first == nil || filters() != first {
			t.Fatal("want one set of filters for all Services")
		}

		const list = "GET /v2.0/security-groups"
		w.cloud.AddFault(simulator.Fault{Match: list, Kind: simulator.FailBefore, Status: 403})
		w.cloud.ResetCalls()
		for range 3 {
			time.Sleep(time.Minute)
			if filters() == nil {
				t.Error("the last list of groups was dropped")
			}
		}
		if got := w.cloud.Count(list); got != 1 {
			t.Errorf("got %d denied lists, want 1", got)
		}
	})
}

func TestWithParts_ReadOnceWhilePending(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		lb := w.add()
		for i, status := range []string{"PENDING_UPDATE", "ACTIVE"} {
			w.cloud.SetLoadBalancerStatus(lb.ID, status)
			for range 3 {
				time.Sleep(time.Minute)
				w.read(lb.ID)
			}
			if got := w.cloud.Count("*/listeners"); got != i+1 {
				t.Errorf("%s: got %d reads of the listeners, want %d", status, got, i+1)
			}
		}
	})
}
