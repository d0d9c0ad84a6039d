package loadbalancer_test

import (
	"testing"
	"time"
)

func TestRestrictMembers_HandWrittenEndpoint(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("restrict=members"))
		defer w.start().end()
		database := w.cloud.Boot("database").Addresses[0]
		w.service("web", withoutNodePorts)
		w.pods("web", database)
		w.settle(2 * time.Minute)
		if members := w.balancer("web").Pools[0].Members; len(members) > 0 {
			t.Errorf("got members %v, want none: %s is a server", members, database)
		}
	})
}
