package plan

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Steps on the certificates of a Service in Barbican.
type (
	// StoreCertificate stores a certificate in Barbican. Later steps refer to it by the placeholder PendingRef.
	StoreCertificate struct{ PendingRef string }
	// DeleteCertificate deletes a certificate that no listener refers to any more.
	DeleteCertificate struct{ Ref, Secret string }
)

func (s StoreCertificate) String() string {
	_, secretAndDigest, _ := strings.Cut(s.PendingRef, ":")
	secret, _, _ := strings.Cut(secretAndDigest, "/")
	return "store the certificate of Secret " + secret + " in Barbican"
}

func (s DeleteCertificate) String() string {
	return "delete an old certificate of Secret " + s.Secret + " from Barbican"
}

// withCertificateSteps adds the Barbican steps to a plan: new certificates are stored first, and certificates that no
// listener uses afterwards are deleted last. A certificate in use is never deleted, because Octavia reads it from
// Barbican again whenever the load balancer changes.
func (pl *planner) withCertificateSteps(steps []step.Step) []step.Step {
	var written []string
	// deleted has the IDs of the listeners and load balancers that the steps delete. updates has the settings that the
	// steps write, by listener ID.
	deleted, updates := sets.New[string](), map[string]tree.ListenerSettings{}
	for _, s := range steps {
		written = append(written, Refs(s)...)
		switch s := s.(type) {
		case DeleteLoadBalancer:
			deleted.Insert(s.ID)
		case DeleteListener:
			deleted.Insert(s.ID)
		case UpdateListener:
			updates[s.ID] = s.Settings
		}
	}
	var store, drop []step.Step
	used := sets.New[string]()
	for _, ref := range written {
		if tree.IsPendingRef(ref) && !used.Has(ref) {
			store = append(store, StoreCertificate{PendingRef: ref})
		}
		used.Insert(ref)
	}
	// Count every desired certificate as used, so that it is not deleted even if this plan sets it on no listener.
	used.Insert(Refs(CreateLoadBalancer{Desired: pl.desired.Balancer})...)
	used.Insert(pl.actual.ServedElsewhere...)
	for _, b := range append(lists.Pointers(pl.actual.Former), pl.actual.Balancer) {
		if b == nil || deleted.Has(b.ID) || b.Provisioning == tree.Deleted {
			continue
		}
		for i := range b.Listeners {
			if l := &b.Listeners[i]; !deleted.Has(l.ID) {
				used.Insert(certificateRefsAfterUpdate(l.Settings, updates[l.ID])...)
			}
		}
	}
	for _, c := range pl.actual.Certificates {
		if !used.Has(c.Ref) {
			drop = append(drop, DeleteCertificate{Ref: c.Ref, Secret: c.Secret})
		}
	}
	return slices.Concat(store, steps, drop)
}

// deletesSupersededCertificate reports whether a step deletes a certificate that no listener uses and that is not the
// oldest of its Secret. Such a step runs even after other steps have failed, so that renewed certificates do not pile
// up in Barbican. The oldest certificate is excluded because it might be the last one that worked.
func deletesSupersededCertificate(s step.Step, actual *tree.Actual, targets Targets) bool {
	drop, ok := s.(DeleteCertificate)
	if !ok || targets.usedCertificateRefs.Has(drop.Ref) {
		return false
	}
	all := lists.Filter(actual.Certificates, func(c tree.Certificate) bool { return c.Secret == drop.Secret })
	return len(all) > 1 && slices.MinFunc(all, func(a, b tree.Certificate) int { return a.Issued.Compare(b.Issued) }).Ref != drop.Ref
}

// Refs returns the certificate references that a step sets on listeners.
func Refs(s step.Step) []string {
	switch s := s.(type) {
	case CreateLoadBalancer:
		var refs []string
		for i := range s.Desired.Listeners {
			refs = append(refs, s.Desired.Listeners[i].Settings.Refs()...)
		}
		return refs
	case CreateListener:
		return s.Desired.Settings.Refs()
	case UpdateListener:
		return s.Settings.Refs()
	default:
		return nil
	}
}

// certificateRefsAfterUpdate returns the certificate references that a listener has after update is applied to its
// settings.
func certificateRefsAfterUpdate(settings, update tree.ListenerSettings) []string {
	settings.DefaultTLSContainerRef = cmp.Or(update.DefaultTLSContainerRef, settings.DefaultTLSContainerRef)
	if update.SNIContainerRefs != nil {
		settings.SNIContainerRefs = update.SNIContainerRefs
	}
	return settings.Refs()
}
