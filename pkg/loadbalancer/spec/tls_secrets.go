package spec

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// certificateSettings holds the sources of a port's certificates. The Barbican references are used only if there are no
// Secrets.
type certificateSettings struct {
	ref          setting.Value[string]
	sni, secrets setting.Value[[]string]
}

// readCertificateSettings reads and validates the certificate annotations. Per-port annotations override Service-wide
// ones.
func (s annotationScope) readCertificateSettings(conf config.LoadBalancer) certificateSettings {
	all := certificateSettings{ref: s.text(setting.TlsContainer, conf.DefaultTLSContainerRef), sni: s.list(setting.SniContainers), secrets: s.list(setting.TlsSecrets)}
	if len(all.secrets.Value) == 0 {
		return all
	}
	for _, other := range []setting.Value[bool]{{all.ref.Value != "", all.ref.Key, all.ref.PerPort}, {len(all.sni.Value) > 0, all.sni.Key, all.sni.PerPort}} {
		switch {
		case !other.Value || other.Key == "":
		case other.PerPort && !all.secrets.PerPort:
			all.secrets = setting.Value[[]string]{}
			return all
		case other.PerPort == all.secrets.PerPort:
			s.Reject(all.secrets.Key, strings.Join(all.secrets.Value, ","), "cannot be used together with "+other.Key, "remove one of them")
		}
	}
	for _, name := range all.secrets.Value {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			s.Reject(all.secrets.Key, name, "is not the name of a Secret", "use names of Secrets in the Service's namespace, separated by commas")
		}
	}
	if conf.ContainerStore != "barbican" {
		s.Reject(all.secrets.Key, strings.Join(all.secrets.Value, ","), "needs certificates in Barbican, but container-store in cloud.conf is "+conf.ContainerStore,
			"set container-store=barbican, or use default-tls-container-ref")
	}
	return all
}

// secretsOrDefaultRef returns the Secret names, joined by commas, or the reference of the default certificate if there
// are no Secrets. An empty value means that neither is set.
func (c certificateSettings) secretsOrDefaultRef() setting.Value[string] {
	if len(c.secrets.Value) == 0 {
		return c.ref
	}
	return setting.Value[string]{strings.Join(c.secrets.Value, ","), c.secrets.Key, c.secrets.PerPort}
}

// Secrets returns the sorted names of all TLS Secrets that the Service's ports use.
func (intent Intent) Secrets() []string {
	var all []string
	for i := range intent.ports {
		all = append(all, intent.ports[i].secrets...)
	}
	return lists.Unique(all)
}

// HasCertificates reports whether the Service refers to TLS Secrets, or did so at its last reconcile. If so, Barbican
// might hold certificates for it.
func HasCertificates(in Input) bool {
	had := func(settings string) bool { return stored.Parse(settings).HasTLSSecrets() }
	return len(tlsSecretNamesIn(in.Service.Annotations)) > 0 || had(in.Service.Annotations[setting.LoadBalancerSettings]) || had(in.Settings)
}

// NamesSecret reports whether a tls-secrets annotation of the Service refers to the given Secret in its namespace.
func NamesSecret(service *v1.Service, secret string) bool {
	return slices.Contains(tlsSecretNamesIn(service.Annotations), secret)
}

// tlsSecretNamesIn returns the Secret names in all tls-secrets annotations, including per-port annotations.
func tlsSecretNamesIn(annotations map[string]string) (names []string) {
	for key, text := range annotations {
		if setting.NameOf(key) == setting.TlsSecrets {
			names = append(names, setting.SplitCommas(text)...)
		}
	}
	return names
}

// setCertificates gives a port the certificates of its Secrets. It returns false if the port's listener cannot be
// created yet. It modifies p, so the caller must pass a copy.
//
//	some Secrets have a certificate         → the port uses the available certificates
//	no certificate, existing listener       → the listener keeps its protocol
//	no certificate, no listener             → the port is skipped; other ports are not affected
//
// An existing TLS listener keeps some of its certificates while Secrets lack theirs:
//   - If any Secret lacks one, the listener keeps the SNI certificates that do not come from Secrets.
//   - If the first Secret lacks one, keepsDefaultCertificate decides whether the listener keeps its default certificate
//     or uses the next usable Secret.
func (r *resolver) setCertificates(p *portIntent) bool {
	actual := r.actualListener(p.key)
	var refs []string
	for _, name := range p.secrets {
		if ref := r.facts.Certificates[name].Ref; ref != "" {
			refs = append(refs, ref)
		}
	}
	r.warnAboutUnusableTLSSecrets(p, len(refs) == 0 && actual == nil)
	secured := actual != nil && actual.Protocol == tree.TerminatedHTTPS
	switch {
	case len(refs) == 0 && actual == nil:
		return false
	case len(refs) == 0 && !secured:
		p.useExistingProtocols(actual)
		return true
	case len(refs) < len(p.secrets) && secured:
		refs = append(refs, lists.Filter(actual.Settings.SNIContainerRefs, func(ref string) bool { return r.storedCertificate(ref) == nil })...)
	}
	if secured && r.facts.Certificates[p.secrets[0]].Ref == "" && r.keepsDefaultCertificate(p, ptr.Deref(actual.Settings.DefaultTLSContainerRef, "")) {
		p.setSNICertificates(refs)
	} else {
		p.setCertificateRefs(refs)
	}
	return true
}

// keepsDefaultCertificate reports whether ref, the listener's current default certificate, stays the default while the
// port's first Secret is unusable. It is false if ref comes from another Secret of the port, because keeping ref would
// stop the listener from getting that Secret's renewed certificate.
func (r *resolver) keepsDefaultCertificate(p *portIntent, ref string) bool {
	c := r.storedCertificate(ref)
	return ref != "" && (c == nil || !slices.ContainsFunc(p.secrets[1:], func(name string) bool { return tree.SecretLabel(name) == c.Secret }))
}

// storedCertificate returns the certificate that the controller has stored for the Service under a reference, or nil.
func (r *resolver) storedCertificate(ref string) *tree.Certificate {
	return lists.First(r.facts.StoredCertificates, func(c tree.Certificate) bool { return c.Ref == ref })
}

// useExistingProtocols gives the port the protocols of the existing listener and pool, and drops its protocol-specific
// settings.
func (p *portIntent) useExistingProtocols(actual *tree.Listener) {
	p.settings = protocolIndependentSettings(p.settings)
	p.listenerProtocol, p.tlsToMembers = actual.Protocol, nil
	if actual.Pool != nil && actual.Pool.Protocol != "" {
		p.poolProtocol = actual.Pool.Protocol
	}
}

// warnAboutUnusableTLSSecrets warns about each Secret of the port whose current certificate cannot be used. waits is
// true if the port gets no listener until a certificate is usable.
func (r *resolver) warnAboutUnusableTLSSecrets(p *portIntent, waits bool) {
	for _, name := range p.secrets {
		c := r.facts.Certificates[name]
		effect := "the port is served without the certificate"
		switch {
		case c.Problem == "":
			continue
		case c.Ref != "":
			effect = "the load balancer keeps the previous certificate"
		case waits:
			effect = "the port is not served until the certificate is usable"
		}
		r.report.Warn(problem.CertificateNotUsed, "port %s: %s. The certificate in Secret %s is not used: %s", cmp.Or(p.port.Name, p.key.String()), effect, name, c.Problem)
	}
}
