package assign_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Every kind of address goes to the Service that shows it, and else to the oldest that asks and can be served.
func TestClaims_SameRulesForAllKinds(t *testing.T) {
	const private6 = "fd00::9"
	for address, kind := range map[string]struct{ show, ask func(*v1.Service) }{
		public: {func(*v1.Service) {}, func(s *v1.Service) { s.Spec.LoadBalancerIP = public }},
		private: {func(s *v1.Service) { show(s, private) }, func(s *v1.Service) {
			s.Annotations[internalKey] = "true"
			s.Spec.LoadBalancerIP = private
		}},
		private6: {func(s *v1.Service) { show(s, private6) }, func(s *v1.Service) {
			s.Spec.IPFamilies = []v1.IPFamily{v1.IPv6Protocol}
			s.Spec.LoadBalancerIP = private6
		}},
		vipPort: {func(s *v1.Service) {
			s.Annotations[spec.PortID] = vipPort
			s.Annotations[spec.LoadBalancerSettings] = fmt.Sprintf(`{"port-id":%q}`, vipPort)
		}, func(s *v1.Service) { s.Annotations[spec.PortID] = vipPort }},
	} {
		s := newScene()
		lbGone(s)
		s.web.CreationTimestamp = metav1.Unix(9, 0)
		kind.show(s.web)
		kind.ask(s.api)
		kind.ask(s.db)
		onlyFor := func(holder *v1.Service) {
			t.Helper()
			for _, service := range s.Services {
				why := s.grant(service).Claims.To[address].Denied
				if service == holder && why != "" {
					t.Errorf("%s is denied to its holder %s: %s", address, holder.Name, why)
				}
				if service != holder && !strings.Contains(why, "shop/"+holder.Name) {
					t.Errorf("%s for %s: got the denial %q, want it to name %s", address, service.Name, why, holder.Name)
				}
			}
		}
		onlyFor(s.web)
		webGone(s)
		onlyFor(s.api)
		s.api.Status.Conditions = []metav1.Condition{{Type: "LoadBalancerReady", Status: metav1.ConditionFalse, Reason: "Invalid"}}
		onlyFor(s.db)
	}
}

func TestClaims_Ranks(t *testing.T) {
	shows := func(s *scene) { show(s.api, public); show(s.db, public) }
	users := func(s *scene) { s.ip.Description = "mine" }
	ignored := func(s *scene) { s.api.Annotations[spec.LoadBalancerSettings] = `{"ignored-address":"` + public + `"}` }
	check(t, map[string]row{
		"shown and asked first":    {"api", changes{lbGone, webGone, shows, dbAsks}, "lost", ""},
		"an owner before a guest":  {"db", changes{apiShares, lbGone, webGone, users, shows}, "ip contested", ""},
		"a guest that can restore": {"db", changes{apiShares, dbShares, lbGone, webGone, func(s *scene) { s.api.Spec.LoadBalancerIP = "192.0.2.7" }}, "ip missing contested", ""},
		"an ignored request":       {"db", changes{ipIdle, webGone, apiAsks, ignored, dbAsks}, "ip contested", ""},
		"its port is in use":       {"db", changes{ipIdle, webGone, apiAsks, apiNamesPort, dbAsks}, "ip contested", ""},
		"the guests' address":      {"web", changes{apiShares, lbGone, webNoStatus, users}, "ip missing contested", ""},
		"an IPv6 VIP of another":   {"api", changes{func(s *scene) { s.lb.VIP.Address = "fd00::9"; show(s.api, "fd00::9") }}, "lost", ""},
		"an IPv6 guest follows":    {"api", changes{ipGone, func(s *scene) { show(s.web, "fd00::9") }, apiShares, lbGone}, "missing awaited", "shop/web has to recreate"},
	})
}

func TestClaims_RestrictComparesWholeNamespace(t *testing.T) {
	ofShopProd := func(s *scene) { s.ip.Description = strings.Replace(s.ip.Description, "shop/", "shop-prod/", 1) }
	check(t, map[string]row{"shop-prod": {"api", changes{restricted, ipIdle, webGone, ofShopProd, apiAsks}, "", "restrict=addresses"}})
}

// Where the status has a host name, the address is in an annotation that anybody can write.
func TestClaims_RestrictIgnoresRecordedAddress(t *testing.T) {
	apiRecords := func(s *scene) {
		s.api.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{Hostname: "api.example.org"}}
		s.api.Annotations[spec.LoadBalancerAddress] = public
		s.api.Annotations[spec.LoadBalancerSettings] = `{"shared-with":"kube_service_blue_other_gone"}`
	}
	check(t, map[string]row{"the namespace asks": {"db", changes{restricted, ipIdle, webGone, apiElsewhere, apiRecords, dbAsks}, "ip", ""}})
}

func TestOf_PrivateListeners(t *testing.T) {
	everybody := func(s *scene) { s.lb.Listeners[1].Settings.AllowedCIDRs = []string{"0.0.0.0/0"} }
	left := func(s *scene) { s.api.Spec.LoadBalancerClass = new("other") }
	finalizer := func(s *scene) { s.api.Finalizers = []string{helpers.LoadBalancerCleanupFinalizer} }
	check(t, map[string]row{
		"0.0.0.0/0 is open":      {"web", changes{apiShares, apiInternal, ipIdle, everybody}, "owns:lb ip withheld contested", ""},
		"a guest is leaving":     {"web", changes{apiShares, ipIdle, left, finalizer}, "owns:lb ip withheld", ""},
		"nobody cleans it up":    {"web", changes{apiShares, ipIdle, left}, "owns:lb ip", ""},
		"it cannot leave, ERROR": {"web", changes{apiShares, ipIdle, left, finalizer, lbFailed}, "owns:lb ip", ""},
	})
}

func TestOf_ProofUnderAnyName(t *testing.T) {
	renamed := func(s *scene) { s.Cluster.Name = "red" }
	unnamed := func(s *scene) { delete(s.web.Annotations, spec.LoadBalancerID) }
	strangers := func(s *scene) { s.lb.Listeners[0].Pool.Members[0].Address = "10.0.0.77" }
	oneStale := func(s *scene) {
		pool := s.lb.Listeners[0].Pool
		pool.Members = append(pool.Members, tree.Member{Target: tree.Target{Address: "10.0.0.77"}})
	}
	besideNamesake := func(s *scene) {
		s.lb.Listeners = append(s.lb.Listeners, tree.Listener{Tags: []string{"kube_service_red_shop_web"}, Protocol: tree.TCP, Port: 8080})
	}
	check(t, map[string]row{
		"members are nodes":       {"web", changes{unmarked, renamed, unnamed, webNoStatus}, "owns:lb ip", ""},
		"without tags":            {"web", changes{unmarked, renamed, unnamed, func(s *scene) { s.lb.Tags = nil }}, "owns:lb ip", ""},
		"named and shown":         {"web", changes{unmarked, renamed, strangers}, "owns:lb ip", ""},
		"shown, and one member":   {"web", changes{unmarked, renamed, unnamed, allPrivate, oneStale}, "owns:lb", ""},
		"shows only its VIP":      {"web", changes{unmarked, unnamed, allPrivate, strangers}, "unproven", ""},
		"a copy in a new cluster": {"web", changes{unmarked, renamed, strangers, webNoStatus, ipGone}, "", ""},
		"a guest":                 {"api", changes{apiShares, unmarked, renamed}, "shares:lb ip", ""},
		"a guest of a namesake":   {"web", changes{unmarked, renamed, strangers, besideNamesake}, "shares:lb ip", ""},
		"duplicates: the shown":   {"web", changes{func(s *scene) { s.ip.PortID = s.create(otherID, s.web).VIP.PortID }, unnamed}, "owns:other former:lb ip", ""},
	})
}

func TestOf_ObservationsUnchanged(t *testing.T) {
	s := newScene()
	apiShares(s)
	webGone(s)
	if g := s.grant(s.api); g.FloatingIPs[0] != *s.ip || g.Claims.To[public].Title != tree.Heir {
		t.Errorf("got %+v with %+v, want the floating IP as observed, for an heir", g.FloatingIPs, g.Claims)
	}
	s.Balancers = nil
	s.api.Annotations[spec.LoadBalancerSettings] = fmt.Sprintf(`{"port-id":%q}`, vipPort)
	if g := s.grant(s.api); g.FloatingIPs[0] != *s.ip || !g.Claims.To[public].Stranded {
		t.Errorf("got %+v with %+v, want the floating IP as observed, and stranded", g.FloatingIPs, g.Claims)
	}
}

func TestDoubtfulPorts(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*scene)
		want   []string
	}{
		"listed": {func(*scene) {}, nil}, "internal": {allPrivate, nil}, "not listed": {ipGone, []string{vipPort}},
	} {
		s := newScene()
		apiNames(s)
		c.change(s)
		s.grant(s.api)
		if got := assign.DoubtfulPorts(&s.Input, s.api); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOf_HeirOfAdoptedOwner(t *testing.T) {
	for name, c := range map[string]struct {
		changes changes
		want    tree.Title
	}{
		"the owner lives":        {nil, tree.NoTitle},
		"the owner is gone":      {changes{webGone}, tree.Heir},
		"it may be a stranger's": {changes{webGone, unmarked}, tree.NoTitle},
	} {
		s := newScene()
		s.ip.Description = "Floating IP for Kubernetes external service shop/web from cluster blue"
		apiShares(s)
		for _, change := range c.changes {
			change(s)
		}
		if got := s.grant(s.api).Claims.To[public].Title; got != c.want {
			t.Errorf("%s: got title %d, want %d", name, got, c.want)
		}
	}
}

func TestOf_CopyWithAddressOfOriginal(t *testing.T) {
	took := func(s *scene) { s.ip.PortID = s.Balancers[1].VIP.PortID }
	check(t, map[string]row{"stays a copy": {"api", changes{apiAt80, apiHasOwn, apiIsCopy, apiAsks, took}, "owns:other ip", ""}})
}
