// Package certificates reads TLS certificates from Kubernetes Secrets, and writes them as Octavia
// expects them in Barbican.
//
// The private key leaves this package only in the result of PKCS12, never in errors or formatted output.
package certificates

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	pkcs12 "software.sslmate.com/src/go-pkcs12"

	"underlay/internal/text"
)

// Certificate is a certificate with its chain and its private key.
type Certificate struct {
	// Digest identifies the public content: the certificate and its chain.
	Digest string
	// Issued and Expires are the validity period of the leaf certificate. The other certificates of the chain are
	// ignored, because clients can verify the leaf with another chain.
	Issued, Expires time.Time

	leaf  *x509.Certificate
	chain []*x509.Certificate
	// key returns the private key. It is a function, so that formatting a Certificate never prints the key.
	key func() any
}

// Read parses a Secret of type kubernetes.io/tls. It returns an error for a certificate that Octavia or HAProxy would
// reject.
func Read(secret *v1.Secret) (*Certificate, error) {
	if secret.Type != v1.SecretTypeTLS {
		return nil, fmt.Errorf("its type is %q, not %q", secret.Type, v1.SecretTypeTLS)
	}
	for _, field := range []string{v1.TLSCertKey, v1.TLSPrivateKeyKey} {
		// cert-manager creates the Secret before the certificate is issued.
		if len(secret.Data[field]) == 0 {
			return nil, fmt.Errorf("%s is empty", field)
		}
	}
	pair, err := tls.X509KeyPair(secret.Data[v1.TLSCertKey], secret.Data[v1.TLSPrivateKeyKey])
	if err != nil {
		return nil, fmt.Errorf("read %s and %s: %w", v1.TLSCertKey, v1.TLSPrivateKeyKey, err)
	}
	c := &Certificate{key: func() any { return pair.PrivateKey }}
	sum := sha256.New()
	for _, der := range pair.Certificate {
		one, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", v1.TLSCertKey, err)
		}
		sum.Write(der)
		c.chain = append(c.chain, one)
	}
	if err := cmp.Or(checkLeaf(c.chain[0]), checkOpenSSLSecurityLevel(c.chain)); err != nil {
		return nil, err
	}
	c.leaf, c.chain = c.chain[0], c.chain[1:]
	c.Issued, c.Expires = c.leaf.NotBefore.UTC(), c.leaf.NotAfter.UTC()
	c.Digest = hex.EncodeToString(sum.Sum(nil)[:16])
	return c, nil
}

// checkLeaf returns an error if Octavia cannot load the certificate, or if no handshake succeeds with its key.
// Source: octavia/certificates/common/pkcs12.py, get_private_key; octavia/common/tls_utils/cert_parser.py,
// get_host_names.
func checkLeaf(leaf *x509.Certificate) error {
	const advice = "issue it with an RSA key of 2048 bits or more, or an ECDSA key on P-256 or P-384"
	switch key := leaf.PublicKey.(type) {
	case *rsa.PublicKey:
	case *ecdsa.PublicKey:
		if key.Params().BitSize < 256 {
			return fmt.Errorf("its key uses the curve %s, which TLS clients do not accept; %s", key.Params().Name, advice)
		}
	default:
		return fmt.Errorf("its key type is %s, which Octavia cannot load; %s", leaf.PublicKeyAlgorithm, advice)
	}
	if leaf.Subject.CommonName == "" && len(leaf.DNSNames) == 0 {
		return errors.New("it has neither a common name nor a DNS name, and Octavia needs one; issue it with a common name, which may be its IP address")
	}
	return nil
}

var weakSignatures = []x509.SignatureAlgorithm{x509.MD5WithRSA, x509.SHA1WithRSA, x509.DSAWithSHA1, x509.ECDSAWithSHA1}

// checkOpenSSLSecurityLevel returns an error if OpenSSL rejects a certificate of the chain at security level 2, the
// default in amphora images. HAProxy would then reject the configuration of all listeners. The signature of a
// self-signed certificate is not checked. Source: openssl/ssl/t1_lib.c, ssl_security_cert.
func checkOpenSSLSecurityLevel(chain []*x509.Certificate) error {
	for i, c := range chain {
		var fault, remedy string
		if key, ok := c.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < 2048 {
			fault, remedy = fmt.Sprintf("has an RSA key of %d bits", key.N.BitLen()), "has 2048 bits or more"
		} else if slices.Contains(weakSignatures, c.SignatureAlgorithm) && !bytes.Equal(c.RawSubject, c.RawIssuer) {
			fault, remedy = "is signed with "+c.SignatureAlgorithm.String(), "is signed with SHA-256 or better"
		}
		if fault != "" {
			return fmt.Errorf("certificate %d in %s (%q) %s, which HAProxy refuses; replace it with one that %s", i+1, v1.TLSCertKey, text.Short(c.Subject.String()), fault, remedy)
		}
	}
	return nil
}

// Check returns an error if no client would accept the certificate at that time.
func (c *Certificate) Check(now time.Time) error {
	switch {
	case now.After(c.Expires):
		return fmt.Errorf("the certificate expired on %s", c.Expires.Format(time.DateTime+" MST"))
	case now.Before(c.Issued):
		return fmt.Errorf("the certificate is not valid before %s", c.Issued.Format(time.DateTime+" MST"))
	}
	return nil
}

// PKCS12 encodes the certificate, its chain and its key as a PKCS #12 file without a password. The bytes differ on every
// call.
func (c *Certificate) PKCS12() ([]byte, error) {
	file, err := pkcs12.Modern2023.Encode(c.key(), c.leaf, slices.Clone(c.chain), "")
	if err != nil {
		return nil, errors.New("write the certificate as PKCS #12: the format does not support its key type")
	}
	return file, nil
}
