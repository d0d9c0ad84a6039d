package tree

import (
	"strings"
	"time"

	"k8s.io/utils/ptr"
)

// Certificate is a certificate with its key that the controller stored in Barbican for a Service.
type Certificate struct {
	// Ref is the Barbican reference by which listeners use the certificate.
	Ref string
	// Name is the certificate's name in Barbican (see owner.CertificateName). Owner is the tag of the cluster that
	// stored the certificate (see owner.Cluster.Tag).
	Name, Owner string
	// Secret is the name of the Kubernetes Secret that the certificate came from, shortened by SecretLabel. Digest is a
	// hash of the certificate's public content.
	Secret, Digest string
	// Issued and Expires are the start and the end of the validity period, in UTC.
	Issued, Expires time.Time
}

// SecretLabel returns the name of a Secret, shortened to fit in Barbican.
func SecretLabel(name string) string { return name[:min(len(name), 175)] }

// pendingRefPrefix starts the placeholder for a reference that Barbican has not assigned yet.
const pendingRefPrefix = "pending:"

// PendingRef returns the placeholder that a desired listener uses as the reference until the certificate is stored in
// Barbican.
func (c Certificate) PendingRef() string { return pendingRefPrefix + c.Secret + "/" + c.Digest }

// IsPendingRef reports whether ref is a placeholder returned by PendingRef.
func IsPendingRef(ref string) bool { return strings.HasPrefix(ref, pendingRefPrefix) }

// Refs returns the references of the default and the SNI certificates. It does not remove duplicates.
func (s *ListenerSettings) Refs() []string {
	var refs []string
	if s.DefaultTLSContainerRef != nil && *s.DefaultTLSContainerRef != "" {
		refs = append(refs, *s.DefaultTLSContainerRef)
	}
	return append(refs, s.SNIContainerRefs...)
}

// KeyRefs returns the references of the certificates whose private keys the listener and its pool use.
func (l *Listener) KeyRefs() []string {
	refs := l.Settings.Refs()
	if l.Pool != nil && ptr.Deref(l.Pool.Settings.TLSContainerRef, "") != "" {
		refs = append(refs, *l.Pool.Settings.TLSContainerRef)
	}
	return refs
}
