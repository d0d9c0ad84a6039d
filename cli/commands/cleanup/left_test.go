package cleanup

import (
	"cmp"
	"strings"
	"testing"
	"testing/synctest"

	"underlay/internal/owner"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

// One start without --cluster-name has left a second tag on each load balancer.
func TestCleanup_AnotherClusterName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		for _, name := range []string{"web", "shop"} {
			b := w.Service(s, blue, name)
			w.Cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": append(b.Tags, "kube_service_kubernetes_shop_"+name)})
		}
		if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != 0 || len(w.BalancerNames())+len(w.Cloud.FloatingIPs()) > 0 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanup_SaysWhatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			prepare func(*tenant, *tooltest.Stack)
			options Options
			code    int
			text    string
		}{
			"used by another cluster": {func(w *tenant, s *tooltest.Stack) {
				w.Share(w.Service(s, blue, "web").ID, "kube_service_green_shop_web", 81)
			}, Options{}, exitRemaining, "--cluster-name green --by-name"},
			"an address on a server": {func(w *tenant, s *tooltest.Stack) {
				w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID, PortID: s.Servers[0].PortIDs[0], Description: blue.FloatingIPDescription(shopWeb)})
			}, Options{}, exitRemaining, "it is attached to"},
			"a stray port": {func(w *tenant, s *tooltest.Stack) {
				w.Cloud.AddPort(simulator.PortSpec{NetworkID: s.Net.ID, DeviceOwner: "Octavia", DeviceID: "lb-" + green.UID})
			}, Options{}, exitRemaining, "--stray-ports"},
			"kept by a Service": {func(w *tenant, _ *tooltest.Stack) {
				w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID, Description: blue.KeptFloatingIPDescription(shopWeb)})
			}, Options{}, 0, "marked as kept for Service shop/web"},
			"replaced by a handover": {func(w *tenant, _ *tooltest.Stack) {
				w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.External.ID, Description: blue.KeptFloatingIPDescription(shopWeb.Replaced())})
			}, Options{}, 0, "the handover that replaced it"},
			"kept by the flag": {func(w *tenant, s *tooltest.Stack) { w.Service(s, blue, "web") }, Options{KeepAddresses: true}, 0, "kept"},
			"an unknown ID":    {func(w *tenant, s *tooltest.Stack) { w.Service(s, green, "web") }, Options{}, 0, "cluster " + green.UID + " (green)"},
			"a mistyped ID": {func(w *tenant, s *tooltest.Stack) { w.Service(s, blue, "web") },
				Options{ClusterID: "1" + blue.UID[1:]}, exitRemaining, "Did you mean"},
		} {
			w := newBubbleTenant(t, simulator.Options{})
			c.prepare(w, w.AddStack("blue", "192.168.11.0/24", "10.244", 1))
			c.options.ClusterID, c.options.Yes = cmp.Or(c.options.ClusterID, blue.UID), true
			for range 2 {
				code, out := w.cleanup(c.options)
				if code != c.code || !strings.Contains(strings.Join(strings.Fields(out), " "), c.text) || strings.Contains(out, "Nothing is left") {
					t.Errorf("%s: got exit code %d and\n%s", name, code, out)
				}
			}
		}
	})
}

func TestCleanup_IDInUpperCase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Service(w.AddStack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
		if code, out := w.cleanup(Options{ClusterID: strings.ToUpper(blue.UID), Yes: true}); code != 0 || len(w.BalancerNames()) > 0 {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

var shopWeb = owner.Service{Namespace: "shop", Name: "web"}
