package cleanup

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/connect"
	"underlay/cli/leftovers"
	"underlay/internal/owner"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func TestKeepAddresses_ExcusesOnlyFloatingIPs(t *testing.T) {
	var work cleanupPlan
	o := &job{Options: Options{KeepAddresses: true}}
	o.addFound(nil, leftovers.Found{Kept: []leftovers.Kept{{Left: true, FloatingIP: true}, {Left: true}}}, nil, &work)
	if work.retained[0].Exit != 0 || work.retained[1].Exit != exitRemaining {
		t.Errorf("got %+v", work.retained)
	}
}

func TestCleanupVolumes_BackupStaysWithVolume(t *testing.T) {
	for name, keep := range map[string]func(w *tenant, id string){
		"attached": func(w *tenant, id string) {
			w.Cloud.AttachVolumeOutOfBand(w.AddStack("blue", "192.168.11.0/24", "10.244", 1).Servers[0].ID, id)
		},
		"with a user's snapshot": func(w *tenant, id string) { w.snapshot("by-hand", id, "") },
		"another cluster's":      func(w *tenant, id string) { w.markVolume(id, block.MetadataCluster, "green") },
		"handed over": func(w *tenant, id string) {
			w.markVolume(id, block.MetadataCluster, green.UID)
			w.markVolume(id, block.MetadataHandedOverTo, "pv-"+id)
		},
		"being transferred": func(w *tenant, id string) { w.Cloud.SetVolumeStatus(id, "awaiting-transfer") },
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
					work := w.late(meanwhile, func(o *Options) { o.VolumeCluster, o.DeleteVolumes, o.DeleteBackups = "prod", true, true })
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
		w.Cloud.AddFault(simulator.Fault{Match: "DELETE /volumes/" + w.volumeWithCopies(), Kind: simulator.FailBefore, Status: http.StatusForbidden})
		w.purge(func() {})
		if backups, _, err := connect.Storage(w.Client()).BackupPage(t.Context(), "", "", 0); len(backups) != 1 {
			t.Errorf("got backups %v (%v)", backups, err)
		}
	})
}

// volumeWithCopies adds a volume of the cluster prod with a snapshot and a backup, in virtual time.
func (w *tenant) volumeWithCopies() string {
	w.T.Helper()
	id := w.Volume("pvc-1", "prod")
	w.snapshot("hourly", id, "prod")
	request := block.BackupRequest{Name: "daily", VolumeID: id, Metadata: map[string]string{block.MetadataCluster: "prod"}}
	if _, err := connect.Storage(w.Client()).CreateBackup(w.T.Context(), request); err != nil {
		w.T.Fatal(err)
	}
	time.Sleep(time.Minute)
	return id
}

func (w *tenant) markVolume(id, key, value string) {
	w.T.Helper()
	if err := connect.Storage(w.Client()).SetMetadata(w.T.Context(), id, map[string]string{key: value}); err != nil {
		w.T.Fatal(err)
	}
}

func TestCleanupVolumes_HintsAtName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Volume("pvc-1", "kubernetes")
		for deletes, want := range map[bool]int{false: 0, true: exitRemaining} {
			code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true, DeleteVolumes: deletes})
			if code != want || !strings.Contains(out, "--volume-cluster kubernetes") || len(w.VolumeNames()) != 1 {
				t.Errorf("--delete-volumes=%v: got exit code %d and\n%s", deletes, code, out)
			}
		}
	})
}

// A name does not prove that kubectl's cluster is the selected one, even if its controller manager is stopped.
func TestCleanupVolumes_RetainedInKubeconfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			running bool
			id      string
		}{{running: true}, {}, {id: blue.UID}} {
			w := newBubbleLiving(t)
			w.Cloud.SetVolumePace(simulator.VolumePace{})
			w.retain("archive", w.Volume("pvc-1", "prod"))
			if c.running {
				w.startManager()
			}
			_, out := w.cleanupWithKubeconfig(Options{ClusterID: c.id, VolumeCluster: "prod", DeleteVolumes: true})
			if kept := len(w.VolumeNames()) == 1; kept != (c.id == "") || !strings.Contains(out, "PersistentVolume archive") {
				t.Errorf("%+v: got\n%s", c, out)
			}
		}
	})
}

func TestCleanupVolumes_IDChangedAfterListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		id := w.volumeOf(alive, "data")
		work := w.late(func() { w.markVolume(id, block.MetadataClusterID, dead.UID) }, func(o *Options) { o.DeleteVolumes = true })
		if work.count(failed) != 1 || len(w.VolumeNames()) != 1 {
			t.Errorf("got %d failed steps and the volumes %v", work.count(failed), w.VolumeNames())
		}
	})
}

func TestCleanupVolumes_LeftByHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Volume("released", "prod")
		w.markVolume(w.Volume("moved", green.UID), block.DriverName+"/handed-over-from", "prod")
		if _, out := w.cleanup(Options{VolumeCluster: "prod", DeleteVolumes: true}); !strings.Contains(out, "was not handed over") {
			t.Errorf("got\n%s", out)
		}
	})
}

// Until the new cluster replaces the members, the load balancer needs the old nodes' group.
func TestCleanup_GroupStaysWithBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		b := w.serviceWithMembers(w.AddStack("blue", "192.168.11.0/24", "10.244", 1), blue, "web")
		w.Cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": []string{b.Name, green.Arrival().Tag(), owner.FromTag(blue.UID)}})
		if _, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); len(w.GroupNames()) != 1 {
			t.Errorf("with the old members: got\n%s", out)
		}
		w.Cloud.SetMembers(b.Pools[0].ID)
		if _, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); len(w.GroupNames()) != 0 {
			t.Errorf("without them: got\n%s", out)
		}
	})
}

func TestCleanup_CertificateStaysWithListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for cluster, want := range map[owner.Cluster]int{green: exitRemaining, blue: exitFailed} {
			w := newBubbleTenant(t, simulator.Options{})
			w.Certificate("web")
			_, client := w.Client()
			stored, _ := client.StoredCertificates(t.Context(), "")
			b := w.Service(w.AddStack("blue", "192.168.11.0/24", "10.244", 0), cluster, "web")
			w.Cloud.AddListener(b.ID, simulator.Attributes{"protocol": "TERMINATED_HTTPS", "protocol_port": 443, "default_tls_container_ref": stored[0].Ref})
			w.Cloud.AddFault(simulator.Fault{Match: "DELETE /v2/lbaas/loadbalancers/*", Kind: simulator.FailBefore, Status: http.StatusForbidden})
			code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true})
			if left, _ := client.StoredCertificates(t.Context(), ""); len(left) != 1 || code != want {
				t.Errorf("on a load balancer of %s: got exit code %d and\n%s", cluster.Name, code, out)
			}
		}
	})
}

func TestCleanup_KeepsAddressOfSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.Service(&tooltest.Stack{Net: w.Stack.Net}, green, "old")
		w.CreateService("new", func(s *v1.Service) { s.Spec.LoadBalancerIP = w.Cloud.FloatingIPs()[0].Address })
		if _, out := w.cleanupWithKubeconfig(Options{ClusterID: green.UID}); len(w.BalancerNames()) != 0 || len(w.Cloud.FloatingIPs()) != 1 {
			t.Errorf("got\n%s", out)
		}
		if _, out := w.project().cleanup(Options{ClusterID: green.UID, Yes: true}); len(w.Cloud.FloatingIPs()) != 1 {
			t.Errorf("again, without the kubeconfig: got\n%s", out)
		}
	})
}

func TestCleanup_KeptAddressStaysKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		byID, byName := Options{ClusterID: blue.UID}, Options{ClusterName: blue.Name, ByName: true}
		nameless := owner.Cluster{Name: blue.Name}
		for name, c := range map[string]struct {
			prepare func(*tenant, *tooltest.Stack)
			options Options
		}{
			"on its load balancer": {func(w *tenant, s *tooltest.Stack) { w.Service(s, blue, "web") }, byID},
			"idle":                 {func(w *tenant, s *tooltest.Stack) { w.Cloud.DeleteLoadBalancer(w.Service(s, blue, "web").ID) }, byID},
			"adopted": {func(w *tenant, s *tooltest.Stack) {
				b := w.Service(s, nameless, "web")
				w.Cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": []string{b.Name, blue.Tag()}})
			}, byID},
			"on a load balancer that stays": {func(w *tenant, s *tooltest.Stack) {
				w.Share(w.Service(s, blue, "web").ID, "kube_service_green_shop_web", 81)
			}, byID},
			"by name": {func(w *tenant, s *tooltest.Stack) { w.Service(s, nameless, "web") }, byName},
		} {
			w := newBubbleTenant(t, simulator.Options{})
			c.prepare(w, w.AddStack("blue", "192.168.11.0/24", "10.244", 0))
			c.options.Yes, c.options.KeepAddresses = true, true
			_, first := w.cleanup(c.options)
			for _, b := range w.Cloud.LoadBalancers() {
				w.Cloud.DeleteLoadBalancer(b.ID)
			}
			c.options.KeepAddresses = false
			if code, out := w.cleanup(c.options); code != 0 || len(w.Cloud.FloatingIPs()) != 1 || !strings.Contains(out, "marked as kept") {
				t.Errorf("%s: got\n%s\nand then exit code %d and\n%s", name, first, code, out)
			}
		}
	})
}

func TestCleanupOrphans_KeptAddressStaysKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.Service(w.Stack, blue, "old")
		_, first := w.removeOrphans(func(o *Options) { o.KeepAddresses = true })
		_, out := w.removeOrphans()
		left := w.Cloud.FloatingIPs()
		if len(left) != 1 || !blue.KeptFloatingIP(owner.Service{Namespace: "shop", Name: "old"}, left[0].Description) {
			t.Errorf("got %+v after\n%s%s", left, first, out)
		}
	})
}

func TestCleanup_CertificateAfterHandover(t *testing.T) {
	const ref = "https://barbican.example/v1/secrets/1"
	project := leftovers.Project{
		Balancers: []tree.Balancer{{ID: "lb", Tags: []string{blue.Tag()}}},
		Listeners: []tree.Listener{{BalancerID: "lb", Settings: tree.ListenerSettings{DefaultTLSContainerRef: new(ref)}}},
	}
	before := usedAfterHandover(project, blue, ref)
	project.Balancers[0].Tags = []string{owner.Cluster{UID: "next"}.Tag(), owner.FromTag(blue.UID)}
	if after := usedAfterHandover(project, blue, ref); before || !after {
		t.Errorf("the certificate is kept: %v before the handover, %v after it", before, after)
	}
}

func TestCleanup_VolumeAfterHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumePace(simulator.VolumePace{})
		moved := w.Cloud.AddVolume(simulator.VolumeSpec{Name: "moved"})
		mark := map[string]string{block.MetadataCluster: blue.UID, block.MetadataHandedOverTo: "pv-" + moved}
		if err := connect.Storage(w.Client()).SetMetadata(t.Context(), moved, mark); err != nil {
			t.Fatal(err)
		}
		w.snapshot("daily", moved, "prod")
		code, out := w.cleanup(Options{VolumeCluster: "prod", DeleteVolumes: true, Yes: true})
		if code != exitRemaining || !strings.Contains(out, "snapshot daily: its volume was handed over") || strings.Contains(out, "snapshot delete") {
			t.Errorf("the old cluster: got exit code %d and\n%s", code, out)
		}
		if code, out = w.cleanup(Options{ClusterID: blue.UID, VolumeCluster: "prod", DeleteVolumes: true, Yes: true}); len(w.VolumeNames()) > 0 {
			t.Errorf("the new cluster: got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanup_AdvisesReleaseOnlyOfOwnUnusedAddress(t *testing.T) {
	marked := green.KeptFloatingIPDescription(owner.Service{Namespace: "shop", Name: "web"})
	for name, c := range map[string]struct {
		description     string
		requested, want bool
	}{
		"unused":       {marked, false, true},
		"requested":    {marked, true, false},
		"only by name": {owner.KeptPrefix + "shop/web from cluster " + green.Name, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newBubbleLiving(t)
			address := w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID, Description: c.description}).Address
			if c.requested {
				w.Edit(func(s *v1.Service) { s.Spec.LoadBalancerIP = address })
			}
			_, out := w.cleanupWithKubeconfig(Options{ClusterID: green.UID, ClusterName: green.Name, ByName: true, JSON: true})
			if !strings.Contains(out, address) || strings.Contains(out, "floating ip delete") != c.want {
				t.Errorf("%s: got\n%s", name, out)
			}
		})
	}
}
