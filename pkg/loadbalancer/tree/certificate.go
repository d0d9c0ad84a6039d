package tree

import (
	"strings"
	"time"
)

// Certificate is a certificate with its key that the controller stored in Barbican for a Service.
type Certificate struct {
	// Ref is the reference that listeners have.
	Ref string
	// Name is Barbican's (owner.CertificateName), Owner the tag of the cluster (owner.Cluster.Tag).
	Name, Owner string
	// Secret is the name of the Kubernetes Secret that it was read from, as SecretLabel has it; Digest is that
	// of its public content.
	Secret, Digest string
	// Issued and Expires are the times between which it is valid, in UTC.
	Issued, Expires time.Time
}

// SecretLabel returns the name of a Secret, shortened to fit in Barbican.
func SecretLabel(name string) string { return name[:min(len(name), 175)] }

// pendingRef is the prefix of a placeholder for a reference that Barbican has not assigned yet.
const pendingRef = "pending:"

// PendingRef stands in a desired listener for the reference of a certificate that is yet to be stored.
func (c Certificate) PendingRef() string { return pendingRef + c.Secret + "/" + c.Digest }

// IsPendingRef reports whether PendingRef gave the reference.
func IsPendingRef(ref string) bool { return strings.HasPrefix(ref, pendingRef) }

// Refs are the references of certificates in the settings, each as often as it is there.
func (s *ListenerSettings) Refs() []string {
	var refs []string
	if s.DefaultTLSContainerRef != nil && *s.DefaultTLSContainerRef != "" {
		refs = append(refs, *s.DefaultTLSContainerRef)
	}
	return append(refs, s.SNIContainerRefs...)
}
