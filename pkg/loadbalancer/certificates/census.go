package certificates

import (
	"context"
	"errors"
	"slices"
	"sync"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

// Census tracks which Services have certificates in Barbican, including certificates stored before a restart or for a
// deleted Service of the same name. It is safe for concurrent use.
type Census struct {
	// Barbican may be nil.
	Barbican cloudapi.CertificateReader

	mu     sync.Mutex
	listed bool
	// names is the set of Barbican secret names under which the cluster might have certificates.
	names map[string]bool
}

// Take lists the cluster's certificates in Barbican, records their names, and returns them. The result is empty if the
// cloud has no Barbican or forbids the listing.
//
// Later calls return nil without an API call, because the names are already known. Take lists again only if again is
// true, or if Barbican was unavailable during the last call.
func (c *Census) Take(ctx context.Context, cluster owner.Cluster, again bool) []tree.Certificate {
	c.mu.Lock()
	listed := c.listed
	c.mu.Unlock()
	if c.Barbican == nil || listed && !again {
		return nil
	}
	all, err := c.Barbican.StoredCertificates(ctx, "")
	if err != nil {
		klog.FromContext(ctx).V(2).Info("Cannot look for certificates without a Service", "err", err)
	}
	all = slices.DeleteFunc(all, func(cert tree.Certificate) bool { return !cluster.IsTag(cert.Owner) })
	for _, cert := range all {
		c.setMayHaveCertificates(cert.Name, true)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listed = !errors.Is(err, cloud.ErrUnavailable)
	return all
}

// setMayHaveCertificates records whether this cluster might have certificates in Barbican under the given Barbican
// secret name.
func (c *Census) setMayHaveCertificates(name string, mayExist bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names == nil {
		c.names = map[string]bool{}
	}
	if c.names[name] = true; !mayExist {
		delete(c.names, name)
	}
}

func (c *Census) mayHaveCertificates(service owner.Service) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names[owner.CertificateName(service)]
}
