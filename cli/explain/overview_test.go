package explain_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/cli/explain"
	"underlay/cli/migration"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// findings returns each as its state, its hop and the names of its objects.
func (cl *cluster) findings(ctx context.Context) (all []string) {
	cl.t.Helper()
	r := cl.reader()
	r.ClusterCIDRs = clusterCIDRs
	overview, err := r.Cluster(ctx)
	cl.must(err)
	for _, f := range overview.Findings {
		text := fmt.Sprintf("%s %s:", f.State, f.Hop)
		for _, o := range f.Objects {
			text += " " + o.Name
		}
		all = append(all, text)
	}
	return all
}

func TestCluster_EachCauseOnceWorstFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		w.service()
		w.add(w.disk())
		w.cloud.ResetCalls()
		w.kube.ClearActions()
		if got := w.findings(t.Context()); len(got) > 0 {
			t.Fatalf("a healthy cluster: got %q", got)
		}
		w.readOnly()
		w.stopController()
		w.cloud.SetServerStatus(w.servers[0].ID, "SHUTOFF")
		w.changeNode(func(n *v1.Node) { condition(n, v1.NodeReady, v1.ConditionUnknown, "NodeStatusUnknown") })
		w.disable("router", w.cloud.RouterID)
		w.route("10.244.9.0/24", w.servers[1].Addresses[0])
		want := []string{
			"broken router: worker-0 worker-1 worker-2 shop/web",
			"broken server: worker-0 shop/web shop/data-0",
			"degraded controller manager: blue",
			"degraded plan: blue",
		}
		if diff := cmp.Diff(want, w.findings(t.Context())); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

// Only the members cost a call for each pool.
func TestCluster_CallsDoNotGrow(t *testing.T) {
	calls := func(size int) (cloud, kube int) {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, size)
			for i := range size {
				s, d := newService(fmt.Sprint("web", i)), w.disk()
				s.UID, s.Spec.Ports[0].NodePort, s.Spec.Ports[1].NodePort = types.UID(s.Name), int32(30000+i), int32(31000+i)
				d.claim.Name, d.class, d.pod, d.attachment, d.attached = s.Name, nil, nil, nil, false
				d.volume.Name, d.claim.Spec.VolumeName = s.Name, s.Name
				w.create(s, w.pods(s.Name, size))
				w.serve(s)
				w.add(d)
			}
			w.cloud.ResetCalls()
			w.kube.ClearActions()
			if got := w.findings(t.Context()); len(got) > 0 {
				t.Errorf("got %q", got)
			}
			others := slices.DeleteFunc(w.cloud.Calls(), func(c simulator.Call) bool { return strings.HasSuffix(c.Path, "/members") })
			if members := len(w.cloud.Calls()) - len(others); members != 2*size {
				t.Errorf("%d lists of members for %d pools", members, 2*size)
			}
			cloud, kube = len(others), len(w.kube.Actions())
		})
		return cloud, kube
	}
	cloud, kube := calls(2)
	if moreCloud, moreKube := calls(8); moreCloud > cloud || moreKube > kube {
		t.Errorf("got %d calls to OpenStack and %d to Kubernetes, and %d and %d in a small cluster", moreCloud, moreKube, cloud, kube)
	}
}

func TestCluster_OneErrorIsSaidOnce(t *testing.T) {
	for name, damage := range map[string]func(*cluster){
		"a wrong password": func(w *cluster) { w.credentials = []string{"password=wrong"} },
		"a silent cloud": func(w *cluster) {
			w.cloud.SetLatency(simulator.LatencyProfile{Read: time.Hour})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.service()
				damage(w)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if got := w.findings(ctx); len(got) != 1 || !strings.HasPrefix(got[0], "unknown ") {
					t.Errorf("got %q", got)
				}
				time.Sleep(2 * time.Hour) // the reads that are left end
			})
		})
	}
}

func TestControllerManager_Lease(t *testing.T) {
	renewed := func(ago time.Duration) func(*cluster, *explain.Reader) {
		return func(w *cluster, _ *explain.Reader) {
			kubetest.Update(w.t, w.kube.CoordinationV1().Leases("kube-system"), "cloud-controller-manager", func(l *coordination.Lease) {
				l.Spec.RenewTime = &metav1.MicroTime{Time: time.Now().Add(-ago)}
			})
		}
	}
	other := &migration.Lease{Namespace: "cloud", Name: "other"}
	for name, tt := range map[string]struct {
		change func(*cluster, *explain.Reader)
		want   want
	}{
		"renewed": {renewed(time.Second), want{cause: "running on control-0"}},
		"expired": {renewed(time.Minute), want{"controller manager", "is not running", "--tail=20"}},
		"this machine's clock is ahead": {func(w *cluster, r *explain.Reader) {
			renewed(time.Hour)(w, r)
			w.create(&coordination.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "kube-scheduler"}, Spec: coordination.LeaseSpec{RenewTime: &metav1.MicroTime{Time: time.Now().Add(-time.Hour)}}})
		}, want{cause: "running on"}},
		"it never ran":         {func(_ *cluster, r *explain.Reader) { r.Lease = other }, want{"controller manager", "is not running", "get pods"}},
		"it runs elsewhere":    {func(_ *cluster, r *explain.Reader) { r.Lease, r.Workloads = other, nil }, want{cause: "not checked: there is no Lease cloud/other"}},
		"no election, no pod":  {func(_ *cluster, r *explain.Reader) { r.NoElection = true }, want{"controller manager", "is not running", "get pods"}},
		"it is scaled to zero": {func(w *cluster, r *explain.Reader) { w.stopController(); r.Workloads[0].Wanted = 0 }, want{"controller manager", "is not running", "deployment/ccm in the namespace cloud is scaled to zero"}},
		"a static pod": {func(w *cluster, r *explain.Reader) {
			w.stopController()
			r.Workloads[0].Kind, r.Workloads[0].Selector, r.Workloads[0].Nodes = migration.StaticPod, nil, []string{"control-0"}
		}, want{"controller manager", "is not running", "kubectl -n cloud logs ccm-control-0 -c main"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 1)
				r := w.reader()
				tt.change(w, r)
				chain, err := r.Node(t.Context(), "worker-0")
				w.check(chain, err, tt.want)
			})
		})
	}
}

func TestLocate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service(func(s *v1.Service) {
			s.Spec.ClusterIP, s.Annotations = "10.96.0.7", map[string]string{"external-dns.alpha.kubernetes.io/hostname": "a.example.org, b.example.org"}
		})
		web, node := []explain.Object{{Kind: "Service", Name: "shop/web"}}, []explain.Object{{Kind: "Node", Name: "worker-1"}}
		w.names["shop.example.org"] = w.cloud.FloatingIPs()[0].Address
		for host, want := range map[string][]explain.Object{
			"shop.example.org": web, "none.example.org": nil,
			w.cloud.FloatingIPs()[0].Address: web, w.balancer().VIPAddress: web, "10.96.0.7": web, "b.example.org": web,
			w.servers[1].Addresses[0]: node, "10.244.1.77": node, "192.0.2.1": nil,
		} {
			if got, err := w.reader().Locate(t.Context(), host, 0); !slices.Equal(got, want) || errors.Is(err, explain.ErrNoObject) != (want == nil) {
				t.Errorf("%s: got %v and %v", host, got, err)
			}
		}
		if got, err := w.reader().Locate(t.Context(), w.servers[1].Addresses[0], 30443); !slices.Equal(got, web) {
			t.Errorf("a NodePort: got %v and %v", got, err)
		}
		if _, err := w.reader().Locate(t.Context(), "10.96.0.7", 22); !errors.Is(err, explain.ErrNoObject) {
			t.Errorf("a port that no Service has: got %v", err)
		}
	})
}

func TestVolume_WithAndWithoutClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		d := w.disk()
		d.attached, d.attachment, d.pod = false, nil, nil
		w.add(d)
		if chain, err := w.reader().Volume(t.Context(), "pvc-1"); err != nil || chain.Name != "shop/data-0" {
			t.Errorf("with a PVC: got %+v and %v", chain, err)
		}
		w.must(w.kube.CoreV1().PersistentVolumeClaims("shop").Delete(t.Context(), "data-0", metav1.DeleteOptions{}))
		chain, err := w.reader().Volume(t.Context(), "pvc-1")
		w.check(chain, err, want{cause: `"kind": "PersistentVolume"`})
		w.cloud.RemoveVolume(d.id)
		chain, err = w.reader().Volume(t.Context(), "pvc-1")
		w.check(chain, err, want{"volume", "was deleted in Cinder", "backup list"})
		if _, err := w.reader().Volume(t.Context(), "pvc-9"); !errors.Is(err, explain.ErrNoObject) {
			t.Errorf("one that does not exist: got %v", err)
		}
	})
}

func TestCluster_FailedVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		pv := w.disk().volume
		pv.Status = v1.PersistentVolumeStatus{Phase: v1.VolumeFailed, Message: "it has snapshots"}
		w.create(pv)
		if diff := cmp.Diff([]string{"broken claim: pvc-1"}, w.findings(t.Context())); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

func TestNamespace_OnlyItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service()
		w.disable("router", w.cloud.RouterID)
		for namespace, want := range map[string]int{"shop": 1, "other": 0} {
			w.kube.ClearActions()
			overview, err := w.reader().Namespace(t.Context(), namespace)
			if w.must(err); len(overview.Findings) != want || overview.Checked[explain.KindService] != want {
				t.Errorf("%s: got %+v", namespace, overview)
			}
			for _, a := range w.kube.Actions() {
				if a.GetResource().Resource == "pods" && a.GetNamespace() == "" {
					t.Error("it lists the pods of all namespaces")
				}
			}
		}
	})
}
