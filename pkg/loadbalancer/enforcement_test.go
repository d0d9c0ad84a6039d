package loadbalancer_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

var ovnWithGroups = []string{"lb-provider=ovn", "manage-security-groups=true"}

func fromOffice(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"} }

// openNodePorts adds a rule to the nodes' own group.
func (f *fixture) openNodePorts(from string) {
	f.cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix(from), Protocol: "tcp", PortMin: 30000, PortMax: 32767})
}

// refusedFor checks that there is no load balancer, and that an event has the text.
func (p *process) refusedFor(want string) {
	p.w.t.Helper()
	events := strings.Join(slices.Concat(p.said(), p.w.told()), "\n")
	if got := len(p.w.cloud.LoadBalancers()); got > 0 || !strings.Contains(events, want) {
		p.w.t.Errorf("got %d load balancers, want none and %q among the events:\n%s", got, want, events)
	}
}

// noWarning checks that the controller has recorded none.
func (p *process) noWarning() {
	p.w.t.Helper()
	for _, event := range p.said() {
		if strings.HasPrefix(event, "Warning") {
			p.w.t.Errorf("got %s", event)
		}
	}
}

// Security groups add up: beside an open rule, or on a port without port security, the managed group restricts nobody.
func TestRanges_OpenNodes(t *testing.T) {
	for cause, open := range map[string]func(*fixture){
		"allows 0.0.0.0/0": func(w *fixture) { w.openNodePorts("0.0.0.0/0") },
		"no port security": func(w *fixture) { w.cloud.SetPortSecurity(w.servers[nodeName(1)].PortIDs[0], false) },
	} {
		t.Run("new, "+cause, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured(ovnWithGroups...))
				open(w)
				p := w.start()
				defer p.end()
				w.service("web", fromOffice)
				pass(3 * time.Minute)
				p.refusedFor(cause)
			})
		})
		t.Run("served, "+cause, func(t *testing.T) {
			life(t, 2, ovnWithGroups, fromOffice, func(t *testing.T, w *fixture, p *process) {
				open(w)
				pass(3 * time.Minute)
				if !p.heard("SourceRangesNotEnforced") || !w.publicPort(80) {
					t.Error("want a warning, and the Service still served")
				}
				w.readOnly()
				w.wantCondition("web", "False SourceRangesNotEnforced", cause)
			})
		})
	}
}

// The Service was served beside open NodePorts, so its repair opens nothing.
func TestRanges_UnenforcedIsRepaired(t *testing.T) {
	damages := map[string]func(w *fixture, id string){
		"ERROR":   func(w *fixture, id string) { w.cloud.SetLoadBalancerStatus(id, "ERROR") },
		"deleted": func(w *fixture, id string) { w.cloud.DeleteLoadBalancer(id) },
		"deleted before the upgrade": func(w *fixture, id string) {
			w.cloud.DeleteLoadBalancer(id)
			if strings.Contains(w.conf, "manage-security-groups") { // no earlier release repaired the other
				w.change("web", func(s *v1.Service) { s.Annotations[spec.LoadBalancerSettings] = `{"manage-security-groups":"true"}` })
			}
		},
	}
	for name, damage := range damages {
		for _, conf := range [][]string{ovnWithGroups, {"lb-provider=ovn"}} {
			t.Run(fmt.Sprint(name, conf), func(t *testing.T) {
				life(t, 1, conf, nil, func(t *testing.T, w *fixture, p *process) {
					w.openNodePorts("0.0.0.0/0")
					w.change("web", fromOffice)
					pass(3 * time.Minute)
					address := w.shows("web")
					p.end()
					damage(w, w.balancer("web").ID)
					w.join(1)
					w.leave(0)
					p = w.start()
					defer p.end()
					pass(20 * time.Minute)
					if wrong := w.flaw("web"); wrong != "" || w.shows("web") != address {
						t.Errorf("got the address %s, want %s; %s", w.shows("web"), address, wrong)
					}
					if len(containing(p.said(), "is not enforced")) == 0 {
						t.Error("no warning")
					}
				})
			})
		}
	}
}

func fromPrivateNetworks(s *v1.Service) {
	internal(s)
	s.Spec.LoadBalancerSourceRanges = []string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"}
}

// None of these Services admits a client from the internet that it wants to keep out, or the operator accepts that.
func TestRanges_NewWithWarning(t *testing.T) {
	for name, c := range map[string]struct {
		conf      []string
		rule      string
		asks      func(*v1.Service)
		condition string
	}{
		"internal":                 {ovnWithGroups, "0.0.0.0/0", fromPrivateNetworks, "True Served"},
		"internal, without groups": {[]string{"lb-provider=ovn"}, "0.0.0.0/0", fromPrivateNetworks, "True Served"},
		"allowed":                  {append([]string{"allow-unenforced-ranges=true"}, ovnWithGroups...), "0.0.0.0/0", fromOffice, "False SourceRangesNotEnforced"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured(c.conf...))
				w.openNodePorts(c.rule)
				p := w.start()
				defer p.end()
				w.service("web", c.asks)
				w.settle(3 * time.Minute)
				w.wantCondition("web", c.condition, "")
				if len(containing(p.said(), " enforced")) == 0 {
					t.Error("no warning")
				}
			})
		})
	}
}

func TestRanges_InternalDoesNotBecomeOpen(t *testing.T) {
	life(t, 1, ovnWithGroups, fromPrivateNetworks, func(t *testing.T, w *fixture, _ *process) {
		w.openNodePorts("0.0.0.0/0")
		pass(3 * time.Minute)
		w.change("web", becomeExternal)
		pass(3 * time.Minute)
		w.wantCondition("web", "False Invalid", "allow-unenforced-ranges")
		if got := w.cloud.FloatingIPs(); len(got) > 0 {
			t.Errorf("got %+v, want no floating IP", got)
		}
	})
}

// The nodes' group opens the NodePorts to the company's network, which has no subnet that the project sees.
func TestRanges_WideRuleAroundPods(t *testing.T) {
	for _, pods := range []string{"172.20", "10.244"} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 0, configured(ovnWithGroups...))
			w.cloud = cloudtest.New(simulator.Options{}, "192.168.0.0/24")
			for i := range 2 {
				kubetest.Create(t, w.kube.CoreV1().Nodes(), kubetest.Node(w.cloud.Boot(nodeName(i)), fmt.Sprintf("%s.%d.0/24", pods, i)))
			}
			w.openNodePorts("10.0.0.0/8")
			p := w.start()
			defer p.end()
			w.service("web", fromOffice)
			pass(3 * time.Minute)
			if len(containing(slices.Concat(p.said(), w.told()), "10.0.0.0/8")) == 0 {
				t.Errorf("pods in %s: no event names the rule", pods)
			}
			if served, mayBePods := len(w.cloud.LoadBalancers()) > 0, pods == "10.244"; served != mayBePods {
				t.Errorf("pods in %s: got served: %t", pods, served)
			}
		})
	}
}

// Neither the cluster's own traffic nor the rules that an edit replaces are a leak.
func TestRanges_ClosedNodes(t *testing.T) {
	life(t, 2, ovnWithGroups, nil, func(t *testing.T, w *fixture, p *process) {
		w.openNodePorts("10.0.0.0/16")
		w.change("web", fromOffice)
		w.service("api", fromOffice, tcp(81))
		w.settle(3 * time.Minute)
		p.noWarning()
	})
}

func TestRanges_RecreatedWithAnotherProvider(t *testing.T) {
	life(t, 1, nil, fromOffice, func(t *testing.T, w *fixture, p *process) {
		p.end()
		w.conf = "lb-provider=ovn\n"
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		p = w.start()
		defer p.end()
		pass(3 * time.Minute)
		p.refusedFor("cannot be enforced")
	})
}

// With enable_security_group=False Neutron has no /security-groups.
func TestGroups_CloudHasNone(t *testing.T) {
	for _, conf := range []string{"lb-provider=ovn", "manage-security-groups=true", strings.Join(ovnWithGroups, "\n")} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 0, configured(conf))
			w.cloud.SetExtension("security-group", false)
			w.join(0)
			p := w.start()
			defer p.end()
			w.service("web", nil)
			w.settle(3 * time.Minute)
			p.noWarning()
			w.change("web", fromOffice)
			pass(time.Minute)
			if events := strings.Join(p.said(), "\n"); !strings.Contains(events, " enforced") {
				t.Errorf("%s: no warning about the source ranges in:\n%s", conf, events)
			}
			w.delete("web")
			w.settle(3 * time.Minute)
			if wrong := w.flaw("web"); wrong != "" {
				t.Errorf("%s: %s", conf, wrong)
			}
		})
	}
}

// The lists by which settings are checked stop no Service, and are not asked for by each.
func TestChecks_ListsDenied(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		w.conf = "subnet-id=" + w.cloud.Nodes.SubnetIDs[0] + "\nfloating-network-id=" + w.cloud.External.ID + "\n"
		denied := []string{"GET /v2.0/subnets", "GET /v2.0/networks", "GET /v2.0/security-groups"}
		for _, call := range denied {
			w.cloud.AddFault(simulator.Fault{Match: call, Status: 403})
		}
		p := w.start()
		defer p.end()
		for _, name := range []string{"a", "b", "c"} {
			w.service(name, fromOffice)
			w.settle(time.Minute)
		}
		p.noWarning()
		for _, call := range denied {
			if got := w.cloud.Count(call); got > 2 {
				t.Errorf("got %d times %s", got, call)
			}
		}
	})
}
