//go:build linux

package nodes

import (
	"context"
	"fmt"
	"testing"
	"time"

	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/lab"
)

// These tests log the figures of docs/developing/performance.md#recovery-times. Their limits leave room for a busy machine.

// TestRecovery_Deleted deletes servers in pairs. One of each pair is left alone, and for the other an operator runs what
// underlay status prints. The pairs are 50 s apart, which is half a period out of step with the pod garbage collector.
// The last server is deleted with its Node, so that Underlay cannot add the taint.
func TestRecovery_Deleted(t *testing.T) {
	losses := []struct {
		after            time.Duration
		advice, withNode bool
	}{{}, {advice: true}, {after: 50 * time.Second}, {after: 50 * time.Second, advice: true}, {after: 100 * time.Second, withNode: true}}
	w := newRecoveryLab(t, 2+len(losses))
	var creations, deletions []func(*testLab)
	for n, loss := range losses {
		var db *database
		node := fmt.Sprint("node-", 3+n)
		creations = append(creations, func(w *testLab) {
			w.step("create on "+node, func(w *testLab) {
				db = w.newDatabase(fmt.Sprint("db-", n), "cinder", node)
				w.place(db, "node-2")
			})
		})
		deletions = append(deletions, func(w *testLab) {
			w.step("delete "+node, func(w *testLab) {
				time.Sleep(loss.after)
				w.must(w.Remove(w.t.Context(), w.machine(node)))
				deleted, what := time.Now(), "server deleted"
				if loss.withNode {
					w.kubectl("delete", "node", node)
					w.deleteVolumeAttachment(db, node)
					w.recovered("server, Node and VolumeAttachment deleted, from the deletion", w.untilServing(db, "node-2").Sub(deleted), 4*time.Minute)
					return
				}
				var notReady time.Time
				w.sideBySide(func(w *testLab) { notReady = w.untilNotReady(node) }, func(w *testLab) {
					if loss.advice {
						what += ", advice followed"
						w.followStatus(db, node)
					}
				})
				served := w.untilServing(db, "node-2")
				w.recovered(what+", from the deletion", served.Sub(deleted), deletedTime)
				w.recovered(what+", from NotReady", served.Sub(notReady), 50*time.Second)
			})
		})
	}
	if w.sideBySide(creations...); !t.Failed() {
		w.sideBySide(deletions...)
	}
}

// TestRecovery_ShutOff starts the server again at each stage of a failover. The volume type allows several attachments,
// so the cloud would not prevent a second writer.
func TestRecovery_ShutOff(t *testing.T) {
	const grace = 10 * time.Second
	w := newRecoveryLab(t, 3, "--node-failover-grace-period="+grace.String())
	w.apply(`apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: multiattach}
provisioner: cinder.csi.openstack.org
parameters: {type: ` + lab.MultiattachType + `}`)
	db := w.newDatabase("db", "multiattach", "node-3")
	w.place(db, "node-2")
	for _, stage := range []string{"moved", "tainted", "detaching"} {
		w.step("started again when "+stage, func(w *testLab) {
			w.stopServer("node-3")
			notReady := w.untilNotReady("node-3")
			w.untilNode("node-3", "out of service", outOfService)
			w.kubectl("cordon", "node-3")
			switch stage {
			case "moved":
				w.recovered("server shut off, from NotReady plus the grace period", w.untilServing(db, "node-2").Sub(notReady)-grace, time.Minute)
			case "detaching":
				w.until(time.Minute, func(context.Context) string {
					if w.Simulator().Count("DELETE /servers/"+w.machine("node-3").ID+"/os-volume_attachments/*") == 0 {
						return "the volume is not being detached"
					}
					return ""
				})
			}
			w.startServer("node-3")
			stop := w.neverMounts("node-3")
			defer stop()
			if stage != "moved" {
				w.untilServing(db, "node-2")
			}
			w.kubectl("uncordon", "node-3")
			w.untilReady("node-3")
			w.untilDriverOn("node-3")
			stop()

			w.kubectl("cordon", "node-2")
			evicted := time.Now()
			w.kubectl("delete", "pod", "db-0", "--wait=false")
			w.recovered("eviction back to the restarted node", w.untilServing(db, "node-3").Sub(evicted), volumeTime)
			w.kubectl("uncordon", "node-2")
			w.Simulator().ResetCalls()
		})
		if t.Failed() {
			return
		}
	}
}

// TestRecovery_CloudBusy evicts pods while the cloud cannot move their volumes.
func TestRecovery_CloudBusy(t *testing.T) {
	const lasts = 150 * time.Second
	// With the default backoff of the attacher or of kube-controller-manager, the next attempt is more than 100 s away.
	const soon = 100 * time.Second
	w := newRecoveryLab(t, 4)
	cloud := w.Simulator()
	migrate := func(node string) func() {
		cloud.SetServerStatus(w.machine(node).ID, "MIGRATING")
		return func() { cloud.SetServerStatus(w.machine(node).ID, "ACTIVE") }
	}
	var cases []func(*testLab)
	for _, tt := range []struct {
		name, from, to string
		limit          time.Duration
	}{
		{"source-migrates", "node-3", "node-2", soon},
		{"target-migrates", "node-2", "node-4", soon},
		{"cinder-outage", "node-1", "node-2", soon},
		{"attach-outage", "node-2", "node-1", volumeTime}, // kube-controller-manager backs off for up to 122 s
	} {
		db := w.newDatabase(tt.name, "cinder", tt.from)
		w.kubectl("label", "node", tt.from, db.name+"-")
		w.place(db, tt.to)
		cases = append(cases, func(w *testLab) {
			w.step(tt.name, func(w *testLab) {
				ended := time.Now()
				w.recovered(tt.name+", from its end", w.untilServing(db, tt.to).Sub(ended), tt.limit)
			})
		})
	}
	v, err := w.volumeOf(t.Context(), "cinder-outage")
	if err != nil {
		t.Fatal(err)
	}
	cloud.AddFault(simulator.Fault{Match: "* /volumes/" + v.ID, Kind: simulator.FailBefore, Status: 503})
	cloud.AddFault(simulator.Fault{Match: "POST /servers/" + w.machine("node-1").ID + "/os-volume_attachments", Kind: simulator.FailBefore, Status: 503})
	ends := []func(){cloud.ClearFaults, migrate("node-3"), migrate("node-4")}
	w.kubectl("delete", "pods", "--all", "--wait=false")
	time.Sleep(lasts)
	for _, end := range ends {
		end()
	}
	w.sideBySide(cases...)
}
