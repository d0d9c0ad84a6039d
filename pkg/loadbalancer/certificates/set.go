package certificates

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Secrets gives one Secret, nil if there is none.
type Secrets func(ctx context.Context, namespace, name string) (*v1.Secret, error)

// Set has the certificates of one Service in Barbican. It lists them once, so that a Service at rest makes no calls.
// It is not safe for concurrent use.
type Set struct {
	// Barbican and Secrets may be nil.
	Barbican cloudapi.Certificates
	Secrets  Secrets
	Census   *Census
	Service  owner.Service
	// Memory has what Barbican, Octavia or HAProxy has refused.
	Memory *retry.Memory
	// DefaultRef is the certificate in cloud.conf, which every Service may use. ExternalStore is container-store=external,
	// with which no reference is checked. In both cases, Barbican may be reachable only for Octavia.
	DefaultRef    string
	ExternalStore bool

	stored []tree.Certificate
	listed bool
	// pending are the certificates that are yet to be stored, by PendingRef.
	pending map[string]pending
	// foreign has, for references that the Service names itself, the Service of another namespace whose certificate it
	// is, or "".
	foreign map[string]string
}

type pending struct {
	tree.Certificate
	content *Certificate
}

const listKey = "list certificates"

// Stored returns the certificates that the cluster stored for the Service. One that is not expected to have any needs
// no call.
func (s *Set) Stored(ctx context.Context, cluster owner.Cluster, expected bool) ([]tree.Certificate, error) {
	switch {
	case s.listed || !expected && len(s.stored) == 0 && !s.Census.found(s.Service):
		return slices.Clone(s.stored), nil
	case s.Barbican == nil:
		return nil, fmt.Errorf("find certificates: %w", cloud.ErrUnsupported)
	}
	if err := s.Memory.Held(listKey); err != nil {
		return nil, err
	}
	all, err := s.Barbican.StoredCertificates(ctx, owner.CertificateName(s.Service))
	if err != nil {
		err = fmt.Errorf("list certificates in Barbican: %w", err)
		s.Memory.Hold(listKey, err, scheduleOf(err))
		return nil, err
	}
	s.stored, s.listed = slices.DeleteFunc(all, func(c tree.Certificate) bool { return !cluster.IsTag(c.Owner) }), true
	s.updateCensus()
	return slices.Clone(s.stored), nil
}

// updateCensus tells the census whether the Service may have certificates, so that it keeps no name without one.
func (s *Set) updateCensus() {
	s.Census.note(owner.CertificateName(s.Service), !s.listed || len(s.stored) > 0)
}

// scheduleOf returns when a failed call to Barbican is repeated: after an outage within a minute.
func scheduleOf(err error) retry.Schedule {
	if errors.Is(err, cloud.ErrUnavailable) {
		return retry.Schedule{First: 15 * time.Second, Limit: 30 * time.Second}
	}
	return retry.Schedule{First: time.Minute, Limit: 5 * time.Minute}
}

// Forget makes the next caller ask Barbican: somebody may have deleted a certificate.
func (s *Set) Forget() { s.listed = false }

// Choose returns the certificate to serve for each of the named Secrets, after Stored: the one that the Secret has now
// or, where anybody refuses that, the last good one. b is the Service's load balancer, or nil.
func (s *Set) Choose(ctx context.Context, cluster owner.Cluster, names []string, b *tree.Balancer, listErr error) map[string]spec.Certificate {
	s.pending = map[string]pending{}
	chosen := make(map[string]spec.Certificate, len(names))
	for _, name := range names {
		ref, problem := "", listErr
		if problem == nil {
			ref, problem = s.current(ctx, cluster, name)
		}
		if chosen[name] = (spec.Certificate{Ref: ref}); problem != nil {
			chosen[name] = spec.Certificate{Ref: s.lastGood(name, Served(s.stored, b)), Problem: cloud.Text(problem)}
		}
	}
	return chosen
}

// current returns the reference of the certificate that a Secret has now, a pending one where it is yet to be stored.
func (s *Set) current(ctx context.Context, cluster owner.Cluster, name string) (string, error) {
	if s.Secrets == nil {
		return "", errors.New("this program does not read Secrets")
	}
	secret, err := s.Secrets(ctx, s.Service.Namespace, name)
	if err != nil {
		return "", err
	}
	if secret == nil {
		return "", fmt.Errorf("there is no Secret %s in namespace %s", name, s.Service.Namespace)
	}
	content, err := Read(secret)
	if err == nil {
		err = content.Check(time.Now())
	}
	if err == nil {
		err = s.Memory.Held(content.Digest)
	}
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(s.stored, func(c tree.Certificate) bool { return c.Digest == content.Digest }); i >= 0 {
		return s.stored[i].Ref, nil
	}
	next := tree.Certificate{
		Name: owner.CertificateName(s.Service), Owner: cluster.Tag(), Secret: tree.SecretLabel(name), Digest: content.Digest, Issued: content.Issued, Expires: content.Expires,
	}
	s.pending[next.PendingRef()] = pending{next, content}
	return next.PendingRef(), nil
}

// lastGood returns the reference of a stored certificate of the Secret, or "": best one that is served and not refused,
// then the latest that is not refused, then one that is served.
func (s *Set) lastGood(secret string, served []tree.Certificate) string {
	var best tree.Certificate
	bestRank := 0
	for _, c := range s.stored {
		rank := 0
		if slices.Contains(served, c) {
			rank++
		}
		if s.Memory.Held(c.Digest) == nil {
			rank += 2
		}
		if c.Secret == tree.SecretLabel(secret) && (rank > bestRank || rank == bestRank && rank > 0 && c.Expires.After(best.Expires)) {
			best, bestRank = c, rank
		}
	}
	return best.Ref
}

// Served returns those of the stored certificates that a listener of the load balancer (nil: none) has.
func Served(stored []tree.Certificate, b *tree.Balancer) []tree.Certificate {
	return slices.DeleteFunc(slices.Clone(stored), func(c tree.Certificate) bool {
		return b == nil || !slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return slices.Contains(l.Settings.Refs(), c.Ref) })
	})
}

// AllStored reports whether the load balancer has no other certificates than these. A new one then gets the last good
// ones, even if it was a certificate that this one refused.
func AllStored(stored []tree.Certificate, b *tree.Balancer) bool {
	return !slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool {
		return slices.ContainsFunc(l.Settings.Refs(), func(ref string) bool {
			return !slices.ContainsFunc(stored, func(c tree.Certificate) bool { return c.Ref == ref })
		})
	})
}

// Blame takes the failure of a request with these references for a refusal of the certificates among them that the
// error names, or that replace another of their Secret. It reports whether there are any; Choose then passes them over.
func (s *Set) Blame(refs []string, err error, schedule retry.Schedule) (blamed bool) {
	for _, c := range s.stored {
		replaces := slices.ContainsFunc(s.stored, func(other tree.Certificate) bool {
			return other.Secret == c.Secret && other.Digest != c.Digest && s.Memory.Held(other.Digest) == nil
		})
		if slices.Contains(refs, c.Ref) && s.Memory.Held(c.Digest) == nil && (replaces || strings.Contains(err.Error(), c.Ref)) {
			s.Memory.Hold(c.Digest, err, schedule)
			blamed = true
		}
	}
	return blamed
}

// Store stores a pending certificate. If Barbican refuses it, Choose passes it over for a while.
func (s *Set) Store(ctx context.Context, pendingRef string) error {
	next := s.pending[pendingRef]
	defer s.updateCensus()
	file, err := next.content.PKCS12()
	if err == nil {
		next.Ref, err = s.Barbican.StoreCertificate(ctx, next.Certificate, file)
	}
	switch {
	case err == nil:
		s.stored = append(s.stored, next.Certificate)
	case errors.Is(err, cloud.ErrAmbiguous):
		s.Forget() // the next list shows whether it exists
	default:
		s.Memory.Hold(next.Digest, fmt.Errorf("store it in Barbican: %w", err), scheduleOf(err))
	}
	return err
}

// ErrNotDeletable means that Barbican will never let us delete a certificate.
var ErrNotDeletable = errors.New("it is left in Barbican")

// Delete deletes a certificate. One that may not be deleted is no longer the Service's.
func (s *Set) Delete(ctx context.Context, ref string) error {
	err := cloud.IgnoreNotFound(s.Barbican.DeleteCertificate(ctx, ref))
	switch {
	case cloud.Forbidden(err), errors.Is(err, cloud.ErrInvalid), errors.Is(err, cloud.ErrUnsupported):
		err = fmt.Errorf("%w; %w", err, ErrNotDeletable)
	case err != nil:
		return err
	}
	s.stored = slices.DeleteFunc(s.stored, func(c tree.Certificate) bool { return c.Ref == ref })
	s.updateCensus()
	return err
}

// CheckForeign returns an error if a new reference among the listeners is that of a certificate which a controller
// stored for a Service of another namespace. It has that namespace's private key, and is deleted at its renewal. b is
// the Service's load balancer, or nil. If Barbican cannot tell, the error wraps that of the cloud.
func (s *Set) CheckForeign(ctx context.Context, listeners []tree.Listener, b *tree.Balancer) error {
	if s.Barbican == nil || s.ExternalStore {
		return nil
	}
	for i := range listeners {
		for _, ref := range listeners[i].Settings.Refs() {
			own := tree.IsPendingRef(ref) || slices.ContainsFunc(s.stored, func(c tree.Certificate) bool { return c.Ref == ref })
			if own || ref == s.DefaultRef || len(Served([]tree.Certificate{{Ref: ref}}, b)) > 0 {
				continue
			}
			if _, known := s.foreign[ref]; !known {
				if err := s.lookUp(ctx, ref); err != nil {
					return fmt.Errorf("port %s is not served until Underlay can check which namespace certificate %s belongs to: %w", listeners[i].Key(), ref, err)
				}
			}
			if s.foreign[ref] != "" {
				return fmt.Errorf("certificate %s belongs to a Service of another namespace; specify a Secret in this namespace with tls-secrets", ref)
			}
		}
	}
	return nil
}

const lookUpKey = "look up certificates"

// lookUp finds out whose a certificate is. Credentials that may not list certificates have stored none.
func (s *Set) lookUp(ctx context.Context, ref string) error {
	memory := cmp.Or(s.Memory, &retry.Memory{})
	if err := memory.Held(lookUpKey); err != nil {
		return err
	}
	all, err := s.Barbican.StoredCertificates(ctx, "")
	if err != nil && !cloud.Forbidden(err) && !errors.Is(err, cloud.ErrUnsupported) {
		err = fmt.Errorf("list certificates in Barbican: %w", err)
		memory.Hold(lookUpKey, err, scheduleOf(err))
		return err
	}
	if s.foreign == nil {
		s.foreign = map[string]string{}
	}
	s.foreign[ref] = ""
	for _, c := range all {
		id := c.Ref[strings.LastIndex(c.Ref, "/")+1:] // Octavia reads no more of a reference
		if service := owner.ServiceOfCertificate(c.Name); strings.Contains(strings.ToLower(ref), id) && !strings.HasPrefix(service, s.Service.Namespace+"/") {
			s.foreign[ref] = service
		}
	}
	return nil
}
