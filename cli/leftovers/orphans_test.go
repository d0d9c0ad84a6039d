package leftovers_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"

	"underlay/cli/leftovers"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

func running(names ...string) leftovers.Running {
	r := leftovers.Running{Cluster: blue}
	for _, name := range names {
		s := &v1.Service{Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer}}
		s.Namespace, s.Name = "shop", name
		r.Services = append(r.Services, s)
	}
	return r
}

// Whatever clusters share a project: all objects of this cluster's vanished Services are removed, and no others.
func TestFindOrphans_OnlyVanishedServices(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var p leftovers.Project
		var alive, want []string
		byName := rapid.Bool().Draw(t, "by name")
		for i, c := range rapid.SliceOfN(rapid.SampledFrom([]owner.Cluster{blue, green, twin, upstream}), 0, 12).Draw(t, "clusters") {
			name := fmt.Sprintf("web%d", i)
			made(&p, c, name, rapid.Bool().Draw(t, "tags"))
			if rapid.Bool().Draw(t, "exists") {
				alive = append(alive, name)
			} else if c == blue || c == upstream && byName {
				want = append(want, fmt.Sprintf("lb%d", i), fmt.Sprintf("fip%d", i), fmt.Sprintf("sg%d", i), fmt.Sprintf("node%d", i))
			}
		}
		r := running(alive...)
		r.ByName = byName
		_, found := leftovers.FindOrphans(p, nil, r)
		slices.Sort(want)
		if diff := cmp.Diff(want, touched(found)); diff != "" {
			t.Fatalf("(-want +got):\n%s", diff)
		}
	})
}

// serves adds a listener and a pool of a Service to the first load balancer, without a tag on that.
func serves(p *leftovers.Project, service, certificate string) {
	tags := []string{service}
	p.Listeners = append(p.Listeners, tree.Listener{ID: "listener of " + service, BalancerID: "lb0", Tags: tags, Settings: tree.ListenerSettings{DefaultTLSContainerRef: &certificate}})
	p.Pools = append(p.Pools, tree.Pool{ID: "pool of " + service, BalancerID: "lb0", Tags: tags})
}

func TestFindOrphans_SharedLoadBalancer(t *testing.T) {
	const web, api = "kube_service_blue_shop_web", "kube_service_blue_shop_api"
	var p leftovers.Project
	made(&p, blue, "web", true)
	serves(&p, web, "unused")
	serves(&p, api, "served")
	var certificates []tree.Certificate
	for _, ref := range []string{"unused", "served"} {
		certificates = append(certificates, tree.Certificate{Ref: ref, Name: owner.CertificateName(owner.Service{Namespace: "shop", Name: "web"}), Owner: blue.Tag()})
	}
	orphans, found := leftovers.FindOrphans(p, certificates, running("api"))
	var got []string
	for _, o := range orphans {
		got = append(got, o.Kind+" "+o.ID)
	}
	for _, s := range found.Phases()[0][0].Steps {
		got = append(got, idOf(s))
	}
	want := []string{"listeners lb0", "security_group sg0", "certificate unused", "listener of " + web, "pool of " + web, "lb0"}
	if diff := cmp.Diff(want, got); diff != "" || len(found.Balancers)+len(found.Addresses) > 0 {
		t.Errorf("got %+v; orphans and first steps (-want +got):\n%s", found, diff)
	}
}

func TestFindOrphans_UsersLoadBalancer(t *testing.T) {
	p := leftovers.Project{Balancers: []tree.Balancer{{ID: "lb0", Name: "mine"}}}
	serves(&p, "kube_service_blue_shop_web", "")
	r := running()
	if orphans, found := leftovers.FindOrphans(p, nil, r); len(orphans) > 0 || len(found.Kept) != 1 || !strings.Contains(found.Kept[0].Why, "--cluster-name blue --by-name") {
		t.Errorf("got %v and %+v", orphans, found)
	}
	r.ByName = true
	if _, found := leftovers.FindOrphans(p, nil, r); len(found.Shared) != 1 || len(found.Balancers)+len(found.Kept) > 0 {
		t.Errorf("by name: got %+v", found)
	}
}

// The same namespace and name under another cluster name is the same Service, unless each has its own parts.
func TestFind_AnotherClusterName(t *testing.T) {
	const other = "kube_service_kubernetes_shop_web"
	var p leftovers.Project
	made(&p, blue, "web", true)
	p.Balancers[0].Tags = append(p.Balancers[0].Tags, other)
	serves(&p, p.Balancers[0].Name, "")
	if f := leftovers.Find(p, leftovers.Selector{UID: blue.UID}); !slices.Contains(touched(f), "fip0") || len(f.Kept) > 0 {
		t.Errorf("got %+v", f)
	}
	serves(&p, other, "")
	if f := leftovers.Find(p, leftovers.Selector{UID: blue.UID}); slices.Contains(touched(f), "listener of "+other) || len(f.Kept) != 2 || !f.Kept[0].Left {
		t.Errorf("with parts of its own: got %+v", f)
	}
}
