package openstack_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"underlay/internal/neutron"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// scopedCloud is a project with 700 ports of others, and a client whose scope is one server.
type scopedCloud struct {
	*cloudtest.Cloud
	t      *testing.T
	client *openstack.Client
	node   simulator.Server
	scope  neutron.Scope
	// edit changes the query of each list of ports on its way.
	edit func(url.Values)
}

func (c *scopedCloud) RoundTrip(r *http.Request) (*http.Response, error) {
	if c.edit != nil && r.Method == http.MethodGet {
		query := r.URL.Query()
		c.edit(query)
		r = r.Clone(r.Context())
		r.URL.RawQuery = query.Encode()
	}
	return c.Transport().RoundTrip(r)
}

func runScoped(t *testing.T, test func(w *scopedCloud)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &scopedCloud{Cloud: cloudtest.New(simulator.Options{}), t: t}
		cloudtest.Crowd{Ports: 700}.Add(w.Cloud.Cloud)
		w.node = w.Boot("node")
		w.scope.Servers = []string{w.node.ID}
		w.client = cloudtest.Client(t, w, openstack.New, openstack.Options{MaxAttempts: 1, Transport: w})
		w.client.SetPortScope(func() neutron.Scope { return w.scope })
		w.ports(0)
		test(w)
	})
}

func (c *scopedCloud) ports(maxAge time.Duration) []neutron.Port {
	c.t.Helper()
	ports, err := c.client.Ports(c.t.Context(), maxAge)
	if err != nil {
		c.t.Fatal(err)
	}
	return ports
}

// want checks that a caller at rest gets the node's port and these, each as the list of the whole project has it.
func (c *scopedCloud) want(ids ...string) {
	c.t.Helper()
	time.Sleep(time.Minute)
	got := c.ports(50 * time.Second)
	ids = append(ids, c.node.PortIDs...)
	want := slices.DeleteFunc(slices.Clone(c.ports(0)), func(p neutron.Port) bool { return !slices.Contains(ids, p.ID) })
	byID := func(ports []neutron.Port) map[string]neutron.Port {
		all := map[string]neutron.Port{}
		for _, port := range ports {
			all[port.ID] = port
		}
		return all
	}
	if diff := cmp.Diff(byID(want), byID(got)); diff != "" || len(got) != len(ids) {
		c.t.Errorf("got %d ports, want %d (-want +got):\n%.2000s", len(got), len(ids), diff)
	}
}

func (c *scopedCloud) addPort(addresses ...string) string {
	return c.AddPort(simulator.PortSpec{NetworkID: c.Nodes.ID, FixedIPs: addresses})
}

func TestClusterPorts_FollowTheCloud(t *testing.T) {
	runScoped(t, func(w *scopedCloud) {
		w.want()
		hop, users := w.addPort("10.0.9.9"), w.addPort()
		w.scope.Addresses, w.scope.Ports = []string{"10.0.9.9"}, []string{users}
		w.want(hop, users)

		w.DeletePort(users)
		w.DeletePort(hop)
		again := w.addPort("10.0.9.9")
		w.SetAddressPairs(w.node.PortIDs[0], simulator.AddressPairState{IPAddress: "10.244.0.0/24"})
		w.want(again)

		w.DeleteServer(w.node.ID)
		w.node.PortIDs = nil
		w.want(again)
	})
}

func TestClusterPorts_WiderScopeIsReadAtOnce(t *testing.T) {
	runScoped(t, func(w *scopedCloud) {
		users := w.addPort()
		before := len(w.ports(time.Hour))
		w.scope.Ports = []string{users}
		if got := len(w.ports(time.Hour)); before != 1 || got != 2 {
			w.t.Errorf("got %d ports and then %d, want 1 and 2", before, got)
		}
	})
}

func TestClusterPorts_Subnet(t *testing.T) {
	runScoped(t, func(w *scopedCloud) {
		other := w.AddNetwork(simulator.NetworkSpec{Name: "pods", Subnets: []string{"10.244.0.0/16"}})
		w.scope.Subnets = other.SubnetIDs
		w.want(w.AddPort(simulator.PortSpec{NetworkID: other.ID}))
	})
}

// The server on the subport's network tells that network's name.
func TestClusterPorts_Subports(t *testing.T) {
	runScoped(t, func(w *scopedCloud) {
		vlan := w.AddNetwork(simulator.NetworkSpec{Name: "vlan", Subnets: []string{"10.9.0.0/24"}})
		neighbour := w.AddServer(simulator.ServerSpec{Name: "neighbour", Networks: []simulator.NIC{{NetworkID: vlan.ID}}})
		subports := []string{w.addPort(), w.AddPort(simulator.PortSpec{NetworkID: vlan.ID})}
		w.AddTrunk("trunk", w.node.PortIDs[0], subports...)
		w.want(append(subports, neighbour.PortIDs...)...)
	})
}

func TestClusterPorts_CarriersOfManagedGroups(t *testing.T) {
	runScoped(t, func(w *scopedCloud) {
		ctx, former := w.t.Context(), w.Boot("former node").PortIDs[0]
		group, err := w.client.CreateSecurityGroup(ctx, "lb-sg-web", "", false)
		if err != nil {
			w.t.Fatal(err)
		}
		carry := func(port string, groups ...string) {
			if err := w.client.SetPortGroups(ctx, port, w.Port(port).Revision, groups); err != nil {
				w.t.Fatal(err)
			}
		}
		carry(former, group.ID)
		w.want() // as another cluster's group
		carry(w.node.PortIDs[0], group.ID)
		w.want(former)

		carry(w.node.PortIDs[0])
		if err := w.client.DeleteSecurityGroup(ctx, group.ID); err == nil {
			w.t.Fatal("a group in use was deleted")
		}
		w.want(former)
	})
}

func TestClusterPorts_VIPPorts(t *testing.T) {
	runScoped(t, func(w *scopedCloud) {
		ctx, vips := w.t.Context(), map[string]tree.Balancer{}
		for _, name := range []string{"named", "tagged", "other"} {
			w.AddLoadBalancer(simulator.Attributes{"name": name, "tags": []string{name}, "vip_subnet_id": w.Nodes.SubnetIDs[0]})
		}
		for _, query := range []cloudapi.BalancerQuery{{}, {Tag: "tagged"}, {StatusOnly: true}} {
			found, err := w.client.LoadBalancers(ctx, query)
			if err != nil {
				w.t.Fatal(err)
			}
			for _, b := range found {
				vips[b.Name] = b
			}
		}
		w.scope.Balancers = []string{vips["named"].ID}
		w.want(vips["named"].VIP.PortID, vips["tagged"].VIP.PortID)
	})
}

func TestClusterPorts_LongScopeHasShortURLs(t *testing.T) {
	runScoped(t, func(w *scopedCloud) {
		for i := range 150 {
			w.scope.Servers = append(w.scope.Servers, fmt.Sprintf("00000000-0000-4000-8000-%012d", i))
			w.scope.Addresses = append(w.scope.Addresses, fmt.Sprintf("2001:1db8:1111:2222:3333:4444:5555:%x", 0x1000+i))
		}
		w.edit = func(query url.Values) {
			if got := len(query.Encode()); got > 3900 {
				w.t.Errorf("got a query of %d bytes", got)
			}
		}
		w.want()
	})
}

func TestClusterPorts_UnusableFilter(t *testing.T) {
	for name, spoil := range map[string]func(w *scopedCloud){
		"ignored": func(w *scopedCloud) { w.edit = func(query url.Values) { query.Del("device_id") } },
		"refused": func(w *scopedCloud) {
			w.edit = func(query url.Values) {
				if query.Has("device_id") {
					query.Set("unknown", "1")
				}
			}
		},
		"URL too long": func(w *scopedCloud) {
			w.edit = func(query url.Values) { query["device_id"] = slices.Repeat(query["device_id"], 200) }
		},
		"no filter for groups": func(w *scopedCloud) {
			w.SetExtension("port-security-groups-filtering", false)
			group, _ := w.client.CreateSecurityGroup(w.t.Context(), "lb-sg-web", "", false)
			_ = w.client.SetPortGroups(w.t.Context(), w.node.PortIDs[0], w.Port(w.node.PortIDs[0]).Revision, []string{group.ID})
		},
	} {
		t.Run(name, func(t *testing.T) {
			runScoped(t, func(w *scopedCloud) {
				spoil(w)
				for range 2 {
					time.Sleep(time.Minute)
					w.ResetCalls()
					if got, want := len(w.ports(50*time.Second)), 702; got != want {
						w.t.Errorf("got %d ports, want all %d", got, want)
					}
				}
				if got := len(w.Calls()); got != 1 {
					w.t.Errorf("got %d calls, want one: the filter is not tried again", got)
				}
			})
		})
	}
}

func TestClusterPorts_OneListWhereMostAreOurs(t *testing.T) {
	runScoped(t, func(w *scopedCloud) {
		for _, port := range w.Ports()[:200] {
			w.scope.Ports = append(w.scope.Ports, port.ID)
		}
		w.ports(time.Minute)
		time.Sleep(2 * time.Minute)
		w.ResetCalls()
		if w.ports(time.Minute); len(w.Calls()) != 1 {
			w.t.Errorf("got %d calls, want one", len(w.Calls()))
		}
	})
}
