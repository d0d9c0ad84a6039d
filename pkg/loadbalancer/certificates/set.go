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
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Secrets is a function that returns the named Secret, or nil if it does not exist.
type Secrets func(ctx context.Context, namespace, name string) (*v1.Secret, error)

// Set manages the certificates of one Service in Barbican. It caches their list, so that reconciling an unchanged Service
// makes no API calls. It is not safe for concurrent use.
type Set struct {
	// Barbican and Secrets may be nil.
	Barbican cloudapi.CertificateReader
	Secrets  Secrets
	Census   *Census
	Service  owner.Service
	// Memory holds the backoff for failed Barbican calls, and for certificates that Barbican, Octavia or HAProxy
	// rejected.
	Memory *retry.Memory
	// DefaultRef is the default certificate in cloud.conf. CheckForeign skips it, because the controller might have no
	// access to the place where it is stored.
	DefaultRef string
	// ExternalStore is true for container-store=external. CheckForeign then skips all certificates, because the
	// controller might have no access to that store.
	ExternalStore bool

	// stored caches the Service's certificates in Barbican. listed is true while that cache is valid.
	stored []tree.Certificate
	listed bool
	// listing is the request that was still running when its caller's deadline passed, or nil.
	listing *request
	// deletions holds such requests for deletions, keyed by the certificate's reference.
	deletions map[string]*request
	// pending holds the certificates that await upload to Barbican, keyed by their placeholder reference.
	pending map[string]pendingCertificate
	// otherNamespaceOwners maps a certificate reference to the Service in another namespace that owns the certificate.
	// The value is "" if the lookup found no such Service.
	otherNamespaceOwners map[string]string
}

type pendingCertificate struct {
	tree.Certificate
	content *Certificate
}

const listBackoffKey = "list certificates"

// Stored returns the Service's certificates in Barbican. expected is true if the Service's annotations indicate that it
// has some. Stored does not call Barbican if none are expected and the Service is not known to have had any.
func (s *Set) Stored(ctx context.Context, cluster owner.Cluster, expected bool) ([]tree.Certificate, error) {
	switch {
	case s.listed || !expected && len(s.stored) == 0 && !s.Census.mayHaveCertificates(s.Service):
		return slices.Clone(s.stored), nil
	case s.Barbican == nil:
		return nil, fmt.Errorf("find certificates: %w", cloud.ErrUnsupported)
	}
	if err := s.Memory.Held(listBackoffKey); err != nil {
		return nil, err
	}
	all, err := s.list(ctx)
	if err != nil {
		err = fmt.Errorf("list certificates in Barbican: %w", err)
		s.Memory.Hold(listBackoffKey, err, barbicanBackoff(err))
		return nil, err
	}
	s.stored, s.listed = slices.DeleteFunc(all, func(c tree.Certificate) bool { return !cluster.IsTag(c.Owner) }), true
	s.recordWhetherCertificatesExist()
	return slices.Clone(s.stored), nil
}

func (s *Set) recordWhetherCertificatesExist() {
	s.Census.setMayHaveCertificates(owner.CertificateName(s.Service), !s.listed || len(s.stored) > 0)
}

// barbicanBackoff returns the retry schedule for a failed Barbican call.
func barbicanBackoff(err error) retry.Schedule {
	if errors.Is(err, cloud.ErrUnavailable) {
		return retry.Schedule{First: 15 * time.Second, Limit: 30 * time.Second}
	}
	return retry.Schedule{First: time.Minute, Limit: 5 * time.Minute}
}

// Forget invalidates the cached list of certificates, for example because one may have been deleted externally.
func (s *Set) Forget() { s.listed = false }

// Choose returns the certificate to serve for each of the named Secrets. That is the Secret's current certificate or, if
// it is invalid or was rejected, the last good one. Call Stored first, and pass its error as listErr. b is the Service's
// load balancer, or nil.
func (s *Set) Choose(ctx context.Context, cluster owner.Cluster, names []string, b *tree.Balancer, listErr error) map[string]spec.Certificate {
	s.pending = map[string]pendingCertificate{}
	chosen := make(map[string]spec.Certificate, len(names))
	for _, name := range names {
		ref, problem := "", listErr
		if problem == nil {
			ref, problem = s.currentRef(ctx, cluster, name)
		}
		if chosen[name] = (spec.Certificate{Ref: ref}); problem != nil {
			chosen[name] = spec.Certificate{Ref: s.lastGoodRef(name, Served(s.stored, b)), Problem: cloud.Text(problem)}
		}
	}
	return chosen
}

// currentRef returns the Barbican reference of the Secret's current certificate, or a placeholder (PendingRef) if the
// certificate is not stored yet.
func (s *Set) currentRef(ctx context.Context, cluster owner.Cluster, name string) (string, error) {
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
	if same := lists.First(s.usable(), func(c tree.Certificate) bool { return c.Digest == content.Digest }); same != nil {
		return same.Ref, nil
	}
	next := tree.Certificate{
		Name: owner.CertificateName(s.Service), Owner: cluster.Tag(), Secret: tree.SecretLabel(name), Digest: content.Digest, Issued: content.Issued, Expires: content.Expires,
	}
	s.pending[next.PendingRef()] = pendingCertificate{next, content}
	return next.PendingRef(), nil
}

// lastGoodRef returns the certificate to fall back to when the Secret is unusable, or "". served lists the certificates
// that the load balancer uses. In order of preference, the result is:
//   - a served certificate that was not rejected
//   - any other certificate that was not rejected, preferring the latest expiry
//   - a served certificate that was rejected
func (s *Set) lastGoodRef(secret string, served []tree.Certificate) string {
	var best tree.Certificate
	bestRank := 0
	for _, c := range s.usable() {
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

// Served returns the stored certificates that a listener of b uses. b may be nil.
func Served(stored []tree.Certificate, b *tree.Balancer) []tree.Certificate {
	return slices.DeleteFunc(slices.Clone(stored), func(c tree.Certificate) bool {
		return b == nil || !slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return slices.Contains(l.KeyRefs(), c.Ref) })
	})
}

// AllStored reports whether every certificate that b uses is in stored, which means that all of them come from Secrets.
// If so, replacing b can help even if a bad certificate caused it to fail, because Choose can fall back to an older
// certificate of the same Secret.
func AllStored(stored []tree.Certificate, b *tree.Balancer) bool {
	return !slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool {
		return slices.ContainsFunc(l.Settings.Refs(), func(ref string) bool {
			return !slices.ContainsFunc(stored, func(c tree.Certificate) bool { return c.Ref == ref })
		})
	})
}

// Blame starts a backoff for each certificate in refs that is a likely cause of err, and reports whether it found one.
// Choose skips the certificate until the backoff expires. A certificate is a likely cause if:
//   - err mentions it, or
//   - it seems to be a renewal: another certificate of the same Secret is stored, and was not rejected.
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

// Store uploads a certificate to Barbican. pendingRef is the placeholder reference that Choose returned for it. If the
// upload fails, Choose skips the certificate until its backoff expires.
func (s *Set) Store(ctx context.Context, barbican cloudapi.Certificates, pendingRef string) error {
	next := s.pending[pendingRef]
	defer s.recordWhetherCertificatesExist()
	file, err := next.content.PKCS12()
	if err == nil {
		next.Ref, err = barbican.StoreCertificate(ctx, next.Certificate, file)
	}
	switch {
	case err == nil:
		s.stored = append(s.stored, next.Certificate)
	case errors.Is(err, cloud.ErrAmbiguous):
		// The upload might have succeeded, so list the certificates again.
		s.Forget()
	default:
		s.Memory.Hold(next.Digest, fmt.Errorf("store it in Barbican: %w", err), barbicanBackoff(err))
	}
	return err
}

// ErrNotDeletable means that Barbican does not allow deleting a certificate, so a retry would not help.
var ErrNotDeletable = errors.New("it is left in Barbican")

// deleteTimeout limits the wait for a deletion, during which the Service's load balancer is not repaired. The
// deletion itself continues, and the next call of Delete gets its result.
const deleteTimeout = 15 * time.Second

// Delete deletes a certificate from Barbican. If Barbican does not permit that, Delete still removes the certificate from
// the Set, and returns an error that wraps ErrNotDeletable.
func (s *Set) Delete(ctx context.Context, barbican cloudapi.Certificates, ref string) error {
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	isRetry := s.deletions[ref] != nil
	err := s.deleteFromBarbican(ctx, barbican, ref)
	switch {
	case cloud.Forbidden(err), errors.Is(err, cloud.ErrInvalid), errors.Is(err, cloud.ErrUnsupported):
		err = fmt.Errorf("%w; %w", err, ErrNotDeletable)
	case err != nil:
		if isRetry && s.deletions[ref] == nil {
			s.Forget() // a slow Barbican may have deleted it
		}
		return err
	}
	s.stored = slices.DeleteFunc(s.stored, func(c tree.Certificate) bool { return c.Ref == ref })
	s.recordWhetherCertificatesExist()
	return err
}

// CheckForeign returns an error if a listener would start to use the certificate of a Service in another namespace, or
// if the lookup in Barbican fails. b is the Service's load balancer, or nil.
//
// Such a certificate is not allowed because it contains the other namespace's private key, and because it is deleted
// when the other Service renews it.
func (s *Set) CheckForeign(ctx context.Context, listeners []tree.Listener, b *tree.Balancer) error {
	if s.Barbican == nil || s.ExternalStore {
		return nil
	}
	for i := range listeners {
		for _, ref := range listeners[i].KeyRefs() {
			own := tree.IsPendingRef(ref) || slices.ContainsFunc(s.stored, func(c tree.Certificate) bool { return c.Ref == ref })
			if own || ref == s.DefaultRef || len(Served([]tree.Certificate{{Ref: ref}}, b)) > 0 {
				continue
			}
			if _, known := s.otherNamespaceOwners[ref]; !known {
				if err := s.lookUpOtherNamespaceOwner(ctx, ref); err != nil {
					return fmt.Errorf("port %s is not served until Underlay can check which namespace certificate %s belongs to: %w", listeners[i].Key(), ref, err)
				}
			}
			if s.otherNamespaceOwners[ref] != "" {
				return fmt.Errorf("certificate %s belongs to a Service of another namespace; specify a Secret in this namespace with tls-secrets", ref)
			}
		}
	}
	return nil
}

const lookUpBackoffKey = "look up certificates"

// lookUpOtherNamespaceOwner checks whether a Service in another namespace owns the certificate, and caches the result in
// s.otherNamespaceOwners. If Barbican forbids the listing, it assumes that there is no such owner, because the
// controller stores no certificates for any Service without listing them first.
func (s *Set) lookUpOtherNamespaceOwner(ctx context.Context, ref string) error {
	memory := cmp.Or(s.Memory, &retry.Memory{})
	if err := memory.Held(lookUpBackoffKey); err != nil {
		return err
	}
	all, err := s.Barbican.StoredCertificates(ctx, "")
	if err != nil && !cloud.Forbidden(err) && !errors.Is(err, cloud.ErrUnsupported) {
		err = fmt.Errorf("list certificates in Barbican: %w", err)
		memory.Hold(lookUpBackoffKey, err, barbicanBackoff(err))
		return err
	}
	if s.otherNamespaceOwners == nil {
		s.otherNamespaceOwners = map[string]string{}
	}
	s.otherNamespaceOwners[ref] = ""
	for _, c := range all {
		// Octavia uses only the last path segment of a reference, so compare only that.
		id := c.Ref[strings.LastIndex(c.Ref, "/")+1:]
		if service := owner.ServiceOfCertificate(c.Name); strings.Contains(strings.ToLower(ref), id) && !strings.HasPrefix(service, s.Service.Namespace+"/") {
			s.otherNamespaceOwners[ref] = service
		}
	}
	return nil
}
