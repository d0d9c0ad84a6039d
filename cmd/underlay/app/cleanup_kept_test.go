package app

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func TestCleanupVolumes_BackupStaysWithVolume(t *testing.T) {
	for name, keep := range map[string]func(w *tenant, id string){
		"attached": func(w *tenant, id string) {
			w.cloud.AttachVolumeOutOfBand(w.stack("blue", "192.168.11.0/24", "10.244", 1).servers[0].ID, id)
		},
		"with a user's snapshot": func(w *tenant, id string) { w.snapshot("by-hand", id, "") },
		"another cluster's":      func(w *tenant, id string) { w.markVolume(id, block.MetadataCluster, "green") },
		"handed over": func(w *tenant, id string) {
			w.markVolume(id, block.MetadataCluster, green.UID)
			w.markVolume(id, block.MetadataHolder, "pv-"+id)
		},
		"being transferred": func(w *tenant, id string) { w.cloud.SetVolumeStatus(id, "awaiting-transfer") },
	} {
		for _, when := range []string{"before", "at the question"} {
			t.Run(name+" "+when, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newBubbleTenant(t, simulator.Options{})
					id := w.volumeWithCopies()
					meanwhile := func() { keep(w, id) }
					if when == "before" {
						meanwhile()
						meanwhile = func() {}
					}
					work := w.late(meanwhile, func(o *cleanupOptions) { o.volumeCluster, o.deleteVolumes = "prod", true })
					if work.count(done) > 0 || work.exitError() == nil {
						t.Errorf("got %d deletions and %v", work.count(done), work.exitError())
					}
				})
			})
		}
	}
}

func TestCleanupVolumes_BackupOutlivesFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.cloud.AddFault(simulator.Fault{Match: "DELETE /volumes/" + w.volumeWithCopies(), Kind: simulator.FailBefore, Status: http.StatusForbidden})
		w.purge(func() {})
		if backups, _, err := openStorage(w.client()).BackupPage(t.Context(), "", "", 0); len(backups) != 1 {
			t.Errorf("got backups %v (%v)", backups, err)
		}
	})
}

// volumeWithCopies adds a volume of the cluster prod with a snapshot and a backup, in virtual time.
func (w *tenant) volumeWithCopies() string {
	w.t.Helper()
	id := w.volume("pvc-1", "prod")
	w.snapshot("hourly", id, "prod")
	request := block.BackupRequest{Name: "daily", VolumeID: id, Metadata: map[string]string{block.MetadataCluster: "prod"}}
	if _, err := openStorage(w.client()).CreateBackup(w.t.Context(), request); err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(time.Minute)
	return id
}

func (w *tenant) markVolume(id, key, value string) {
	w.t.Helper()
	if err := openStorage(w.client()).SetMetadata(w.t.Context(), id, map[string]string{key: value}); err != nil {
		w.t.Fatal(err)
	}
}

func TestCleanupVolumes_HintsAtName(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	w.volume("pvc-1", "kubernetes")
	for flag, want := range map[string]int{"--yes": 0, "--delete-volumes": exitRemaining} {
		code, out := w.cleanup("--cluster-id", blue.UID, "--yes", flag)
		if code != want || !strings.Contains(out, "--volume-cluster kubernetes") || len(w.volumeNames()) != 1 {
			t.Errorf("%s: got exit code %d and\n%s", flag, code, out)
		}
	}
}

func TestCleanupVolumes_RetainedAtHand(t *testing.T) {
	for _, running := range []bool{true, false} {
		w := newLiving(t)
		w.cloud.SetVolumePace(simulator.VolumePace{})
		pv := &v1.PersistentVolume{}
		pv.Name, pv.Spec.PersistentVolumeReclaimPolicy = "archive", v1.PersistentVolumeReclaimRetain
		pv.Spec.CSI = &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: w.volume("pvc-1", "prod")}
		kubetest.Create(t, w.kube.CoreV1().PersistentVolumes(), pv)
		if running {
			w.startManager()
		}
		_, out := w.cleanupAtHand("--volume-cluster", "prod", "--delete-volumes")
		if kept := len(w.volumeNames()) == 1; kept != running || !strings.Contains(out, "PersistentVolume archive") {
			t.Errorf("running %v: got\n%s", running, out)
		}
	}
}

func TestCleanupVolumes_LeftByHandover(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	w.volume("released", "prod")
	w.markVolume(w.volume("moved", green.UID), block.DriverName+"/handed-over-from", "prod")
	if _, out := w.cleanup("--volume-cluster", "prod", "--delete-volumes"); !strings.Contains(out, "was not handed over") {
		t.Errorf("got\n%s", out)
	}
}

// Until the new cluster replaces the members, the load balancer needs the old nodes' group.
func TestCleanup_GroupStaysWithBalancer(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	b := w.serviceWithMembers(w.stack("blue", "192.168.11.0/24", "10.244", 1), blue, "web")
	w.cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": []string{b.Name, green.Arrival().Tag(), owner.FromTag(blue.UID)}})
	if _, out := w.cleanup("--cluster-id", blue.UID, "--yes"); len(w.groupNames()) != 1 {
		t.Errorf("with the old members: got\n%s", out)
	}
	w.cloud.SetMembers(b.Pools[0].ID)
	if _, out := w.cleanup("--cluster-id", blue.UID, "--yes"); len(w.groupNames()) != 0 {
		t.Errorf("without them: got\n%s", out)
	}
}

func TestCleanup_CertificateStaysWithListener(t *testing.T) {
	for cluster, want := range map[owner.Cluster]int{green: exitRemaining, blue: exitFailed} {
		w := newTenant(t, simulator.Options{})
		w.certificate("web")
		_, client := w.client()
		stored, _ := client.StoredCertificates(t.Context(), "")
		b := w.service(w.stack("blue", "192.168.11.0/24", "10.244", 0), cluster, "web")
		w.cloud.AddListener(b.ID, simulator.Attributes{"protocol": "TERMINATED_HTTPS", "protocol_port": 443, "default_tls_container_ref": stored[0].Ref})
		w.cloud.AddFault(simulator.Fault{Match: "DELETE /v2/lbaas/loadbalancers/*", Kind: simulator.FailBefore, Status: http.StatusForbidden})
		code, out := w.cleanup("--cluster-id", blue.UID, "--yes")
		if left, _ := client.StoredCertificates(t.Context(), ""); len(left) != 1 || code != want {
			t.Errorf("on a load balancer of %s: got exit code %d and\n%s", cluster.Name, code, out)
		}
	}
}

func TestCleanup_KeepsAddressOfSuccessor(t *testing.T) {
	w := newLiving(t)
	w.service(&stack{net: w.stack.net}, green, "old")
	w.createService("new", func(s *v1.Service) { s.Spec.LoadBalancerIP = w.cloud.FloatingIPs()[0].Address })
	if _, out := w.cleanupAtHand("--cluster-id", green.UID); len(w.balancerNames()) != 0 || len(w.cloud.FloatingIPs()) != 1 {
		t.Errorf("got\n%s", out)
	}
}
