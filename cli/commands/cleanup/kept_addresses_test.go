package cleanup

import (
	"testing"
	"testing/synctest"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/owner"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/loadbalancer/spec"
)

const keepKey = spec.Prefix + "keep-floatingip"

func (w *living) annotate(key, value string) {
	w.Edit(func(s *v1.Service) { metav1.SetMetaDataAnnotation(&s.ObjectMeta, key, value) })
}

func (w *tenant) describeFloatingIP(id, description string) {
	w.T.Helper()
	if _, err := floatingips.Update(w.T.Context(), w.Neutron, id, floatingips.UpdateOpts{Description: &description}).Extract(); err != nil {
		w.T.Fatal(err)
	}
}

func (w *tenant) expectOnlyFloatingIPs(want int) {
	w.T.Helper()
	if got := w.Cloud.FloatingIPs(); len(got) != want || len(w.BalancerNames()) > 0 {
		w.T.Errorf("got %+v and the load balancers %v, want only %d floating IPs", got, w.BalancerNames(), want)
	}
}

func TestCleanup_KeepsRequestedFloatingIP(t *testing.T) {
	for name, request := range map[string]func(w *living, address string){
		"keep-floatingip": func(w *living, _ string) { w.annotate(keepKey, "true") },
		"misspelled key":  func(w *living, _ string) { w.annotate(spec.Prefix+"keep-floating-ip", "true") },
		"loadBalancerIP":  func(w *living, address string) { w.Edit(func(s *v1.Service) { s.Spec.LoadBalancerIP = address }) },
		"kept earlier": func(w *living, _ string) {
			f := w.Cloud.FloatingIPs()[0]
			w.project().describeFloatingIP(f.ID, owner.AsKept(f.Description))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newBubbleLiving(t)
				w := cluster.project()
				cluster.Serve()
				address := w.Cloud.FloatingIPs()[0].Address
				request(cluster, address)
				cluster.Serve()
				w.Die(cluster.Stack)
				w.expect(Options{ClusterID: blue.UID}, 0, "openstack floating ip delete "+address)
				w.expect(Options{}, 0, "!"+blue.UID)
				commands := w.keptCommands(Options{ClusterID: blue.UID})
				w.expectOnlyFloatingIPs(1)
				for _, command := range commands {
					if err := (&cloudtest.Cloud{Cloud: w.Cloud}).Run(t, command); err != nil {
						t.Error(err)
					}
				}
				w.expectOnlyFloatingIPs(0)
			})
		})
	}
}

func TestOrphans_KeepsRequestedFloatingIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.annotate(keepKey, "true")
		w.Serve()
		if err := w.Kube.Tracker().Delete(v1.SchemeGroupVersion.WithResource("services"), "shop", "web"); err != nil {
			t.Fatal(err)
		}
		w.project().expect(Options{Target: w.named(), Orphans: true}, 0, "openstack floating ip delete "+w.Cloud.FloatingIPs()[0].Address)
		w.project().expectOnlyFloatingIPs(1)
	})
}

// The controller manager was stopped, or is one that does not record the request.
func TestCleanup_KeepsFloatingIPOfExistingService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.Serve()
		w.annotate(keepKey, "true")
		if code, out := w.cleanupWithKubeconfig(Options{ClusterID: blue.UID}); code != 0 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		w.project().expectOnlyFloatingIPs(1)
	})
}
