//go:build linux

package ovn_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/test/internal/tenant"
	"underlay/test/internal/testcluster"
)

const (
	// gapLimit is the longest time without an answer that a replacement may cause.
	gapLimit = 5 * time.Second
	// replacementTime covers writes that time out, and two new load balancers.
	replacementTime = 20 * time.Minute
)

func TestAmphora_Replace(t *testing.T) {
	runScenarios(t, []scenario{
		{"on request", replaceOnRequest},
		{"without agent", replaceWithoutAgent},
		{"with ovn", replaceWithOVN},
	})
}

func replaceOnRequest(l *lab) {
	l.replaceUnderLoad("requested", func() {
		old := l.onlyBalancer(l.t)
		known := l.portAddresses()
		l.edit("requested", annotated("replace", "1"))
		// Neutron reuses the address of a deleted amphora only by chance, so every new address gets a stale ARP entry.
		l.Until(replacementTime, "the floating IP has moved", func(context.Context) bool {
			time.Sleep(time.Second)
			now := l.portAddresses()
			for address := range now.Difference(known) {
				l.t.Logf("the nodes have a stale ARP entry for %s", address)
				for _, node := range l.nodes {
					node.IP(l.t, "neigh replace "+address+" lladdr fa:16:3e:00:00:01 nud stale dev eth0")
				}
			}
			known = now
			return l.balancerID("requested") != old.ID
		})
	})
}

// portAddresses returns the addresses of all ports on the nodes' network.
func (l *lab) portAddresses() sets.Set[string] {
	ports, err := l.cloud.Ports(l.t.Context(), l.cloud.Net.ID)
	if err != nil {
		l.t.Fatal(err)
	}
	addresses := sets.New[string]()
	for i := range ports {
		for _, ip := range ports[i].FixedIPs {
			addresses.Insert(ip.Address)
		}
	}
	return addresses
}

func replaceWithoutAgent(l *lab) {
	l.replaceUnderLoad("stuck", func() {
		l.stopAgent(l.balancerID("stuck"))
		l.edit("stuck", func(s *corev1.Service) { s.Spec.Ports = append(s.Spec.Ports, testcluster.TCP(81)) })
	})
	l.answers(l.client("stuck", 81), allNodes...)
}

func replaceWithOVN(l *lab) {
	l.replaceUnderLoad("migrated", func() {
		l.edit("migrated", annotated("lb-provider", "ovn", "enable-health-monitor", "false", "replace", "1"))
	})
	if got := l.onlyBalancer(l.t).Provider; got != "ovn" {
		l.t.Errorf("got the provider %s, want ovn", got)
	}
}

// replaceUnderLoad creates a Service, triggers the replacement of its load balancer, and checks the longest
// gap between answers until the private address is restored.
func (l *lab) replaceUnderLoad(service string, trigger func()) {
	l.t.Helper()
	l.create(service, annotated("enable-health-monitor", "true"), 80)
	web := l.client(service, 80)
	l.answers(web, allNodes...)
	l.settled()
	old, began := l.onlyBalancer(l.t), time.Now()
	stop := l.measureGap(web)
	defer func() {
		gap, from := stop()
		l.t.Logf("the longest gap was %.1f s, from %s", gap.Seconds(), from.Format(time.TimeOnly))
		if gap > gapLimit {
			l.t.Errorf("got a gap of %s, want at most %s", gap, gapLimit)
		}
	}()
	trigger()
	l.untilReplaced(old)
	l.t.Logf("replaced after %.0f s", time.Since(began).Seconds())
	l.settled()
	l.answers(web, allNodes...)
	if got := l.client(service, 80); got != web {
		l.t.Errorf("got the address %s, want %s", got.to, web.to)
	}
	if got, want := l.balancerID(service), l.onlyBalancer(l.t).ID; got != want {
		l.t.Errorf("the annotation names load balancer %s, want %s", got, want)
	}
}

// untilReplaced waits until the only load balancer is a new one with the private address of the old one.
func (s *suite) untilReplaced(old tenant.Balancer) {
	s.Until(replacementTime, "a new load balancer has the private address "+old.Address, func(ctx context.Context) bool {
		time.Sleep(time.Second) // to limit the load on Octavia
		all, err := s.cloud.Balancers(ctx, s.cloud.Net.ID)
		return err == nil && len(all) == 1 && all[0].ID != old.ID && all[0].Address == old.Address && all[0].Status == "ACTIVE"
	})
}

// measureGap opens ten connections a second until stop is called, which returns the longest time without an answer.
// Requests overlap, so that the timeout of a lost one does not count as a gap.
func (l *lab) measureGap(c client) (stop func() (gap time.Duration, from time.Time)) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var mu sync.Mutex
	var times []time.Time
	mark := func() {
		mu.Lock()
		defer mu.Unlock()
		times = append(times, time.Now())
	}
	mark()
	var sending sync.WaitGroup
	sending.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			sending.Go(func() {
				if slices.Contains(allNodes, c.request()) {
					mark()
				}
			})
		}
	})
	return func() (gap time.Duration, from time.Time) {
		cancel()
		mark()
		sending.Wait()
		for i, next := range times[1:] {
			if d := next.Sub(times[i]); d > gap {
				gap, from = d, times[i]
			}
		}
		return gap, from
	}
}
