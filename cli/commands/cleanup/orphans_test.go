package cleanup

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"underlay/cli/report"
	"underlay/internal/owner"
	simulator "underlay/sandbox/openstack"
)

func TestCleanupOrphans_RemovesJustThese(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, web := withOrphans(t)
		if code, out := w.removeOrphans(func(o *Options) { o.Yes = false }); code != exitRemaining || len(w.BalancerNames()) != 3 {
			t.Fatalf("unconfirmed: got exit code %d and\n%s", code, out)
		}
		code, out := w.removeOrphans()
		if code != 0 || !strings.Contains(out, "old-tls") || strings.Contains(out, "web-tls") {
			t.Fatalf("got exit code %d and\n%s", code, out)
		}
		now := w.Cloud.LoadBalancer(web.ID)
		want := []string{web.Name, "kube_service_green_shop_theirs", "theirs", "web", web.Name, blue.Tag()}
		if diff := cmp.Diff(want, slices.Concat(w.BalancerNames(), w.GroupNames(), now.Tags)); diff != "" {
			t.Errorf("load balancers, groups and tags (-want +got):\n%s", diff)
		}
		if len(now.Listeners) != 1 || now.Listeners[0].Port != 80 || len(w.Cloud.FloatingIPs()) != 2 {
			t.Errorf("got listeners %v and floating IPs %v", now.Listeners, w.Cloud.FloatingIPs())
		}
		if code, out := w.removeOrphans(); code != 0 || out != "The cluster has no orphans.\n" {
			t.Errorf("again: got exit code %d and\n%s", code, out)
		}
	})
}

// Between the list and the confirmation the Services return, or can no longer be read.
func TestCleanupOrphans_ChecksBeforeEachStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, meanwhile := range map[string]func(*living){
			"created again": func(w *living) {
				w.CreateService("old", func(*v1.Service) {})
				w.CreateService("guest", func(*v1.Service) {})
			},
			"unreadable": func(w *living) {
				w.Kube.PrependReactor("list", "services", func(kubetesting.Action) (bool, runtime.Object, error) { return true, nil, errors.New("etcd") })
			},
		} {
			w, _ := withOrphans(t)
			o := newJob(Options{Target: w.named(), Orphans: true, Yes: true, Timeout: time.Hour})
			work, err := o.findOrphans(t.Context(), io.Discard)
			if err != nil {
				t.Fatal(err)
			}
			meanwhile(w)
			var out bytes.Buffer
			if err := o.execute(t.Context(), &out, work); report.ExitCode(err) != exitFailed || work.count(done) > 0 {
				t.Errorf("%s: got %v and\n%s", name, err, &out)
			}
		}
	})
}

func TestCleanupOrphans_KeepsAnAddressThatIsAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.Service(w.Stack, blue, "old")
		w.CreateService("new", func(s *v1.Service) { s.Spec.LoadBalancerIP = w.Cloud.FloatingIPs()[0].Address })
		if code, out := w.removeOrphans(); code != 0 || len(w.BalancerNames()) != 0 || len(w.Cloud.FloatingIPs()) != 1 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

// What openstack-cloud-controller-manager created beside an adopted load balancer has no mark.
func TestCleanupOrphans_Adopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		for _, name := range []string{"web", "old"} {
			b := w.Service(w.Stack, owner.Cluster{Name: "blue"}, name)
			w.Cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": []string{b.Name, blue.Tag()}})
		}
		code, out := w.removeOrphans()
		if code != 0 || len(w.BalancerNames()) != 1 || len(w.Cloud.FloatingIPs()) != 1 || !slices.Equal(w.GroupNames(), []string{"web"}) {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanupOrphans_UsersLoadBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleLiving(t)
		w.Service(w.Stack, blue, "web")
		mine := w.Cloud.AddLoadBalancer(simulator.Attributes{"name": "mine", "vip_subnet_id": w.Stack.Net.SubnetIDs[0]})
		w.Share(mine.ID, "kube_service_blue_shop_web", 80)
		w.Share(mine.ID, "kube_service_blue_shop_proven", 81)
		w.Share(mine.ID, "kube_service_blue_shop_unproven", 82)
		w.Share(mine.ID, "kube_service_green_shop_theirs", 83)
		w.Certificate("proven")
		code, out := w.removeOrphans()
		if code != exitRemaining || !strings.Contains(out, "--cluster-name blue --by-name") || len(w.Cloud.LoadBalancer(mine.ID).Listeners) != 3 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		code, out = w.removeOrphans(func(o *Options) { o.ClusterName, o.ByName = "blue", true })
		now := w.Cloud.LoadBalancer(mine.ID)
		if code != 0 || len(now.Listeners) != 2 || !slices.Equal(now.Tags, []string{"kube_service_blue_shop_web", "kube_service_green_shop_theirs"}) {
			t.Errorf("by name: got exit code %d, tags %v and\n%s", code, now.Tags, out)
		}
	})
}

func TestCleanupOrphans_AnotherClustersID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := withOrphans(t)
		if code, out := w.removeOrphans(func(o *Options) { o.ClusterID = green.UID }); code != exitRemaining || len(w.BalancerNames()) != 3 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}
