package loadbalancer_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"software.sslmate.com/src/go-pkcs12"

	"underlay/internal/lists"
	simulator "underlay/sandbox/openstack"
)

// addSecret stores a secret that Octavia accepts as a certificate, and returns its reference.
func (w *fixture) addSecret(name string) string {
	return simulator.Endpoint + w.cloud.AddSecret(name, []byte{0x30, 0x05, 0x02, 0x01, 0x03, 0x30, 0x00})
}

// poolOfPort returns the pool of a port of the Service web.
func (w *fixture) poolOfPort(port int) simulator.PoolState {
	w.t.Helper()
	b := w.balancer("web")
	for _, l := range b.Listeners {
		if i := slices.IndexFunc(b.Pools, func(p simulator.PoolState) bool { return p.ID == l.DefaultPoolID }); l.Port == port && i >= 0 {
			return b.Pools[i]
		}
	}
	w.t.Fatalf("port %d has no pool; the conditions are %+v", port, w.get("web").Status.Conditions)
	return simulator.PoolState{}
}

// memberTLS is how a pool connects to its members.
type memberTLS struct {
	enabled         bool
	ca, certificate string
}

func (w *fixture) wantMemberTLS(port int, want memberTLS) {
	w.t.Helper()
	var got memberTLS
	attributes := w.poolOfPort(port).Attributes
	got.enabled, _ = attributes["tls_enabled"].(bool)
	got.ca, _ = attributes["ca_tls_container_ref"].(string)
	got.certificate, _ = attributes["tls_container_ref"].(string)
	if got != want {
		w.t.Errorf("port %d: got %+v, want %+v", port, got, want)
	}
}

func (w *fixture) reannotate(pairs ...string) {
	w.change("web", func(s *v1.Service) {
		annotate(pairs...)(s)
		for i := 0; i < len(pairs); i += 2 {
			if pairs[i+1] == "" {
				delete(s.Annotations, prefix+pairs[i])
			}
		}
	})
	pass(10 * time.Minute)
}

const (
	enableTLS         = "pool-enable-tls"
	memberCA          = "pool-ca-tls-container-ref"
	clientCertificate = "pool-tls-container-ref"
	missingSecret     = simulator.Endpoint + "/key-manager/v1/secrets/99999999-9999-4999-8999-999999999999"
)

func TestMemberTLS_FollowsAnnotations(t *testing.T) {
	for name, protocol := range map[string][]string{"TCP": nil, "HTTP": {"x-forwarded-for", "true"}, "PROXY": {"proxy-protocol", "v2"}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				ca, next, certificate := w.addSecret("ca"), w.addSecret("next"), w.addSecret("client")
				w.service("web", annotate(append(protocol, enableTLS, "true", memberCA, ca, clientCertificate, certificate)...), tcp(80), udp(53))
				p := w.start()
				defer p.end()
				pass(5 * time.Minute)
				w.wantMemberTLS(80, memberTLS{true, ca, certificate})
				w.wantMemberTLS(53, memberTLS{})
				w.reannotate(memberCA, next, clientCertificate, "")
				w.wantMemberTLS(80, memberTLS{true, next, ""})
				w.reannotate(enableTLS, "false")
				w.wantMemberTLS(80, memberTLS{})
				w.reannotate(enableTLS, "true")
				w.wantMemberTLS(80, memberTLS{true, next, ""})
				w.reannotate(enableTLS, "", memberCA, "")
				w.wantMemberTLS(80, memberTLS{})
				p.noWarning()
			})
		})
	}
}

func TestMemberTLS_EitherAnnotationTurnsItOn(t *testing.T) {
	life(t, 1, nil, annotate("port.80.protocol", "http", enableTLS, "true"), func(t *testing.T, w *fixture, _ *process) {
		w.reannotate(enableTLS, "", "tls-to-members", "true")
		w.wantMemberTLS(80, memberTLS{enabled: true})
		w.wantMemberTLS(443, memberTLS{}) // it passes TLS through
		w.reannotate(enableTLS, "false")
		w.wantMemberTLS(80, memberTLS{enabled: true})
		w.reannotate(enableTLS, "true", "tls-to-members", "false")
		w.wantMemberTLS(80, memberTLS{enabled: true})
		w.wantMemberTLS(443, memberTLS{enabled: true})
	}, tcp(80), tcp(443))
}

func TestMemberTLS_AdoptedPoolKeepsVerifying(t *testing.T) {
	for _, annotated := range []bool{true, false} {
		t.Run(fmt.Sprint("annotated=", annotated), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				id, _ := w.upstreamBalancer(true)
				want := memberTLS{true, w.addSecret("ca"), w.addSecret("client")}
				w.cloud.EditLoadBalancer(w.poolOfPort(80).ID, simulator.Attributes{"tls_enabled": true, "ca_tls_container_ref": want.ca, "tls_container_ref": want.certificate})
				if annotated {
					w.change("web", annotate(enableTLS, "true", memberCA, want.ca, clientCertificate, want.certificate))
				}
				defer w.start().end()
				pass(10 * time.Minute)
				if i := slices.IndexFunc(w.writes(), func(call string) bool { return strings.Contains(call, "/pools/{id}") }); i >= 0 {
					t.Errorf("the adoption changed a pool: %s", w.writes()[i])
				}
				w.reannotate("replace", "1")
				if w.balancer("web").ID == id {
					t.Fatalf("it was not replaced: %+v", w.get("web").Status.Conditions)
				}
				w.wantMemberTLS(80, want)
				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				pass(15 * time.Minute)
				w.wantMemberTLS(80, want)
			})
		})
	}
}

// Upstream v1.37.1 and Underlay 0.9.0 ignore pool-enable-tls, so the pods of a Service that serves expect plain text.
func TestMemberTLS_IgnoredAnnotationCutsOffNothing(t *testing.T) {
	for previous, prepare := range map[string]func(*fixture){
		"upstream": func(w *fixture) { w.upstreamBalancer(true) },
		"0.9.0": func(w *fixture) {
			w.service("web", nil, tcp(80))
			p := w.start()
			pass(5 * time.Minute)
			p.end()
			w.change("web", annotate("load-balancer-settings", `{"admitted-ports":"TCP/80"}`))
		},
	} {
		t.Run(previous, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				ca := w.addSecret("ca")
				prepare(w)
				w.change("web", annotate(enableTLS, "true", memberCA, ca))
				p := w.start()
				pass(10 * time.Minute)
				w.wantMemberTLS(80, memberTLS{})
				p.wantEventWith("ignored by the previous controller")
				p.end()

				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				defer w.start().end()
				pass(15 * time.Minute)
				w.wantMemberTLS(80, memberTLS{})
				w.reannotate(enableTLS, "")
				w.reannotate(enableTLS, "true")
				w.wantMemberTLS(80, memberTLS{true, ca, ""})
			})
		})
	}
}

func TestMemberTLS_AnnotationAddedAfterUpgradeTakesEffect(t *testing.T) {
	for name, settings := range map[string]string{"adopted": "", "created by 0.9.0": "{}"} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				if settings == "" {
					w.upstreamBalancer(true)
				} else {
					w.service("web", nil, tcp(80))
				}
				defer w.start().end()
				pass(5 * time.Minute)
				if settings != "" {
					w.reannotate("load-balancer-settings", settings)
				}
				w.reannotate(enableTLS, "true")
				w.wantMemberTLS(80, memberTLS{enabled: true})
			})
		})
	}
}

func TestMemberTLS_ManualSettingSurvivesProxyProtocol(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		id, _ := w.upstreamBalancer(true)
		b := w.cloud.LoadBalancer(id)
		w.cloud.EditLoadBalancer(b.Listeners[0].ID, simulator.Attributes{"protocol": "HTTP"})
		w.cloud.EditLoadBalancer(b.Pools[0].ID, simulator.Attributes{"protocol": "HTTP", "tls_enabled": true})
		defer w.start().end()
		pass(5 * time.Minute)
		w.reannotate("proxy-protocol", "v2")
		if got := w.poolOfPort(80).Protocol; got != "PROXYV2" {
			t.Fatalf("got a pool with the protocol %s", got)
		}
		w.wantMemberTLS(80, memberTLS{enabled: true})
		w.cloud.EditLoadBalancer(w.poolOfPort(80).ID, simulator.Attributes{"tls_enabled": false})
		pass(5 * time.Minute)
		w.wantMemberTLS(80, memberTLS{})
	})
}

// A Service that would send plain text gets no new port. A port that serves stays, even through the loss of its load balancer.
func TestMemberTLS_PlainTextOpensNoPort(t *testing.T) {
	for cause, tt := range map[string]struct{ conf, annotations []string }{
		"a provider other than ovn":             {[]string{"lb-provider=ovn"}, []string{enableTLS, "true"}},
		"has no effect without pool-enable-tls": {nil, []string{memberCA, missingSecret}},
	} {
		t.Run(cause, func(t *testing.T) {
			life(t, 1, tt.conf, nil, func(t *testing.T, w *fixture, p *process) {
				w.reannotate(tt.annotations...)
				p.wantEventWith(cause)
				w.change("web", func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(81)) })
				w.service("new", annotate(tt.annotations...))
				pass(5 * time.Minute)
				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				pass(15 * time.Minute)
				if all := w.cloud.LoadBalancers(); len(all) != 1 || len(all[0].Listeners) != 1 || all[0].Listeners[0].Port != 80 {
					t.Errorf("got %+v, want only port 80 of the old Service", all)
				}
			})
		})
	}
}

func TestMemberTLS_ReplacementByOVNIsRefused(t *testing.T) {
	life(t, 1, nil, annotate(enableTLS, "true"), func(t *testing.T, w *fixture, _ *process) {
		w.openNodePorts("0.0.0.0/0")
		w.reannotate("lb-provider", "ovn", "replace", "1")
		w.wantCondition("web", "False LoadBalancerNotReplaced", enableTLS)
		w.wantMemberTLS(80, memberTLS{enabled: true})
	})
}

func TestMemberTLS_InvalidCAKeepsVerifying(t *testing.T) {
	life(t, 1, nil, annotate(enableTLS, "true", "health-monitor-http-path", "/ready"), func(t *testing.T, w *fixture, p *process) {
		wantMonitor := func(want string) {
			t.Helper()
			if got := w.poolOfPort(80).Monitor.Type; got != want {
				t.Errorf("got a monitor of type %s, want %s", got, want)
			}
		}
		wantMonitor("HTTPS")
		ca := w.addSecret("ca")
		for _, ref := range []string{ca, "my-ca"} {
			w.reannotate(memberCA, ref)
			w.wantMemberTLS(80, memberTLS{true, ca, ""})
			wantMonitor("HTTP") // with HTTPS, an amphora would ignore the CA
		}
		p.wantEventWith("is not the reference of a Barbican secret")
	})
}

func TestMemberTLS_WarnsIfMonitorDefeatsManualCA(t *testing.T) {
	life(t, 1, nil, annotate(enableTLS, "true", "health-monitor-http-path", "/ready"), func(t *testing.T, w *fixture, p *process) {
		w.cloud.EditLoadBalancer(w.poolOfPort(80).ID, simulator.Attributes{"ca_tls_container_ref": w.addSecret("ca")})
		w.reannotate("connection-limit", "10")
		p.wantEventWith("accepts any certificate", "health-monitor-protocol: http")
		w.reannotate("health-monitor-protocol", "http")
		if got := w.poolOfPort(80).Monitor.Type; got != "HTTP" {
			t.Errorf("got a monitor of type %s after following the advice", got)
		}
	})
}

// Octavia leaks the VIP port if it rejects a reference in the request that creates the load balancer.
func TestMemberTLS_MissingCAHoldsUpOnlyItsPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		defer w.start().end()
		w.service("web", annotate("port.443."+enableTLS, "true", memberCA, missingSecret), tcp(80), tcp(443))
		pass(10 * time.Minute)
		if b := w.balancer("web"); len(b.Listeners) != 1 || b.Listeners[0].Port != 80 {
			t.Errorf("got the listeners %+v, want only port 80", b.Listeners)
		}
		if got := lists.Filter(w.writes(), func(call string) bool { return strings.Contains(call, "/lbaas/loadbalancers") }); len(got) != 1 {
			t.Errorf("got %q, want one request for the load balancer", got)
		}
		w.wantCondition("web", "False Failed", memberCA)
	})
}

func TestMemberTLS_RestrictedCertificates(t *testing.T) {
	for _, name := range []string{memberCA, clientCertificate} {
		t.Run(name, func(t *testing.T) {
			life(t, 1, []string{"restrict=certificates"}, annotate(enableTLS, "true"), func(t *testing.T, w *fixture, _ *process) {
				w.reannotate(name, w.addSecret("other"))
				w.wantMemberTLS(80, memberTLS{enabled: true})
				w.wantCondition("web", "False Invalid", "(restrict=certificates in cloud.conf); remove it")
			})
		})
	}
}

// Octavia accepts a key that HAProxy refuses, and no further change of the load balancer takes effect.
func TestMemberTLS_RefusedCertificateHoldsUpNoOtherChange(t *testing.T) {
	for name, change := range map[string]func(*v1.Service){
		"same pool": func(*v1.Service) {},
		"new pool":  annotate("port.80.proxy-protocol", "v2"),
		"new port": func(s *v1.Service) {
			s.Spec.Ports = append(s.Spec.Ports, tcp(81))
			annotate("port.80."+clientCertificate, "")(s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, annotate(enableTLS, "true", "port.443."+clientCertificate, ""), func(t *testing.T, w *fixture, _ *process) {
				id, weak := w.balancer("web").ID, simulator.Endpoint+w.cloud.AddSecret("weak", weakBundle(t))
				w.change("web", func(s *v1.Service) { change(s); annotate(clientCertificate, weak)(s) })
				pass(3 * time.Minute)
				w.wantCondition("web", "False Failed", "reverted")
				w.join(2)
				pass(3 * time.Minute)
				if pool := w.poolOfPort(443); w.balancer("web").ID != id || len(pool.Members) != 3 || pool.Members[2].ProvisioningStatus != "ACTIVE" {
					t.Errorf("got %+v, want the new node as a member on the same load balancer", w.balancer("web"))
				}
				w.wantMemberTLS(80, memberTLS{enabled: true})
			}, tcp(80), tcp(443))
		})
	}
}

// weakBundle returns a PKCS #12 file with an RSA key of 1024 bits.
func weakBundle(t *testing.T) []byte {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "weak"}}
	if template.Raw, err = x509.CreateCertificate(rand.Reader, template, template, key.Public(), key); err != nil {
		t.Fatal(err)
	}
	bundle, err := pkcs12.Passwordless.Encode(key, template, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	return bundle
}

func TestMemberTLS_OneFailedUpdateIsNotReverted(t *testing.T) {
	life(t, 1, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.cloud.FailLoadBalancerChange(w.poolOfPort(80).ID)
		w.change("web", annotate(enableTLS, "true"))
		pass(2 * time.Minute)
		w.wantMemberTLS(80, memberTLS{enabled: true})
	})
}
