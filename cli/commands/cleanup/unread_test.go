package cleanup

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

var (
	errForbidden = apierrors.NewForbidden(v1.Resource("objects"), "", errors.New("no right"))
	errEtcd      = apierrors.NewInternalError(errors.New("etcdserver: request timed out"))
)

// fail makes all reads of a resource fail, unless the error is nil.
func (w *living) fail(resource string, err error) {
	w.Kube.PrependReactor("*", resource, func(kubetesting.Action) (bool, runtime.Object, error) { return err != nil, nil, err })
}

// retain gives the cluster a PersistentVolume for a volume.
func (w *living) retain(name, volumeID string) {
	pv := &v1.PersistentVolume{}
	pv.Name, pv.Spec.PersistentVolumeReclaimPolicy = name, v1.PersistentVolumeReclaimRetain
	pv.Spec.CSI = &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: volumeID}
	kubetest.Create(w.T, w.Kube.CoreV1().PersistentVolumes(), pv)
}

// kubectl points at a running cluster with a detached volume. A read that fails does not show that it has none, nor that
// its controller manager is stopped.
func TestCleanupVolumes_UnreadClusterKeepsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, resource := range []string{"persistentvolumes", "namespaces", "pods", "*"} {
			for _, failure := range []error{nil, errForbidden, errEtcd} {
				w := newBubbleLiving(t)
				w.Cloud.SetVolumePace(simulator.VolumePace{})
				w.retain("archive", w.Volume("pvc-1", "prod"))
				w.startManager()
				w.fail(resource, failure)
				code, out := w.cleanupWithKubeconfig(Options{VolumeCluster: "prod", DeleteVolumes: true})
				if code != exitRemaining || len(w.VolumeNames()) != 1 || failure != nil && !strings.Contains(out, "etcd") && !strings.Contains(out, "right") {
					t.Errorf("%s, %v: got exit code %d and\n%s", resource, failure, code, out)
				}
			}
		}
	})
}

// A stopped controller manager does not show that the kubeconfig's cluster is the selected one.
func TestCleanupVolumes_UnreadStoppedClusterKeepsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.Cloud.SetVolumePace(simulator.VolumePace{})
		w.retain("archive", w.Volume("pvc-1", "prod"))
		w.fail("persistentvolumes", errForbidden)
		o := Options{VolumeCluster: "prod", DeleteVolumes: true}
		if code, out := w.cleanupWithKubeconfig(o); code != exitRemaining || len(w.VolumeNames()) != 1 || !strings.Contains(out, "right") {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		o.ClusterID = blue.UID
		if code, out := w.cleanupWithKubeconfig(o); code != 0 || len(w.VolumeNames()) != 0 {
			t.Errorf("with the ID of the kubeconfig's cluster: got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanup_UnreadServicesKeepAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.Service(&tooltest.Stack{Net: w.Stack.Net}, green, "old")
		w.Service(&tooltest.Stack{Net: w.Stack.Net}, unmarked, "idle")
		w.fail("services", errEtcd)
		o := Options{ClusterID: green.UID, ClusterName: unmarked.Name, ByName: true}
		if code, out := w.cleanupWithKubeconfig(o); code != exitRemaining || len(w.BalancerNames()) != 1 || len(w.Cloud.FloatingIPs()) != 2 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		w.Kube.ReactionChain = w.Kube.ReactionChain[1:]
		if code, out := w.cleanupWithKubeconfig(o); code != 0 || len(w.BalancerNames())+len(w.Cloud.FloatingIPs()) > 0 {
			t.Errorf("once they can be read: got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanup_UnreadNodesKeepRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.fail("nodes", errForbidden)
		code, out := w.cleanupWithKubeconfig(Options{ClusterID: green.UID, CIDRs: podCIDRs, Router: w.Stack.Router})
		if code != exitRemaining || len(w.Cloud.Router(w.Stack.Router).Routes) != 2 || !strings.Contains(out, "list nodes") {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanup_RefusesWhatMayRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		released := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: leaseName}}
		for name, c := range map[string]struct {
			unread         string
			lease, refused bool
		}{
			"its ID":                        {"namespaces", false, true},
			"its Lease":                     {"leases", true, true},
			"its pods":                      {"pods", false, true},
			"its pods, but a Lease is free": {"pods", true, false},
		} {
			w := newBubbleLiving(t)
			w.project().serviceWithMembers(w.Stack, blue, "web")
			if c.lease {
				kubetest.Create(t, w.Kube.CoordinationV1().Leases(released.Namespace), released.DeepCopy())
			}
			w.fail(c.unread, errForbidden)
			if code, out := w.cleanupWithKubeconfig(Options{ClusterID: blue.UID}); (code == exitRemaining) != c.refused || (len(w.BalancerNames()) == 1) != c.refused {
				t.Errorf("%s: got exit code %d and\n%s", name, code, out)
			}
			if code, out := w.cleanupWithKubeconfig(Options{ClusterID: blue.UID, Force: true}); code != 0 || len(w.BalancerNames()) != 0 {
				t.Errorf("%s, forced: got exit code %d and\n%s", name, code, out)
			}
		}
	})
}

// Without its age, a server that inherited the address of a member looks like that member.
func TestCleanup_UnreadAgesProveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		old := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		w.serviceWithMembers(old, blue, "web")
		w.Die(old)
		time.Sleep(time.Hour)
		next := w.successor(old, old.Servers[0].Addresses[0])
		w.Cloud.AttachVolumeOutOfBand(next.Servers[0].ID, w.Volume("attached", "prod"))
		w.Volume("detached", "prod")
		w.Cloud.AddFault(simulator.Fault{Match: "GET /servers/detail", Nth: 1, Status: http.StatusForbidden})
		w.purge(func() {})
		if len(w.VolumeNames()) != 2 || len(w.BalancerNames()) != 0 {
			t.Errorf("got volumes %v and load balancers %v", w.VolumeNames(), w.BalancerNames())
		}
	})
}

// A list that is refused is not empty, whatever the status.
func TestCleanup_RefusedListRemovesNothing(t *testing.T) {
	for _, list := range []string{"loadbalancers", "listeners", "pools"} {
		for _, status := range []int{http.StatusNotFound, http.StatusNotImplemented} {
			synctest.Test(t, func(t *testing.T) {
				w := &living{tooltest.NewBubbleLiving(t)}
				w.Service(w.Stack, green, "web")
				w.Cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/" + list, Status: status})
				o := Options{ClusterID: green.UID}
				o.Target.Transport = w.Cloud.Transport()
				if code, out := w.cleanupWithKubeconfig(o); code != exitFailed || len(w.GroupNames()) != 1 {
					t.Errorf("%s, %d: got exit code %d and\n%s", list, status, code, out)
				}
			})
		}
	}
}
