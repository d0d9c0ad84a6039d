package listener

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// setCertificates gives the port the certificates of its Secrets. It returns false if the port's listener cannot be
// created yet.
//
//	some Secrets have a certificate         → the port uses the available certificates
//	no certificate, existing listener       → the listener keeps its protocol
//	no certificate, no listener             → the port is skipped; other ports are not affected
//
// An existing TLS listener keeps some of its certificates while Secrets lack theirs:
//   - If any Secret lacks one, the listener keeps the SNI certificates that do not come from Secrets.
//   - If the first Secret lacks one, keepsDefaultCertificate decides whether the listener keeps its default certificate
//     or uses the next usable Secret.
func (b *builder) setCertificates() bool {
	p, actual := b.port, b.actual
	var refs []string
	for _, name := range p.Secrets {
		if ref := b.Certificates[name].Ref; ref != "" {
			refs = append(refs, ref)
		}
	}
	b.warnAboutUnusableSecrets(len(refs) == 0 && actual == nil)
	secured := actual.TerminatesTLS()
	switch {
	case len(refs) == 0 && actual == nil:
		return false
	case len(refs) == 0 && !secured:
		b.useProtocolsOf(actual)
		return true
	case len(refs) < len(p.Secrets) && secured:
		refs = append(refs, lists.Filter(actual.Settings.SNIContainerRefs, func(ref string) bool { return b.storedCertificate(ref) == nil })...)
	}
	if secured && b.Certificates[p.Secrets[0]].Ref == "" && b.keepsDefaultCertificate(ptr.Deref(actual.Settings.DefaultTLSContainerRef, "")) {
		p.Values[setting.SNIContainers] = strings.Join(refs, ",")
	} else {
		port.SetCertificates(p.Values, refs)
	}
	return true
}

// keepsDefaultCertificate reports whether ref, the listener's current default certificate, stays the default while the
// port's first Secret is unusable. It is false if ref comes from another Secret of the port, because keeping ref would
// stop the listener from getting that Secret's renewed certificate.
func (b *builder) keepsDefaultCertificate(ref string) bool {
	c := b.storedCertificate(ref)
	return ref != "" && (c == nil || !slices.ContainsFunc(b.port.Secrets[1:], func(name string) bool { return tree.SecretLabel(name) == c.Secret }))
}

// storedCertificate returns the certificate that the controller has stored for the Service under a reference, or nil.
func (b *builder) storedCertificate(ref string) *tree.Certificate {
	return lists.First(b.StoredCertificates, func(c tree.Certificate) bool { return c.Ref == ref })
}

// warnAboutUnusableSecrets warns about each Secret of the port whose current certificate cannot be used. waits is true if
// the port gets no listener until a certificate is usable.
func (b *builder) warnAboutUnusableSecrets(waits bool) {
	p := b.port
	for _, name := range p.Secrets {
		c := b.Certificates[name]
		effect := "the port is served without the certificate"
		switch {
		case c.Problem == "":
			continue
		case c.Ref != "":
			effect = "the load balancer keeps the previous certificate"
		case waits:
			effect = "the port is not served until the certificate is usable"
		}
		b.report.Warn(problem.CertificateNotUsed, "port %s: %s. The certificate in Secret %s is not used: %s", cmp.Or(p.Spec.Name, p.Key.String()), effect, name, c.Problem)
	}
}
