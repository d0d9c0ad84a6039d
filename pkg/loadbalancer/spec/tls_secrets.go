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
	"underlay/pkg/loadbalancer/tree"
)

// certificateSettings are where a port gets its certificates from: Secrets or, without any,
// references of Barbican.
type certificateSettings struct {
	ref          setting[string]
	sni, secrets setting[[]string]
}

// certificates reads them. What is written for the port wins over what is written for the Service.
func (s scope) certificates(conf config.LoadBalancer) certificateSettings {
	all := certificateSettings{ref: s.text(tlsContainer, conf.DefaultTLSContainerRef), sni: s.list(sniContainers), secrets: s.list(tlsSecrets)}
	if len(all.secrets.value) == 0 {
		return all
	}
	for _, other := range []setting[bool]{{all.ref.value != "", all.ref.key, all.ref.own}, {len(all.sni.value) > 0, all.sni.key, all.sni.own}} {
		switch {
		case !other.value || other.key == "":
		case other.own && !all.secrets.own:
			all.secrets = setting[[]string]{}
			return all
		case other.own == all.secrets.own:
			s.reject(all.secrets.key, strings.Join(all.secrets.value, ","), "cannot be used together with "+other.key, "remove one of them")
		}
	}
	for _, name := range all.secrets.value {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			s.reject(all.secrets.key, name, "is not the name of a Secret", "use names of Secrets in the Service's namespace, separated by commas")
		}
	}
	if conf.ContainerStore != "barbican" {
		s.reject(all.secrets.key, strings.Join(all.secrets.value, ","), "needs certificates in Barbican, but container-store in cloud.conf is "+conf.ContainerStore,
			"set container-store=barbican, or use default-tls-container-ref")
	}
	return all
}

// any returns whichever setting gives the port a certificate.
func (c certificateSettings) any() setting[string] {
	if len(c.secrets.value) == 0 {
		return c.ref
	}
	return setting[string]{strings.Join(c.secrets.value, ","), c.secrets.key, c.secrets.own}
}

// Secrets are the names of all Secrets that the ports of the Service need, sorted.
func (intent Intent) Secrets() []string {
	var all []string
	for i := range intent.ports {
		all = append(all, intent.ports[i].secrets...)
	}
	return lists.Unique(all)
}

// HasCertificates reports whether the Service names Secrets with certificates or did so at its last reconcile: some of
// them may be in Barbican.
func HasCertificates(in Input) bool {
	had := func(settings string) bool { return stored.Parse(settings).HasTLSSecrets() }
	return len(secretsIn(in.Service.Annotations)) > 0 || had(in.Service.Annotations[LoadBalancerSettings]) || had(in.Settings)
}

// NamesSecret reports whether the Service asks for the certificate in a Secret of its namespace.
func NamesSecret(service *v1.Service, secret string) bool {
	return slices.Contains(secretsIn(service.Annotations), secret)
}

// secretsIn returns the Secrets that annotations name.
func secretsIn(annotations map[string]string) (names []string) {
	for key, text := range annotations {
		if nameOf(key) == tlsSecrets {
			names = append(names, split(text)...)
		}
	}
	return names
}

// Certificate is what a Secret gives to listeners.
type Certificate struct {
	// Ref is the reference of its certificate: the one that the Secret has now or, where that cannot be
	// used, the last one that it had; "" for none.
	Ref string
	// Problem is why the certificate that the Secret has now is not used; "" if it is.
	Problem string
}

// setCertificates gives a port the certificates of its Secrets. It reports false for a port that has to wait for
// one. p is the caller's copy.
//
//	some Secret has a certificate            → the port gets those that there are
//	none has, a listener is there            → it stays as it is, whatever it speaks
//	none has, no listener is there           → the port waits, and others do not
//
// While a Secret has none, certificates that were stored by others stay on a listener that terminates TLS. While the
// first has none, the listener keeps its default certificate, or the next usable one stands in.
func (r *resolver) setCertificates(p *portIntent) bool {
	actual := r.actualListener(p.key)
	var refs []string
	for _, name := range p.secrets {
		if ref := r.facts.Certificates[name].Ref; ref != "" {
			refs = append(refs, ref)
		}
	}
	r.noticeCertificates(p, len(refs) == 0 && actual == nil)
	secured := actual != nil && actual.Protocol == tree.TerminatedHTTPS
	switch {
	case len(refs) == 0 && actual == nil:
		return false
	case len(refs) == 0 && !secured:
		p.keepProtocol(actual)
		return true
	case len(refs) < len(p.secrets) && secured:
		refs = append(refs, lists.Filter(actual.Settings.SNIContainerRefs, func(ref string) bool { return r.stored(ref) == nil })...)
	}
	if secured && r.facts.Certificates[p.secrets[0]].Ref == "" && r.keepsDefault(p, ptr.Deref(actual.Settings.DefaultTLSContainerRef, "")) {
		p.setSNI(refs)
	} else {
		p.setRefs(refs)
	}
	return true
}

// keepsDefault reports whether a listener's default certificate stays while the port's first Secret has none. One that
// stands in for it does not: it follows its own Secret.
func (r *resolver) keepsDefault(p *portIntent, ref string) bool {
	c := r.stored(ref)
	return ref != "" && (c == nil || !slices.ContainsFunc(p.secrets[1:], func(name string) bool { return tree.SecretLabel(name) == c.Secret }))
}

// stored returns the certificate that the controller has stored for the Service under a reference, or nil.
func (r *resolver) stored(ref string) *tree.Certificate {
	return lists.First(r.facts.StoredCertificates, func(c tree.Certificate) bool { return c.Ref == ref })
}

// keepProtocol makes the port want the listener that is there.
func (p *portIntent) keepProtocol(actual *tree.Listener) {
	p.settings = ofAnyProtocol(p.settings)
	p.listener, p.tlsToMembers = actual.Protocol, nil
	if actual.Pool != nil && actual.Pool.Protocol != "" {
		p.pool = actual.Pool.Protocol
	}
}

// noticeCertificates adds a notice for each Secret whose certificate is not used.
func (r *resolver) noticeCertificates(p *portIntent, waits bool) {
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
		r.notice(CertificateNotUsed, "port %s: %s. The certificate in Secret %s is not used: %s", cmp.Or(p.port.Name, p.key.String()), effect, name, c.Problem)
	}
}
