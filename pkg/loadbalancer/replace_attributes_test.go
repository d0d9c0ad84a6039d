package loadbalancer_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// fate is what happens to a value that an operator set in Octavia when its resource is replaced.
type fate int

const (
	// fromService: the Service decides the value. The controller reverts a manual one, unless it found it at an adoption.
	fromService fate = iota + 1
	copied
	// harmless: losing the value lets nobody connect who could not before, and weakens no encryption.
	harmless
	blocksReplacement
)

// fates lists the attributes of listeners, pools and members by their fate.
var fates = map[string]map[fate]string{
	"listener": {
		fromService: `name project_id tenant_id loadbalancer_id protocol protocol_port default_pool default_pool_id connection_limit
			default_tls_container_ref sni_container_refs insert_headers allowed_cidrs hsts_max_age hsts_include_subdomains hsts_preload
			timeout_client_data timeout_member_connect timeout_member_data timeout_tcp_inspect`,
		copied:            "client_authentication client_ca_tls_container_ref client_crl_container_ref tls_ciphers tls_versions alpn_protocols",
		harmless:          "description tags",
		blocksReplacement: "admin_state_up l7policies",
	},
	"pool": {
		fromService:       "name project_id tenant_id loadbalancer_id listener_id protocol lb_algorithm session_persistence healthmonitor members",
		copied:            "tls_enabled tls_container_ref ca_tls_container_ref crl_container_ref tls_ciphers tls_versions alpn_protocols",
		harmless:          "description tags",
		blocksReplacement: "admin_state_up",
	},
	"member": {
		fromService: "name project_id tenant_id address protocol_port subnet_id weight monitor_port",
		copied:      "admin_state_up",
		harmless:    "tags backup monitor_address request_sriov vnic_type",
	},
}

func TestReplace_EachAttributeHasAFate(t *testing.T) {
	for kind, names := range simulator.OctaviaAttributes() {
		decided := strings.Fields(strings.Join(slices.Collect(maps.Values(fates[kind])), " "))
		for _, name := range names {
			if !slices.Contains(decided, name) {
				t.Errorf("decide what a replacement does with the attribute %s of a %s, and add it to fates", name, kind)
			}
		}
		for i, name := range decided {
			if !slices.Contains(names, name) || slices.Index(decided, name) != i {
				t.Errorf("the attribute %s of a %s is unknown, or has two fates", name, kind)
			}
		}
	}
}

// protectByHand sets all copied attributes of the listener and the pool of the Service web, and returns a function that checks them.
func (w *fixture) protectByHand() (check func()) {
	const ciphers = "ECDHE-RSA-AES256-GCM-SHA384"
	want := map[string]simulator.Attributes{
		"listener": {
			"client_authentication": "MANDATORY", "client_ca_tls_container_ref": w.addSecret("clients"), "client_crl_container_ref": w.addSecret("revoked clients"),
			"tls_ciphers": ciphers, "tls_versions": []string{"TLSv1.3"}, "alpn_protocols": []string{"h2"},
		},
		"pool": {
			"tls_enabled": true, "tls_container_ref": w.addSecret("balancer"), "ca_tls_container_ref": w.addSecret("members"),
			"crl_container_ref": w.addSecret("revoked members"), "tls_ciphers": ciphers, "tls_versions": []string{"TLSv1.3"}, "alpn_protocols": []string{"http/1.1"},
		},
	}
	b := w.balancer("web")
	w.cloud.EditLoadBalancer(b.Listeners[0].ID, want["listener"])
	w.cloud.EditLoadBalancer(b.Pools[0].ID, want["pool"])
	return func() {
		w.t.Helper()
		now := w.balancer("web")
		if len(now.Listeners) != 1 || len(now.Pools) != 1 || now.Pools[0].ID == b.Pools[0].ID {
			w.t.Fatalf("got %+v, want one listener with a new pool; the conditions are %+v", now, w.get("web").Status.Conditions)
		}
		for kind, got := range map[string]map[string]any{"listener": now.Listeners[0].Attributes, "pool": now.Pools[0].Attributes} {
			for name := range strings.FieldsSeq(fates[kind][copied]) {
				if value, found := want[kind][name]; !found || fmt.Sprint(got[name]) != fmt.Sprint(value) {
					w.t.Errorf("%s of the %s: got %v, want %v", name, kind, got[name], value)
				}
			}
		}
	}
}

// withTLSService runs a test with the Service web, whose only port terminates TLS and has a pool with the PROXY protocol.
func withTLSService(t *testing.T, conf []string, test func(w *fixture, p *process)) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured(conf...))
		w.service("web", annotate("default-tls-container-ref", w.addSecret("web"), "proxy-protocol", "v1"), tcp(443))
		p := w.start()
		defer p.end()
		pass(5 * time.Minute)
		test(w, p)
	})
}

func TestReplace_CopiesManualProtections(t *testing.T) {
	replace := func(w *fixture) { w.change("web", annotate("replace", "1")) }
	for name, tt := range map[string]struct {
		conf   []string
		change func(w *fixture)
	}{
		"requested":           {change: replace},
		"at the same address": {conf: []string{"internal-lb=true"}, change: replace},
		"after a failure":     {change: func(w *fixture) { w.failFailover(w.balancer("web").ID) }},
		"other pool protocol": {change: func(w *fixture) { w.change("web", annotate("proxy-protocol", "v2")) }},
		"HTTP pool":           {change: func(w *fixture) { w.change("web", annotate("proxy-protocol", "false")) }},
		"other port number":   {change: func(w *fixture) { w.change("web", func(s *v1.Service) { s.Spec.Ports[0].Port = 8443 }) }},
		"deleted":             {change: func(w *fixture) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) }},
		"listener and its pool": {change: func(w *fixture) {
			b := w.balancer("web")
			w.cloud.DeleteLoadBalancerPart(b.Listeners[0].ID)
			w.cloud.DeleteLoadBalancerPart(b.Pools[0].ID)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withTLSService(t, tt.conf, func(w *fixture, p *process) {
				check := w.protectByHand()
				w.cloud.ResetCalls()
				if pass(2 * time.Minute); len(w.writes()) > 0 {
					t.Errorf("got the writes %q, want the manual settings to stay", w.writes())
				}
				p.wantEventWith("ManualSettingsNoted", "client-authentication=MANDATORY")
				tt.change(w)
				pass(30 * time.Minute)
				check()
			})
		})
	}
}

func TestReplace_CopiesProtectionsSetJustBefore(t *testing.T) {
	withTLSService(t, []string{"internal-lb=true"}, func(w *fixture, _ *process) {
		check := w.protectByHand()
		w.change("web", annotate("replace", "1"))
		pass(30 * time.Minute)
		check()
	})
}

func TestReplace_OmitsProtectionsThatWereRemoved(t *testing.T) {
	withTLSService(t, nil, func(w *fixture, _ *process) {
		w.protectByHand()
		pass(2 * time.Minute)
		b := w.balancer("web")
		w.cloud.EditLoadBalancer(b.Listeners[0].ID, simulator.Attributes{"client_authentication": "NONE", "client_ca_tls_container_ref": nil, "client_crl_container_ref": nil})
		w.cloud.EditLoadBalancer(b.Pools[0].ID, simulator.Attributes{"tls_enabled": false, "tls_container_ref": nil, "ca_tls_container_ref": nil, "crl_container_ref": nil})
		pass(2 * time.Minute)
		w.cloud.DeleteLoadBalancer(b.ID)
		pass(15 * time.Minute)
		w.wantMemberTLS(443, memberTLS{})
		if got := w.balancer("web").Listeners[0].Attributes["client_authentication"]; got != "NONE" {
			t.Errorf("got the client authentication %v, want NONE", got)
		}
	})
}

func TestReplace_SavesNoDefaultOfOctavia(t *testing.T) {
	withTLSService(t, nil, func(w *fixture, _ *process) {
		w.reannotate(enableTLS, "true")
		if got := w.get("web").Annotations[prefix+"load-balancer-settings"]; strings.Contains(got, "manual.") {
			t.Errorf("got the settings %s, want no manual ones", got)
		}
	})
}

func TestReplace_DisabledResourcesStayDisabled(t *testing.T) {
	disabled := simulator.Attributes{"admin_state_up": false}
	t.Run("member", func(t *testing.T) {
		life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
			old := w.poolOfPort(80)
			w.cloud.EditLoadBalancer(old.Members[0].ID, disabled)
			w.reannotate("replace", "1")
			pool := w.poolOfPort(80)
			if pool.ID == old.ID || !slices.ContainsFunc(pool.Members, func(m simulator.MemberState) bool { return m.Address == old.Members[0].Address && !m.AdminStateUp }) {
				t.Errorf("got %+v, want a new pool in which %s is disabled", pool, old.Members[0].Address)
			}
		})
	})
	t.Run("listener and pool", func(t *testing.T) {
		life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
			w.cloud.EditLoadBalancer(w.balancer("web").Listeners[0].ID, disabled)
			w.cloud.EditLoadBalancer(w.poolOfPort(80).ID, disabled)
			w.reannotate("x-forwarded-for", "true")
			if l := w.balancer("web").Listeners[0]; l.Protocol != "HTTP" || l.AdminStateUp || w.poolOfPort(80).AdminStateUp {
				t.Errorf("got %+v, want a disabled HTTP listener with a disabled pool", w.balancer("web"))
			}
		})
	})
}

func TestRecreateListener_KeepsL7Policies(t *testing.T) {
	life(t, 2, nil, annotate("x-forwarded-for", "true"), func(t *testing.T, w *fixture, _ *process) {
		b := w.balancer("web")
		l := b.Listeners[0]
		w.cloud.DeleteLoadBalancerPart(l.ID)
		id := w.cloud.AddListener(b.ID, simulator.Attributes{
			"name": l.Name, "tags": l.Tags, "protocol": l.Protocol, "protocol_port": l.Port, "default_pool_id": l.DefaultPoolID,
			"l7policies": []simulator.Attributes{{"action": "REJECT"}},
		})
		w.reannotate("default-tls-container-ref", w.addSecret("web"))
		w.wantCondition("web", "False Invalid", "L7 policies of listener "+id)
		if got := w.balancer("web").Listeners[0].ID; got != id {
			t.Errorf("got listener %s, want %s with its policies", got, id)
		}
	})
}

// Anyone who can edit a Service can write a reference into its load-balancer-settings annotation.
func TestReplace_ForgedReferenceIsRestricted(t *testing.T) {
	life(t, 1, []string{"restrict=certificates"}, annotate(enableTLS, "true"), func(t *testing.T, w *fixture, _ *process) {
		forged := fmt.Sprintf(`{"format":"11","noted":"shop/web","manual.pool-ca-tls-container-ref@TCP/81":%q,"manual.pool-crl-container-ref@TCP/81":%[1]q}`, w.addSecret("other"))
		w.change("web", func(s *v1.Service) {
			s.Spec.Ports, s.Annotations[prefix+"load-balancer-settings"] = append(s.Spec.Ports, tcp(81)), forged
		})
		pass(5 * time.Minute)
		w.wantCondition("web", "False Invalid", "restrict=certificates")
		if got := w.balancer("web").Pools; len(got) != 1 {
			t.Errorf("got the pools %+v, want no new one", got)
		}
	})
}

func TestReplace_OmitsUnusedReferences(t *testing.T) {
	withTLSService(t, nil, func(w *fixture, _ *process) {
		old, ca := w.balancer("web"), w.addSecret("retired")
		w.cloud.EditLoadBalancer(old.Listeners[0].ID, simulator.Attributes{"client_ca_tls_container_ref": ca})
		w.cloud.EditLoadBalancer(old.Pools[0].ID, simulator.Attributes{"ca_tls_container_ref": ca})
		pass(3 * time.Minute)
		w.cloud.DeleteSecret(ca)
		w.failFailover(old.ID)
		if pass(30 * time.Minute); w.poolOfPort(443).ID == old.Pools[0].ID {
			t.Errorf("it was not replaced: %+v", w.get("web").Status.Conditions)
		}
	})
}

// A cloud's own default looks like a manual setting.
func TestReplace_OmitsProhibitedCiphers(t *testing.T) {
	const weak = "AES128-SHA"
	for name, lose := range map[string]func(*fixture, string){
		"deleted": func(w *fixture, id string) { w.cloud.DeleteLoadBalancer(id) },
		"failed":  func(w *fixture, id string) { w.failFailover(id) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				w.through = func(next http.RoundTripper) http.RoundTripper {
					return tripper(func(r *http.Request) (*http.Response, error) {
						if r.Body != nil && strings.Contains(bodyOf(r), weak) {
							return answer(r, http.StatusBadRequest, `{"faultstring": "The following ciphers have been prohibited by an administrator: `+weak+`"}`), nil
						}
						return next.RoundTrip(r)
					})
				}
				w.issue("web", year)
				w.service("web", annotate("tls-secrets", "web"), tcp(443))
				defer w.start().end()
				pass(5 * time.Minute)
				old := w.balancer("web")
				w.cloud.EditLoadBalancer(old.Listeners[0].ID, simulator.Attributes{"tls_ciphers": weak})
				pass(3 * time.Minute)
				lose(w, old.ID)
				if pass(30 * time.Minute); w.poolOfPort(443).ID == old.Pools[0].ID {
					t.Errorf("it was not replaced: %+v", w.get("web").Status.Conditions)
				}
			})
		})
	}
}

func TestReplace_RenumberedPortDropsRemovedAnnotation(t *testing.T) {
	withTLSService(t, nil, func(w *fixture, _ *process) {
		w.reannotate("port.443.tls-versions", "TLSv1.1")
		w.change("web", func(s *v1.Service) {
			s.Spec.Ports[0].Port = 8443
			delete(s.Annotations, prefix+"port.443.tls-versions")
		})
		pass(10 * time.Minute)
		if l := w.balancer("web").Listeners[0]; l.Port != 8443 || strings.Contains(fmt.Sprint(l.Attributes["tls_versions"]), "1.1") {
			t.Errorf("got port %d with the versions %v, want port 8443 with the default", l.Port, l.Attributes["tls_versions"])
		}
	})
}
