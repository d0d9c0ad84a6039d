package routes_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"underlay/internal/owner"
	simulator "underlay/sandbox/openstack"
)

const (
	taggedID   = "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"
	tagAdds    = "PUT /v2.0/routers/*/tags/*"
	tagRemoves = "DELETE /v2.0/routers/*/tags/*"
)

func identified(w *cluster, _ *simulator.Options) {
	w.clusterID = func(context.Context) (string, error) { return taggedID, nil }
}

func (c *cluster) tagFor(node int) string {
	return owner.RouterTag{Cluster: taggedID, Server: c.servers[nodeName(node)].ID}.String()
}

func (c *cluster) addTags(tags ...string) {
	c.t.Helper()
	client := c.client()
	for _, tag := range tags {
		if err := client.AddRouterTag(c.t.Context(), c.cloud.RouterID, tag); err != nil {
			c.t.Fatal(err)
		}
	}
	c.cloud.ResetCalls()
}

func (c *cluster) wantTags(want ...string) {
	c.t.Helper()
	router, err := c.client().Router(c.t.Context(), c.cloud.RouterID)
	if err != nil || !slices.Equal(slices.Sorted(slices.Values(router.Tags)), slices.Sorted(slices.Values(want))) {
		c.t.Errorf("got the tags %q (%v), want %q", router.Tags, err, want)
	}
}

func (c *cluster) wantTagCalls(want int) {
	c.t.Helper()
	if got := c.cloud.Count(tagAdds) + c.cloud.Count(tagRemoves); got != want {
		c.t.Errorf("got %d calls for tags, want %d", got, want)
	}
}

func TestRouterTag_AddedOnce(t *testing.T) {
	for name, option := range map[string]clusterOption{"found router": findsRouter, "not atomic": withoutAtomic, "dual-stack": dualStack} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, identified, option)
				others := []string{"team-a", owner.RouterTag{Cluster: "other", Server: "deleted"}.String()}
				w.addTags(others...)
				w.join(0, 1)
				for i := 1; i <= 2; i++ {
					p := w.start()
					pass(5 * time.Second)
					w.wantTags(append(others, w.tagFor(0))...)
					w.join(i, i+1)
					pass(10 * time.Minute)
					p.end()
				}
				w.wantTagCalls(1)
				w.wantRoutes()
			})
		})
	}
}

func TestRouterTag_ReplacedWhenNodeLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, identified)
		w.join(0, 1)
		defer w.start().end()
		pass(time.Minute)
		w.join(1, 3)
		pass(time.Minute)
		w.leave(0, 1, false)
		pass(time.Minute)
		w.wantTags(w.tagFor(2))
		w.wantTagCalls(3)
	})
}

func TestRouterTag_NotRestoredUntilRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, identified)
		w.join(0, 1)
		p := w.start()
		pass(time.Minute)
		if err := w.client().RemoveRouterTag(t.Context(), w.cloud.RouterID, w.tagFor(0)); err != nil {
			t.Fatal(err)
		}
		pass(10 * time.Minute)
		w.wantTags()
		p.end()
		defer w.start().end()
		pass(time.Minute)
		w.wantTags(w.tagFor(0))
	})
}

func TestRouterTag_ReplacesFormerClusterID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, identified)
		w.join(0, 1)
		w.addTags(owner.RouterTag{Cluster: "former", Server: w.servers[nodeName(0)].ID}.String())
		defer w.start().end()
		pass(time.Minute)
		w.wantTags(w.tagFor(0))
	})
}

func TestRouterTag_FormerTagOfLaterNodeRemovedAtRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, identified)
		w.join(0, 1)
		p := w.start()
		pass(time.Minute)
		w.join(1, 2)
		former := owner.RouterTag{Cluster: "former", Server: w.servers[nodeName(1)].ID}.String()
		w.addTags(former)
		pass(10 * time.Minute)
		w.wantTags(w.tagFor(0), former)
		p.end()
		defer w.start().end()
		pass(time.Minute)
		w.wantTags(w.tagFor(0))
	})
}

func TestRouterTag_PrunesManyDeletedClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, identified)
		running := owner.RouterTag{Cluster: "running", Server: w.cloud.Boot("neighbor").ID}.String()
		w.addTags("team-a", running)
		for i := range 10 {
			w.addTags(owner.RouterTag{Cluster: fmt.Sprint(i), Server: "00000000-0000-4000-8000-000000000000"}.String())
		}
		w.join(0, 1)
		defer w.start().end()
		pass(time.Minute)
		w.wantTags("team-a", running, w.tagFor(0))
	})
}

func TestRouterTag_RetriedAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, identified)
		w.cloud.AddFault(simulator.Fault{Match: tagAdds})
		w.join(0, 1)
		defer w.start().end()
		pass(time.Hour)
		if calls := w.cloud.Count(tagAdds); calls > 60 {
			t.Errorf("got %d calls in an hour", calls)
		}
		w.cloud.ClearFaults()
		pass(11 * time.Minute)
		w.wantTags(w.tagFor(0))
	})
}

func TestRouterTag_RefusalDoesNotAffectRoutes(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*cluster)
		calls   int
	}{
		"policy":       {func(w *cluster) { w.cloud.AddFault(simulator.Fault{Match: tagAdds, Status: http.StatusForbidden}) }, 1},
		"no extension": {func(w *cluster) { w.cloud.AddFault(simulator.Fault{Match: tagAdds, Status: http.StatusNotFound}) }, 1},
		"50 tags": {func(w *cluster) {
			for i := range 50 {
				w.addTags(fmt.Sprint("tag-", i))
			}
		}, 1},
		"access rules": {func(w *cluster) {
			credential := w.cloud.AddApplicationCredential(simulator.ApplicationCredentialSpec{AccessRules: []simulator.AccessRule{
				{Service: "network", Method: http.MethodGet, Path: "/**"},
				{Service: "network", Method: http.MethodPut, Path: "/**v2.0/ports/*"},
				{Service: "network", Method: http.MethodPut, Path: "/**v2.0/routers/*"},
				{Service: "network", Method: http.MethodPut, Path: "/**v2.0/routers/*/add_extraroutes"},
			}})
			w.login = []string{"username=", "password=", "domain-name=", "tenant-name=", "application-credential-id=" + credential.ID, "application-credential-secret=" + credential.Secret}
		}, 0},
		"RBAC": {func(w *cluster) {
			asked := false
			w.clusterID = func(context.Context) (string, error) {
				if asked {
					w.t.Error("the cluster ID was requested again")
				}
				asked = true
				return "", apierrors.NewForbidden(v1.Resource("namespaces"), "kube-system", errors.New("no role"))
			}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, identified)
				c.prepare(w)
				w.join(0, 1)
				defer w.start().end()
				pass(30 * time.Minute)
				w.join(1, 2)
				w.settle(time.Minute)
				w.wantRoutes()
				w.wantTagCalls(c.calls)
			})
		})
	}
}

func TestRouterTag_NoneWithoutRoutes(t *testing.T) {
	for name, prepare := range map[string]func(*cluster){
		"address-pairs-only": func(w *cluster) { w.pairsOnly = true },
		"routes refused": func(w *cluster) {
			w.cloud.AddFault(simulator.Fault{Match: "PUT /v2.0/routers/*/add_extraroutes", Status: http.StatusForbidden})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, identified)
				prepare(w)
				w.join(0, 1)
				defer w.start().end()
				pass(time.Minute)
				w.wantTagCalls(0)
			})
		})
	}
}

func TestRouterTag_NextWriteHasCurrentRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, identified, withoutAtomic)
		w.join(0, 2)
		defer w.start().end()
		pass(3 * time.Second)
		w.wantTagCalls(1)
		w.leave(0, 1, false)
		pass(3 * time.Second)
		w.wantRoutes()
		if slices.ContainsFunc(w.cloud.Calls(), func(c simulator.Call) bool { return c.Status == http.StatusPreconditionFailed }) {
			t.Error("routes were written with the revision from before the tag")
		}
	})
}
