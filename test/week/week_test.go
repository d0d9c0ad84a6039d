// Package week runs an ordinary week of a cluster on each cloud model, and compares it with the model's table in
// testdata. A row is one step:
//
//   - Time is how long it took, rounded. For backups it is the longest wait for an ID, which Velero limits to ten minutes.
//     "-" means that the test gave up after 30 minutes.
//   - GiB, Vol, Snap, Bak and FIP are the peak use of the quotas for gigabytes, volumes, snapshots, backups and floating IPs.
//   - New is the number of volumes that were created, temporary ones included.
//   - The lines below a row have the calls that the cloud refused with 401, 403 or 413, and the reasons of Underlay's Warnings.
//
// Where the nodes have a router, it has an administrator's static route from the start. `underlay cleanup` runs after the
// leak check, so that it hides no leak.
//
// Time is virtual, and idle hours cost nothing because nothing polls in them: the controller manager runs only on the
// mornings when nodes or Services change, the CSI driver runs without its health probe, and RPCs are retried only
// within a step.
package week

import (
	"flag"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"

	"underlay/internal/testing/cloudmodel"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
)

var update = flag.Bool("update", false, "rewrite testdata/*.txt")

func TestMain(m *testing.M) {
	kubetest.HideKubeconfig()
	klog.SetLogger(logr.Discard())
	utilruntime.ErrorHandlers = nil // the default handler sleeps by a clock that the bubbles do not share
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

func TestWeek(t *testing.T) {
	skip.Slow(t)
	for name, model := range cloudmodel.All {
		t.Run(name, func(t *testing.T) {
			got := formatTable(model.Summary, runWeek(t, model, currentRules), runWeek(t, model, releasedRules))
			file := filepath.Join("testdata", name+".txt")
			if *update {
				must(t, os.WriteFile(file, []byte(got), 0o600))
			}
			want, err := os.ReadFile(file)
			must(t, err)
			if diff := cmp.Diff(string(want), got); diff != "" {
				t.Errorf("%s differs; if that is intended, run go test ./test/week -update (-want +got):\n%s", file, diff)
			}
		})
	}
}

func runWeek(t *testing.T, model cloudmodel.Model, rules accessRules) (rows []row) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, model, rules)
		c.week()
		rows = c.rows
	})
	return rows
}

// week is the schedule. Its PVCs and backups fit into Cinder's default quotas.
func (c *cluster) week() {
	large := []*claim{{name: "data-0", sizeGiB: 100}, {name: "data-1", sizeGiB: 100}, {name: "data-2", sizeGiB: 100}, {name: "data-3", sizeGiB: 100}}
	small := []*claim{{name: "plain", sizeGiB: 10, incremental: true}}
	if !slices.Contains(c.model.MissingServices, "key-manager") {
		small = append(small, &claim{name: "encrypted", sizeGiB: 10, incremental: true, volumeType: encryptedType})
	}
	all := slices.Concat(large, small)

	c.beginDay("Mon")
	c.withControllerManager(func() {
		c.step("add 3 nodes", func() outcome { return c.addNodes(3) })
		if c.managerConfig.LoadBalancer.Enabled {
			c.step("Service", c.createPlainService)
			c.step("Service with TLS", c.createTLSService)
			c.step("share a load balancer", c.createGuestService)
		}
	})
	c.step("4 PVCs of 100 GiB", func() outcome { return c.createClaims(large) })
	c.step("full backups", func() outcome { return c.backUp(large, "a|mon") })

	c.beginDay("Tue")
	c.step("9 PVCs, 5 minutes apart", func() outcome { return c.runJobs(9) })
	c.step("full backups", func() outcome { return c.backUp(large, "a|tue") })
	c.step("expire Mon", func() outcome { return c.expire(large, "Mon") })

	c.beginDay("Wed")
	c.withControllerManager(func() {
		c.step("add a node", func() outcome { return c.addNodes(1) })
		c.step("drain a node", func() outcome { return c.drainOldestNode(large) })
		c.step("delete its server", c.deleteOldestServer)
		if c.managerConfig.LoadBalancer.Enabled {
			c.step("replace the shared one", c.replaceSharedBalancer)
		}
	})
	c.step("full backups", func() outcome { return c.backUp(large, "a|wed") })
	c.step("expire Tue", func() outcome { return c.expire(large, "Tue") })

	c.beginDay("Thu")
	c.step("restore Wed", func() outcome { return c.restore(large[0], "Wed", large[0].sizeGiB) })
	c.step("PVCs of 10 GiB", func() outcome { return c.createClaims(small) })
	c.step("incremental backups", func() outcome { return c.backUp(small, "a|b") })

	c.beginDay("Fri")
	c.step("incremental backups", func() outcome { return c.backUp(small, "c|b") })

	c.beginDay("Sat")
	c.step("zero a block, back up", func() outcome { return c.backUp(small, "c|") })

	c.beginDay("Sun")
	c.step("restore Thu into 20 GiB", func() outcome { return c.restore(small[0], "Thu", 20) })
	c.step("expire Thu", func() outcome { return c.expire(small, "Thu") })
	for _, pvc := range small {
		c.step("restore Sat, "+pvc.name, func() outcome { return c.restore(pvc, "Sat", pvc.sizeGiB) })
	}
	c.step("delete backups and PVCs", func() outcome { return c.deleteStorage(all) })
	c.withControllerManager(func() {
		if c.managerConfig.LoadBalancer.Enabled {
			c.step("delete Services", c.deleteServices)
		}
		c.step("delete nodes", c.deleteNodes)
	})
	c.step("leak check", c.findLeaks)
	c.step("cleanup, list", c.listClusters)
	c.step("cleanup, remove", c.cleanUpCluster)
	if !c.model.OnShared {
		c.step("static route check", c.checkStaticRoute)
	}
}

// logf logs only with -v, so that a failure prints just the diff.
func logf(t *testing.T, format string, args ...any) {
	if t.Helper(); testing.Verbose() {
		t.Logf(format, args...)
	}
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}
