package openstack_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// What is nil stays; what is empty goes.
func TestOctavia_Updates(t *testing.T) {
	w := newBalancerCloud(t, simulator.Options{})
	ctx := t.Context()
	desired := w.wholeTree(w.secret())
	created, err := w.client.CreateLoadBalancer(ctx, desired)
	if err != nil {
		t.Fatal(err)
	}
	key := tree.Key{Transport: tree.TCP, Port: 443}
	listener := *created.Listener(key)
	empty := func() {
		do(t, w.client.UpdateLoadBalancer(ctx, created.ID, cloudapi.BalancerChange{}))
		do(t, w.client.UpdateListener(ctx, listener.ID, cloudapi.ListenerChange{}))
		do(t, w.client.UpdatePool(ctx, listener.Pool.ID, cloudapi.PoolChange{}))
		do(t, w.client.UpdateMonitor(ctx, listener.Pool.MonitorID, tree.Monitor{}))
	}
	empty()
	slices.SortFunc(desired.Listeners, func(a, b tree.Listener) int { return a.Key().Compare(b.Key()) })
	if diff := gocmp.Diff(desired, asDesired(w.readTree(t, created.ID), desired)); diff != "" {
		t.Errorf("nothing written (-want +got):\n%s", diff)
	}

	do(t, w.client.UpdateLoadBalancer(ctx, created.ID, cloudapi.BalancerChange{
		Name: new("n"), Description: new(""), Tags: []string{},
	}))
	do(t, w.client.UpdateListener(ctx, listener.ID, cloudapi.ListenerChange{
		Name: new("l"), Tags: []string{"z", "y"}, PoolID: new(""), Settings: tree.ListenerSettings{
			ConnectionLimit: new(-1), AllowedCIDRs: []string{}, InsertHeaders: map[string]string{}, SNIContainerRefs: []string{},
			TLSVersions: []string{}, TLSCiphers: new(""), ALPNProtocols: []string{}, HSTS: &tree.HSTS{},
		},
	}))
	do(t, w.client.UpdatePool(ctx, listener.Pool.ID, cloudapi.PoolChange{
		Name: new("p"), Tags: []string{}, Settings: tree.PoolSettings{Method: new("SOURCE_IP"), Persistence: &tree.Persistence{}},
	}))
	do(t, w.client.UpdateMonitor(ctx, listener.Pool.MonitorID, tree.Monitor{Type: "HTTP", Delay: new(9), URLPath: new("/z")}))
	do(t, w.client.SetMembers(ctx, listener.Pool.ID, []tree.Member{
		{Target: tree.Target{Address: "192.0.2.11", Port: 30080}, Name: "m", Weight: new(7), MonitorPort: new(0)},
	}))
	w.checkChanged(t, created.ID, listener)

	do(t, w.client.SetMembers(ctx, listener.Pool.ID, nil))
	if members, err := w.client.Members(ctx, listener.Pool.ID); err != nil || len(members) != 0 {
		t.Errorf("got %v, %v; want no members", members, err)
	}
}

// For providers that take no list.
func TestMembersOneByOne(t *testing.T) {
	w := newBalancerCloud(t, simulator.Options{})
	ctx := t.Context()
	created, err := w.client.CreateLoadBalancer(ctx, w.wholeTree(w.secret()))
	if err != nil {
		t.Fatal(err)
	}
	pool := created.Listener(tree.Key{Transport: tree.TCP, Port: 443}).Pool.ID
	do(t, w.client.SetMembers(ctx, pool, nil))
	for i, address := range []string{"192.0.2.11", "192.0.2.12"} {
		do(t, w.client.CreateMember(ctx, pool, tree.Member{Target: tree.Target{Address: address, Port: 30080}, Weight: new(i), MonitorPort: new(9)}))
	}
	members, err := w.client.Members(ctx, pool)
	if err != nil || len(members) != 2 || *members[1].Weight != 1 || *members[1].MonitorPort != 9 {
		t.Fatalf("got %+v, %v; want two members", members, err)
	}
	members[1].Weight, members[1].MonitorPort = new(3), new(0)
	do(t, w.client.UpdateMember(ctx, pool, members[1].ID, members[1]))
	do(t, w.client.DeleteMember(ctx, pool, members[0].ID))
	now, err := w.client.Members(ctx, pool)
	if err != nil || len(now) != 1 || now[0].ID != members[1].ID || *now[0].Weight != 3 || *now[0].MonitorPort != 0 {
		t.Errorf("got %+v, %v; want the second member with weight 3, watched at its own port", now, err)
	}
}

// checkChanged looks at what TestOctavia_Updates wrote.
func (c *testCloud) checkChanged(t *testing.T, id string, listener tree.Listener) {
	t.Helper()
	ctx := t.Context()
	found, err := c.client.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: id})
	if err != nil || len(found) != 1 {
		t.Fatal(found, err)
	}
	if b := found[0]; b.Name != "n" || b.Description != "" || len(b.Tags) != 0 || b.Tags == nil {
		t.Errorf("got %+v, want name n and nothing else", b)
	}
	listeners, err := c.client.Listeners(ctx, id)
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(listeners, func(l tree.Listener) bool { return l.ID == listener.ID })
	l := listeners[at]
	if l.Name != "l" || l.Pool != nil || !slices.Equal(l.Tags, []string{"y", "z"}) {
		t.Errorf("got %+v, want name l, sorted tags and no pool", l)
	}
	s := l.Settings
	if *s.ConnectionLimit != -1 || s.AllowedCIDRs == nil || len(s.AllowedCIDRs) != 0 || s.InsertHeaders == nil || len(s.InsertHeaders) != 0 ||
		len(s.SNIContainerRefs) != 0 || *s.HSTS != (tree.HSTS{}) || len(s.TLSVersions) != 2 || *s.TimeoutClientData != 1000 ||
		len(s.ALPNProtocols) != 3 {
		t.Errorf("got %+v, want what was cleared gone or the cloud's default, and the rest as it was", s)
	}
	pools, err := c.client.Pools(ctx, id)
	if err != nil {
		t.Fatal(err)
	}
	p := pools[slices.IndexFunc(pools, func(p tree.Pool) bool { return p.ID == listener.Pool.ID })]
	if p.Name != "p" || len(p.Tags) != 0 || *p.Settings.Method != "SOURCE_IP" || *p.Settings.Persistence != (tree.Persistence{}) {
		t.Errorf("got %+v, want no persistence and another method", p)
	}
	monitors, err := c.client.Monitors(ctx)
	if err != nil || len(monitors) != 1 || *monitors[0].Delay != 9 || *monitors[0].URLPath != "/z" || *monitors[0].Timeout != 3 ||
		monitors[0].PoolID != p.ID || monitors[0].Name != "monitor_0" {
		t.Errorf("got %+v, %v; want another delay and path only", monitors, err)
	}
	members, err := c.client.Members(ctx, p.ID)
	if err != nil || len(members) != 1 || members[0].Name != "m" || *members[0].Weight != 7 || *members[0].MonitorPort != 0 {
		t.Errorf("got %+v, %v; want one member, watched at its own port", members, err)
	}
}

func do(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}

// Octavia returns 500 when Neutron refuses the VIP; it has created nothing.
func TestAddressOfAnother(t *testing.T) {
	w := newBalancerCloud(t, simulator.Options{})
	wanted := tree.Balancer{Name: "one", VIP: tree.VIP{SubnetID: w.Nodes.SubnetIDs[0], Address: "192.0.2.50"}}
	if _, err := w.client.CreateLoadBalancer(t.Context(), wanted); err != nil {
		t.Fatal(err)
	}
	_, err := w.client.CreateLoadBalancer(t.Context(), wanted)
	if !errors.Is(err, cloud.ErrInvalid) || !strings.Contains(err.Error(), "in use") || len(w.LoadBalancers()) != 1 {
		t.Errorf("got %v, want cloud.ErrInvalid, the likely cause and no second load balancer", err)
	}
}
