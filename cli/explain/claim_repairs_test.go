package explain_test

import (
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/volumes/block"
)

// explainDisk creates a disk after a change, and returns the evidence, the causes and the fixes of its claim.
func explainDisk(t *testing.T, change func(w *cluster, d *disk)) (all string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		d := w.disk()
		change(w, d)
		w.add(d)
		chain, err := w.reader().Claim(t.Context(), "shop", "data-0")
		w.must(err)
		for _, hop := range chain.Hops {
			all += hop.Evidence + "\n" + hop.Cause + "\n" + strings.Join(hop.Fix, "\n") + "\n"
		}
	})
	return all
}

func TestClaim_RepairOnlyIfClaimFails(t *testing.T) {
	hypervisorDown := func(w *cluster) { w.cloud.SetHostStatus(w.servers[0].ID, "UNKNOWN", true) }
	attachElsewhere := func(w *cluster, d *disk) {
		d.attached, d.attachment.Status.Attached = false, false
		w.cloud.AttachVolumeOutOfBand(w.servers[1].ID, d.id)
	}
	for name, tt := range map[string]struct {
		change  func(w *cluster, d *disk)
		command string
		shown   bool
	}{
		"hypervisor down, pod runs":  {func(w *cluster, _ *disk) { hypervisorDown(w) }, "server evacuate", false},
		"hypervisor down, pod waits": {func(w *cluster, d *disk) { hypervisorDown(w); d.waiting() }, "server evacuate", true},
		"hypervisor down, node is not Ready": {func(w *cluster, _ *disk) {
			hypervisorDown(w)
			w.changeNode(func(n *v1.Node) { condition(n, v1.NodeReady, v1.ConditionUnknown, "NodeStatusUnknown") })
		}, "server evacuate", true},
		"attached elsewhere, no pod":    {func(w *cluster, d *disk) { attachElsewhere(w, d); d.pod = nil }, "server remove volume", false},
		"attached elsewhere, pod waits": {func(w *cluster, d *disk) { attachElsewhere(w, d); d.waiting() }, "server remove volume", true},
		"failed attachment": {func(w *cluster, d *disk) {
			d.waiting()
			d.attached, d.attachment.Status.Attached = false, false
			w.cloud.SetVolumeStatus(d.id, "error_attaching")
		}, "volume set --state", false},
	} {
		t.Run(name, func(t *testing.T) {
			got := explainDisk(t, tt.change)
			instead := "troubleshoot-volumes.md#"
			if tt.shown {
				instead = "# cost: "
			}
			if strings.Contains(got, tt.command) != tt.shown || !strings.Contains(got, instead) {
				t.Errorf("want %q, and %q shown: %t, in\n%s", instead, tt.command, tt.shown, got)
			}
		})
	}
}

func TestClaim_NoTaintIfUnderlayFailsOver(t *testing.T) {
	for args, want := range map[string]bool{
		"--v=2": true, "--node-failover-grace-period=0s": true, "--node-failover-grace-period=2m": false, "--node-failover-grace-period 2m": false,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, 2)
			w.add(w.disk())
			w.cloud.SetServerStatus(w.servers[0].ID, "SHUTOFF")
			r := w.reader()
			manager := r.Workloads[0]
			manager.Ready, manager.Containers, manager.Pod.Containers = 1, []int{0}, []v1.Container{{Args: strings.Fields(args)}}
			chain, err := r.Claim(t.Context(), "shop", "data-0")
			w.must(err)
			if fix := strings.Join(chain.BrokenHop().Fix, "\n"); strings.Contains(fix, "kubectl taint") != want {
				t.Errorf("%s: got %s", args, fix)
			}
		})
	}
}

// Nodes that join with --with-topology=false have no zone label of the driver. An older PersistentVolume still requires it.
func TestClaim_NodesLackZoneLabel(t *testing.T) {
	for name, tt := range map[string]struct {
		labels map[string]string
		want   string
	}{
		"in the zone":     {map[string]string{v1.LabelTopologyZone: "nova"}, "lack the label " + block.TopologyZone + ": worker-0, worker-1"},
		"in another zone": {map[string]string{v1.LabelTopologyZone: "north"}, "there is no node in nova"},
		"other label":     {map[string]string{v1.LabelTopologyZone: "nova", block.TopologyZone: "north"}, "there is no node in nova"},
	} {
		t.Run(name, func(t *testing.T) {
			got := explainDisk(t, func(w *cluster, d *disk) {
				for _, node := range []string{"worker-0", "worker-1"} {
					kubetest.Update(w.t, w.kube.CoreV1().Nodes(), node, func(n *v1.Node) { n.Labels = tt.labels })
				}
				d.pod.Spec.NodeName, d.attachment, d.attached = "", nil, false
				d.waiting()
			})
			if !strings.Contains(got, tt.want) || strings.Contains(got, "lack the label") == strings.Contains(got, "add a node in that zone") {
				t.Errorf("want %q in\n%s", tt.want, got)
			}
		})
	}
}
