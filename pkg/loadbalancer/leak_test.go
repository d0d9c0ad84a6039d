package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

func withoutFinalizer(s *v1.Service) { s.Finalizers = nil }

// projectIsEmpty checks that the project has nothing of any Service.
func (f *fixture) projectIsEmpty() {
	f.t.Helper()
	if b, ips, groups := len(f.cloud.LoadBalancers()), len(f.cloud.FloatingIPs()), f.managedGroups(); b+ips+groups > 0 {
		f.t.Errorf("left: %d load balancers, %d floating IPs, %d security groups", b, ips, groups)
	}
}

// The framework does not see a Service go that has no finalizer.
// Source: https://github.com/strimzi/strimzi-kafka-operator/issues/5260
func TestLeak_DeletedWithoutFinalizerAndCreatedAgain(t *testing.T) {
	life(t, 1, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, _ *process) {
		w.change("web", withoutFinalizer)
		w.delete("web")
		pass(time.Minute)
		w.projectIsEmpty()
		w.service("web", nil)
		w.settle(time.Minute)
		if wrong := w.flaw("web"); wrong != "" {
			t.Error(wrong)
		}
	})
}

// loadBalancerClass can be set only together with the type, so a Service gets one by way of ClusterIP.
func TestLeak_ServiceGetsAClass(t *testing.T) {
	for _, running := range []bool{true, false} {
		life(t, 1, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, p *process) {
			w.service("api", nil) // so that the framework calls after a start
			w.settle(time.Minute)
			w.change("web", func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(81)) })
			if pass(time.Second); !running {
				p.end()
			}
			w.change("web", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeClusterIP })
			w.change("web", func(s *v1.Service) {
				s.Spec.Type, s.Spec.LoadBalancerClass = v1.ServiceTypeLoadBalancer, new("example.org/other")
			})
			if w.delete("api"); !running {
				defer w.start().end()
			}
			w.collecting(3 * time.Minute)
			w.projectIsEmpty()
		})
	}
}

func TestLeak_ServiceIsReplacedWhileNothingRuns(t *testing.T) {
	life(t, 1, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, p *process) {
		p.end()
		w.change("web", withoutFinalizer)
		w.delete("web")
		w.service("web", nil, tcp(81))
		defer w.start().end()
		w.settle(time.Minute)
		w.delete("web")
		w.collecting(time.Minute)
		w.projectIsEmpty()
	})
}

// The Service may return, as from a backup of etcd.
func TestLeak_OrphanIsKeptAndNamedOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		logged := w.recordLog()
		p := w.start()
		w.service("web", nil)
		w.settle(time.Minute)
		left := w.balancer("web")
		p.end()
		w.change("web", withoutFinalizer)
		w.delete("web")
		w.cloud.ResetCalls()
		defer w.start().end()
		pass(2 * time.Hour)
		w.readOnly()
		lines := slices.DeleteFunc(logged(), func(line string) bool {
			return !strings.Contains(line, left.ID) || !strings.Contains(line, "cleanup --orphans")
		})
		if len(lines) != 1 {
			t.Errorf("got %d log lines about the orphan, want one: %q", len(lines), lines)
		}
	})
}
