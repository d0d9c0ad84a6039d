package loadbalancer_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	gopenstack "github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/subnets"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

var bothFamilies = func(s *v1.Service) { s.Spec.IPFamilies = []v1.IPFamily{v1.IPv4Protocol, v1.IPv6Protocol} }

// drivers are providers and releases that say in their own words what Neutron refuses.
var drivers = map[string]struct{ provider, octavia string }{
	"amphora of 2023.1": {"amphora", "2.26"}, "amphora of 2025.1": {"amphora", "2.30"}, "ovn of 2025.1": {"ovn", "2.30"},
}

// internalFlaw is flaw for a Service without a floating IP.
func (f *fixture) internalFlaw(name string) string {
	f.t.Helper()
	all, shown := f.cloud.LoadBalancers(), f.get(name).Status.LoadBalancer.Ingress
	if len(all) != 1 || all[0].ProvisioningStatus != "ACTIVE" || len(all[0].Pools) == 0 || len(all[0].Pools[0].Members) < len(f.nodes()) {
		return fmt.Sprintf("got load balancers %+v", all)
	}
	if len(shown) == 0 || shown[0].IP != all[0].VIPAddress {
		return fmt.Sprintf("the Service shows %+v, and the load balancer has %s", shown, all[0].VIPAddress)
	}
	return ""
}

// Somebody took the address of a load balancer that was deleted: the Service gets another one.
func TestKeptVIP_Taken(t *testing.T) {
	for name, driver := range drivers {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured("lb-provider="+driver.provider))
				w.cloud.SetOctaviaVersion(driver.octavia)
				p := w.start()
				w.service("web", internal)
				w.settle(5 * time.Minute)
				address := w.get("web").Status.LoadBalancer.Ingress[0].IP
				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				w.cloud.AddPort(simulator.PortSpec{Name: "thief", NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{address}})
				pass(10 * time.Minute)
				if wrong := w.internalFlaw("web"); wrong != "" {
					t.Error(wrong)
				}
				if !p.heard("LoadBalancerAddressChanged") {
					t.Error("no event says that the address has changed")
				}
				p.end()
			})
		})
	}
}

// automatic gives the nodes a network whose IPv6 subnet gives addresses by itself, the usual one of tenants.
func (f *fixture) automatic(nodes int) {
	f.t.Helper()
	provider, err := gopenstack.NewClient(simulator.Endpoint + "/identity/v3")
	if err != nil {
		f.t.Fatal(err)
	}
	provider.HTTPClient = http.Client{Transport: f.cloud.Transport()}
	if err := gopenstack.Authenticate(f.t.Context(), provider, gophercloud.AuthOptions{
		IdentityEndpoint: simulator.Endpoint + "/identity/v3", Username: "demo", Password: "simulated", DomainName: "Default",
		Scope: &gophercloud.AuthScope{ProjectID: f.cloud.ProjectID()},
	}); err != nil {
		f.t.Fatal(err)
	}
	neutron, err := gopenstack.NewNetworkV2(provider, gophercloud.EndpointOpts{})
	if err != nil {
		f.t.Fatal(err)
	}
	f.cloud.Nodes = f.cloud.AddNetwork(simulator.NetworkSpec{Name: "dual", Subnets: []string{"10.7.0.0/16"}})
	created, err := subnets.Create(f.t.Context(), neutron, subnets.CreateOpts{
		NetworkID: f.cloud.Nodes.ID, IPVersion: 6, CIDR: "fd00:7::/64", IPv6AddressMode: "slaac", IPv6RAMode: "slaac",
	}).Extract()
	if err != nil {
		f.t.Fatal(err)
	}
	f.cloud.Nodes.SubnetIDs = append(f.cloud.Nodes.SubnetIDs, created.ID)
	f.cloud.AddRouter(simulator.RouterSpec{Name: "r7", SubnetIDs: f.cloud.Nodes.SubnetIDs, ExternalNetworkID: f.cloud.External.ID})
	for i := range nodes {
		f.join(i)
	}
}

// Where a subnet gives addresses by itself, none is asked for, and the IPv4 address is kept all the same.
func TestKeptVIP_AutomaticSubnet(t *testing.T) {
	for name, driver := range drivers {
		for event, spoil := range map[string]func(w *fixture, id string){
			"it is deleted": func(w *fixture, id string) { w.cloud.DeleteLoadBalancer(id) },
			"it goes to ERROR": func(w *fixture, id string) {
				w.takeDown(id)
				if driver.provider == "ovn" { // it has no statistics, so a person has to decide
					w.change("web", annotate("replace", "1"))
				}
			},
			"nothing goes awry": func(*fixture, string) {},
		} {
			t.Run(name+", "+event, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					w := newFixture(t, 0, configured("lb-provider="+driver.provider))
					w.cloud.SetOctaviaVersion(driver.octavia)
					w.automatic(2)
					p := w.start()
					w.service("web", func(s *v1.Service) {
						bothFamilies(s)
						internal(s)
					})
					w.settle(5 * time.Minute)
					before := w.balancer("web")
					w.cloud.ResetCalls()
					spoil(w, before.ID)
					pass(time.Hour)
					if wrong := w.internalFlaw("web"); wrong != "" {
						t.Fatal(wrong)
					}
					if got := w.balancer("web").VIPAddress; got != before.VIPAddress {
						t.Errorf("the load balancer has %s, want %s as before", got, before.VIPAddress)
					}
					if asked := w.cloud.Count("POST /v2/lbaas/loadbalancers"); asked > 2 {
						t.Errorf("asked %d times", asked)
					}
					p.end()
				})
			})
		}
	}
}

// refusing answers creates of load balancers with a reason of Octavia's own.
func refusing(status int, message string, which func(body string) bool) func(http.RoundTripper) http.RoundTripper {
	return func(next http.RoundTripper) http.RoundTripper {
		return tripper(func(r *http.Request) (*http.Response, error) {
			if r.Method != http.MethodPost || !strings.HasSuffix(r.URL.Path, "/lbaas/loadbalancers") || !which(bodyOf(r)) {
				return next.RoundTrip(r)
			}
			return answer(r, status, `{"faultcode": "Server", "faultstring": "`+message+`", "debuginfo": null}`), nil
		})
	}
}

// A load balancer in ERROR that still serves is not given up for one that cannot be created.
func TestKeptVIP_NoDeleteWithoutReplacement(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		var refuse atomic.Bool
		w.through = refusing(500, "Provider 'amphora' reports error: no valid host", func(string) bool { return refuse.Load() })
		p := w.start()
		w.service("web", internal)
		w.settle(5 * time.Minute)
		before := w.balancer("web").ID
		w.cloud.SetLoadBalancerStatus(before, "ERROR")
		refuse.Store(true)
		w.cloud.SetLoadBalancerIdle(before, true)
		pass(time.Hour)
		if got := w.balancer("web").ID; got != before {
			t.Errorf("load balancer %s took the place of %s", got, before)
		}
		refuse.Store(false)
		pass(10 * time.Minute)
		if wrong := w.internalFlaw("web"); wrong != "" {
			t.Error(wrong)
		}
		p.end()
	})
}

// If a provider keeps failing without giving a reason, the requested address may be the cause.
func TestKeptVIP_GivenUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		var address atomic.Value
		address.Store("none yet")
		w.through = refusing(500, "Provider 'f5' reports error: 0107", func(body string) bool { return strings.Contains(body, address.Load().(string)) })
		p := w.start()
		w.service("web", internal)
		w.settle(5 * time.Minute)
		address.Store(w.get("web").Status.LoadBalancer.Ingress[0].IP)
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		pass(time.Hour)
		if wrong := w.internalFlaw("web"); wrong != "" {
			t.Error(wrong)
		}
		p.end()
	})
}

// One that fails a few times for another reason costs the Service nothing.
func TestKeptVIP_FailingProvider(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		var failing atomic.Int32
		w.through = refusing(500, "Provider 'amphora' reports error: no valid host", func(string) bool { return failing.Add(-1) >= 0 })
		p := w.start()
		w.service("web", internal)
		w.settle(5 * time.Minute)
		before := w.get("web").Status.LoadBalancer.Ingress[0].IP
		failing.Store(2)
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		pass(30 * time.Minute)
		if wrong, got := w.internalFlaw("web"), w.get("web").Status.LoadBalancer.Ingress[0].IP; wrong != "" || got != before {
			t.Errorf("%s; the Service shows %s, want %s", wrong, got, before)
		}
		p.end()
	})
}

// A network without port security cannot host an amphora, and retrying does not change that.
func TestVIPNetwork_WithoutPortSecurity(t *testing.T) {
	skip.Slow(t)
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 0)
		w.cloud.Nodes = w.cloud.AddNetwork(simulator.NetworkSpec{Name: "open", Subnets: []string{"10.8.0.0/16"}, PortSecurity: new(false)})
		w.cloud.AddRouter(simulator.RouterSpec{Name: "r8", SubnetIDs: w.cloud.Nodes.SubnetIDs, ExternalNetworkID: w.cloud.External.ID})
		w.join(0)
		p := w.start()
		w.service("web", nil)
		pass(24 * time.Hour)
		if asked := w.cloud.Count("POST /v2/lbaas/loadbalancers"); asked > 60 {
			t.Errorf("asked %d times in a day", asked)
		}
		p.end()
	})
}

// bodyOf reads a request's body and leaves it there.
func bodyOf(r *http.Request) string {
	if r.Body == nil {
		return ""
	}
	text, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(text))
	return string(text)
}

// answer is one of a service.
func answer(r *http.Request, status int, body string) *http.Response {
	return &http.Response{
		StatusCode: status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Request: r, ContentLength: int64(len(body)),
		Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(body)),
	}
}

func TestKeptVIP_BesideAutomaticSubnet(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 0)
		w.automatic(1)
		defer w.start().end()
		for _, name := range []string{"api", "web"} {
			w.service(name, internal)
			w.settle(time.Minute)
		}
		w.delete("api") // frees a lower address, which Neutron would choose
		w.settle(time.Minute)
		before := w.balancer("web")
		w.cloud.DeleteLoadBalancer(before.ID)
		pass(3 * time.Minute)
		if got := w.balancer("web").VIPAddress; got != before.VIPAddress {
			t.Errorf("the load balancer has %s, want %s as before", got, before.VIPAddress)
		}
	})
}
