package loadbalancer_test

import (
	"strings"
	"testing"
	"time"
)

func TestPlacement_InternalLBRefusesExternalNetwork(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("internal-lb=true"))
		defer w.start().end()
		w.service("by-network", annotate("network-id", w.cloud.External.ID))
		w.service("by-subnet", annotate("subnet-id", w.cloud.External.SubnetIDs[0]))
		pass(2 * time.Minute)
		if all := w.cloud.LoadBalancers(); len(all) > 0 {
			t.Errorf("%s has the address %s on the external network", all[0].Name, all[0].VIPAddress)
		}
		if events := strings.Join(w.told(), "\n"); !strings.Contains(events, "internal-lb") {
			t.Errorf("no event names internal-lb: %s", events)
		}
	})
}

func TestPlacement_UnknownSubnetIsNamed(t *testing.T) {
	for _, key := range []string{"subnet-id", "member-subnet-id"} {
		t.Run(key, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				p := w.start()
				defer p.end()
				w.service("web", annotate(key, "77777777-7777-4777-8777-777777777777"))
				pass(time.Minute)
				p.wantEventWith("SubnetNotFound", prefix+key)
			})
		})
	}
}
