package loadbalancer_test

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

const deleteRule = "DELETE /v2.0/security-group-rules/*"

var (
	managedGroups = configured("manage-security-groups=true")
	privateEgress = neutron.RuleMatch{Direction: neutron.Egress, EtherType: "IPv4", RemotePrefix: "10.0.0.0/8"}
	publicSSH     = simulator.IngressSpec{From: netip.MustParsePrefix("0.0.0.0/0"), Protocol: "tcp", PortMin: 22, PortMax: 22}

	internetHost = netip.MustParsePrefix("198.51.100.9/32")
	toInternet   = neutron.Flow{Direction: neutron.Egress, Protocol: "tcp", Ports: neutron.PortRange{From: 443, To: 443}, Remote: internetHost}
	sshFromAfar  = neutron.FlowTo("tcp", 22, internetHost)
	fromBalancer = neutron.FlowTo("tcp", 30080, netip.MustParsePrefix("10.0.0.0/16"))
)

// setOwnGroup replaces the groups of a port with a new one that has only these rules.
func (f *fixture) setOwnGroup(portID string, stateless bool, rules ...neutron.RuleMatch) {
	f.t.Helper()
	client, _ := f.client()
	group, err := client.CreateSecurityGroup(f.t.Context(), "restricted", "", stateless)
	f.noError(err)
	for _, r := range group.Rules {
		f.noError(client.DeleteRule(f.t.Context(), r.ID))
	}
	f.noError(client.CreateRules(f.t.Context(), group.ID, "", rules))
	f.noError(client.SetPortGroups(f.t.Context(), portID, f.cloud.Port(portID).Revision, []string{group.ID}))
}

func (f *fixture) noError(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) portOfNode(node int) string { return f.servers[nodeName(node)].PortIDs[0] }

// joinRestricted adds a node whose own group has only these rules.
func (f *fixture) joinRestricted(i int, rules ...neutron.RuleMatch) {
	f.t.Helper()
	node := f.node(i)
	f.setOwnGroup(f.portOfNode(i), false, rules...)
	kubetest.Create(f.t, f.kube.CoreV1().Nodes(), node)
}

// nodeFilter returns the combined rules of a node's port. It makes no call to the cloud.
func (f *fixture) nodeFilter(node int) *neutron.Filter {
	var rules []neutron.GroupRule
	for _, g := range f.cloud.SecurityGroups() {
		if slices.Contains(f.cloud.Port(f.portOfNode(node)).SecurityGroups, g.ID) {
			rules = append(rules, lists.Map(g.Rules, func(r simulator.SecurityRuleState) neutron.GroupRule {
				return neutron.GroupRule{RuleMatch: neutron.RuleMatch{Direction: r.Direction, EtherType: r.EtherType, Protocol: r.Protocol,
					PortMin: r.PortMin, PortMax: r.PortMax, RemotePrefix: r.RemotePrefix, RemoteGroupID: r.RemoteGroupID}}
			})...)
		}
	}
	return neutron.FilterOf(&neutron.SecurityGroup{Rules: rules})
}

func (f *fixture) nodeAllows(node int, flow neutron.Flow) bool {
	return f.nodeFilter(node).OneWay(flow) == neutron.Admitted
}

// afterEachWrite makes the controller run check after each of its writes to the cloud.
func (f *fixture) afterEachWrite(check func(*http.Request)) {
	f.through = func(next http.RoundTripper) http.RoundTripper {
		return tripper(func(r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if r.Method != http.MethodGet {
				check(r)
			}
			return response, err
		})
	}
}

// expectAlways fails the test if, after any write, the node's port does not treat the flows as wanted.
func (f *fixture) expectAlways(node int, want bool, flows ...neutron.Flow) {
	f.afterEachWrite(func(r *http.Request) {
		for _, flow := range flows {
			if got := f.nodeAllows(node, flow); got != want {
				f.t.Errorf("after %s %s: %s allows %s %s: got %t, want %t", r.Method, r.URL.Path, nodeName(node), flow.Direction, flow, got, want)
			}
		}
	})
}

// undescribedRules returns the IDs of the rules in managed groups that are not for a NodePort and have no description.
func (f *fixture) undescribedRules() (ids []string) {
	for _, g := range f.groupsOfServices() {
		for _, r := range g.Rules {
			if r.Description == "" && r.PortMin < 30000 {
				ids = append(ids, r.ID)
			}
		}
	}
	return ids
}

func (f *fixture) expectReadyWithGroup(name string) {
	f.t.Helper()
	if flaw := f.groupFlaw(name); flaw != "" {
		f.t.Error(flaw)
	}
	if conditions := f.get(name).Status.Conditions; !meta.IsStatusConditionTrue(conditions, loadbalancer.ConditionReady) {
		f.t.Errorf("got the conditions %+v, want a ready Service", conditions)
	}
}

func (p *process) defaultRuleWarnings() []string {
	return lists.Filter(p.said(), func(e string) bool { return strings.Contains(e, spec.DefaultRulesKept) })
}

func TestNewGroup_OpensOnlyItsPorts(t *testing.T) {
	for name, fault := range map[string]*simulator.Fault{
		"no fault":                      nil,
		"a deletion fails":              {Match: deleteRule, Nth: 2, Times: 8},
		"a deletion has no response":    {Match: deleteRule, Nth: 1, Kind: simulator.HangAfter},
		"the creation has no response":  {Match: "POST /v2.0/security-groups", Nth: 1, Kind: simulator.HangAfter},
		"the creation reports an error": {Match: "POST /v2.0/security-groups", Nth: 1, Kind: simulator.FailAfter},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, managedGroups)
				w.setOwnGroup(w.portOfNode(0), false, privateEgress)
				w.cloud.AddDefaultRule(publicSSH)
				w.expectAlways(0, false, toInternet, sshFromAfar)
				if fault != nil {
					w.cloud.AddFault(*fault)
				}
				p := w.start()
				defer p.end()
				w.service("web", nil)
				w.settle(10 * time.Minute)
				pass(time.Minute)
				w.expectReadyWithGroup("web")
				if left, warnings := w.undescribedRules(), p.defaultRuleWarnings(); len(left)+len(warnings) > 0 {
					t.Errorf("got the default rules %v and the warnings %q, want none", left, warnings)
				}
			})
		})
	}
}

func TestNewGroup_CrashAtEachWrite(t *testing.T) {
	for crashAt := 1; crashAt <= 6; crashAt++ { // the group, three default rules, the Service's rules, and the port
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 1, managedGroups)
			w.setOwnGroup(w.portOfNode(0), false, privateEgress)
			w.cloud.AddDefaultRule(publicSSH)
			crashed, crash := context.WithCancel(t.Context())
			defer crash()
			writes := 0
			var first *process
			w.afterEachWrite(func(r *http.Request) {
				if strings.Contains(r.URL.Path, "/security-group") || strings.Contains(r.URL.Path, "/ports/") {
					if writes++; writes == crashAt {
						first.stop()
						crash()
					}
				}
			})
			first = w.start()
			w.service("web", nil)
			<-crashed.Done()
			first.end()

			w.expectAlways(0, false, toInternet, sshFromAfar)
			defer w.start().end()
			w.settle(5 * time.Minute)
			w.expectReadyWithGroup("web")
			if left := w.undescribedRules(); len(left) > 0 {
				t.Errorf("crash after write %d: got the default rules %v, want none", crashAt, left)
			}
		})
	}
}

func TestNewGroup_WaitsForPermissionToDeleteRules(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, managedGroups)
		w.setOwnGroup(w.portOfNode(0), false, privateEgress)
		w.expectAlways(0, false, toInternet)
		w.cloud.AddFault(simulator.Fault{Match: deleteRule, Status: http.StatusForbidden})
		defer w.start().end()
		w.service("web", nil)
		pass(20 * time.Minute)
		if addresses, told := w.get("web").Status.LoadBalancer.Ingress, strings.Join(w.told(), "\n"); len(addresses) > 0 || !strings.Contains(told, "delete Neutron's default rule") {
			t.Errorf("got the addresses %v and the events %q, want no address and the refused call", addresses, told)
		}
		if got := w.cloud.Count("POST /v2.0/security-groups"); got != 2 {
			t.Errorf("got %d new groups, want that of the node and that of the Service", got)
		}
		w.cloud.ClearFaults()
		w.settle(20 * time.Minute)
		w.expectReadyWithGroup("web")
	})
}

// The default rules are deleted before the Service's rules are created, so the quota need not have room for both.
func TestNewGroup_FitsTightQuota(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, managedGroups)
		w.cloud.SetQuota(w.cloud.ProjectID(), "security_group_rule", w.countRules()+2)
		defer w.start().end()
		w.service("web", nil, tcp(80), tcp(443))
		w.settle(time.Minute)
		w.expectReadyWithGroup("web")
	})
}

func (f *fixture) countRules() (n int) {
	for _, g := range f.cloud.SecurityGroups() {
		if g.ProjectID == f.cloud.ProjectID() && !strings.HasPrefix(g.Name, "lb-") || strings.HasPrefix(g.Name, owner.SecurityGroupPrefix) {
			n += len(g.Rules)
		}
	}
	return n
}

func TestRecreatedGroup_OpensOnlyItsPorts(t *testing.T) {
	life(t, 1, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, _ *process) {
		w.setOwnGroup(w.portOfNode(0), false, privateEgress)
		client, _ := w.client()
		w.noError(client.DeleteSecurityGroup(t.Context(), w.groupsOfServices()[0].ID))
		pass(3 * time.Minute)
		w.expectReadyWithGroup("web")
		if w.nodeAllows(0, toInternet) {
			t.Error("the node can connect to the internet")
		}
	})
}

func TestStatelessGroup_AllowsOnlyReplies(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, managedGroups, configured("lb-provider=ovn"))
		w.setOwnGroup(w.portOfNode(0), true)
		w.expectAlways(0, false, toInternet)
		defer w.start().end()
		w.service("web", nil)
		w.settle(3 * time.Minute)
		replies := neutron.FlowTo("tcp", 30080, internetHost).Replies()
		if !w.nodeAllows(0, replies) {
			t.Error("the node cannot reply to a client")
		}
		w.change("web", restrictClients)
		pass(time.Minute)
		toClient := neutron.FlowTo("tcp", 30080, netip.MustParsePrefix("192.0.2.0/24")).Replies()
		if client, other := w.nodeAllows(0, toClient), w.nodeAllows(0, replies); !client || other {
			t.Errorf("with source ranges, the node can send to the clients: %t, and to others: %t", client, other)
		}
		w.cloud.ResetCalls()
		pass(10 * time.Minute)
		w.readOnly()
	})
}

// predecessors create the serving Service web, and return the descriptions of its group and of the group's rules.
var predecessors = map[string]func(w *fixture) (group, rules string){
	"release 0.8.0": func(w *fixture) (string, string) {
		conf := w.conf
		w.conf = "" // that release differs only in the security group
		p := w.start()
		w.service("web", nil, tcp(80), tcp(443))
		w.settle(3 * time.Minute)
		p.end()
		w.conf = conf
		cluster := owner.Cluster{Name: clusterName, UID: clusterUID}
		return cluster.SecurityGroupDescription(spec.ServiceOf(w.get("web"))), cluster.Tag()
	},
	"upstream": func(w *fixture) (string, string) {
		w.upstreamBalancer(true)
		return "Security Group for shop/web Service LoadBalancer in cluster " + clusterName, ""
	},
}

// inheritGroup leaves the Service web as a predecessor does: its group has Neutron's default rules, and is on all nodes.
// A user has added a rule with a description, and one without.
func (f *fixture) inheritGroup(predecessor string, stateless bool) {
	f.t.Helper()
	groupDescription, ruleDescription := predecessors[predecessor](f)
	client, _ := f.client()
	ctx := f.t.Context()
	group, err := client.CreateSecurityGroup(ctx, owner.SecurityGroupName(spec.ServiceOf(f.get("web"))), groupDescription, stateless)
	f.noError(err)
	f.noError(client.CreateRules(ctx, group.ID, ruleDescription, lists.Map(f.get("web").Spec.Ports, func(p v1.ServicePort) neutron.RuleMatch {
		return neutron.RuleMatch{Direction: neutron.Ingress, EtherType: "IPv4", Protocol: "tcp", PortMin: int(p.NodePort), PortMax: int(p.NodePort), RemotePrefix: fromBalancer.Remote.String()}
	})))
	for i := range len(f.servers) {
		port := f.cloud.Port(f.portOfNode(i))
		f.noError(client.SetPortGroups(ctx, port.ID, port.Revision, append(port.SecurityGroups, group.ID)))
	}
	pass(time.Hour)
	f.noError(client.CreateRules(ctx, group.ID, "mine", []neutron.RuleMatch{privateEgress}))
	f.noError(client.CreateRules(ctx, group.ID, "", []neutron.RuleMatch{{Direction: neutron.Egress, EtherType: "IPv4", Protocol: "udp", PortMin: 40000, PortMax: 40001}}))
	f.cloud.ResetCalls()
}

func forEachPredecessor(t *testing.T, test func(t *testing.T, predecessor string)) {
	for name := range predecessors {
		t.Run(name, func(t *testing.T) { inBubble(t, func(t *testing.T) { test(t, name) }) })
	}
}

func TestInheritedGroup_LosesRedundantRules(t *testing.T) {
	forEachPredecessor(t, func(t *testing.T, predecessor string) {
		w := newFixture(t, 2, managedGroups)
		w.inheritGroup(predecessor, false)
		before := w.countRules()
		w.expectAlways(0, true, toInternet, fromBalancer)
		p := w.start()
		defer p.end()
		pass(3 * time.Minute)
		w.expectReadyWithGroup("web")
		if left, deleted, warnings := w.undescribedRules(), before-w.countRules(), p.defaultRuleWarnings(); len(left)+len(warnings) > 0 || deleted != 2 {
			t.Errorf("got the default rules %v, %d deleted rules and the warnings %q, want just the two default rules deleted", left, deleted, warnings)
		}
		w.cloud.ResetCalls()
		pass(10 * time.Minute)
		w.readOnly()
	})
}

func TestInheritedGroup_KeepsRulesThatNodesMayNeed(t *testing.T) {
	forEachPredecessor(t, func(t *testing.T, predecessor string) {
		w := newFixture(t, 2, managedGroups)
		w.setOwnGroup(w.portOfNode(1), false, privateEgress)
		w.inheritGroup(predecessor, false)
		rules := w.undescribedRules()
		w.expectAlways(1, true, toInternet, fromBalancer)
		p := w.start()
		defer p.end()
		pass(10 * time.Minute)
		w.expectReadyWithGroup("web")
		warnings := p.defaultRuleWarnings()
		ids := strings.Join(rules, ", ")
		if len(warnings) != 1 || !strings.Contains(warnings[0], ids) || !strings.Contains(warnings[0], "1 Neutron port ("+w.portOfNode(1)) {
			t.Errorf("got the warnings %q, want one with the restricted port and %q", warnings, ids)
		}
		w.cloud.ResetCalls()
		pass(10 * time.Minute)
		w.readOnly()
	})
}

func TestInheritedGroup_KeepsTemplateRuleThatNodesMayNeed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, managedGroups)
		w.cloud.AddDefaultRule(publicSSH)
		w.inheritGroup("release 0.8.0", false)
		w.expectAlways(0, true, sshFromAfar)
		p := w.start()
		defer p.end()
		pass(3 * time.Minute)
		if left, warnings := w.undescribedRules(), p.defaultRuleWarnings(); len(left) != 1 || len(warnings) != 1 || !strings.Contains(warnings[0], "tcp/22") {
			t.Errorf("got the default rules %v and the warnings %q, want only those for SSH", left, warnings)
		}
		w.cloud.AllowIngress(publicSSH)
		pass(2 * time.Minute)
		if left := w.undescribedRules(); len(left) > 0 {
			t.Errorf("got the default rules %v, want none now that the nodes' own group allows SSH", left)
		}
	})
}

func TestInheritedGroup_StatelessRepliesOutliveDefaultRules(t *testing.T) {
	forEachPredecessor(t, func(t *testing.T, predecessor string) {
		w := newFixture(t, 1, managedGroups)
		w.setOwnGroup(w.portOfNode(0), true)
		w.inheritGroup(predecessor, true)
		w.expectAlways(0, true, fromBalancer, fromBalancer.Replies())
		defer w.start().end()
		pass(3 * time.Minute)
		client, _ := w.client()
		for _, r := range w.groupsOfServices()[0].Rules {
			if r.Direction == neutron.Egress && r.Protocol == "" {
				w.noError(client.DeleteRule(t.Context(), r.ID))
			}
		}
	})
}

func TestInheritedGroup_StaysReadyWithoutPermissionToDeleteRules(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, managedGroups)
		w.inheritGroup("release 0.8.0", false)
		w.cloud.AddFault(simulator.Fault{Match: deleteRule, Status: http.StatusForbidden})
		defer w.start().end()
		pass(time.Minute)
		w.join(1)
		pass(time.Hour)
		w.expectReadyWithGroup("web")
		if told, tries := w.told(), w.cloud.Count(deleteRule); len(told) > 0 || tries > 40 {
			t.Errorf("got the warnings %q and %d attempts in an hour", told, tries)
		}
	})
}

func TestInheritedGroup_NewNode(t *testing.T) {
	nodePorts := neutron.RuleMatch{Direction: neutron.Ingress, EtherType: "IPv4", Protocol: "tcp", PortMin: 30000, PortMax: 32767}
	for name, tc := range map[string]struct {
		rules     []neutron.RuleMatch
		wantGroup bool
	}{
		"needs the group":        {[]neutron.RuleMatch{privateEgress}, true},
		"has its NodePorts open": {[]neutron.RuleMatch{privateEgress, nodePorts}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 1, managedGroups)
				w.setOwnGroup(w.portOfNode(0), false, privateEgress)
				w.inheritGroup("release 0.8.0", false)
				p := w.start()
				defer p.end()
				pass(time.Minute)
				w.joinRestricted(1, tc.rules...)
				pass(2 * time.Minute)
				named := strings.Contains(fmt.Sprint(p.defaultRuleWarnings()), w.portOfNode(1))
				if reachable, wider := w.nodeAllows(1, fromBalancer), w.nodeAllows(1, toInternet); !reachable || wider != tc.wantGroup || named != tc.wantGroup {
					t.Errorf("the new node is reachable: %t; has more egress: %t; is named in a warning: %t", reachable, wider, named)
				}
			})
		})
	}
}
