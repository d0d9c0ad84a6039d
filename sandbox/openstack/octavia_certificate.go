package openstack

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"slices"

	"software.sslmate.com/src/go-pkcs12"
)

// What Octavia's API makes of a certificate that it has fetched: load_certificates_data in
// octavia/common/tls_utils/cert_parser.py.

// chain are the certificates that a reference leads to, the server's own first. It is empty
// for a bundle or a container whose content cannot be decoded, which counts as a good one.
func (b *barbican) chain(ref string) []*x509.Certificate {
	if s := b.secretAt(ref); s != nil {
		return s.bundled()
	}
	c := b.containerAt(ref)
	if c == nil {
		return nil
	}
	var chain []*x509.Certificate
	for _, name := range []string{"certificate", "intermediates"} {
		for _, r := range c.Refs {
			if s := b.secretAt(r.Ref); s != nil && r.Name == name {
				chain = append(chain, pemCertificates(s.Payload)...)
			}
		}
	}
	return chain
}

// bundled are the certificates of a PKCS #12 payload. They are decoded once: that derives keys.
func (s *secret) bundled() []*x509.Certificate {
	if s.chain == nil {
		if _, leaf, others, err := pkcs12.DecodeChain(s.Payload, ""); err == nil {
			s.chain = append([]*x509.Certificate{leaf}, others...)
		}
	}
	return s.chain
}

func pemCertificates(text []byte) []*x509.Certificate {
	var all []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}

// errNoSubject is MissingCertSubject.
var errNoSubject = octaviaErrorf(http.StatusBadRequest, "No CN or DNSName(s) found in certificate. The certificate is invalid.")

// loadCertificates refuses the first certificate that Octavia cannot hand to a driver. It writes
// keys in OpenSSL's traditional form, which Ed25519 does not have, and wants a name: before Yoga
// the common name. Only of the default certificate does it say that the name is missing.
func (o *octavia) loadCertificates(standard string, sni ...string) error {
	for i, ref := range slices.Concat([]string{standard}, sni) {
		chain := o.cloud.barbican.chain(ref)
		if len(chain) == 0 {
			continue
		}
		leaf, old := chain[0], o.minor < octaviaYoga
		_, edwards := leaf.PublicKey.(ed25519.PublicKey)
		nameless := leaf.Subject.CommonName == "" && (old || len(leaf.DNSNames) == 0)
		switch {
		case nameless && i == 0 && !old:
			return errNoSubject
		case nameless, edwards:
			return octaviaErrorf(http.StatusBadRequest, "Could not retrieve certificate: %s", ref)
		}
	}
	return nil
}

// loadListenerCertificates loads those that the body of a listener names.
func (o *octavia) loadListenerCertificates(in lbBody) error {
	return o.loadCertificates(in.text("default_tls_container_ref"), in.texts("sni_container_refs")...)
}
