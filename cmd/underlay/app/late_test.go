package app

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"

	"underlay/internal/owner"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// client speaks to the cloud as the commands do, without a socket.
func (w *tenant) client() (*config.Config, *openstack.Client) {
	w.t.Helper()
	return cloudtest.Config(w.t, w.cloud), cloudtest.Client(w.t, w.cloud, openstack.New, openstack.Options{})
}

// late lists what blue left, lets something happen while somebody reads the list,
// and removes it then, within an hour.
func (w *tenant) late(meanwhile func(), change ...func(*cleanupOptions)) *cleanupPlan {
	w.t.Helper()
	cfg, client := w.client()
	ctx, cancel := context.WithTimeout(withoutLogs(w.t.Context()), time.Hour)
	defer cancel()
	project, err := leftovers.ReadProject(ctx, client)
	if err != nil {
		w.t.Fatal(err)
	}
	o := &cleanupOptions{clusterID: blue.UID, ownerSelector: leftovers.Selector{UID: blue.UID}, timeout: time.Hour}
	for _, c := range change {
		c(o)
	}
	work, err := o.find(ctx, client, openStorage(cfg, client), project)
	if err != nil {
		w.t.Fatal(err)
	}
	meanwhile()
	work.run(ctx, func(*task) {})
	return work
}

// move puts a floating IP on a port.
func (w *tenant) move(floatingIP, port string) {
	w.t.Helper()
	if _, err := floatingips.Update(w.t.Context(), w.neutron, floatingIP, floatingips.UpdateOpts{PortID: &port}).Extract(); err != nil {
		w.t.Fatal(err)
	}
}

// Between the list and the word to remove it, somebody begins to use a floating
// IP that nothing used.
func TestCleanup_AddressNowInUse(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	s := w.stack("blue", "192.168.11.0/24", "10.244", 1)
	ip := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.external.ID, Description: blue.FloatingIPDescription(owner.Service{Namespace: "shop", Name: "web"})})
	work := w.late(func() { w.move(ip.ID, s.servers[0].PortIDs[0]) })
	if got := w.cloud.FloatingIPs(); len(got) != 1 || work.count(failed) != 1 {
		t.Errorf("got floating IPs %+v, %d steps failed", got, work.count(failed))
	}
}

// The same, and the address led to a load balancer that goes: it has moved on.
func TestCleanup_AddressMoved(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	s := w.stack("blue", "192.168.11.0/24", "10.244", 1)
	w.service(s, blue, "web")
	ip := w.cloud.FloatingIPs()[0].ID
	work := w.late(func() { w.move(ip, s.servers[0].PortIDs[0]) })
	if got := w.cloud.FloatingIPs(); len(got) != 1 || work.count(failed) != 1 || len(w.balancerNames()) != 0 {
		t.Errorf("got floating IPs %+v, load balancers %v, %d steps failed", got, w.balancerNames(), work.count(failed))
	}
}

// Octavia works on one load balancer forever: everything else goes all the same.
func TestCleanup_StuckLoadBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.stack("blue", "192.168.11.0/24", "10.244", 1)
		stuck := w.service(s, blue, "web")
		w.service(s, blue, "mail")
		w.die(s)
		w.cloud.SetLoadBalancerStatus(stuck.ID, "PENDING_UPDATE")
		work := w.late(func() {}, func(o *cleanupOptions) { o.ranges = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")} })
		if diff := cmp.Diff([]string{stuck.Name}, w.balancerNames()); diff != "" {
			t.Errorf("load balancers (-want +got):\n%s", diff)
		}
		if left := w.cloud.Router(s.router).Routes; len(left) > 0 || len(w.groupNames()) > 0 || work.count(failed) != 1 {
			t.Errorf("got routes %v, groups %v, %d steps failed", left, w.groupNames(), work.count(failed))
		}
	})
}

// The same, and another cluster begins to use a load balancer.
func TestCleanup_LoadBalancerNowInUse(t *testing.T) {
	theirs := "kube_service_green_shop_api"
	for name, shared := range map[string]bool{"one that nobody used beside it": false, "one that is shared already": true} {
		t.Run(name, func(t *testing.T) {
			w := newTenant(t, simulator.Options{})
			b := w.service(w.stack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
			tags := b.Tags
			if shared {
				tags = append(tags, "kube_service_green_shop_mail")
				w.cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": tags})
			}
			w.late(func() { w.cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": append(tags, theirs)}) })
			if now := w.cloud.LoadBalancer(b.ID); !slices.Contains(now.Tags, theirs) {
				t.Errorf("got %q with tags %v, want that of the other cluster among them", now.ID, now.Tags)
			}
			if code, out := w.cleanup("--cluster-id", blue.UID, "--yes"); code != exitRemaining {
				t.Errorf("at the next run: got exit code %d and\n%s", code, out)
			}
			if now := w.cloud.LoadBalancer(b.ID); !slices.Contains(now.Tags, theirs) || len(now.Listeners) != 0 {
				t.Errorf("got %+v, want what others use", now)
			}
		})
	}
}

// Without the listeners nobody knows whom a load balancer serves.
func TestCleanup_ListenersUnreadable(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	w.service(w.stack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
	w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/listeners", Status: 501})
	if code, out := w.cleanup("--cluster-id", blue.UID, "--yes"); code != 1 || len(w.balancerNames()) != 1 {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}
