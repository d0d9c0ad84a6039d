package handover_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/handover"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

const (
	office      = "192.0.2.0/24"
	officeIPv6  = "2001:db8:99::/48"
	moreClients = "would admit more clients"
)

type serviceEdit = func(*v1.Service)

func ranges(cidrs ...string) serviceEdit {
	return func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = cidrs }
}

func annotation(key, value string) serviceEdit {
	return func(s *v1.Service) { s.Annotations[key] = value }
}

func families(all ...v1.IPFamily) serviceEdit { return func(s *v1.Service) { s.Spec.IPFamilies = all } }

func onPort(number int32) serviceEdit { return func(s *v1.Service) { s.Spec.Ports[0].Port = number } }

var (
	withOVN    = annotation(spec.Prefix+"lb-provider", "ovn")
	isInternal = annotation(internalKey, "true")
	dualStack  = families(v1.IPv4Protocol, v1.IPv6Protocol)
)

// serveWeb creates the Service web with port 80 and the edits, and starts the controller manager.
func (c *cluster) serveWeb(edits ...serviceEdit) {
	s := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", Annotations: map[string]string{}},
		Spec:       v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, Ports: []v1.ServicePort{{Name: "main", Port: 80}}},
	}
	for _, edit := range edits {
		edit(s)
	}
	kubetest.Create(c.T, c.kube.CoreV1().Services("shop"), s)
	c.start()
	pass(45 * time.Second)
}

// useDualStackNetwork replaces both clusters by ones whose nodes have global IPv6 addresses too.
func (fx *fixture) useDualStackNetwork() {
	fx.cloud.Nodes = fx.cloud.AddNetwork(simulator.NetworkSpec{Name: "global", Subnets: []string{"10.7.0.0/16", "2001:db8:7::/64"}})
	fx.cloud.AddRouter(simulator.RouterSpec{Name: "both", SubnetIDs: fx.cloud.Nodes.SubnetIDs, ExternalNetworkID: fx.cloud.External.ID})
	fx.old, fx.next = fx.newCluster("blue"), fx.newCluster("green")
}

// vipGroup returns an edit that gives the VIP a new security group, which admits a CIDR to port 80.
func (fx *fixture) vipGroup(cidr string) serviceEdit {
	client := fx.client(fx.cloud.Transport())
	group, err := client.CreateSecurityGroup(fx.Context(), "vip", "", false)
	fx.check(err)
	fx.check(client.CreateRules(fx.Context(), group.ID, "", []neutron.RuleMatch{{Direction: "ingress", EtherType: "IPv4", Protocol: "tcp", PortMin: 80, PortMax: 80, RemotePrefix: cidr}}))
	return annotation(spec.Prefix+"vip-security-group-ids", group.ID)
}

// wantNoWiderAccess checks that the plan neither refuses the move nor mentions wider access.
func (fx *fixture) wantNoWiderAccess(c command) {
	fx.Helper()
	c.dry = true
	if o := fx.run(c); len(o.All) != 1 || len(o.All[0].Steps) == 0 || strings.Contains(o.String(), "more clients") {
		fx.Errorf("got %s", o)
	}
}

func TestAccess_ComparesBothServices(t *testing.T) {
	type edits = []serviceEdit
	for name, tt := range map[string]struct {
		old, next edits
		ipv6      bool
		refusal   string
	}{
		"ranges are dropped":          {old: edits{ranges(office)}, refusal: "port TCP/80 would admit 0.0.0.0/0, and port TCP/80 admits only 192.0.2.0/24 now"},
		"a range is added":            {old: edits{ranges(office)}, next: edits{ranges(office, "198.51.100.0/24")}, refusal: "would admit 198.51.100.0/24,"},
		"the nodes' subnet is added":  {old: edits{ranges(office)}, next: edits{ranges(office, "10.0.0.0/16")}, refusal: "would admit 10.0.0.0/16,"},
		"ranges are narrowed":         {old: edits{ranges(office)}, next: edits{ranges("192.0.2.128/25")}},
		"ranges are merged":           {old: edits{ranges("192.0.2.0/25", "192.0.2.128/25")}, next: edits{ranges(office)}},
		"a port is renumbered":        {old: edits{ranges(office)}, next: edits{onPort(8080)}, refusal: "port TCP/8080 would admit 0.0.0.0/0, and port TCP/80"},
		"a port keeps its ranges":     {old: edits{ranges(office)}, next: edits{onPort(8080), ranges(office)}},
		"the listener is recreated":   {old: edits{ranges(office)}, next: edits{annotation(spec.Prefix+"x-forwarded-for", "true")}, refusal: "would admit 0.0.0.0/0"},
		"ovn, ranges are dropped":     {old: edits{withOVN, ranges(office)}, next: edits{withOVN}, refusal: "would admit 0.0.0.0/0"},
		"ovn, only in the old":        {old: edits{withOVN, ranges(office)}, refusal: "would admit 0.0.0.0/0"},
		"ovn, other cluster CIDRs":    {old: edits{withOVN, ranges(office)}, next: edits{withOVN, ranges(office)}},
		"IPv6 is opened":              {ipv6: true, old: edits{dualStack, ranges(office, officeIPv6)}, next: edits{dualStack, ranges(office, "::/0")}, refusal: "would admit ::/0,"},
		"IPv6 was closed":             {ipv6: true, old: edits{dualStack, ranges("0.0.0.0/0")}, next: edits{dualStack}, refusal: "would admit ::/0,"},
		"internal IPv6 turns public":  {ipv6: true, old: edits{families(v1.IPv6Protocol), isInternal}, next: edits{families(v1.IPv6Protocol)}, refusal: "would admit ::/0,"},
		"the same with ovn":           {ipv6: true, old: edits{withOVN, families(v1.IPv6Protocol), isInternal}, next: edits{withOVN, families(v1.IPv6Protocol)}, refusal: "would admit ::/0,"},
		"internal IPv6 stays so":      {ipv6: true, old: edits{families(v1.IPv6Protocol), isInternal}, next: edits{families(v1.IPv6Protocol), isInternal}},
		"a family without an address": {old: edits{ranges("0.0.0.0/0")}},
	} {
		t.Run(name, func(t *testing.T) {
			withClusters(t, "green", func(w *fixture) {
				if tt.ipv6 {
					w.useDualStackNetwork()
				}
				w.old.cidrs, w.next.cidrs = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}, []netip.Prefix{netip.MustParsePrefix("10.245.0.0/16")}
				w.old.serveWeb(tt.old...)
				w.next.serveWeb(tt.next...)
				if tt.refusal == "" {
					w.wantNoWiderAccess(command{from: w.old})
				} else {
					w.refuse(command{from: w.old}, moreClients, tt.refusal, "or name service/shop/web to move it regardless")
				}
			})
		})
	}
}

func TestAccess_NamingTheServiceOverrides(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.old.serveWeb(ranges(office))
		w.next.serveWeb()
		id := w.old.balancerID("web")
		w.move(w.only(command{from: w.old}, "service/web"), moreClients)
		if got := w.cloud.LoadBalancer(id).Listeners[0].AllowedCIDRs; slices.Contains(got, office) {
			w.Errorf("got the allowed CIDRs %v, want all clients", got)
		}
	})
}

func TestAccess_LostCluster(t *testing.T) {
	for _, provider := range []string{"amphora", "ovn"} {
		t.Run(provider, func(t *testing.T) {
			withClusters(t, "green", func(w *fixture) {
				w.old.serveWeb(annotation(spec.Prefix+"lb-provider", provider), ranges(office))
				w.old.lose()
				w.next.serveWeb()
				w.refuse(from(w.old.uid), moreClients, office)
				w.next.edit("web", ranges(office))
				w.wantNoWiderAccess(from(w.old.uid))
			})
		})
	}
}

func TestAccess_NodeSecurityGroupsOfTheUser(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.config.LoadBalancer.ManageSecurityGroups = false
		w.old.confineNodes(office)
		w.next.confineNodes("0.0.0.0/0")
		w.old.serveWeb(withOVN)
		w.next.serveWeb(withOVN)
		w.refuse(command{from: w.old}, "would admit 0.0.0.0/0, and port TCP/80 admits only 192.0.2.0/24 now")

		w.old.lose()
		c := from(w.old.uid)
		c.dry = true
		w.wantWords(w.run(c), "more clients than before is not checked", "take the load balancer")
	})
}

// The new cluster's controller manager is stopped, so its managed group still has the rule for all clients.
func TestAccess_RuleThatWillBeDeleted(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.old.serveWeb(withOVN, ranges(office))
		w.next.serveWeb(withOVN)
		w.next.stop()
		w.next.edit("web", ranges(office))
		w.wantNoWiderAccess(command{from: w.old})
	})
}

func TestAccess_UnreadableGroupsFallBackToServices(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.old.serveWeb(withOVN, ranges(office))
		w.next.serveWeb(withOVN)
		w.refuse(command{from: w.old, edit: func(s *handover.State) { s.Groups = nil }}, moreClients)
	})
}

func TestAccess_SecurityGroupsOfTheVIP(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.old.serveWeb(w.vipGroup(office))
		w.next.serveWeb()
		w.wantNoWiderAccess(command{from: w.old}) // without the annotation, the VIP keeps its groups
		w.next.edit("web", w.vipGroup("192.0.0.0/16"))
		w.refuse(command{from: w.old}, "would admit 192.0.0.0/16")
		w.next.edit("web", annotation(spec.Prefix+"vip-security-group-ids", ""))
		w.refuse(command{from: w.old}, "would admit 0.0.0.0/0")
	})
}

// An operator has restricted the listener directly in Octavia, and the new Service needs a listener of another protocol.
func TestAccess_ManualRestrictionOfRecreatedListener(t *testing.T) {
	for refusal, restrict := range map[string]func(*tree.Listener){
		"would not require a client certificate": func(l *tree.Listener) { l.Settings.ClientAuthentication = new("MANDATORY") },
		"admits no client now":                   func(l *tree.Listener) { l.Settings.AdminUp = new(false) },
	} {
		t.Run(refusal, func(t *testing.T) {
			withClusters(t, "green", func(w *fixture) {
				w.old.serveWeb()
				w.next.serveWeb(annotation(spec.Prefix+"x-forwarded-for", "true"))
				w.refuse(command{from: w.old, edit: func(s *handover.State) {
					for _, b := range s.Balancers {
						for _, l := range lists.Pointers(b.Listeners) {
							restrict(l)
						}
					}
				}}, refusal)
			})
		})
	}
}

func TestAccess_SharedBalancerIsCheckedPerService(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.old.serveWeb()
		w.next.serveWeb()
		w.old.serve("admin", 81, "load-balancer-id", w.old.balancerID("web"))
		w.old.edit("admin", ranges(office))
		w.next.serve("admin", 81)
		w.refuse(command{from: w.old}, "Service shop/admin would admit more clients")
		w.next.edit("admin", ranges(office))
		w.wantNoWiderAccess(command{from: w.old})
	})
}

func TestAccess_NotedWhenBalancerMovesAheadOfService(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.old.serveWeb(ranges(office))
		w.wantWords(w.run(w.only(command{from: w.old, dry: true}, "service/web")), "port TCP/80 admits only 192.0.2.0/24 now, and will admit all clients unless")
	})
}

func TestAccess_FloatingIPWithoutBalancer(t *testing.T) {
	for name, tt := range map[string]struct {
		old, next serviceEdit
		refusal   string
	}{
		"ranges are dropped": {ranges(office), ranges(), "it admits 0.0.0.0/0 here, and only 192.0.2.0/24 in the old cluster"},
		"in the annotation":  {annotation(v1.AnnotationLoadBalancerSourceRangesKey, " 192.0.2.0/24, 198.51.100.0/24"), ranges(), "only 192.0.2.0/24, 198.51.100.0/24 in"},
		"it was internal":    {isInternal, ranges(), "it is internal only in the old cluster"},
		"ranges are kept":    {ranges(office), ranges(office, officeIPv6), ""},
	} {
		t.Run(name, func(t *testing.T) {
			withClusters(t, "green", func(w *fixture) {
				w.old.serveWeb()
				w.old.dropBalancer()
				w.old.edit("web", tt.old)
				w.next.serveWeb(tt.next)
				if tt.refusal == "" {
					w.wantWords(w.run(command{from: w.old, dry: true}), "with load-balancer-ip")
				} else {
					w.refuse(command{from: w.old}, moreClients, tt.refusal)
				}
			})
		})
	}
}

func TestAccess_DisabledBalancerKeepsRanges(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.old.serveWeb(ranges(office))
		w.next.serveWeb()
		w.cloud.EditLoadBalancer(w.old.balancerID("web"), simulator.Attributes{"admin_state_up": false})
		w.refuse(command{from: w.old}, moreClients)
	})
}
