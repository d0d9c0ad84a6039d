package cleanup

import (
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"

	"underlay/cli/connect"
	"underlay/internal/owner"
	simulator "underlay/sandbox/openstack"
)

// late lists what blue left, lets something happen while somebody reads the list,
// and removes it then, within an hour.
func (w *tenant) late(meanwhile func(), change ...func(*Options)) *cleanupPlan {
	w.T.Helper()
	cfg, client := w.Client()
	ctx, cancel := context.WithTimeout(w.T.Context(), time.Hour)
	defer cancel()
	project, err := ReadProject(ctx, snapshotOf(client))
	if err != nil {
		w.T.Fatal(err)
	}
	o := newJob(Options{ClusterID: blue.UID, Timeout: time.Hour})
	for _, c := range change {
		c(&o.Options)
	}
	work, err := o.buildPlan(ctx, client, connect.Storage(cfg, client), project)
	if err != nil {
		w.T.Fatal(err)
	}
	meanwhile()
	work.run(ctx, o.watchdog, io.Discard, func(*task) {})
	return work
}

// move puts a floating IP on a port.
func (w *tenant) move(floatingIP, port string) {
	w.T.Helper()
	if _, err := floatingips.Update(w.T.Context(), w.Neutron, floatingIP, floatingips.UpdateOpts{PortID: &port}).Extract(); err != nil {
		w.T.Fatal(err)
	}
}

// Between the list and the word to remove it, somebody begins to use a floating
// IP that nothing used.
func TestCleanup_AddressNowInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		ip := w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID, Description: blue.FloatingIPDescription(owner.Service{Namespace: "shop", Name: "web"})})
		work := w.late(func() { w.move(ip.ID, s.Servers[0].PortIDs[0]) })
		if got := w.Cloud.FloatingIPs(); len(got) != 1 || work.count(failed) != 1 {
			t.Errorf("got floating IPs %+v, %d steps failed", got, work.count(failed))
		}
	})
}

// The same, and the address led to a load balancer that goes: it has moved on.
func TestCleanup_AddressMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		w.Service(s, blue, "web")
		ip := w.Cloud.FloatingIPs()[0].ID
		work := w.late(func() { w.move(ip, s.Servers[0].PortIDs[0]) })
		if got := w.Cloud.FloatingIPs(); len(got) != 1 || work.count(failed) != 1 || len(w.BalancerNames()) != 0 {
			t.Errorf("got floating IPs %+v, load balancers %v, %d steps failed", got, w.BalancerNames(), work.count(failed))
		}
	})
}

// Octavia works on one load balancer forever: everything else goes all the same.
func TestCleanup_StuckLoadBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		stuck := w.Service(s, blue, "web")
		w.Service(s, blue, "mail")
		w.Die(s)
		w.Cloud.SetLoadBalancerStatus(stuck.ID, "PENDING_UPDATE")
		work := w.late(func() {}, func(o *Options) { o.CIDRs = podCIDRs })
		if diff := cmp.Diff([]string{stuck.Name}, w.BalancerNames()); diff != "" {
			t.Errorf("load balancers (-want +got):\n%s", diff)
		}
		if left := w.Cloud.Router(s.Router).Routes; len(left) > 0 || len(w.GroupNames()) > 0 || work.count(failed) != 1 {
			t.Errorf("got routes %v, groups %v, %d steps failed", left, w.GroupNames(), work.count(failed))
		}
	})
}

// The same, and another cluster begins to use a load balancer.
func TestCleanup_LoadBalancerNowInUse(t *testing.T) {
	theirs := "kube_service_green_shop_api"
	for name, shared := range map[string]bool{"one that nobody used beside it": false, "one that is shared already": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBubbleTenant(t, simulator.Options{})
				b := w.Service(w.AddStack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
				tags := b.Tags
				if shared {
					tags = append(tags, "kube_service_green_shop_mail")
					w.Cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": tags})
				}
				w.late(func() { w.Cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": append(tags, theirs)}) })
				if now := w.Cloud.LoadBalancer(b.ID); !slices.Contains(now.Tags, theirs) {
					t.Errorf("got %q with tags %v, want that of the other cluster among them", now.ID, now.Tags)
				}
				if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != exitRemaining {
					t.Errorf("at the next run: got exit code %d and\n%s", code, out)
				}
				if now := w.Cloud.LoadBalancer(b.ID); !slices.Contains(now.Tags, theirs) || len(now.Listeners) != 0 {
					t.Errorf("got %+v, want what others use", now)
				}
			})
		})
	}
}

// Without the listeners nobody knows whom a load balancer serves.
func TestCleanup_ListenersUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Service(w.AddStack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
		w.Cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/listeners", Status: 501})
		if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != 1 || len(w.BalancerNames()) != 1 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

// The address is handed over while somebody reads the list.
func TestCleanup_KeepsNoAddressOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		ip := w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID, Description: blue.FloatingIPDescription(shopWeb)})
		theirs := green.FloatingIPDescription(shopWeb)
		work := w.late(func() {
			if _, err := floatingips.Update(t.Context(), w.Neutron, ip.ID, floatingips.UpdateOpts{Description: &theirs}).Extract(); err != nil {
				t.Fatal(err)
			}
		}, func(o *Options) { o.KeepAddresses = true })
		if got := w.Cloud.FloatingIPs()[0].Description; got != theirs || work.count(failed) != 1 {
			t.Errorf("got %q, %d steps failed", got, work.count(failed))
		}
	})
}
