package ovn_test

import (
	"context"
	"net/netip"
	"os"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	"underlay/test/internal/project"
	"underlay/test/internal/tenant"
)

// nodesCIDR is the network of the nodes, and podsCIDR that of all pods.
var (
	nodesCIDR = netip.MustParsePrefix("192.168.11.0/24")
	podsCIDR  = netip.MustParsePrefix("10.244.0.0/16")
)

// cloud is a tenant's network, router and servers on an OpenStack that moves packets.
type cloud struct {
	*tenant.Client
	account  tenant.Account
	net      tenant.Network
	external string // the external network
	group    string // the security group of the servers
	conf     string // what cloud.conf has at its end
}

// openCloud makes the network. Nothing of it is left after the test. false: there is
// no such OpenStack.
func openCloud(t *testing.T) (*cloud, bool) {
	t.Helper()
	if os.Getenv(namespaces) == "" || skip.Meant("ovn") {
		skip.Note(t, "ovn", "packets over OVN; `make test-ovn` starts an OpenStack for them")
		return nil, false
	}
	name, release, err := project.Take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	c := &cloud{account: tenant.Account{
		AuthURL: os.Getenv("UNDERLAY_OPENSTACK"), Region: os.Getenv("OS_REGION_NAME"),
		Username: os.Getenv("OS_USERNAME"), Password: os.Getenv("OS_PASSWORD"), Project: name,
	}}
	if c.Client, err = tenant.Login(t.Context(), c.account); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.clean(t) })
	if c.net, err = c.MakeNetwork(t.Context(), "kubernetes", nodesCIDR); err != nil {
		t.Fatal(err)
	}
	if c.external, err = c.OpenDoor(t.Context(), c.net); err != nil {
		t.Fatal(err)
	}
	// As docs/how-to/deploy.md says it: its own members, and the pods by their range.
	if c.group, err = c.MakeGroup(t.Context(), "kubernetes-nodes", podsCIDR.String()); err != nil {
		t.Fatal(err)
	}
	return c, true
}

// clean removes what a test has made, as far as it came.
func (c *cloud) clean(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	check := func(err error) {
		if err != nil {
			t.Errorf("clean up: %v", err)
		}
	}
	if c.net.RouterID != "" {
		floating, err := c.FloatingIPs(ctx, c.net.RouterID)
		check(err)
		for _, ip := range floating {
			check(c.DeleteFloatingIP(ctx, ip.ID))
		}
	}
	if c.net.ID != "" {
		if c.Has(tenant.Balancing) {
			check(c.RemoveBalancers(ctx, c.net.ID))
		}
		ports, err := c.Ports(ctx, c.net.ID)
		check(err)
		for _, port := range ports {
			if port.DeviceID != "" && port.DeviceID != c.net.RouterID {
				if err := c.DeleteServer(ctx, port.DeviceID); !tenant.IsNotFound(err) {
					check(err)
				}
			}
		}
		check(c.RemoveNetwork(ctx, c.net))
	}
	if c.group != "" {
		check(c.DeleteGroup(ctx, c.group))
	}
}

// CloudConf implements cluster.OpenStack, as the methods below do.
func (c *cloud) CloudConf() string { return c.account.CloudConf(c.net.RouterID) + c.conf }

// Boot makes a server in the nodes' security group.
func (c *cloud) Boot(ctx context.Context, name string) (sandbox.Machine, error) {
	server, err := c.Client.Boot(ctx, name, c.net.ID)
	if err != nil {
		return sandbox.Machine{}, err
	}
	return sandbox.Machine{ServerID: server.ID, PortID: server.Port.ID}, c.SetGroups(ctx, server.Port.ID, c.group)
}

// Delete removes a server, with its namespace.
func (c *cloud) Delete(ctx context.Context, machine sandbox.Machine) error {
	return c.DeleteServer(ctx, machine.ServerID)
}

// Observe reads ports and routes.
func (c *cloud) Observe(ctx context.Context) (sandbox.CloudState, error) {
	seen := sandbox.CloudState{Ports: map[string]sandbox.Port{}}
	ports, err := c.Ports(ctx, c.net.ID)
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
	routes, err := c.Routes(ctx, c.net.RouterID)
	for _, route := range routes {
		seen.Routes = append(seen.Routes, sandbox.Route{Destination: route.Destination, NextHop: route.NextHop})
	}
	return seen, err
}

// AddRoute adds one by hand.
func (c *cloud) AddRoute(ctx context.Context, destination, nexthop string) error {
	return c.AddRoutes(ctx, c.net.RouterID, tenant.Route{Destination: destination, NextHop: nexthop})
}
