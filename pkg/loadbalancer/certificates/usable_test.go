package certificates_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/certificates"
)

// link is one certificate of a chain.
type link struct {
	key      crypto.Signer
	template x509.Certificate
}

func named(name string, key crypto.Signer, signature x509.SignatureAlgorithm) link {
	return link{key, x509.Certificate{Subject: pkix.Name{CommonName: name}, SignatureAlgorithm: signature}}
}

// chain makes a Secret in which each certificate is signed by the next, and the last by itself.
func chain(t *testing.T, links ...link) *v1.Secret {
	t.Helper()
	var public []byte
	for i := range links {
		issuer := &links[min(i+1, len(links)-1)]
		links[i].template.SerialNumber = big.NewInt(1)
		der, err := x509.CreateCertificate(rand.Reader, &links[i].template, &issuer.template, links[i].key.Public(), issuer.key)
		if err != nil {
			t.Fatal(err)
		}
		public = append(public, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	private, err := x509.MarshalPKCS8PrivateKey(links[0].key)
	if err != nil {
		t.Fatal(err)
	}
	return &v1.Secret{Type: v1.SecretTypeTLS, Data: map[string][]byte{
		v1.TLSCertKey: public, v1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}}
}

func TestRead_UsableByOctavia(t *testing.T) {
	must := func(key crypto.Signer, err error) crypto.Signer {
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	curve := func(c elliptic.Curve) crypto.Signer { return must(ecdsa.GenerateKey(c, rand.Reader)) }
	p256, rsa1024, edwards := curve(elliptic.P256()), must(rsa.GenerateKey(rand.Reader, 1024)), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	web, root := named("web", p256, 0), named("root", p256, 0)
	for name, tt := range map[string]struct {
		links []link
		want  string // a part of the error
	}{
		"P-384":                      {[]link{named("web", curve(elliptic.P384()), 0)}, ""},
		"P-521":                      {[]link{named("web", curve(elliptic.P521()), 0)}, ""},
		"P-224":                      {[]link{named("web", curve(elliptic.P224()), 0)}, "P-224"},
		"Ed25519":                    {[]link{named("web", edwards, 0)}, "Ed25519"},
		"RSA 1024":                   {[]link{named("web", rsa1024, 0), root}, "1024 bits"},
		"an issuer with Ed25519":     {[]link{web, named("root", edwards, 0)}, ""},
		"an issuer with RSA 1024":    {[]link{web, named("root", rsa1024, 0)}, `certificate 2 in tls.crt ("CN=root") has an RSA key of 1024 bits`},
		"SHA-1":                      {[]link{named("web", p256, x509.ECDSAWithSHA1), root}, "ECDSA-SHA1"},
		"SHA-1 in the chain":         {[]link{web, named("issuer", p256, x509.ECDSAWithSHA1), root}, "certificate 2"},
		"SHA-1 in a root":            {[]link{web, named("root", p256, x509.ECDSAWithSHA1)}, ""},
		"a DNS name alone":           {[]link{{p256, x509.Certificate{DNSNames: []string{"web.example"}}}, root}, ""},
		"an IP address alone":        {[]link{{p256, x509.Certificate{IPAddresses: []net.IP{{203, 0, 113, 7}}}}, root}, "neither a common name nor a DNS name"},
		"an issuer without any name": {[]link{web, {p256, x509.Certificate{Subject: pkix.Name{Organization: []string{"shop"}}}}}, ""},
	} {
		_, err := certificates.Read(chain(t, tt.links...))
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", name, err, tt.want)
		}
	}
}
