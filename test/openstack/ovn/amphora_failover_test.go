//go:build linux

package ovn_test

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

// failedFailover: Nova has no host for the amphora with which Octavia's health manager would replace a dead one. The
// dead load balancer is shared. Another is in ERROR too, as if one amphora of a pair had survived.
func failedFailover(l *lab) {
	l.create("living", nil, 80)
	l.create("owner", nil, 80)
	dead := l.balancerID("owner")
	l.create("guest", annotated("load-balancer-id", dead), 81)
	living, owner, guest := l.client("living", 80), l.client("owner", 80), l.client("guest", 81)
	for _, c := range []client{living, owner, guest} {
		l.answers(c, allNodes...)
	}
	l.settled()
	kept := l.balancerID("living")
	served := l.watch("the load balancer that lives", living.request)
	setInDatabase(l.t, kept, "provisioning_status = 'ERROR'")

	full := filepath.Join(os.Getenv(amphorae), "no-failover")
	must(l.t, os.WriteFile(full, nil, 0o600))
	defer os.Remove(full)
	l.killAmphora("owner")
	began := time.Now()
	l.answers(owner, failed)
	l.warned("owner", "is in ERROR", balancerTime)
	l.t.Logf("a Warning after %.0f s", time.Since(began).Seconds())
	l.answersWithin(20*time.Minute, owner, allNodes...)
	l.answersWithin(balancerTime, guest, allNodes...)
	l.t.Logf("both Services are served again after %.0f s", time.Since(began).Seconds())
	l.Until(balancerTime, "both name the new load balancer", func(context.Context) bool {
		return l.balancerID("owner") != dead && l.balancerID("guest") == l.balancerID("owner")
	})

	l.warned("living", "because it accepts connections", time.Minute)
	served(allNodes...)
	if got := l.balancerID("living"); got != kept {
		l.t.Errorf("got load balancer %s, want %s, which had traffic", got, kept)
	}
}
