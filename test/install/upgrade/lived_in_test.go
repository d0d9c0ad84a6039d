package upgrade_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	simulator "underlay/sandbox/openstack"
	shared "underlay/test/internal/testcluster"
)

// handOverLivedIn has the leading build create and edit Services whose names have the prefix. The next build takes
// them over and goes on with them. It may write settings, but changes no address and removes nothing.
// The result is the address that was kept without its Service during the handover.
func (w *cluster) handOverLivedIn(prefix string, next build) string {
	w.t.Helper()
	kept := w.liveIn(prefix)
	w.calm()
	before := w.look().holdings()

	w.applyRBAC(next)
	w.takeOver(next)
	w.addPort(prefix+"-guest", 8443)
	w.Serve(prefix+"-kept", nil, shared.TCP(80))
	if got := w.Address(prefix + "-kept"); got != kept {
		w.t.Errorf("%s-kept: got the address %s, want %s, which the other build has kept", prefix, got, kept)
	}
	w.calm()
	if lost := before.Difference(w.look().holdings()); lost.Len() > 0 {
		w.t.Errorf("the handover from the %s build lost %q", prefix, sets.List(lost))
	}
	return kept
}

// liveIn creates a shared, an internal and a Local load balancer, and edits their Services afterwards. It returns an
// address that is kept without its Service.
func (w *cluster) liveIn(prefix string) string {
	w.t.Helper()
	w.Serve(prefix+"-owner", nil, shared.TCP(80))
	w.Serve(prefix+"-internal", map[string]string{internal: "true"}, shared.TCP(80))
	w.Serve(prefix+"-kept", map[string]string{shared.Annotation + "keep-floatingip": "true"}, shared.TCP(80))
	w.serveWith(prefix+"-local", nil, func(s *corev1.ServiceSpec) {
		s.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
		s.LoadBalancerSourceRanges = []string{"198.51.100.0/24"}
	})
	w.Serve(prefix+"-guest", map[string]string{balancerID: w.balancerOf(prefix + "-owner")}, shared.TCP(8080))
	w.Address(prefix + "-guest")
	for _, kind := range []string{"-owner", "-internal", "-local"} {
		w.addPort(prefix+kind, 443)
	}
	kept := w.Address(prefix + "-kept")
	w.Forget(prefix + "-kept")
	return kept
}

const balancerID = shared.Annotation + "load-balancer-id"

// balancerOf waits until a Service is served, and returns the ID of its load balancer.
func (w *cluster) balancerOf(service string) string {
	w.t.Helper()
	w.Address(service)
	return w.Service(service).Annotations[balancerID]
}

// addPort gives a Service one more port, and waits for its listener.
func (w *cluster) addPort(service string, port int32) {
	w.t.Helper()
	id := w.balancerOf(service)
	w.Edit(service, func(s *corev1.Service) { s.Spec.Ports = append(s.Spec.Ports, shared.TCP(port)) })
	w.Until(2*time.Minute, fmt.Sprint(service, " has a listener on port ", port), func(context.Context) bool {
		return slices.ContainsFunc(w.Cloud.LoadBalancer(id).Listeners, func(l simulator.ListenerState) bool { return l.Port == int(port) })
	})
}

// holdings names each address with its place, and each object that traffic passes.
func (s state) holdings() sets.Set[string] {
	all := sets.New[string]()
	add := func(format string, args ...any) { all.Insert(fmt.Sprintf(format, args...)) }
	for name, service := range s.Services {
		for _, ingress := range service.Status.LoadBalancer.Ingress {
			add("Service %s at %s", name, ingress.IP)
		}
	}
	for _, ip := range s.FloatingIPs {
		add("floating IP %s (%s)", ip.Address, ip.ID)
		if ip.PortID != "" {
			add("floating IP %s on port %s", ip.Address, ip.PortID)
		}
	}
	for _, port := range s.Ports {
		for _, group := range port.SecurityGroups {
			add("security group %s on port %s", group, port.ID)
		}
	}
	for _, b := range s.Balancers {
		add("load balancer %s at %s", b.ID, b.VIPAddress)
		for _, l := range b.Listeners {
			add("listener %s of %s for the clients %v", l.ID, b.Name, l.AllowedCIDRs)
		}
		for _, pool := range b.Pools {
			for _, member := range pool.Members {
				add("member %s in pool %s of %s", member.ID, pool.ID, b.Name)
			}
			if pool.Monitor != nil {
				add("monitor %s of %s", pool.Monitor.ID, b.Name)
			}
		}
	}
	return all
}
