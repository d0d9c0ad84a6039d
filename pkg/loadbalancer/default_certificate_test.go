package loadbalancer_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// defaultCertificate is that of the Service's only listener that terminates TLS.
func (f *fixture) defaultCertificate(service string) string {
	f.t.Helper()
	for _, l := range f.balancer(service).Listeners {
		if l.Protocol == "TERMINATED_HTTPS" && l.TLSContainerRef != "" {
			return l.TLSContainerRef
		}
	}
	f.t.Fatalf("no listener of %s has a default certificate", service)
	return ""
}

// An amphora turns TLS on only for a listener with a default certificate.
func TestDefaultCertificate_FirstSecretIsLate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.issue("api", year)
		defer w.start().end()
		w.service("shop", secured("web,api"), tcp(80), tcp(443))
		w.settle(time.Minute)
		standIn := w.defaultCertificate("shop")

		w.issue("api", 2*year)
		pass(time.Minute)
		renewed := w.defaultCertificate("shop")
		if stored := w.stored(); renewed == standIn || !slices.Equal(stored, []string{renewed}) {
			t.Errorf("the default certificate was %s and is %s, and Barbican has %v; want only a new one", standIn, renewed, stored)
		}

		w.issue("web", year)
		pass(time.Minute)
		if refs := w.refs("shop"); w.defaultCertificate("shop") == renewed || len(refs) != 2 || !slices.Contains(refs, renewed) {
			t.Errorf("got the certificates %v, want %s for SNI and another default one", refs, renewed)
		}
		w.consistent("shop")
	})
}

// edwardsSecret is a valid Secret "web" whose key Octavia cannot load.
func edwardsSecret(t *testing.T) *v1.Secret {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"web.example"}, NotBefore: time.Now(), NotAfter: time.Now().Add(2 * year)}
	public, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	secret := tlsSecret(t, "web", year)
	secret.Data[v1.TLSCertKey] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public})
	secret.Data[v1.TLSPrivateKeyKey] = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
	return secret
}

// wantEventWith fails unless one event of this package since the last call has all the parts.
func (p *process) wantEventWith(parts ...string) {
	p.w.t.Helper()
	events := p.said()
	if !slices.ContainsFunc(events, func(e string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(e, part) })
	}) {
		p.w.t.Errorf("got the events %q, want one with %q", events, parts)
	}
}

func TestUnusableKey_OtherPortsAreServed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.write(edwardsSecret(t))
		p := w.start()
		defer p.end()
		w.service("shop", secured("web"), tcp(80), tcp(443))
		w.settle(time.Minute)
		if listeners, stored := w.balancer("shop").Listeners, w.stored(); len(listeners) != 1 || len(stored) != 0 {
			t.Errorf("got %d listeners and the certificates %v, want port 80 alone", len(listeners), stored)
		}
		p.wantEventWith("CertificateNotUsed", "Ed25519")
	})
}

func TestUnusableKey_RenewalBlocksNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.issue("web", year)
		p := w.start()
		defer p.end()
		w.service("shop", secured("web"), tcp(80), tcp(443))
		w.settle(time.Minute)
		good := w.defaultCertificate("shop")

		w.write(edwardsSecret(t))
		pass(time.Minute)
		p.wantEventWith("CertificateNotUsed", "Ed25519", "keeps the previous certificate")

		w.change("shop", func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(8080)) })
		pass(time.Minute)
		w.cloud.DeleteLoadBalancer(w.balancer("shop").ID)
		pass(10 * time.Minute)
		if got, listeners := w.defaultCertificate("shop"), w.balancer("shop").Listeners; got != good || len(listeners) != 3 {
			t.Errorf("got %d listeners and the certificate %s, want 3 and %s", len(listeners), got, good)
		}
	})
}
