package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// Removing a setting from cloud.conf requests no change if a new load balancer would get the same value without it.
func TestSettingIsFixed_NotForRemovedDefaultSubnet(t *testing.T) {
	otherSubnet := func(w *fixture) string {
		return "subnet-id=" + w.cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"10.9.0.0/24"}}).SubnetIDs[0]
	}
	otherNetwork := func(w *fixture) string {
		return "network-id=" + w.cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"10.9.0.0/24"}}).ID
	}
	for name, c := range map[string]struct {
		line   func(*fixture) string
		change func(*v1.Service)
		warns  bool
	}{
		"the nodes' subnet":  {line: func(w *fixture) string { return "subnet-id=" + w.cloud.Nodes.SubnetIDs[0] }},
		"the nodes' network": {line: func(w *fixture) string { return "network-id=" + w.cloud.Nodes.ID }},
		"another subnet":     {otherSubnet, internal, true},
		"another network":    {otherNetwork, internal, true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				w.conf = c.line(w) + "\n"
				p := w.start()
				w.service("web", c.change)
				w.settle(5 * time.Minute)
				p.end()
				w.conf = ""
				p = w.start()
				defer p.end()
				pass(5 * time.Minute)
				if events := p.said(); anyContains(events, "SettingIsFixed") != c.warns {
					t.Errorf("got %q, want a warning: %t", events, c.warns)
				}
			})
		})
	}
}
