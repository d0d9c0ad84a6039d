package loadbalancer_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// onGlobalIPv6 runs a test with a node on a routed IPv6 subnet. The prefix for documentation stands for a global one.
func onGlobalIPv6(t *testing.T, conf []string, test func(t *testing.T, w *fixture, p *process)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 0, configured(conf...))
		outside := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "outside", External: true, Subnets: []string{"198.51.100.0/24", "2001:db8:e::/64"}})
		w.cloud.Nodes = w.cloud.AddNetwork(simulator.NetworkSpec{Name: "global", Subnets: []string{"10.7.0.0/16", "2001:db8:7::/64"}})
		w.cloud.AddRouter(simulator.RouterSpec{Name: "both", SubnetIDs: w.cloud.Nodes.SubnetIDs, ExternalNetworkID: outside.ID})
		w.join(0)
		p := w.start()
		defer p.end()
		test(t, w, p)
	})
}

func inFamilies(families ...v1.IPFamily) func(*v1.Service) {
	return func(s *v1.Service) { s.Spec.IPFamilies = families }
}

var (
	fourAndSix = inFamilies(v1.IPv4Protocol, v1.IPv6Protocol)
	onlySix    = inFamilies(v1.IPv6Protocol)
)

const insideIPv6 = "2001:db8:7::/64 fc00::/7"

// checkAllowed compares the allowed CIDRs of a port.
func (f *fixture) checkAllowed(port int, want string) {
	f.t.Helper()
	l, _, _ := f.listenerAt(port)
	if got := strings.Join(slices.Sorted(slices.Values(l.AllowedCIDRs)), " "); got != want {
		f.t.Errorf("port %d allows %q, want %q", port, got, want)
	}
}

func TestGlobalIPv6_NewIsConfined(t *testing.T) {
	onGlobalIPv6(t, []string{"internal-lb=true"}, func(t *testing.T, w *fixture, p *process) {
		w.service("web", fourAndSix)
		w.service("six", onlySix, tcp(81))
		w.settle(2 * time.Minute)
		w.share("four", nil, tcp(82))
		w.settle(2 * time.Minute)
		p.noWarning()
		w.checkAllowed(81, insideIPv6)
		w.checkAllowed(82, "0.0.0.0/0 "+insideIPv6)

		l, _, _ := w.listenerAt(80)
		w.cloud.EditLoadBalancer(l.ID, simulator.Attributes{"allowed_cidrs": []any{"0.0.0.0/0", "::/0"}})
		pass(3 * time.Minute)
		w.checkAllowed(80, "0.0.0.0/0 "+insideIPv6)
	})
}

func TestGlobalIPv6_FollowsTheAnnotation(t *testing.T) {
	onGlobalIPv6(t, nil, func(t *testing.T, w *fixture, _ *process) {
		w.service("web", onlySix)
		w.settle(2 * time.Minute)
		w.change("web", internal)
		pass(time.Minute)
		w.checkAllowed(80, insideIPv6)
		w.change("web", becomeExternal)
		pass(time.Minute)
		w.checkAllowed(80, "::/0")
	})
}

// An earlier release left the Service open. It keeps its clients through edits and repairs.
func TestGlobalIPv6_StaysOpen(t *testing.T) {
	for name, happens := range map[string]func(w *fixture, id string){
		"ranges come and go": func(w *fixture, _ string) {
			w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"2001:db8:a::/48"} })
			pass(time.Minute)
			w.checkAllowed(80, "2001:db8:a::/48")
			w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = nil })
		},
		"deleted": func(w *fixture, id string) { w.cloud.DeleteLoadBalancer(id) },
		"in ERROR": func(w *fixture, id string) {
			w.cloud.SetLoadBalancerStatus(id, "ERROR")
			w.cloud.SetLoadBalancerOperatingStatus(id, "OFFLINE")
		},
	} {
		t.Run(name, func(t *testing.T) {
			onGlobalIPv6(t, nil, func(t *testing.T, w *fixture, p *process) {
				w.leftOpen(p)
				p = w.start()
				defer p.end()
				pass(3 * time.Minute)
				w.checkAllowed(80, "::/0")
				if !p.heard("OpenAtGlobalAddress") {
					t.Error("no warning")
				}
				happens(w, w.balancer("web").ID)
				pass(20 * time.Minute)
				for _, port := range w.get("web").Spec.Ports {
					w.checkAllowed(int(port.Port), "::/0")
				}
				w.wantCondition("web", "True Served", "")
			})
		})
	}
}

// Only the Service that was open stays so, also if a restore has dropped its status. A copy of its manifest is new.
func TestGlobalIPv6_CopyIsConfined(t *testing.T) {
	onGlobalIPv6(t, nil, func(t *testing.T, w *fixture, p *process) {
		w.leftOpen(p)
		p = w.start()
		pass(3 * time.Minute)
		p.end()
		original := w.get("web")
		original.Status = v1.ServiceStatus{}
		if _, err := w.kube.CoreV1().Services(original.Namespace).UpdateStatus(t.Context(), original, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		w.service("copy", func(s *v1.Service) {
			onlySix(s)
			s.Annotations = maps.Clone(original.Annotations)
		}, tcp(81))
		defer w.start().end()
		pass(5 * time.Minute)
		w.checkAllowed(80, "::/0")
		w.checkAllowed(81, insideIPv6)
	})
}

// leftOpen ends the process with the internal Service web as 0.2.0 leaves it.
func (f *fixture) leftOpen(p *process) {
	f.service("web", onlySix)
	f.settle(2 * time.Minute)
	p.end()
	f.change("web", func(s *v1.Service) {
		internal(s)
		s.Annotations[spec.LoadBalancerSettings] = "{}"
	})
}

func TestGlobalIPv6_LostBeforeTheUpgrade(t *testing.T) {
	onGlobalIPv6(t, nil, func(t *testing.T, w *fixture, p *process) {
		w.leftOpen(p)
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		defer w.start().end()
		pass(3 * time.Minute)
		w.checkAllowed(80, "::/0")
	})
}

// A cloud with routed addresses needs no floating IPs, so it has internal-lb=true.
func TestGlobalIPv6_WrittenRangeOpens(t *testing.T) {
	onGlobalIPv6(t, []string{"internal-lb=true"}, func(t *testing.T, w *fixture, p *process) {
		w.service("web", func(s *v1.Service) {
			fourAndSix(s)
			s.Spec.LoadBalancerSourceRanges = []string{"0.0.0.0/0", "::/0"}
		})
		w.settle(2 * time.Minute)
		w.checkAllowed(80, "0.0.0.0/0 ::/0")
		p.noWarning()
		w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = nil })
		pass(time.Minute)
		w.checkAllowed(80, "0.0.0.0/0 "+insideIPv6)
	})
}

func TestGlobalIPv6_OVNGroup(t *testing.T) {
	onGlobalIPv6(t, append([]string{"internal-lb=true"}, ovnWithGroups...), func(t *testing.T, w *fixture, p *process) {
		w.service("web", onlySix)
		w.settle(2 * time.Minute)
		p.noWarning()
		if rules := fmt.Sprint(w.groupsOfServices()[0].Rules); strings.Contains(rules, " ::/0") || !strings.Contains(rules, "2001:db8:7::/64") {
			t.Errorf("got the rules %s, want only clients inside", rules)
		}
		w.openNodePorts("::/0")
		pass(3 * time.Minute)
		if !p.heard("OpenAtGlobalAddress") {
			t.Error("no warning about the open nodes")
		}
	})
}

func TestGlobalIPv6_OVNWithOpenNodes(t *testing.T) {
	onGlobalIPv6(t, []string{"internal-lb=true", "lb-provider=ovn"}, func(t *testing.T, w *fixture, p *process) {
		w.openNodePorts("::/0")
		w.service("six", onlySix, tcp(81))
		pass(2 * time.Minute)
		p.refusedFor("global IPv6 address")
		w.service("web", inFamilies(v1.IPv6Protocol, v1.IPv4Protocol))
		pass(2 * time.Minute)
		if got := w.get("web").Status.LoadBalancer.Ingress; len(got) != 1 || strings.Contains(got[0].IP, ":") || !p.heard("SingleStack") {
			t.Errorf("got %v, want the IPv4 address alone, and a warning", got)
		}
	})
}

// leftConfined ends the process with the internal Service web confined, although its source ranges allow all clients.
func (f *fixture) leftConfined(p *process, record string) {
	f.service("web", func(s *v1.Service) { fourAndSix(s); internal(s) }, tcp(80), tcp(81))
	f.settle(2 * time.Minute)
	p.end()
	f.change("web", annotate("load-balancer-settings", `{"global-ipv6":"confined","open-ipv4-ports":"TCP/80,TCP/81"}`))
	p = f.start()
	pass(time.Minute)
	p.end()
	f.change("web", withSourceRanges("0.0.0.0/0", "::/0"))
	f.change("web", annotate("load-balancer-settings", record))
}

// confinedBy030 is the record of release 0.3.0, which read ::/0 as the clients inside the project.
const confinedBy030 = `{"global-ipv6":"confined"}`

func TestGlobalIPv6_ConfinedUntilRangesChange(t *testing.T) {
	onGlobalIPv6(t, nil, func(t *testing.T, w *fixture, p *process) {
		w.leftConfined(p, confinedBy030)
		p = w.start()
		pass(3 * time.Minute)
		w.checkAllowed(80, "0.0.0.0/0 "+insideIPv6)
		w.wantCondition("web", "True Served", "")
		if !p.heard("IPv6ClientsRestricted") {
			t.Error("no warning")
		}
		p.end()

		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		w.change("web", firstPortAt(8080))
		w.change("web", withSourceRanges("10.0.0.0/8", "2001:db8:1::/48", "::/0"))
		defer w.start().end()
		pass(3 * time.Minute)
		w.checkAllowed(8080, "10.0.0.0/8 2001:db8:1::/48 "+insideIPv6)

		for _, cidr := range []string{"2000::/3", "::/0"} {
			w.change("web", withSourceRanges(cidr))
			pass(time.Minute)
			w.checkAllowed(8080, cidr)
		}
	})
}

func TestGlobalIPv6_StateAtUpgrade(t *testing.T) {
	const open, confined = "0.0.0.0/0 ::/0", "0.0.0.0/0 " + insideIPv6
	openFirst := func(w *fixture) { w.restrictPort(80, "0.0.0.0/0", "::/0") }
	openAll := func(w *fixture) { w.allowClients(w.balancer("web"), "0.0.0.0/0", "::/0") }
	lose := func(w *fixture) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) }
	for name, tt := range map[string]struct {
		record         string
		before         func(*fixture)
		want80, want81 string
	}{
		"lost under 0.3.0":             {confinedBy030, lose, confined, confined},
		"a port added under 0.3.0":     {"{}", openFirst, open, confined},
		"the same without ranges":      {"{}", func(w *fixture) { openFirst(w); w.change("web", withSourceRanges()) }, open, confined},
		"opened by 0.4.0, and lost":    {`{"ipv6-clients":"as asked","clients-limited-by":"listeners"}`, lose, open, open},
		"opened by 0.4.0, no record":   {confinedBy030, openAll, open, open},
		"edited after 0.4.0 was ended": {`{"global-ipv6":"confined","clients-limited-by":"listeners"}`, func(*fixture) {}, open, open},
	} {
		t.Run(name, func(t *testing.T) {
			onGlobalIPv6(t, nil, func(_ *testing.T, w *fixture, p *process) {
				w.leftConfined(p, tt.record)
				tt.before(w)
				defer w.start().end()
				pass(5 * time.Minute)
				w.checkAllowed(80, tt.want80)
				w.checkAllowed(81, tt.want81)
			})
		})
	}
}

func TestGlobalIPv6_OVNGroupStaysConfined(t *testing.T) {
	onGlobalIPv6(t, ovnWithGroups, func(_ *testing.T, w *fixture, p *process) {
		w.leftConfined(p, confinedBy030)
		w.cloud.ResetCalls()
		defer w.start().end()
		pass(5 * time.Minute)
		w.readOnly()
	})
}

func TestGlobalIPv6_WarnsOfChangedAddress(t *testing.T) {
	for name, change := range map[string]func(*v1.Service){"public": fourAndSix, "internal": func(s *v1.Service) { fourAndSix(s); internal(s) }} {
		t.Run(name, func(t *testing.T) {
			onGlobalIPv6(t, nil, func(t *testing.T, w *fixture, p *process) {
				w.service("web", change)
				w.settle(2 * time.Minute)
				before := w.get("web").Status.LoadBalancer.Ingress[1].IP
				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{before}})
				pass(10 * time.Minute)
				if got := containing(containing(p.said(), "Warning LoadBalancerAddressChanged"), before); len(got) != 1 {
					t.Errorf("got %q, want one warning about %s", got, before)
				}
			})
		})
	}
}

func TestGlobalIPv6_WarnsOfChangedVIPBehindFloatingIP(t *testing.T) {
	onGlobalIPv6(t, nil, func(t *testing.T, w *fixture, p *process) {
		w.service("web", fourAndSix)
		w.settle(2 * time.Minute)
		old := w.balancer("web")
		w.change("web", annotate("replace", "1"))
		pass(10 * time.Second)
		w.cloud.AddFault(simulator.Fault{Match: "POST /v2/lbaas/loadbalancers", Kind: simulator.FailBefore, Status: 503})
		pass(3 * time.Minute)
		w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{old.VIPAddress}})
		w.cloud.ClearFaults()
		pass(10 * time.Minute)
		if got := containing(containing(p.said(), "Warning LoadBalancerAddressChanged"), old.VIPAddress+" is in use"); len(got) != 1 {
			t.Errorf("got %q, want one warning about %s", got, old.VIPAddress)
		}
	})
}

func TestGlobalIPv6_OpenServiceOpensNoNewPort(t *testing.T) {
	for name, edit := range map[string]func(*v1.Service){"added": addPort(443), "renumbered": func(s *v1.Service) { s.Spec.Ports[0].Port = 443 }} {
		t.Run(name, func(t *testing.T) {
			onGlobalIPv6(t, nil, func(_ *testing.T, w *fixture, p *process) {
				w.leftOpen(p)
				defer w.start().end()
				pass(3 * time.Minute)
				w.change("web", edit)
				pass(3 * time.Minute)
				w.wantListeners(80)
				w.checkAllowed(80, "::/0")
				w.change("web", withSourceRanges("::/0"))
				pass(time.Minute)
				w.checkAllowed(443, "::/0")
			})
		})
	}
}

// A host name in the status does not show whether the Service has had an IPv6 address.
func TestGlobalIPv6_RecreationWithHostname(t *testing.T) {
	for name, c := range map[string]struct {
		setting        string
		families       func(*v1.Service)
		additionalVIPs int
	}{
		"internal, with IPv6":    {"internal-lb=true", fourAndSix, 1},
		"internal, without IPv6": {"internal-lb=true", inFamilies(v1.IPv4Protocol), 0},
		"public, with IPv6":      {"internal-lb=false", fourAndSix, 1},
		"public, without IPv6":   {"internal-lb=false", inFamilies(v1.IPv4Protocol), 0},
	} {
		t.Run(name, func(t *testing.T) {
			onGlobalIPv6(t, append([]string{c.setting}, ovnWithGroups...), func(t *testing.T, w *fixture, p *process) {
				w.service("web", func(s *v1.Service) {
					c.families(s)
					annotate("hostname", "web.example.com")(s)
					s.Spec.LoadBalancerSourceRanges = []string{"10.0.0.0/8", "2001:db8:a::/48"}
				})
				w.settle(2 * time.Minute)
				w.openNodePorts("::/0")
				w.change("web", fourAndSix)
				pass(3 * time.Minute)
				p.end()
				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				defer w.start().end()
				pass(5 * time.Minute)
				if got := w.balancer("web").AdditionalVIPs; len(got) != c.additionalVIPs {
					t.Errorf("got the additional VIPs %v, want %d: %+v", got, c.additionalVIPs, w.get("web").Status.Conditions)
				}
			})
		})
	}
}
