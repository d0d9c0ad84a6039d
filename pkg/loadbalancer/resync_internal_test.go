package loadbalancer

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/testing/balancertest"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

func readTestUID(context.Context) (string, error) { return balancertest.Cluster.UID, nil }

func resyncFor(t *testing.T, c *Controller, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	c.identity.ReadUID = readTestUID
	c.resyncPeriodically(ctx)
}

func TestResync_EnqueuesManagedServices(t *testing.T) {
	sharedCases[bool]{
		"managed":       {nil, true},
		"no nodes":      {func(f *sharedFixture) { f.owner.Kube.Nodes = nil }, true},
		"another class": {setOtherClass, false},
		"moved to another class": {func(f *sharedFixture) {
			setOtherClass(f)
			f.owner.Kube.Service.Finalizers = []string{helpers.LoadBalancerCleanupFinalizer}
			f.owner.Kube.Service.Annotations[spec.LoadBalancerSettings] = "{}"
		}, true},
	}.runWithController(t, func(t *testing.T, _ *sharedFixture, c *Controller) bool {
		c.startedAt.Store(new(time.Now()))
		resyncFor(t, c, 2*resyncPeriod)
		return c.queue.entries["shop/web"] != nil
	})
}

func TestResync_OnlyReadsUntilServiceControllerRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newSharedFixture()
		c := f.newController(t)
		resyncFor(t, c, 2*resyncPeriod)
		if reads, queued := f.cloud.Count("GET /v2/lbaas/loadbalancers"), len(c.queue.entries); reads == 0 || queued > 0 {
			t.Errorf("got %d reads and %d queued Services, want only reads", reads, queued)
		}
	})
}

// With an incomplete view, resources that are in use could be reported as orphans.
func TestResync_StopsAtFailedRead(t *testing.T) {
	for _, unreadable := range []string{"nothing", "identity", "loadbalancers", "floatingips", "security-groups"} {
		synctest.Test(t, func(t *testing.T) {
			f := newSharedFixture()
			c := f.newController(t)
			c.options.Config.ManageSecurityGroups, c.identity.ReadUID = true, readTestUID
			if unreadable == "identity" {
				c.identity.ReadUID = func(context.Context) (string, error) { return "", errTest }
			}
			f.cloud.AddFault(simulator.Fault{Match: "GET */" + unreadable})
			if _, err := c.resync(t.Context(), nil); (err == nil) != (unreadable == "nothing") {
				t.Errorf("%s unreadable: got error %v", unreadable, err)
			}
		})
	}
}
