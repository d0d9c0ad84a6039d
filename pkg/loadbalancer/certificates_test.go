package loadbalancer_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"math/big"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	k8stesting "k8s.io/client-go/testing"

	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// tlsSecret is what cert-manager writes: a new key and a certificate that is valid from now on.
func tlsSecret(t *testing.T, name string, lifetime time.Duration) *v1.Secret {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name + ".example"},
		NotBefore: time.Now(), NotAfter: time.Now().Add(lifetime),
	}
	public, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return &v1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Type: v1.SecretTypeTLS,
		Data: map[string][]byte{
			v1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}),
			v1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		},
	}
}

const year = 365 * 24 * time.Hour

// issue writes a certificate into a Secret, a new one or one that is there.
func (f *fixture) issue(name string, lifetime time.Duration) {
	f.t.Helper()
	f.write(tlsSecret(f.t, name, lifetime))
}

func (f *fixture) write(secret *v1.Secret) {
	f.t.Helper()
	all := f.kube.CoreV1().Secrets("shop")
	if _, err := all.Update(f.t.Context(), secret, metav1.UpdateOptions{}); err == nil {
		return
	}
	if _, err := all.Create(f.t.Context(), secret, metav1.CreateOptions{}); err != nil {
		f.t.Fatal(err)
	}
}

// secured names Secrets for port 443; port 80 stays plain.
func secured(names string) func(*v1.Service) { return annotate("port.443.tls-secrets", names) }

// tlsLife is life with a Service that has certificates from the Secrets web and api.
func tlsLife(t *testing.T, test func(t *testing.T, w *fixture, p *process)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.issue("web", year)
		w.issue("api", year)
		p := w.start()
		w.service("shop", secured("web, api"), tcp(80), tcp(443))
		w.settle(time.Minute)
		p.said()
		w.cloud.ResetCalls()
		test(t, w, p)
	})
}

// refs are the certificates of a Service's listener at port 443, the default one first; nil without a listener.
func (f *fixture) refs(service string) []string {
	f.t.Helper()
	for _, l := range f.balancer(service).Listeners {
		if l.Port == 443 {
			return append([]string{l.TLSContainerRef}, l.SNIContainerRefs...)
		}
	}
	return nil
}

// stored are the references in Barbican, sorted.
func (f *fixture) stored() []string {
	f.t.Helper()
	client, _ := f.client()
	all, err := client.StoredCertificates(f.t.Context(), "")
	if err != nil {
		f.t.Fatal(err)
	}
	refs := []string{}
	for _, c := range all {
		refs = append(refs, c.Ref)
	}
	slices.Sort(refs)
	return refs
}

// consistent checks that the listener has two certificates, and Barbican these and no others.
func (f *fixture) consistent(service string) {
	f.t.Helper()
	refs := f.refs(service)
	if stored := f.stored(); len(refs) != 2 || refs[0] == "" || !slices.Equal(stored, slices.Sorted(slices.Values(refs))) {
		f.t.Errorf("the listener has the certificates %v, and Barbican %v, want the same two", refs, stored)
	}
}

// allCalls are all calls since the last reset, those of Controller.Run too, but not those for tokens and the
// waiter's.
func (f *fixture) allCalls() []string {
	var all []string
	for _, call := range f.cloud.Calls() {
		if text := call.Method + " " + call.Path + "?" + call.Query.Encode(); call.Service != "identity" && !isPoll(text) {
			all = append(all, text)
		}
	}
	return all
}

func atBarbican(calls []string) []string {
	return slices.DeleteFunc(slices.Clone(calls), func(call string) bool { return !strings.Contains(call, " /v1/secrets") })
}

func TestCertificates_Renewal(t *testing.T) {
	tlsLife(t, func(t *testing.T, w *fixture, p *process) {
		w.consistent("shop")
		before := w.refs("shop")
		pass(40 * time.Second) // the watch has looked
		w.cloud.ResetCalls()
		w.issue("web", year)
		pass(8 * time.Second)
		calls := w.allCalls()
		if len(calls) > 7 {
			t.Errorf("a renewal took %d calls, want at most 7:\n%s", len(calls), strings.Join(calls, "\n"))
		}
		var writes []string
		for _, call := range w.writes() {
			method, path, _ := strings.Cut(call, " ")
			writes = append(writes, method+" "+strings.Split(path, "/")[2])
		}
		if want := []string{"POST secrets?", "PUT lbaas", "DELETE secrets"}; !slices.Equal(writes, want) {
			t.Errorf("got the writes %v, want %v", writes, want)
		}
		w.consistent("shop")
		if now := w.refs("shop"); now[0] == before[0] || now[1] != before[1] {
			t.Errorf("the certificates were %v and are %v, want another first one", before, now)
		}
		if !p.heard("CertificateReplaced") {
			t.Error("no event tells of it")
		}
		p.end()
	})
}

// A certificate that Octavia may still read is never deleted: it reads all of a load balancer at every change.
func TestCertificates_OldKeptUntilActive(t *testing.T) {
	tlsLife(t, func(t *testing.T, w *fixture, p *process) {
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Update: 30 * time.Second})
		w.issue("web", year)
		pass(20 * time.Second)
		if got := len(w.stored()); got != 3 {
			t.Errorf("during the update there are %d certificates, want the old one too", got)
		}
		pass(20 * time.Second)
		w.consistent("shop")
		p.end()
	})
}

func TestCertificates_IdleBudget(t *testing.T) {
	tlsLife(t, func(t *testing.T, w *fixture, p *process) {
		pass(time.Minute)
		w.cloud.ResetCalls()
		pass(time.Hour)
		if calls := atBarbican(w.allCalls()); len(calls) > 0 {
			t.Errorf("at rest: got %v, want nothing", calls)
		}
		p.end()
		w.cloud.ResetCalls()
		p = w.start()
		pass(time.Hour)
		if calls := atBarbican(w.allCalls()); len(calls) != 1+census {
			t.Errorf("after a restart: got %v, want the Service's list and the cluster's", calls)
		}
		w.readOnly()
		p.end()
	})
}

// TestRenewalsConverge: whichever call of a renewal fails, and however, and also if the process ends then.
func TestRenewalsConverge(t *testing.T) {
	skip.Large(t)
	for _, call := range []string{"POST /v1/secrets", "PUT /v2/lbaas/listeners/*", "DELETE /v1/secrets/*"} {
		for _, kind := range []simulator.FaultKind{simulator.FailBefore, simulator.FailAfter, simulator.DropAfter, simulator.HangAfter} {
			for _, restart := range []bool{false, true} {
				t.Run(call+" "+kind.String()+map[bool]string{true: " and a restart"}[restart], func(t *testing.T) {
					tlsLife(t, func(t *testing.T, w *fixture, p *process) {
						w.cloud.AddFault(simulator.Fault{Match: call, Nth: 1, Kind: kind})
						w.issue("web", year)
						pass(time.Second)
						if restart {
							p.end()
							p = w.start()
						}
						pass(15 * time.Minute)
						w.consistent("shop")
						p.end()
					})
				})
			}
		}
	}
}

func TestCertificates_Deleted(t *testing.T) {
	skip.Slow(t)
	for name, change := range map[string]func(*fixture){
		"the Service is deleted":          func(w *fixture) { w.delete("shop") },
		"it is no load balancer any more": func(w *fixture) { w.change("shop", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeClusterIP }) },
		"it does not name Secrets any more": func(w *fixture) {
			w.change("shop", func(s *v1.Service) { delete(s.Annotations, prefix+"port.443.tls-secrets") })
		},
		"the port is gone": func(w *fixture) {
			w.change("shop", func(s *v1.Service) {
				s.Spec.Ports = s.Spec.Ports[:1]
				delete(s.Annotations, prefix+"port.443.tls-secrets")
			})
		},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(name+map[bool]string{true: " while no controller runs"}[restart], func(t *testing.T) {
				tlsLife(t, func(t *testing.T, w *fixture, p *process) {
					if restart {
						p.end()
					}
					change(w)
					if restart {
						p = w.start()
					}
					w.settle(2 * time.Minute)
					pass(time.Minute)
					if left := w.stored(); len(left) > 0 {
						t.Errorf("left: %v", left)
					}
					p.end()
				})
			})
		}
	}
}

// TestCertificates_LastGoodKept: the served certificate is kept whatever happens to the Secret, and is updated once it is valid.
func TestCertificates_LastGoodKept(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		spoil func(*v1.Secret)
		want  string
	}{
		"another key": {func(s *v1.Secret) {
			s.Data[v1.TLSPrivateKeyKey] = tlsSecret(t, "other", year).Data[v1.TLSPrivateKeyKey]
		}, "private key does not match"},
		"no key":          {func(s *v1.Secret) { delete(s.Data, v1.TLSPrivateKeyKey) }, "tls.key is empty"},
		"no certificate":  {func(s *v1.Secret) { s.Data[v1.TLSCertKey] = []byte("nonsense") }, "failed to find any PEM data"},
		"another type":    {func(s *v1.Secret) { s.Type = v1.SecretTypeOpaque }, `its type is "Opaque"`},
		"expired already": {func(s *v1.Secret) { s.Data = tlsSecret(t, "web", -time.Hour).Data }, "expired on"},
	} {
		t.Run(name, func(t *testing.T) {
			tlsLife(t, func(t *testing.T, w *fixture, p *process) {
				before := w.refs("shop")
				secret := tlsSecret(t, "web", year)
				tt.spoil(secret)
				w.write(secret)
				pass(time.Minute)
				events := strings.Join(p.said(), "\n")
				if !strings.Contains(events, "Warning CertificateNotUsed") || !strings.Contains(events, tt.want) || !strings.Contains(events, "keeps the previous certificate") {
					t.Errorf("got the events\n%s\nwant one with %q", events, tt.want)
				}
				w.readOnly()
				p.end()
				p = w.start()
				pass(10 * time.Minute)
				w.readOnly()
				if now := w.refs("shop"); !slices.Equal(now, before) {
					t.Errorf("the certificates were %v and are %v", before, now)
				}
				w.issue("web", year)
				pass(time.Minute)
				w.consistent("shop")
				if now := w.refs("shop"); now[0] == before[0] {
					t.Error("the next certificate is not served")
				}
				p.end()
			})
		})
	}
}

// refuseSecrets makes the API server forbid reading Secrets until the returned function is called.
func (f *fixture) refuseSecrets() (allow func()) {
	allowed := &atomic.Bool{}
	forbid := func(action k8stesting.Action) (bool, runtime.Object, error) {
		if allowed.Load() {
			return false, nil, nil
		}
		return true, nil, apierrors.NewForbidden(v1.Resource("secrets"), "web", errors.New(
			`User "system:serviceaccount:kube-system:ccm" cannot list resource "secrets" in API group "" in the namespace "shop"`))
	}
	f.kube.PrependReactor("list", "secrets", forbid)
	return func() { allowed.Store(true) }
}

// Without the right to read a Secret everything else of the Service works, and an event has the command.
// cert-manager may need the address before there is a certificate.
func TestCertificates_OtherPortsServed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		allow := w.refuseSecrets()
		p := w.start()
		w.issue("web", year)
		w.issue("api", year)
		w.service("shop", secured("web,api"), tcp(80), tcp(443))
		w.service("alone", secured("web"), tcp(443))
		w.settle(time.Minute)
		if got := len(w.balancer("shop").Listeners); got != 1 {
			t.Errorf("got %d listeners, want that of port 80", got)
		}
		const command = "kubectl create role underlay:tls:web -n shop --verb=list,watch --resource=secrets --resource-name=web; " +
			"kubectl create rolebinding underlay:tls:web:kube-system:ccm -n shop --role=underlay:tls:web --serviceaccount=kube-system:ccm"
		if events := strings.Join(p.said(), "\n"); !strings.Contains(events, command) {
			t.Errorf("no event has the command\n%s\nbut\n%s", command, events)
		}
		allow()
		pass(2 * time.Minute)
		if refs := w.refs("shop"); len(refs) != 2 {
			t.Errorf("with the right: got certificates %v, want two", refs)
		}
		if refs := w.refs("alone"); len(refs) != 1 {
			t.Errorf("with the right, for a Service with one port: got certificates %v, want one", refs)
		}
		p.end()
	})
}

// renamed hides the key manager from the catalog.
type renamed struct{ http.RoundTripper }

func (r renamed) RoundTrip(request *http.Request) (*http.Response, error) {
	answer, err := r.RoundTripper.RoundTrip(request)
	if err != nil || !strings.HasSuffix(request.URL.Path, "/auth/tokens") {
		return answer, err
	}
	text, err := io.ReadAll(answer.Body)
	text = bytes.ReplaceAll(text, []byte(`"key-manager"`), []byte(`"nothing"`))
	answer.Body, answer.ContentLength = io.NopCloser(bytes.NewReader(text)), int64(len(text))
	answer.Header.Del("Content-Length")
	return answer, err
}

func TestCertificates_NoBarbican(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.through = func(next http.RoundTripper) http.RoundTripper { return renamed{next} }
		p := w.start()
		w.issue("web", year)
		w.service("shop", secured("web"), tcp(80), tcp(443))
		w.settle(time.Minute)
		events := strings.Join(p.said(), "\n")
		if !strings.Contains(events, "Warning CertificateNotUsed") || !strings.Contains(events, "ask the cloud's operator for Barbican") {
			t.Errorf("got the events\n%s", events)
		}
		if got := len(w.balancer("shop").Listeners); got != 1 {
			t.Errorf("got %d listeners, want that of port 80", got)
		}
		w.delete("shop")
		w.settle(time.Minute)
		p.end()
	})
}

// A role may not allow a call of Barbican: 403.
func TestBarbicanRefuses(t *testing.T) {
	skip.Slow(t)
	testBarbicanRefuses(t, func(w *fixture, call string) {
		w.cloud.AddFault(simulator.Fault{Match: call, Kind: simulator.FailBefore, Status: http.StatusForbidden})
	})
}

// A credential's access rules may lack one: 401.
func TestBarbicanRefuses_AccessRules(t *testing.T) {
	skip.Slow(t)
	testBarbicanRefuses(t, func(w *fixture, call string) {
		var rules []simulator.AccessRule
		for _, service := range []string{"compute", "network", "load-balancer", "key-manager"} {
			for _, method := range []string{"GET", "POST", "PUT", "DELETE"} {
				if service != "key-manager" || !strings.HasPrefix(call, method) {
					rules = append(rules, simulator.AccessRule{Service: service, Method: method, Path: "/**"})
				}
			}
		}
		w.rules = rules
	})
}

func testBarbicanRefuses(t *testing.T, refuse func(w *fixture, call string)) {
	for call, want := range map[string]string{"GET /v1/secrets": "CertificateNotUsed", "POST /v1/secrets": "CertificateNotUsed", "DELETE /v1/secrets/*": "CertificateLeft"} {
		t.Run(call, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				refuse(w, call)
				p := w.start()
				w.issue("web", year)
				w.service("shop", secured("web"), tcp(80), tcp(443))
				w.settle(time.Minute)
				w.issue("web", year)
				pass(time.Minute)
				if !p.heard(want) {
					t.Errorf("no event %s", want)
				}
				w.cloud.ResetCalls()
				pass(time.Hour)
				most := 13
				if w.rules != nil {
					most *= 2 // a 401 is repeated with a new token
				}
				if calls := atBarbican(w.allCalls()); len(calls) > most {
					t.Errorf("Barbican was asked %d times in an hour", len(calls))
				}
				w.delete("shop")
				w.settle(time.Minute)
				p.end()
			})
		})
	}
}

func TestCertificates_ExpiryWarnedOnce(t *testing.T) {
	skip.Large(t)
	tlsLife(t, func(t *testing.T, w *fixture, p *process) {
		w.issue("api", 50*time.Hour)
		pass(38 * time.Hour)
		if events := p.said(); slices.ContainsFunc(events, func(e string) bool { return strings.Contains(e, "CertificateExpires") }) {
			t.Errorf("too early: %v", events)
		}
		pass(11 * time.Hour)
		count := func() int {
			return len(slices.DeleteFunc(p.said(), func(e string) bool { return !strings.Contains(e, "Warning CertificateExpires") }))
		}
		if got := count(); got != 1 {
			t.Errorf("got %d events before the end, want 1", got)
		}
		pass(10 * time.Hour)
		if got := count(); got != 1 {
			t.Errorf("got %d events after the end, want 1", got)
		}
		p.end()
	})
}

// Somebody deletes a certificate that is in use: the load balancer goes to ERROR when Octavia reads it next.
func TestCertificates_StoredAgain(t *testing.T) {
	tlsLife(t, func(t *testing.T, w *fixture, p *process) {
		w.cloud.DeleteSecret(w.refs("shop")[1])
		w.cloud.SetLoadBalancerStatus(w.balancer("shop").ID, "ERROR")
		pass(10 * time.Minute)
		w.consistent("shop")
		p.end()
	})
}

// A listener that was given certificates by reference has them until the Secrets can be read.
func TestFromReferencesToSecrets(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		client, _ := w.client()
		p := w.start()
		file, err := certificates.Read(tlsSecret(t, "by-hand", year))
		if err != nil {
			t.Fatal(err)
		}
		bundle, err := file.PKCS12()
		if err != nil {
			t.Fatal(err)
		}
		old, err := client.StoreCertificate(t.Context(), tree.Certificate{Name: "by hand"}, bundle)
		if err != nil {
			t.Fatal(err)
		}
		w.service("shop", annotate("port.443.default-tls-container-ref", old), tcp(80), tcp(443))
		w.settle(time.Minute)
		w.change("shop", func(s *v1.Service) {
			delete(s.Annotations, prefix+"port.443.default-tls-container-ref")
			s.Annotations[prefix+"port.443.tls-secrets"] = "web"
		})
		pass(time.Minute)
		if refs := w.refs("shop"); !slices.Equal(refs, []string{old}) {
			t.Errorf("without the Secret: got %v, want %s as before", refs, old)
		}
		w.issue("web", year)
		pass(time.Minute)
		if refs, stored := w.refs("shop"), w.stored(); len(refs) != 1 || !slices.Equal(refs, stored) {
			t.Errorf("with the Secret: got %v, want %v", refs, stored)
		}
		p.end()
	})
}

// The controller restarts during an outage of Barbican, and no annotation shows that the Service had certificates.
func TestCertificates_DeletedAfterLongOutage(t *testing.T) {
	tlsLife(t, func(t *testing.T, w *fixture, p *process) {
		w.cloud.AddFault(simulator.Fault{Match: "* /v1/secrets*", Status: 503})
		p.end()
		w.change("shop", func(s *v1.Service) { s.Annotations = map[string]string{} })
		defer w.start().end()
		pass(8 * time.Minute)
		w.cloud.ClearFaults()
		pass(10 * time.Minute)
		w.delete("shop")
		pass(5 * time.Minute)
		if left := w.stored(); len(left) > 0 {
			t.Errorf("got %d private keys in Barbican, want none", len(left))
		}
	})
}
