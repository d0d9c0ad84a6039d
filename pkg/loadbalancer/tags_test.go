package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"underlay/internal/lists"
	"underlay/internal/owner"
	simulator "underlay/sandbox/openstack"
)

// wantUserTags compares the tags that are no marks, of the load balancer of web and of its first listener and pool.
func (f *fixture) wantUserTags(when, balancer, listener, pool string) {
	f.t.Helper()
	shown := func(tags []string) string {
		tags = lists.Filter(tags, func(tag string) bool { return !strings.HasPrefix(tag, owner.ServicePrefix) && tag != ownTag })
		return strings.Join(lists.Unique(tags), " ")
	}
	b := f.balancer("web")
	got := []string{shown(b.Tags), shown(b.Listeners[0].Tags), shown(b.Pools[0].Tags)}
	if diff := cmp.Diff([]string{balancer, listener, pool}, got); diff != "" {
		f.t.Errorf("%s: tags of the load balancer, listener and pool (-want +got):\n%s", when, diff)
	}
}

func TestTags_FollowTheAnnotations(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("tags=site"))
		w.service("web", annotate("load-balancer-tags", "env=prod, team=net", "listener-tags", "front old", "pool-tags", "back"), tcp(80))
		p := w.start()
		pass(2 * time.Minute)
		w.wantUserTags("created", "env=prod site team=net", "front old", "back")

		listener := w.balancer("web").Listeners[0]
		w.cloud.EditLoadBalancer(listener.ID, simulator.Attributes{"tags": append(listener.Tags, "manual")})
		pass(5 * time.Minute)
		w.change("web", annotate("load-balancer-tags", "env=test", "listener-tags", "front,new", "pool-tags", "rear"))
		pass(2 * time.Minute)
		w.wantUserTags("changed", "env=test site", "front manual new", "rear")

		w.change("web", annotate("load-balancer-tags", "", "listener-tags", "", "pool-tags", "kube_service_green_shop_db"))
		pass(2 * time.Minute)
		w.wantUserTags("removed, or held back", "site", "manual", "rear")
		if events := strings.Join(p.said(), "\n"); !strings.Contains(events, "are reserved") || strings.Contains(events, "UnknownAnnotation") {
			t.Errorf("want only that a prefix is reserved, got %s", events)
		}
		w.change("web", annotate("pool-tags", ""))
		pass(2 * time.Minute)
		w.wantUserTags("all removed", "site", "manual", "")
		w.cloud.ResetCalls()
		pass(5 * time.Minute)
		w.atRest(5 * time.Minute)
		p.end()
	})
}

// A pool of openstack-cloud-controller-manager has only the tags of the annotation, and is known as adopted by that.
func TestTags_OfAnAdoptedPool(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		id, _ := w.upstreamBalancer(true)
		w.change("web", annotate("pool-tags", "back"))
		for _, pool := range w.cloud.LoadBalancer(id).Pools {
			w.cloud.EditLoadBalancer(pool.ID, simulator.Attributes{"tags": []string{"back"}})
		}
		p := w.start()
		for _, tags := range [][]string{{"back"}, {"back", "rear"}, {}} {
			w.change("web", annotate("pool-tags", strings.Join(tags, ",")))
			pass(10 * time.Minute)
			for _, pool := range w.cloud.LoadBalancer(id).Pools {
				if !slices.Equal(lists.Unique(pool.Tags), tags) {
					t.Errorf("pool %s: got the tags %q, want %q", pool.Name, pool.Tags, tags)
				}
			}
		}
		p.end()
	})
}
