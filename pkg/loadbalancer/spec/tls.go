package spec

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/tree"
)

func (p *portIntent) readTLSSettings(s annotationScope, conf config.LoadBalancer) {
	from := s.readCertificateSettings(conf)
	cert := from.secretsOrDefaultRef()
	if p.listenerProtocol != tree.TerminatedHTTPS {
		if cert.PerPort && cert.Value != "" && p.listenerProtocol.Transport() == tree.TCP {
			s.Reject(cert.Key, cert.Value, "needs a port that is terminated-https", "set the port's protocol, or remove it")
		}
		for _, name := range tlsOnlyAnnotations() {
			if f := s.text(name, ""); f.PerPort {
				s.rejectConflictingValue(f.Key, f.Value, "needs a port that is terminated-https", "set the port's protocol, or remove it")
			}
		}
		return
	}
	if p.secrets = from.secrets.Value; len(p.secrets) > 0 {
		p.requestedBy[setting.TlsContainer] = cert.Key
	} else {
		p.readCertificateRefs(s, conf, from.ref, from.sni)
	}
	p.readListenerFields(s, true)
	if ciphers := s.text(setting.TlsCiphers, ""); ciphers.Value != "" && !cipherListPattern.MatchString(ciphers.Value) {
		s.Reject(ciphers.Key, ciphers.Value, "is not a list of ciphers", "use names in OpenSSL's notation, separated by colons")
	}
	p.readHSTS(s)
}

var cipherListPattern = regexp.MustCompile(`^[A-Za-z0-9_+!@=.:-]+$`)

// noCipherPattern matches a cipher list from which OpenSSL selects no cipher, so that HAProxy rejects it. In such a
// list, every item removes or reorders ciphers, or is a TLS 1.3 suite, which OpenSSL configures separately.
// Source: https://docs.openssl.org/3.0/man1/openssl-ciphers/
var noCipherPattern = regexp.MustCompile(`^((([!+@-][^:]*)|TLS_(AES|CHACHA20)_\w+)?(:|$))*$`)

// checkCiphers rejects a list of ciphers that is certain to fail in an amphora.
func (r *resolver) checkCiphers(p *portIntent) {
	if ciphers := ptr.Deref(p.settings.TLSCiphers, ""); ciphers != "" && tree.IsAmphora(r.caps.Provider) && noCipherPattern.MatchString(ciphers) {
		r.report.Reject(p.requestedBy[setting.TlsCiphers], ciphers, "selects no cipher of TLS 1.2 or older",
			"add one such as ECDHE-RSA-AES256-GCM-SHA384; to allow only TLS 1.3, remove it and set tls-versions")
	}
}

// readCertificateRefs validates and sets the port's default and SNI certificate references. At least one is required.
func (p *portIntent) readCertificateRefs(s annotationScope, conf config.LoadBalancer, cert setting.Value[string], sni setting.Value[[]string]) {
	var refs []string
	add := func(key, ref string) {
		if refs = append(refs, ref); !isValidCertificateRef(ref, conf.ContainerStore) {
			s.Reject(key, ref, "is not the reference of a Barbican container or secret", "use the form https://barbican.example.com/v1/containers/UUID, or with /secrets/")
		}
	}
	if cert.Value != "" {
		add(cmp.Or(cert.Key, "[LoadBalancer] "+setting.TlsContainer), cert.Value)
	}
	for _, ref := range sni.Value {
		add(sni.Key, ref)
	}
	p.setCertificateRefs(refs)
	p.requestedBy[setting.TlsContainer] = cmp.Or(cert.Key, sni.Key, "[LoadBalancer] "+setting.TlsContainer)
	if len(refs) == 0 {
		s.Reject(cmp.Or(s.enum(setting.Protocol, "").Key, "appProtocol"), "terminated-https", "needs a certificate", "specify it with tls-secrets or default-tls-container-ref")
	}
}

// setCertificateRefs uses the first reference as the default certificate, and the others for SNI. Octavia accepts a
// listener with only SNI certificates, but the amphora does not enable TLS for it.
// Source: octavia/common/jinja/haproxy/combined_listeners/jinja_cfg.py, _transform_listener.
func (p *portIntent) setCertificateRefs(refs []string) {
	if len(refs) > 0 {
		p.settings.DefaultTLSContainerRef, refs = new(refs[0]), refs[1:]
	}
	p.setSNICertificates(refs)
}

// setSNICertificates sets the certificates for SNI; an empty list removes the existing ones.
func (p *portIntent) setSNICertificates(refs []string) {
	p.settings.SNIContainerRefs = lists.Unique(append([]string{}, refs...))
}

func (p *portIntent) readHSTS(s annotationScope) {
	age := s.integer(setting.HstsMaxAge, 0)
	sub, preload := s.boolean(setting.HstsSubdomains, false), s.boolean(setting.HstsPreload, false)
	p.settings.HSTS = &tree.HSTS{MaxAge: age.Value, IncludeSubdomains: sub.Value, Preload: preload.Value}
	if age.Value > 0 {
		p.requestedBy[setting.HstsMaxAge] = age.Key
		return
	}
	for _, on := range []setting.Value[bool]{sub, preload} {
		if on.Value {
			s.Reject(on.Key, "true", "needs hsts-max-age", "set hsts-max-age too, such as 31536000")
		}
	}
}

// isValidCertificateRef reports whether a certificate reference is well-formed. A Barbican reference must end in
// "containers/UUID" or "secrets/UUID". For other stores, only the length is checked.
func isValidCertificateRef(ref string, store string) bool {
	rest, id := path.Split(ref)
	_, kind := path.Split(strings.TrimSuffix(rest, "/"))
	_, isID := config.ParseUUID(id)
	return len(ref) <= setting.MaxTextLength && (store != "barbican" || isID && (kind == "containers" || kind == "secrets"))
}

func (intent *Intent) terminatesTLS() bool {
	return slices.ContainsFunc(intent.ports, func(p portIntent) bool { return p.listenerProtocol == tree.TerminatedHTTPS })
}

// checkTLSUsed rejects Service-wide TLS annotations if no port terminates TLS. The user evidently expects encryption,
// which the load balancer would not provide.
func (intent *Intent) checkTLSUsed(r *reader) {
	if intent.terminatesTLS() {
		return
	}
	for _, name := range tlsOnlyAnnotations() {
		if f := r.serviceScope().text(name, ""); f.Value != "" {
			r.rejectConflictingValue(f.Key, f.Value, "has no effect: no port of the Service is terminated-https", "specify a certificate with tls-secrets or default-tls-container-ref, or remove it")
		}
	}
}
