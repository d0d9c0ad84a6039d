package openstack_test

import (
	"context"
	"slices"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

func TestOctavia_List(t *testing.T) {
	w := newBalancerCloud(t, simulator.Options{})
	ctx := t.Context()
	one := w.plain("one")
	one["tags"] = []string{"x", "both"}
	a := w.AddLoadBalancer(one)
	two := w.plain("two")
	two["tags"] = []string{"both"}
	b := w.AddLoadBalancer(two)
	other := w.plain("one")
	other["project_id"] = w.AddUser(simulator.UserSpec{Name: "bob", Password: "p", ProjectName: "bobs"}).ProjectID
	w.AddLoadBalancer(other)
	both := []string{a.ID, b.ID}
	slices.Sort(both)
	for _, test := range []struct {
		query cloudapi.BalancerQuery
		want  []string
	}{
		{cloudapi.BalancerQuery{}, both},
		{cloudapi.BalancerQuery{Name: "one"}, []string{a.ID}},
		{cloudapi.BalancerQuery{Tag: "both"}, both},
		{cloudapi.BalancerQuery{Tag: "x", Name: "two"}, nil},
		{cloudapi.BalancerQuery{ID: a.ID}, []string{a.ID}},
		{cloudapi.BalancerQuery{ID: a.ID, Name: "two"}, nil},
		{cloudapi.BalancerQuery{ID: a.ID, Tag: "x", StatusOnly: true}, []string{a.ID}},
		{cloudapi.BalancerQuery{ID: b.ID, Tag: "x"}, nil},
		{cloudapi.BalancerQuery{ID: missing}, nil},
		{cloudapi.BalancerQuery{ID: missing, StatusOnly: true}, nil},
		{cloudapi.BalancerQuery{Name: "one", StatusOnly: true}, []string{a.ID}},
	} {
		found, err := w.client.LoadBalancers(ctx, test.query)
		var got []string
		for _, balancer := range found {
			got = append(got, balancer.ID)
			if balancer.Provisioning != tree.Active || test.query == (cloudapi.BalancerQuery{}) && balancer.VIP.Address == "" {
				t.Errorf("%+v: got %+v, want its status", test.query, balancer)
			}
		}
		if diff := gocmp.Diff(test.want, got); err != nil || diff != "" {
			t.Errorf("%+v: %v (-want +got):\n%s", test.query, err, diff)
		}
	}
}

// An administrator's token shows everyone's load balancers: only the project's own are wanted.
func TestOctavia_AdminListsOwn(t *testing.T) {
	w := newBalancerCloud(t, simulator.Options{})
	w.AddLoadBalancer(w.plain("ours"))
	client := w.adminClient(t)
	for name, list := range map[string]func(context.Context) (int, error){
		"load balancers": func(ctx context.Context) (int, error) {
			found, err := client.LoadBalancers(ctx, cloudapi.BalancerQuery{})
			return len(found), err
		},
		"listeners": func(ctx context.Context) (int, error) {
			found, err := client.Listeners(ctx, "")
			return len(found), err
		},
		"pools":    func(ctx context.Context) (int, error) { found, err := client.Pools(ctx, ""); return len(found), err },
		"monitors": func(ctx context.Context) (int, error) { found, err := client.Monitors(ctx); return len(found), err },
	} {
		if n, err := list(t.Context()); err != nil || n != 0 {
			t.Errorf("%s: got %d of another project, %v", name, n, err)
		}
	}
}

// adminClient is a client of an administrator in a project of its own.
func (c *testCloud) adminClient(t *testing.T) *openstack.Client {
	t.Helper()
	return c.clientIn(t, "roots")
}

// ownerClient is a client of an administrator in the plain member's project.
func (c *testCloud) ownerClient(t *testing.T) *openstack.Client {
	t.Helper()
	return c.clientIn(t, cloudtest.Config(t, c).Global.TenantName)
}

func (c *testCloud) clientIn(t *testing.T, project string) *openstack.Client {
	t.Helper()
	c.AddUser(simulator.UserSpec{Name: "root", Password: "root", ProjectName: project, Roles: []string{"admin", "member"}})
	return cloudtest.Client(t, c, openstack.New, openstack.Options{}, "username=root", "password=root", "tenant-name="+project)
}

// Octavia's link to the next page forgets the filter.
func TestOctavia_PagingKeepsFilter(t *testing.T) {
	w := newBalancerCloud(t, simulator.Options{})
	const many, others = 1003, 20
	with := func(name string, n int) simulator.LoadBalancerState {
		attributes := w.plain(name)
		var listeners []simulator.Attributes
		for port := 1; port <= n; port++ {
			listeners = append(listeners, simulator.Attributes{"protocol": "TCP", "protocol_port": port})
		}
		attributes["listeners"] = listeners
		return w.AddLoadBalancer(attributes)
	}
	a := with("a", many)
	with("b", others)
	w.ResetCalls()
	got, err := w.client.Listeners(t.Context(), a.ID)
	if err != nil || len(got) != many {
		t.Fatalf("got %d, %v; want %d", len(got), err, many)
	}
	for i, l := range got {
		if l.BalancerID != a.ID || l.Port != i+1 {
			t.Fatalf("got %+v in place %d, want those of one load balancer by port", l, i)
		}
	}
	w.calls(t, map[string]int{"POST /v3/auth/tokens": 1, "GET /v2/lbaas/listeners": 2})
	if all, err := w.client.Listeners(t.Context(), ""); err != nil || len(all) != many+others {
		t.Errorf("got %d of all, %v", len(all), err)
	}
}
