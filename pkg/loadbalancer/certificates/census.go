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

// Census finds the certificates that earlier processes, and earlier Services of the same name, have left. It is safe for concurrent use.
type Census struct {
	// Barbican may be nil.
	Barbican cloudapi.Certificates

	mu    sync.Mutex
	taken bool
	// names are those under which the cluster may have certificates.
	names map[string]bool
}

// Take returns the certificates of the cluster the first time, and again if asked to: this process knows what it stores
// and deletes itself. Without Barbican, or the right to use it, there are none.
func (c *Census) Take(ctx context.Context, cluster owner.Cluster, again bool) []tree.Certificate {
	c.mu.Lock()
	taken := c.taken
	c.mu.Unlock()
	if c.Barbican == nil || taken && !again {
		return nil
	}
	all, err := c.Barbican.StoredCertificates(ctx, "")
	if err != nil {
		klog.FromContext(ctx).V(2).Info("Cannot look for certificates without a Service", "err", err)
	}
	all = slices.DeleteFunc(all, func(one tree.Certificate) bool { return !cluster.IsTag(one.Owner) })
	for _, one := range all {
		c.note(one.Name, true)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.taken = !errors.Is(err, cloud.ErrUnavailable)
	return all
}

// note records whether there may be certificates of a name.
func (c *Census) note(name string, some bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names == nil {
		c.names = map[string]bool{}
	}
	if c.names[name] = true; !some {
		delete(c.names, name)
	}
}

// found reports whether a Service of this name may have certificates.
func (c *Census) found(service owner.Service) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names[owner.CertificateName(service)]
}
