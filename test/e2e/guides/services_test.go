package guides

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/testcluster"
)

const servicesPage = "how-to/expose-a-service.md"

// exposed is a Service as the cloud has it.
type exposed struct {
	simulator.LoadBalancerState
	floatingIP simulator.FloatingIPState
	service    *corev1.Service
}

// served is true when a Service shows an address, and its load balancer has members and passes the check.
func served(w *testcluster.World, name string, check func(exposed) bool) func(context.Context) bool {
	return func(context.Context) bool {
		e := exposed{service: w.Service(name)}
		id := e.service.Annotations[testcluster.Annotation+"load-balancer-id"]
		if id == "" || len(e.service.Status.LoadBalancer.Ingress) == 0 {
			return false
		}
		e.LoadBalancerState = w.Cloud.LoadBalancer(id)
		for _, ip := range w.Cloud.FloatingIPs() {
			if ip.PortID == e.VIPPortID {
				e.floatingIP = ip
			}
		}
		return len(e.Listeners) > 0 && len(e.Pools) > 0 && len(e.Pools[0].Members) == 2 && check(e)
	}
}

func (e exposed) address() string { return e.service.Status.LoadBalancer.Ingress[0].IP }

func (e exposed) public() bool { return e.address() == e.floatingIP.Address }

func TestExposeAService(t *testing.T) {
	needClient(t)
	w, prelude := newCluster(t)
	var stay []string // floating IPs
	remember := func(e exposed) bool {
		stay = append(stay, e.address())
		return true
	}
	follow(t, servicesPage, prelude, []step{
		{"Expose a Service with a load balancer", served(w, "web", exposed.public)},
		{"Internal load balancer", served(w, "internal", func(e exposed) bool { return e.floatingIP.ID == "" && e.address() == e.VIPAddress })},
		{"Static IP address", func(ctx context.Context) bool {
			stay = nil
			return served(w, "web", func(e exposed) bool {
				return e.public() && e.address() == e.service.Annotations[testcluster.Annotation+"load-balancer-ip"] && remember(e)
			})(ctx) && served(w, "kept", func(e exposed) bool { return e.public() && remember(e) })(ctx)
		}},
		{"Restrict access with loadBalancerSourceRanges", served(w, "office", func(e exposed) bool {
			return slices.Equal(e.Listeners[0].AllowedCIDRs, []string{"198.51.100.0/24"})
		})},
		{"Preserve the client source IP", served(w, "forwarded", func(e exposed) bool {
			return e.Listeners[0].Protocol == "HTTP" && strings.EqualFold(e.Listeners[0].InsertHeaders["X-Forwarded-For"], "true")
		})},
		{"Idle timeouts", served(w, "patient", func(e exposed) bool {
			set := e.Listeners[0].Attributes
			return fmt.Sprint(set["timeout_client_data"], set["timeout_member_data"]) == "3600000 3600000"
		})},
		{"Health checks", served(w, "checked", func(e exposed) bool {
			monitor := e.Pools[0].Monitor
			return monitor != nil && monitor.Path == "/index.html" && monitor.Codes == "200-299" && monitor.Delay == 10 && monitor.MaxRetriesDown == 2
		})},
		{"Share a load balancer", served(w, "admin", func(e exposed) bool {
			return len(e.Listeners) == 2 && e.address() == w.Address("web")
		})},
		{"Clean up", func(context.Context) bool { return len(w.Cloud.LoadBalancers()) == 0 }},
	})

	var left []string
	for _, ip := range w.Cloud.FloatingIPs() {
		left = append(left, ip.Address)
	}
	slices.Sort(left)
	if slices.Sort(stay); !slices.Equal(left, stay) {
		t.Errorf("got the floating IPs %v, want the chosen and the kept one: %v", left, stay)
	}
	if unknown := shell(t, prelude+"\nkubectl get events --field-selector reason=UnknownAnnotation -o name"); unknown != "" {
		t.Errorf("an example has an unknown annotation: %s", unknown)
	}
}
