package explore

import (
	"fmt"
	"testing"

	"underlay/internal/testing/skip"
)

// While the controller is down, a load balancer stops serving and its Service is closed to some clients. The repair must
// not let them back in.
func TestRepair_NarrowsFirst(t *testing.T) {
	skip.Slow(t)
	for _, provider := range []string{"amphora", "ovn"} {
		for _, damage := range []string{"unbind-group", "delete-group", "delete-members", "delete-listener", "delete-balancer", "detach-ip"} {
			for _, edit := range []string{"ranges=a", "ranges=a proxy=v2", "ranges=a ports=8080", "ranges=a class=unknown", "internal=true class=unknown"} {
				t.Run(provider+" "+damage+" "+edit, func(t *testing.T) {
					replay(t, fmt.Sprintf(`
						%s groups
						create shop/web
						wait 30s
						stop
						hand shop/web %s
						edit shop/web %s
						wait 5m`, provider, damage, edit))
				})
			}
		}
	}
}

// The same with a part in ERROR, which goes on serving as it did.
func TestRepair_NarrowsFirstInError(t *testing.T) {
	for _, part := range []string{"listener", "pool"} {
		for _, damage := range []string{"unbind-group", "delete-members"} {
			t.Run(part+" "+damage, func(t *testing.T) {
				replay(t, fmt.Sprintf(`
					amphora groups
					create shop/web
					wait 30s
					stop
					hand shop/web %s
					wait 30s
					break shop/web %s
					edit shop/web ranges=a
					wait 5m`, damage, part))
			})
		}
	}
}

// A load balancer that is kept in ERROR does not keep its Service from being served as it asks.
func TestRepair_KeptInError(t *testing.T) {
	for _, change := range []string{"wait 1m", "node node-0 drain", "edit shop/web ranges=a", "hand shop/web unbind-group", "hand shop/web delete-members"} {
		for _, amphora := range []string{"wait 1s", "break shop/web amphora"} {
			t.Run(amphora+", "+change, func(t *testing.T) {
				replay(t, fmt.Sprintf(`
					amphora groups
					create shop/web
					wait 30s
					%s
					break shop/web balancer
					wait 5m
					%s
					wait 5m`, amphora, change))
			})
		}
	}
}

// Octavia has failed to replace the amphora of a shared load balancer.
func TestRepair_SharedWithDeadAmphora(t *testing.T) {
	skip.Slow(t)
	for _, kind := range []string{"ports=80", "ports=80 internal=true", "ports=80 ranges=a"} {
		for _, change := range []string{"wait 1m", "delete shop/api", "delete shop/web", "edit shop/api ranges=a", "node node-2 join", "crash 2"} {
			t.Run(kind+", "+change, func(t *testing.T) {
				replay(t, fmt.Sprintf(`
					amphora groups
					create shop/web %s
					wait 30s
					create shop/api %[1]s ports=8080 share=shop/web
					wait 30s
					break shop/web amphora
					break shop/web balancer
					%s
					wait 10m`, kind, change))
			})
		}
	}
}
