package loadbalancer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Certificates keeps certificates where Octavia reads them. Every method is one API call (a list of 100
// or more pages), and its errors are classified like those of Cloud.
type Certificates interface {
	// StoredCertificates lists the certificates with this name, of any cluster, or all in the project ("").
	StoredCertificates(ctx context.Context, name string) ([]tree.Certificate, error)
	// StoreCertificate stores a PKCS #12 file without a password, and returns its reference.
	StoreCertificate(ctx context.Context, desired tree.Certificate, pkcs12 []byte) (ref string, err error)
	DeleteCertificate(ctx context.Context, ref string) error
}

const (
	// certificateRetry is the time to the next attempt after Barbican refused; it doubles up to certificateRetryLimit.
	certificateRetry      = time.Minute
	certificateRetryLimit = 5 * time.Minute
)

// certificateCache has the stored certificates of each Service, so that an idle controller makes no calls.
type certificateCache struct {
	mu     sync.Mutex
	stored map[string][]tree.Certificate // by Service key; no entry: unknown
	// refused are lists and writes that the cloud refused, by Service key and PendingRef.
	refused backoff.Keyed[string]
	// reported are the expiries that an event has reported, by reference.
	reported map[string]bool
}

func newCertificateCache() *certificateCache {
	return &certificateCache{stored: map[string][]tree.Certificate{}, reported: map[string]bool{}}
}

func (m *certificateCache) get(s *serviceInfo) ([]tree.Certificate, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all, known := m.stored[s.key()]
	return slices.Clone(all), known
}

func (m *certificateCache) set(s *serviceInfo, all []tree.Certificate) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stored[s.key()] = slices.Clone(all)
}

func (m *certificateCache) add(s *serviceInfo, c tree.Certificate) {
	all, _ := m.get(s)
	m.set(s, append(all, c))
}

func (m *certificateCache) remove(s *serviceInfo, ref string) {
	all, _ := m.get(s)
	m.set(s, slices.DeleteFunc(all, func(c tree.Certificate) bool { return c.Ref == ref }))
}

// forget makes the next reader ask Barbican.
func (m *certificateCache) forget(s *serviceInfo) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.stored, s.key())
}

// pendingCertificate is a certificate that is yet to be stored.
type pendingCertificate struct {
	tree.Certificate

	content *certificates.Certificate
}

// storedCertificates are those that this cluster stored for the Service. A Service that never named a Secret has none,
// and needs no call.
func (c *Controller) storedCertificates(ctx context.Context, s *serviceInfo) ([]tree.Certificate, error) {
	if !spec.HasCertificates(c.input(s)) {
		return nil, nil
	}
	if all, known := c.certificates.get(s); known {
		return all, nil
	}
	if c.options.Certificates == nil {
		return nil, fmt.Errorf("find certificates: %w", cloud.ErrUnsupported)
	}
	if err := c.certificates.refused.Active(s.key()); err != nil {
		return nil, err
	}
	all, err := c.options.Certificates.StoredCertificates(ctx, owner.CertificateName(s.owner))
	if err != nil {
		err = fmt.Errorf("list certificates in Barbican: %w", err)
		if ctx.Err() == nil {
			c.certificates.refused.Fail(s.key(), err, certificateRetry, certificateRetryLimit)
		}
		return nil, err
	}
	all = slices.DeleteFunc(all, func(one tree.Certificate) bool { return !s.cluster.IsTag(one.Owner) })
	c.certificates.set(s, all)
	return all, nil
}

// formerCertificates finds the certificates of a Service that no longer wants a load balancer. If the cloud never
// allows listing them, there is nothing to wait for.
func (c *Controller) formerCertificates(ctx context.Context, s *serviceInfo, seen *observation) (err error) {
	seen.actual.Certificates, err = c.storedCertificates(ctx, s)
	if errors.Is(err, cloud.ErrUnsupported) || cloud.Forbidden(err) {
		klog.FromContext(ctx).Info("Certificates of the Service may remain in Barbican", "service", s.owner.String(), "reason", err)
		return nil
	}
	return err
}

// certificateFacts reads the Secrets that the Service names. A problem with one of them affects only the listeners that
// use it.
func (c *Controller) certificateFacts(ctx context.Context, s *serviceInfo, w *intent, facts *spec.Facts) {
	if b := facts.Balancer; b != nil && b.Provisioning == tree.Failed {
		c.certificates.forget(s) // somebody may have deleted one that Octavia needs
	}
	stored, err := c.storedCertificates(ctx, s)
	facts.StoredCertificates = stored
	names := w.Secrets()
	if len(names) == 0 {
		return
	}
	facts.Certificates, s.pending = map[string]spec.Certificate{}, map[string]pendingCertificate{}
	for _, name := range names {
		one := spec.Certificate{Ref: latestCertificateRef(stored, name)}
		ref, problem := "", err
		if err == nil {
			ref, problem = c.certificateRef(ctx, s, name, stored)
		}
		if problem != nil {
			one.Problem = cloud.Text(problem)
		} else {
			one.Ref = ref
		}
		facts.Certificates[name] = one
	}
}

// latestCertificateRef is the reference of the last certificate of a Secret that was stored, or "".
func latestCertificateRef(stored []tree.Certificate, secret string) string {
	var last tree.Certificate
	for _, c := range stored {
		if c.Secret == tree.SecretLabel(secret) && !c.Expires.Before(last.Expires) {
			last = c
		}
	}
	return last.Ref
}

// certificateRef is the reference of the certificate that a Secret has now, a pending one where it is yet
// to be stored.
func (c *Controller) certificateRef(ctx context.Context, s *serviceInfo, name string, stored []tree.Certificate) (string, error) {
	if c.options.Secrets == nil {
		return "", errors.New("this program does not read Secrets")
	}
	secret, err := c.options.Secrets(ctx, s.owner.Namespace, name)
	if err != nil {
		return "", err
	}
	if secret == nil {
		return "", fmt.Errorf("there is no Secret %s in namespace %s", name, s.owner.Namespace)
	}
	content, err := certificates.Read(secret)
	if err == nil {
		err = content.Check(time.Now())
	}
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(stored, func(c tree.Certificate) bool { return c.Digest == content.Digest }); i >= 0 {
		return stored[i].Ref, nil
	}
	next := tree.Certificate{
		Name: owner.CertificateName(s.owner), Owner: s.cluster.Tag(), Secret: tree.SecretLabel(name), Digest: content.Digest, Issued: content.Issued, Expires: content.Expires,
	}
	if err := c.certificates.refused.Active(s.key() + next.PendingRef()); err != nil {
		return "", err
	}
	s.pending[next.PendingRef()] = pendingCertificate{next, content}
	return next.PendingRef(), nil
}

// storeCertificate stores a certificate for the steps that follow. Where the cloud refuses it, the next
// round plans without it: other listeners need not wait.
func (a *applier) storeCertificate(ctx context.Context, s plan.StoreCertificate) error {
	next, ok := a.info.pending[s.PendingRef]
	if !ok {
		return errReplan
	}
	file, err := next.content.PKCS12()
	if err == nil {
		next.Ref, err = a.options.Certificates.StoreCertificate(ctx, next.Certificate, file)
	}
	switch {
	case err == nil:
		a.certificates.add(a.info, next.Certificate)
		a.created.certificates[s.PendingRef] = next.Ref
		return nil
	case errors.Is(err, cloud.ErrAmbiguous):
		a.certificates.forget(a.info) // the next list shows whether it exists
		return err
	case ctx.Err() != nil:
		return err
	}
	a.certificates.refused.Fail(a.info.key()+s.PendingRef, fmt.Errorf("store it in Barbican: %w", err), certificateRetry, certificateRetryLimit)
	return fmt.Errorf("%w: %w", errReplan, err)
}

// deleteCertificate deletes an unused certificate. A failure blocks nothing, except the deletion of a Service while
// Barbican is unavailable.
func (a *applier) deleteCertificate(ctx context.Context, s plan.DeleteCertificate) error {
	err := ignoreNotFound(a.options.Certificates.DeleteCertificate(ctx, s.Ref))
	final := cloud.Forbidden(err) || errors.Is(err, cloud.ErrInvalid) || errors.Is(err, cloud.ErrUnsupported)
	if err == nil || final {
		a.certificates.remove(a.info, s.Ref)
	}
	switch {
	case err == nil || ctx.Err() != nil || a.seen.desired.Gone && !final:
		return err
	case final:
		a.events.Event(a.info.service, eventCertificateLeft, s.Ref, fmt.Sprintf("Cannot delete an old certificate of Secret %s from Barbican: %s. Delete it with: %s", s.Secret, cloud.Text(err), text.Commandf("openstack secret delete %s", s.Ref)))
	default:
		klog.FromContext(ctx).Error(err, "Cannot delete an old certificate from Barbican; a resync will retry", "service", a.info.owner.String(), "ref", s.Ref)
	}
	return errUnchanged
}
