//go:build linux

// Package packets is what tests need to send packets through a real OpenStack with a data plane.
// Servers are network namespaces, and pods are addresses in them; all that is between them is
// the cloud's.
package packets

import (
	"cmp"
	"context"
	"net/netip"
	"os"
	"testing"
	"time"

	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/hosts"
	"underlay/test/internal/project"
	"underlay/test/internal/tenant"
	"underlay/test/internal/testcluster"
)

// NodesCIDR is the network of the nodes, and PodsCIDR that of all pods.
var (
	NodesCIDR = netip.MustParsePrefix("192.168.11.0/24")
	PodsCIDR  = netip.MustParsePrefix("10.244.0.0/16")
)

// The external network, and the computer on it that all routers take for their gateway.
var (
	ExternalCIDR   = netip.MustParsePrefix("203.0.113.0/24")
	OutsideAddress = netip.MustParseAddr("203.0.113.1")
)

// Cloud is a tenant's network, router and servers on an OpenStack that moves packets.
type Cloud struct {
	*tenant.Client
	Account  tenant.Account
	Net      tenant.Network
	External string // the external network
	Group    string // the security group of the servers
	Conf     string // what cloud.conf has at its end
	// Addresses are those that servers get, by their names; Neutron chooses the others.
	Addresses map[string]string
	// NodeGrace is how long the nodes of NewWorld can be silent before they are NotReady. The default is two minutes.
	NodeGrace time.Duration
	// Hosts is nil but on a cloud with Neutron's own agents.
	Hosts *hosts.Hosts
}

// OpenCloud makes the network. Nothing of it is left after the test. The kind of the router counts
// on a cloud with Neutron's own agents only.
func OpenCloud(t *testing.T, kind hosts.Kind) *Cloud {
	t.Helper()
	name, release, err := project.Take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	c := &Cloud{Addresses: map[string]string{}, Account: tenant.Account{
		AuthURL: os.Getenv("UNDERLAY_OPENSTACK"), Region: os.Getenv("OS_REGION_NAME"),
		Username: os.Getenv("OS_USERNAME"), Password: os.Getenv("OS_PASSWORD"), Project: name,
	}}
	if c.Client, err = tenant.Login(t.Context(), c.Account); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.clean(t) })
	if place := hosts.FromEnvironment(); place.Dir != "" {
		if c.Hosts, err = hosts.Open(t.Context(), place, c.Account); err != nil {
			t.Fatal(err)
		}
		if c.Net.RouterID, err = c.Hosts.MakeRouter(t.Context(), "kubernetes", kind); err != nil {
			t.Fatal(err)
		}
	}
	if c.Net, err = c.MakeNetworkOn(t.Context(), "kubernetes", NodesCIDR, c.Net.RouterID); err != nil {
		t.Fatal(err)
	}
	if c.External, err = c.OpenDoor(t.Context(), c.Net); err != nil {
		t.Fatal(err)
	}
	// As docs/how-to/route-pod-traffic.md says it: its own members, and the pods by their range.
	if c.Group, err = c.MakeGroup(t.Context(), "kubernetes-nodes", PodsCIDR.String()); err != nil {
		t.Fatal(err)
	}
	return c
}

// top of the source tree, from the suites below test/openstack.
const top = "../../.."

// NewWorld is a cluster on the tenant's network, with programs that are built for it.
func (c *Cloud) NewWorld(t *testing.T, pods ...netip.Prefix) *testcluster.World {
	t.Helper()
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr))
	if err != nil {
		t.Fatal(err)
	}
	controller, err := sandbox.BuildController(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return testcluster.New(t, top, sandbox.Options{
		Binaries: binaries, Controller: controller, OpenStack: c, ClusterCIDRs: pods,
		NodeGrace: cmp.Or(c.NodeGrace, 2*time.Minute), Heartbeat: 20 * time.Second,
	})
}

// clean removes what a test has made, as far as it came.
func (c *Cloud) clean(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	check := func(err error) {
		if err != nil {
			t.Errorf("clean up: %v", err)
		}
	}
	if c.Net.RouterID != "" {
		floating, err := c.FloatingIPs(ctx, c.Net.RouterID)
		check(err)
		for _, ip := range floating {
			check(c.DeleteFloatingIP(ctx, ip.ID))
		}
	}
	if c.Net.ID != "" {
		if c.Has(tenant.Balancing) {
			check(c.RemoveBalancers(ctx, c.Net.ID))
		}
		ports, err := c.Ports(ctx, c.Net.ID)
		check(err)
		for _, port := range ports {
			if port.DeviceID != "" && port.DeviceID != c.Net.RouterID {
				if err := c.DeleteServer(ctx, port.DeviceID); !tenant.IsNotFound(err) {
					check(err)
				}
			}
		}
		check(c.RemoveNetwork(ctx, c.Net))
	}
	if c.Group != "" {
		check(c.DeleteGroup(ctx, c.Group))
	}
}

// CloudConf implements cluster.OpenStack, as the methods below do.
func (c *Cloud) CloudConf() string { return c.Account.CloudConf(c.Net.RouterID) + c.Conf }

// Boot makes a server in the nodes' security group.
func (c *Cloud) Boot(ctx context.Context, name string) (sandbox.Machine, error) {
	server, err := c.BootAt(ctx, name, c.Net.ID, c.Addresses[name])
	if err != nil {
		return sandbox.Machine{}, err
	}
	return sandbox.Machine{ServerID: server.ID, PortID: server.Port.ID}, c.SetGroups(ctx, server.Port.ID, c.Group)
}

// Delete removes a server, with its namespace.
func (c *Cloud) Delete(ctx context.Context, machine sandbox.Machine) error {
	return c.DeleteServer(ctx, machine.ServerID)
}

// Observe reads ports and routes.
func (c *Cloud) Observe(ctx context.Context) (sandbox.CloudState, error) {
	seen := sandbox.CloudState{Ports: map[string]sandbox.Port{}}
	ports, err := c.Ports(ctx, c.Net.ID)
	if err != nil {
		return seen, err
	}
	for _, port := range ports {
		var p sandbox.Port
		for _, ip := range port.FixedIPs {
			p.Addresses = append(p.Addresses, ip.Address)
		}
		for _, pair := range port.Pairs {
			p.Pairs = append(p.Pairs, pair.Address)
		}
		seen.Ports[port.ID] = p
	}
	routes, err := c.Routes(ctx, c.Net.RouterID)
	for _, route := range routes {
		seen.Routes = append(seen.Routes, sandbox.Route{Destination: route.Destination, NextHop: route.NextHop})
	}
	return seen, err
}

// AddRoute adds one by hand.
func (c *Cloud) AddRoute(ctx context.Context, destination, nexthop string) error {
	return c.AddRoutes(ctx, c.Net.RouterID, tenant.Route{Destination: destination, NextHop: nexthop})
}
