package explain_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	simulator "underlay/sandbox/openstack"
)

// checkText fails if a text of the chain has a control character or is long.
func checkText(t *testing.T, chain *explain.Chain) {
	t.Helper()
	for _, hop := range chain.Hops {
		for _, s := range append([]string{hop.Evidence, hop.Cause}, hop.Fix...) {
			if len(s) > 2000 || strings.ContainsAny(s, "\n\x1b\u202e") {
				t.Errorf("the hop %s has %d bytes: %.300q", hop.Hop, len(s), s)
			}
		}
	}
}

func TestService_HostnameIsNoDNSName(t *testing.T) {
	for name, hostname := range map[string]string{
		"a template that was not expanded": "$(echo shop).example.org",
		"a semicolon in place of a comma":  "shop.example.org; www.example.org",
		"a block of YAML":                  "shop.example.org\nwww.example.org",
		"a color from a script's output":   "\x1b[32mshop.example.org\x1b[0m",
		"an option":                        "--help",
		"200 kB":                           strings.Repeat("h", 200_000),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.service(func(s *v1.Service) {
					s.Annotations = map[string]string{"external-dns.alpha.kubernetes.io/hostname": hostname}
				})
				chain, err := w.reader().Service(t.Context(), "shop", "web")
				if err != nil {
					t.Fatal(err)
				}
				checkText(t, chain)
				if at := chain.BrokenHop(); at == nil || !strings.Contains(at.Evidence, "is not a DNS name") || !slices.Equal(at.Fix, []string{"# correct this in the manifest of the Service"}) {
					t.Errorf("got %.1000s", show(chain))
				}
			})
		})
	}
}

func TestNode_ProviderIDIsQuoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		var name string
		w.changeNode(func(n *v1.Node) {
			name, n.Spec.ProviderID = n.Name, "openstack:///$(echo x)\x1b\u202e"
			n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionFalse, Message: "a\x1b[0m\n" + strings.Repeat("b ", 9000)}}
		})
		chain, err := w.reader().Node(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		checkText(t, chain)
		for _, hop := range chain.Hops {
			for _, line := range hop.Fix {
				if strings.Contains(line, " $(") {
					t.Errorf("the fix has the line %q", line)
				}
			}
		}
	})
}

// Octavia answers 409 to a change of a part unless the load balancer is ACTIVE, and to any change while it is pending.
func TestService_NoFixThatOctaviaRefuses(t *testing.T) {
	off := simulator.Attributes{"admin_state_up": false}
	for name, damage := range map[string]func(*cluster){
		"listener": func(w *cluster) { w.cloud.EditLoadBalancer(w.balancer().Listeners[0].ID, off) },
		"pool":     func(w *cluster) { w.cloud.SetLoadBalancerStatus(w.balancer().Pools[0].ID, "ERROR") },
		"monitor":  func(w *cluster) { w.cloud.EditLoadBalancer(w.balancer().Pools[0].Monitor.ID, off) },
		"member":   func(w *cluster) { w.cloud.EditLoadBalancer(w.balancer().Pools[0].Members[0].ID, off) },
		"VIP port": func(w *cluster) { w.cloud.DeletePort(w.balancer().VIPPortID) },
	} {
		for status, refused := range map[string]string{"PENDING_UPDATE": "set|delete|failover", "PENDING_DELETE": "set|delete|failover", "ERROR": `\w+ (set|delete) --(wait|enable)`} {
			t.Run(name+" "+status, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newCluster(t, 2)
					w.service()
					damage(w)
					w.cloud.SetLoadBalancerStatus(w.balancer().ID, status)
					chain, err := w.reader().Service(t.Context(), "shop", "web")
					w.must(err)
					if chain.Broken == "" || regexp.MustCompile(`"openstack loadbalancer .*(`+refused+`)`).MatchString(show(chain)) {
						t.Errorf("got %s", show(chain))
					}
				})
			})
		}
	}
}

func TestClaim_NoFixThatHarmsOrDoesNothing(t *testing.T) {
	for name, tt := range map[string]struct {
		damage        func(*cluster, *disk)
		hop, unwanted string
	}{
		"the PVC refuses every class": {func(_ *cluster, d *disk) { d.unbound(); d.claim.Spec.StorageClassName = new("") }, "class", "is-default-class"},
		"the server is only paused":   {func(w *cluster, _ *disk) { w.cloud.SetServerStatus(w.servers[0].ID, "PAUSED") }, "server", "kubectl taint"},
		"only the kubelet has stopped": {func(w *cluster, _ *disk) {
			w.changeNode(func(n *v1.Node) { n.Status.Conditions = nil })
		}, "server", "kubectl taint"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				d := w.disk()
				tt.damage(w, d)
				w.add(d)
				chain, err := w.reader().Claim(t.Context(), "shop", "data-0")
				if w.check(chain, err, want{hop: tt.hop}); strings.Contains(show(chain), tt.unwanted) {
					t.Errorf("got %s", show(chain))
				}
			})
		})
	}
}

func TestService_DeletionIsAdvisedOnlyWithAReplacement(t *testing.T) {
	for name, tt := range map[string]struct {
		before func(*cluster)
		want   string
	}{
		"plain": {before: func(*cluster) {}, want: "delete --cascade"},
		"the Service is invalid": {want: "would not work on a new load balancer", before: func(w *cluster) {
			w.change("web", func(s *v1.Service) {
				metav1.SetMetaDataAnnotation(&s.ObjectMeta, "loadbalancer.openstack.org/class", "gold")
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.configure("lb-provider=ovn", "lb-method=SOURCE_IP_PORT", "manage-security-groups=true")
				w.service()
				tt.before(w)
				w.cloud.DeletePort(w.balancer().VIPPortID)
				chain, err := w.reader().Service(t.Context(), "shop", "web")
				w.must(err)
				got := show(chain)
				if !strings.Contains(got, tt.want) || name != "plain" && strings.Contains(got, "delete --cascade") {
					t.Errorf("want %q, got %s", tt.want, got)
				}
			})
		})
	}
}
