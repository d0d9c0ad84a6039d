package loadbalancer_test

import (
	"fmt"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

const (
	staffCIDR    = "198.51.100.0/24"
	supplierCIDR = "192.0.2.0/24"
	anyIPv4CIDR  = "0.0.0.0/0"
)

// restrictPort sets the allowed CIDRs of one listener, as an operator would.
func (f *fixture) restrictPort(port int, cidrs ...string) {
	l, _, _ := f.listenerAt(port)
	f.cloud.EditLoadBalancer(l.ID, simulator.Attributes{"allowed_cidrs": cidrs})
}

func firstPortAt(port int32) func(*v1.Service) {
	return func(s *v1.Service) { s.Spec.Ports[0].Port = port }
}

func withSourceRanges(cidrs ...string) func(*v1.Service) {
	return func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = cidrs }
}

func TestManualRanges_ChangedAfterAdoption(t *testing.T) {
	for name, before := range map[string][]string{
		"restricted": {anyIPv4CIDR}, "narrowed": {staffCIDR, supplierCIDR}, "replaced": {supplierCIDR}, "widened": {"198.51.100.0/25"},
	} {
		t.Run(name, func(t *testing.T) {
			prepare := func(w *fixture, _ simulator.LoadBalancerState) { w.restrictPort(80, before...) }
			adoptedLife(t, prepare, func(_ *testing.T, w *fixture, p *process) {
				w.restrictPort(80, staffCIDR)
				pass(3 * time.Minute)
				w.checkAllowed(80, staffCIDR)

				p.end()
				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				defer w.start().end()
				pass(3 * time.Minute)
				w.checkAllowed(80, staffCIDR)
				w.checkAllowed(443, anyIPv4CIDR)

				w.restrictPort(80, "198.51.100.7/32")
				pass(3 * time.Minute)
				w.checkAllowed(80, "198.51.100.7/32")
			})
		})
	}
}

func TestManualRanges_RenumberedPort(t *testing.T) {
	for name, meanwhile := range map[string]func(*fixture){
		"nothing else":     func(*fixture) {},
		"another NodePort": func(w *fixture) { w.change("web", func(s *v1.Service) { s.Spec.Ports[0].NodePort++ }) },
		"the open one too": func(w *fixture) { w.change("web", func(s *v1.Service) { s.Spec.Ports[1].Port++ }) },
		"no load balancer": func(w *fixture) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) },
	} {
		t.Run(name, func(t *testing.T) {
			adoptedLife(t, tuneByHand, func(_ *testing.T, w *fixture, p *process) {
				for _, port := range []int32{8080, 80} {
					p.end()
					w.change("web", firstPortAt(port))
					meanwhile(w)
					p = w.start()
					pass(3 * time.Minute)
					w.checkAllowed(int(port), staffCIDR)
					w.checkAllowed(int(w.get("web").Spec.Ports[1].Port), anyIPv4CIDR)
				}
				p.end()
			})
		})
	}
}

func TestManualRanges_RenumberedBeforeAdoption(t *testing.T) {
	prepare := func(w *fixture, _ simulator.LoadBalancerState) {
		w.restrictPort(80, staffCIDR)
		w.change("web", firstPortAt(8080))
	}
	adoptedLife(t, prepare, func(_ *testing.T, w *fixture, _ *process) { w.checkAllowed(8080, staffCIDR) })
}

func TestManualRanges_AddedPort(t *testing.T) {
	for _, other := range []string{staffCIDR, anyIPv4CIDR} {
		adoptedLife(t, tuneByHand, func(_ *testing.T, w *fixture, _ *process) {
			w.restrictPort(443, other)
			w.change("web", withThirdPort)
			pass(time.Minute)
			w.checkAllowed(808, other)
		})
	}
}

func TestManualRanges_OpenPortLosesListener(t *testing.T) {
	adoptedLife(t, tuneByHand, func(_ *testing.T, w *fixture, _ *process) {
		l, _, _ := w.listenerAt(443)
		w.cloud.DeleteLoadBalancerPart(l.ID)
		pass(3 * time.Minute)
		w.checkAllowed(443, anyIPv4CIDR)
	})
}

func TestManualRanges_Guest(t *testing.T) {
	prepare := func(w *fixture, b simulator.LoadBalancerState) {
		w.upstreamGuest("api", b.ID, w.cloud.FloatingIPs()[0].Address)
	}
	adoptedLife(t, prepare, func(_ *testing.T, w *fixture, _ *process) {
		w.restrictPort(81, staffCIDR)
		w.change("api", firstPortAt(82))
		pass(3 * time.Minute)
		w.checkAllowed(82, staffCIDR)
		w.checkAllowed(80, anyIPv4CIDR)
	})
}

// Source ranges that were removed from the Service are not a manual restriction, whichever release applied them.
func TestManualRanges_RemovedSourceRanges(t *testing.T) {
	for name, record := range map[string]string{
		"after a crash": "",
		"0.3.0":         `{"adopted":%q,"source-ranges":"named"}`,
		"0.4.0":         `{"adopted":%q,"noted":"shop/web","clients-limited-by":"listeners"}`,
	} {
		t.Run(name, func(t *testing.T) {
			adoptedLife(t, nil, func(_ *testing.T, w *fixture, p *process) {
				w.cloud.ResetCalls()
				w.change("web", withSourceRanges(supplierCIDR))
				p.endAfter("PUT /v2/lbaas/listeners/*")
				w.change("web", withSourceRanges())
				if record != "" {
					w.change("web", annotate("load-balancer-settings", fmt.Sprintf(record, w.balancer("web").ID)))
				}
				defer w.start().end()
				pass(3 * time.Minute)
				w.checkAllowed(80, anyIPv4CIDR)
				w.restrictPort(80, staffCIDR)
				pass(3 * time.Minute)
				w.checkAllowed(80, staffCIDR)
			})
		})
	}
}

func TestManualRanges_InternalAtGlobalIPv6(t *testing.T) {
	onGlobalIPv6(t, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.service("web", fourAndSix, tcp(80), tcp(81), tcp(82))
		w.settle(2 * time.Minute)
		w.change("web", func(s *v1.Service) {
			internal(s)
			s.Annotations[spec.LoadBalancerSettings] = fmt.Sprintf(`{"adopted":%q}`, s.Annotations[idKey])
		})
		pass(time.Minute)
		w.restrictPort(80, staffCIDR)
		w.restrictPort(81, staffCIDR, "::/0")
		pass(3 * time.Minute)
		w.checkAllowed(80, staffCIDR)
		w.checkAllowed(81, staffCIDR+" "+insideIPv6)
		w.change("web", becomeExternal)
		pass(3 * time.Minute)
		w.checkAllowed(81, staffCIDR+" ::/0")
		w.checkAllowed(82, "0.0.0.0/0 ::/0")
	})
}
