package openstack_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"underlay/internal/owner"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// crowd is how many objects of each kind a crowded cloud has: pages of 2 and 3 end with it, those of 4 do not.
const crowd = 6

// crowdedCloud has a crowd of everything that the client lists, and objects that filters must leave out.
type crowdedCloud struct {
	*testCloud
	balancer, pool, router string
	subnets                []string
}

func newCrowdedCloud(t *testing.T, options simulator.Options) *crowdedCloud {
	t.Helper()
	w := &crowdedCloud{testCloud: newCloud(t, options, crowd)}
	w.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	other := w.AddLoadBalancer(w.plain("other")).ID
	w.AddListener(other, simulator.Attributes{"protocol": "TCP", "protocol_port": 1})
	newPool := simulator.Attributes{"protocol": "TCP", "lb_algorithm": "ROUND_ROBIN"}
	w.pool = w.AddPool(other, newPool)
	for i := range crowd {
		same := w.plain("same")
		same["tags"] = []string{"tag"}
		if id := w.AddLoadBalancer(same).ID; i == 0 {
			w.balancer = id
		}
		w.AddListener(w.balancer, simulator.Attributes{"protocol": "TCP", "protocol_port": 1 + i})
		w.AddMonitor(w.AddPool(w.balancer, newPool), simulator.Attributes{"type": "TCP", "delay": 5, "timeout": 3, "max_retries": 1})
		w.AddMember(w.pool, simulator.Attributes{"address": "192.0.2.9", "protocol_port": 1 + i})
		w.AddNetwork(simulator.NetworkSpec{Name: "public", External: true})
		w.subnets = append(w.subnets, w.AddNetwork(simulator.NetworkSpec{Name: "n", Subnets: []string{fmt.Sprintf("10.%d.0.0/24", i)}}).SubnetIDs[0])
		w.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID})
		_, noGroup := w.client.CreateSecurityGroup(t.Context(), "same", "", false)
		_, noCertificate := w.client.StoreCertificate(t.Context(), tree.Certificate{
			Name: owner.CertificateName(owner.Service{Namespace: "shop", Name: "web"}), Digest: fmt.Sprint(i), Secret: "tls",
		}, []byte("file"))
		if noGroup != nil || noCertificate != nil {
			t.Fatal(noGroup, noCertificate)
		}
	}
	w.router = w.AddRouter(simulator.RouterSpec{Name: "many", SubnetIDs: w.subnets})
	return w
}

// hasLength returns a function that checks the result of a list.
func hasLength[T any](found []T, err error) func(t *testing.T, name string, want int) {
	return func(t *testing.T, name string, want int) {
		t.Helper()
		if err != nil || len(found) != want {
			t.Errorf("%s: got %d and %v, want %d", name, len(found), err, want)
		}
	}
}

func (cc *crowdedCloud) checkLists(t *testing.T) {
	t.Helper()
	ctx, c := t.Context(), cc.client
	own := slices.DeleteFunc(cc.Ports(), func(p simulator.PortState) bool { return p.ProjectID != cc.ProjectID() })
	hasLength(c.Servers(ctx, 0))(t, "servers", crowd)
	hasLength(c.Ports(ctx, 0))(t, "ports", len(own))
	hasLength(c.Interfaces(ctx, cc.router))(t, "interfaces", crowd)
	hasLength(c.RoutersOn(ctx, append(cc.subnets, cc.Nodes.SubnetIDs...)))(t, "routers", 2)
	hasLength(c.ExternalNetworks(ctx))(t, "external networks", crowd+1)
	hasLength(c.Subnets(ctx))(t, "subnets", crowd+3)
	hasLength(c.FloatingIPs(ctx, ""))(t, "floating IPs", crowd)
	hasLength(c.SecurityGroups(ctx, "same"))(t, "security groups", crowd)
	hasLength(c.LoadBalancers(ctx, cloudapi.BalancerQuery{}))(t, "load balancers", crowd+1)
	hasLength(c.LoadBalancers(ctx, cloudapi.BalancerQuery{StatusOnly: true}))(t, "their status", crowd+1)
	hasLength(c.LoadBalancers(ctx, cloudapi.BalancerQuery{Name: "same", StatusOnly: true}))(t, "by name", crowd)
	hasLength(c.LoadBalancers(ctx, cloudapi.BalancerQuery{Tag: "tag"}))(t, "by tag", crowd)
	hasLength(c.Listeners(ctx, cc.balancer))(t, "listeners", crowd)
	hasLength(c.Listeners(ctx, ""))(t, "all listeners", crowd+1)
	hasLength(c.Pools(ctx, cc.balancer))(t, "pools", crowd)
	hasLength(c.Members(ctx, cc.pool))(t, "members", crowd)
	hasLength(c.Monitors(ctx))(t, "monitors", crowd)
	hasLength(c.StoredCertificates(ctx, ""))(t, "certificates", crowd)
	if features, err := c.Features(ctx); err != nil || !features.Routes || !features.AddressPairs {
		t.Errorf("extensions: got %+v and %v", features, err)
	}
}

func pagesOf(size int) simulator.Options {
	return simulator.Options{MaxPage: size, Paging: simulator.Paging{NeutronMaxLimit: size, OctaviaMaxLimit: size, BarbicanMaxLimit: size}}
}

func TestLists_OperatorSettings(t *testing.T) {
	for name, options := range map[string]simulator.Options{
		"defaults": {}, "pages of 1": pagesOf(1), "pages of 2": pagesOf(2), "pages of 3": pagesOf(3), "pages of 4": pagesOf(4),
		"no page size":       {Paging: simulator.Paging{NeutronMaxLimit: -1, OctaviaMaxLimit: -1}},
		"emulated pages":     {Paging: simulator.Paging{NeutronMaxLimit: 2, NeutronEmulated: true}},
		"no pagination":      {Paging: simulator.Paging{OctaviaMaxLimit: 2, OctaviaNoPagination: true}},
		"no sorting":         {Paging: simulator.Paging{OctaviaMaxLimit: 2, OctaviaNoSorting: true}},
		"no filtering":       {Paging: simulator.Paging{OctaviaMaxLimit: 2, OctaviaNoFiltering: true}},
		"no field selection": {Paging: simulator.Paging{OctaviaMaxLimit: 2, OctaviaNoFieldSelection: true}},
	} {
		t.Run(name, func(t *testing.T) { newCrowdedCloud(t, options).checkLists(t) })
	}
}

func TestLists_OctaviaWithoutPageSizeTakesOneCall(t *testing.T) {
	w := newBalancerCloud(t, simulator.Options{Paging: simulator.Paging{OctaviaMaxLimit: -1}})
	w.AddLoadBalancer(w.plain("one"))
	hasLength(w.client.LoadBalancers(t.Context(), cloudapi.BalancerQuery{}))(t, "load balancers", 1)
	w.calls(t, map[string]int{"POST /v3/auth/tokens": 1, "GET /v2/lbaas/loadbalancers": 1})
}

func TestLists_PageShortenedByPolicy(t *testing.T) {
	w := newCrowdedCloud(t, pagesOf(3))
	first := slices.MinFunc(w.FloatingIPs(), func(a, b simulator.FloatingIPState) int { return strings.Compare(a.ID, b.ID) })
	w.HideFromLists(first.ID)
	hasLength(w.client.FloatingIPs(t.Context(), ""))(t, "floating IPs", crowd-1)
}

// betweenPages changes the cloud once, before the request for a second page.
type betweenPages struct {
	http.RoundTripper
	change func(marker string)
}

func (b *betweenPages) RoundTrip(r *http.Request) (*http.Response, error) {
	if query := r.URL.Query(); b.change != nil && (query.Has("marker") || query.Has("offset")) {
		b.change(query.Get("marker"))
		b.change = nil
	}
	return b.RoundTripper.RoundTrip(r)
}

func TestLists_DeletionBetweenPages(t *testing.T) {
	for _, emulated := range []bool{false, true} {
		options := pagesOf(2)
		options.Paging.NeutronEmulated = emulated
		w, ctx := newCrowdedCloud(t, options), t.Context()
		between := &betweenPages{RoundTripper: w.Transport()}
		c := cloudtest.Client(t, w, openstack.New, openstack.Options{MaxAttempts: 1, RequestsPerSecond: 1e6, Transport: between})

		between.change = w.DeleteServer
		hasLength(c.Servers(ctx, 0))(t, "servers", crowd-1)
		between.change = w.DeleteLoadBalancerPart
		hasLength(c.Members(ctx, w.pool))(t, "members", crowd-1)
		between.change = func(id string) {
			if err := w.client.DeleteFloatingIP(ctx, id); err != nil {
				t.Error(err)
			}
		}
		hasLength(c.FloatingIPs(ctx, ""))(t, "floating IPs", crowd-1)

		// A renewal leaves Barbican's total as it was, and moves the other secrets up.
		stored, err := c.StoredCertificates(ctx, "")
		if err != nil {
			t.Fatal(err)
		}
		between.change = func(string) {
			w.DeleteSecret(stored[0].Ref)
			w.AddSecret("another", []byte("key"))
		}
		if got, err := c.StoredCertificates(ctx, ""); err != nil || !slices.Equal(got, stored[1:]) {
			t.Errorf("got %v and %v, want %v", got, err, stored[1:])
		}
	}
}
