package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// A dual-stack Service is served on Zed, and one whose listeners have ranges of both families is left alone there.
func TestDualStack_OnZed(t *testing.T) {
	for _, createdBy := range []string{"2.26", "2.30"} {
		t.Run("created by "+createdBy, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 0)
				dual(w)
				w.cloud.SetOctaviaVersion(createdBy)
				p := w.start()
				w.service("web", func(s *v1.Service) { s.Spec.IPFamilies = []v1.IPFamily{v1.IPv4Protocol, v1.IPv6Protocol} }, tcp(80), udp(53))
				w.settle(2 * time.Minute)
				if status := w.get("web").Status; len(status.LoadBalancer.Ingress) != 2 || len(w.balancer("web").Listeners) != 2 {
					t.Errorf("got %+v, want two addresses and two listeners", status)
				}
				p.end()

				w.cloud.SetOctaviaVersion("2.26")
				w.cloud.ResetCalls()
				p = w.start()
				pass(10 * time.Minute)
				w.readOnly()
				p.end()
			})
		})
	}
}

// The provider amphora of Xena, Yoga and Zed may ignore what is created with a load balancer.
func TestOldAmphora_ListenersOneByOne(t *testing.T) {
	for _, version := range []string{"2.24", "2.26"} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 2, configured("create-monitor=true"))
			w.cloud.SetOctaviaVersion(version)
			p := w.start()
			w.service("web", nil, tcp(80), tcp(443))
			w.settle(5 * time.Minute)
			if wrong := w.unmadeFlaw(2); wrong != "" || p.heard("LoadBalancerIncomplete") {
				t.Errorf("%s: the parts did not serve at the first attempt: %s", version, wrong)
			}
			p.end()
		})
	}
}

// Earlier releases created all at once there: an address with nothing behind it.
func TestOldAmphora_IgnoredPartsRecreated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("create-monitor=true"))
		p := w.start()
		w.service("first", nil)
		w.settle(5 * time.Minute)
		w.cloud.SetOctaviaVersion("2.26") // the controller still knows the newer one
		w.service("web", nil, tcp(80), tcp(443))
		w.settle(15 * time.Minute)
		if wrong := w.unmadeFlaw(2); wrong != "" || !p.heard("LoadBalancerIncomplete") {
			t.Errorf("want a repair and its event: %s", wrong)
		}
		p.end()
	})
}
