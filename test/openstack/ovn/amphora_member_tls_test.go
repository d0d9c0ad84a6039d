//go:build linux

package ovn_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"time"

	"software.sslmate.com/src/go-pkcs12"
)

// newCertificate returns a certificate that a CA has signed or, if ca is nil, that of a new CA.
func (l *lab) newCertificate(name string, ca *tls.Certificate) *tls.Certificate {
	l.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		l.t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name}, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 3, 0),
	}
	if ca == nil {
		template.IsCA, template.KeyUsage = true, x509.KeyUsageCertSign
		ca = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		l.t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		l.t.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// storeSecret stores a payload in Barbican until the scenario ends.
func (l *lab) storeSecret(name string, payload []byte) string {
	l.t.Helper()
	ref, err := l.cloud.StoreSecret(l.t.Context(), name, payload)
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() {
		if err := l.cloud.DeleteSecret(context.WithoutCancel(l.t.Context()), ref); err != nil {
			l.t.Error(err)
		}
	})
	return ref
}

// verifiedMembers has nodes that require a client certificate. The certificate of node-3 is from another CA.
func verifiedMembers(l *lab) {
	ca, otherCA, trusted := l.newCertificate("CA", nil), l.newCertificate("other CA", nil), x509.NewCertPool()
	trusted.AddCert(ca.Leaf)
	l.memberTLS = map[string]*tls.Config{}
	for node, issuer := range map[string]*tls.Certificate{"node-1": ca, "node-2": ca, "node-3": otherCA} {
		l.memberTLS[node] = &tls.Config{Certificates: []tls.Certificate{*l.newCertificate(node, issuer)}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: trusted}
	}
	own := l.newCertificate("load balancer", ca)
	bundle, err := pkcs12.Passwordless.Encode(own.PrivateKey, own.Leaf, nil, "")
	if err != nil {
		l.t.Fatal(err)
	}
	caRef := l.storeSecret("ca", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Leaf.Raw}))
	l.create("verified", annotated("pool-enable-tls", "true", "pool-tls-container-ref", l.storeSecret("client", bundle),
		"pool-ca-tls-container-ref", caRef, "health-monitor-http-path", "/", "port.81.protocol", "http"), 80, 81)
	ports := []client{l.client("verified", 80), l.client("verified", 81)}
	var watches []func(...string)
	for _, port := range ports {
		watches = append(watches, l.watch(port.to, port.request))
		l.answers(port, "node-1", "node-2")
	}

	old := l.balancerID("verified")
	l.edit("verified", annotated("replace", "1"))
	l.Until(replacementTime, "the load balancer is replaced", func(context.Context) bool { return l.balancerID("verified") != old })
	for i, port := range ports {
		l.answers(port, "node-1", "node-2")
		watches[i]("node-1", "node-2", failed)
	}

	l.edit("verified", annotated("pool-ca-tls-container-ref", ""))
	for _, port := range ports {
		l.answersWithin(replacementTime, port, allNodes...)
	}
}
