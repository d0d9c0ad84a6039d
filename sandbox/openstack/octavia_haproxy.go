package openstack

import (
	"crypto/rsa"
	"crypto/x509"
	"regexp"
	"slices"
	"strings"
)

// What HAProxy with OpenSSL 3 refuses, though Octavia's API has accepted it. An amphora has one
// configuration for all listeners, and its agent keeps the old one if `haproxy -c` fails
// (octavia/amphorae/backends/agent/api_server/loadbalancer.py, upload_haproxy_config).

// haproxyRefuses reports whether the configuration of a load balancer, without the parts that
// are being deleted, fails that check.
func (o *octavia) haproxyRefuses(b *loadBalancer) bool {
	for _, l := range b.listeners {
		if l.Provisioning == lbPendingDelete || !l.values.on("admin_state_up") {
			continue
		}
		if p := l.pool; p != nil && p.Provisioning != lbPendingDelete && p.values.on("tls_enabled") && o.refusesTLS(p.values, p.values.text("tls_container_ref")) {
			return true
		}
		// Without a default certificate the port gets no TLS at all, so the others are not loaded.
		if ref := l.values.text("default_tls_container_ref"); ref != "" && o.refusesTLS(l.values, append(l.values.texts("sni_container_refs"), ref)...) {
			return true
		}
	}
	return false
}

func (o *octavia) refusesTLS(values lbBody, refs ...string) bool {
	for _, ref := range refs {
		if slices.ContainsFunc(o.cloud.barbican.chain(ref), weakKey) {
			return true
		}
	}
	ciphers := values.text("tls_ciphers")
	return ciphers != "" && !selectsCipher(ciphers)
}

// weakKey is "ee key too small" or "ca key too small" at OpenSSL's security level 2.
func weakKey(c *x509.Certificate) bool {
	key, isRSA := c.PublicKey.(*rsa.PublicKey)
	return isRSA && key.N.BitLen() < 2048
}

var (
	cipherName = regexp.MustCompile(`^((ECDHE-(RSA|ECDSA)|DHE-(RSA|DSS))-)?` +
		`((AES|ARIA)(128-GCM-SHA256|256-GCM-SHA384)|CHACHA20-POLY1305|AES(128|256)-CCM8?|(AES|CAMELLIA)(128|256)-SHA(256|384)?)$`)
	cipherGroups = strings.Fields("ALL DEFAULT HIGH RSA kRSA aRSA ECDSA aECDSA DH DHE EDH kDHE kEDH ECDH ECDHE EECDH kECDHE kEECDH " +
		"AES AES128 AES256 AESGCM AESCCM ARIA CAMELLIA CHACHA20 SHA SHA1 SHA256 SHA384 SSLv3 TLSv1 TLSv1.2")
)

// selectsCipher reports whether a list names a cipher of TLS 1.2 or older. OpenSSL passes over
// the names that it does not know, those of TLS 1.3 too, and fails only if none is left.
func selectsCipher(list string) bool {
	unknown := func(word string) bool { return !slices.Contains(cipherGroups, word) }
	return slices.ContainsFunc(strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(":, ", r) }), func(entry string) bool {
		return cipherName.MatchString(entry) || !slices.ContainsFunc(strings.Split(entry, "+"), unknown)
	})
}
