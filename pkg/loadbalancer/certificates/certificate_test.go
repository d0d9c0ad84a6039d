package certificates_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os/exec"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/certificates"
)

// issue makes a Secret with a certificate and that of its issuer.
func issue(t *testing.T, key crypto.Signer) *v1.Secret {
	t.Helper()
	var public []byte
	for _, name := range []string{"web.example", "issuer"} {
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		public = append(public, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return &v1.Secret{Type: v1.SecretTypeTLS, Data: map[string][]byte{
		v1.TLSCertKey: public, v1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}}
}

func keys(t *testing.T) map[string]crypto.Signer {
	t.Helper()
	ecdsaKey, err1 := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	rsaKey, err2 := rsa.GenerateKey(rand.Reader, 2048)
	if err1 != nil || err2 != nil {
		t.Fatal(err1, err2)
	}
	return map[string]crypto.Signer{"ECDSA": ecdsaKey, "RSA": rsaKey}
}

func TestCertificate_Bundle(t *testing.T) {
	for name, key := range keys(t) {
		secret := issue(t, key)
		c, err := certificates.Read(secret)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		file, err := c.PKCS12()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		private, leaf, chain, err := pkcs12.DecodeChain(file, "")
		if err != nil || leaf.Subject.CommonName != "web.example" || len(chain) != 1 || !key.(interface{ Equal(crypto.PrivateKey) bool }).Equal(private) {
			t.Errorf("%s: got %v, %d more and the key %T (%v)", name, leaf.Subject, len(chain), private, err)
		}
		again, err := certificates.Read(secret)
		if err != nil || again.Digest != c.Digest || len(c.Digest) != 32 {
			t.Errorf("%s: got the digests %s and %s of one certificate (%v)", name, c.Digest, again.Digest, err)
		}
		t.Run(name+" by openssl", func(t *testing.T) { openssl(t, name, file) })
	}
}

// openssl reads the file as Octavia does.
func openssl(t *testing.T, name string, file []byte) {
	t.Helper()
	program := skip.Program(t, "openssl", "openssl", "openssl")
	run := exec.CommandContext(t.Context(), program, "pkcs12", "-passin", "pass:", "-nodes", "-info")
	run.Stdin = strings.NewReader(string(file))
	if out, err := run.CombinedOutput(); err != nil || strings.Count(string(out), "BEGIN CERTIFICATE") != 2 {
		t.Errorf("%s: openssl: %v\n%s", name, err, out)
	}
}

func TestCertificate_KeyNeverPrinted(t *testing.T) {
	key := keys(t)["ECDSA"].(*ecdsa.PrivateKey)
	c, err := certificates.Read(issue(t, key))
	if err != nil {
		t.Fatal(err)
	}
	raw, err := key.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	secret := new(big.Int).SetBytes(raw)
	for _, format := range []string{"%v", "%+v", "%#v", "%s"} {
		text := fmt.Sprintf(format, c)
		for _, form := range []string{secret.String(), fmt.Sprintf("%x", raw)} {
			if strings.Contains(text, form) {
				t.Errorf("%s shows the key", format)
			}
		}
	}
}

func TestCertificate_Validity(t *testing.T) {
	c, err := certificates.Read(issue(t, keys(t)["ECDSA"]))
	if err != nil {
		t.Fatal(err)
	}
	for offset, want := range map[time.Duration]string{0: "", 2 * time.Hour: "expired on", -2 * time.Hour: "is not valid before"} {
		err := c.Check(time.Now().Add(offset))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v from now: got %v, want %q", offset, err, want)
		}
	}
}
