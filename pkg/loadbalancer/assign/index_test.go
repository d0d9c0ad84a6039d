package assign_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/tree"
)

// crowd is a scene with an index, and that many more Services that are served.
func crowd(services int) *scene {
	s := newScene()
	s.Index = &assign.Index{}
	for i := range services {
		service := s.api.DeepCopy()
		service.Name = fmt.Sprint("service-", i)
		b := s.create(fmt.Sprintf("00000000-0000-4000-8000-%012d", i), service)
		b.VIP.Address = fmt.Sprintf("10.1.%d.%d", i/256, i%256)
		ip := &tree.FloatingIP{ID: service.Name, Address: "1" + b.VIP.Address, PortID: b.VIP.PortID, Description: blue.FloatingIPDescription(who(service))}
		show(service, ip.Address)
		s.Services = append(s.Services, service)
		s.FloatingIPs = append(s.FloatingIPs, ip)
	}
	return s
}

func TestIndex_ChangesNoAnswer(t *testing.T) {
	s := crowd(60)
	random := rand.New(rand.NewPCG(1, 1))
	for round := range 200 {
		ip := *s.FloatingIPs[0]
		ip.PortID = []string{"", s.Balancers[random.IntN(len(s.Balancers))].VIP.PortID}[random.IntN(2)]
		s.FloatingIPs = append(slices.Clone(s.FloatingIPs[1:]), &ip)
		at := random.IntN(len(s.Services))
		s.Services = slices.Clone(s.Services)
		s.Services[at] = s.Services[at].DeepCopy()
		s.Services[at].Spec.LoadBalancerIP = ip.Address

		plain := *s
		plain.Index = nil
		if got, want := summary(s.grant(s.Services[at])), summary(plain.grant(s.Services[at])); got != want {
			t.Fatalf("round %d: got %q, and %q without an index", round, got, want)
		}
	}
}

func TestIndex_TruncatedNames(t *testing.T) {
	s := newScene()
	s.Cluster.Name = strings.Repeat("c", 150)
	s.api.Namespace = strings.Repeat("n", 63)
	s.api.Name = strings.Repeat("s", 63)
	s.Balancers = []*tree.Balancer{{ID: otherID, Name: s.Cluster.BalancerName(who(s.api)), Tags: []string{blue.Tag()}}}
	s.FloatingIPs = []*tree.FloatingIP{{ID: "ip", Address: "192.0.2.7", Description: s.Cluster.FloatingIPDescription(who(s.api))}}
	if got, want := summary(s.grant(s.api)), "owns:other ip"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestIndex_CostOfOneServiceIsConstant(t *testing.T) {
	allocations := func(s *scene) float64 { return testing.AllocsPerRun(10, func() { s.grant(s.web) }) }
	if few, many := allocations(crowd(10)), allocations(crowd(1000)); many > 1.2*few {
		t.Errorf("got %.0f allocations among 1,000 Services, and %.0f among 10", many, few)
	}
}

// While many Services are created, each decides by the lists that it read when it began.
func TestIndex_OlderListsCostNoNewIndex(t *testing.T) {
	allocations := func(s *scene) float64 {
		older := *s
		older.Balancers = s.Balancers[:len(s.Balancers)/2]
		newer := *s
		newer.Balancers = s.Balancers[len(s.Balancers)/2:]
		return testing.AllocsPerRun(10, func() {
			older.grant(s.web)
			newer.grant(s.web)
		})
	}
	if few, many := allocations(crowd(100)), allocations(crowd(1000)); many > 1.2*few {
		t.Errorf("got %.0f allocations among 1,000 Services, and %.0f among 100", many, few)
	}
}

// BenchmarkOf decides for all Services: at rest, and while each write changes the list of load balancers.
func BenchmarkOf(b *testing.B) {
	for _, writes := range []bool{false, true} {
		for _, services := range []int{100, 1000} {
			b.Run(fmt.Sprintf("writes=%t/services=%d", writes, services), func(b *testing.B) {
				s := crowd(services)
				for b.Loop() {
					for i := range services {
						if writes {
							s.Balancers = slices.Clone(s.Balancers)
							s.Balancers[i] = new(*s.Balancers[i])
						}
						s.grant(s.Services[i])
					}
				}
			})
		}
	}
}
