// Package identity determines the UID with which a cluster tags its load balancers. It uses the first of these UIDs
// that is available:
//
//  1. The UID of the kube-system namespace.
//  2. If reading that namespace is forbidden, the UID on load balancers that provably belong to this cluster's Services.
//     Those load balancers were tagged while the namespace was still readable.
//  3. The UID of the Service default/kubernetes (owner.Cluster.Alias).
//
// Objects that were tagged with the third UID are retagged once kube-system can be read.
package identity

import (
	"context"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"underlay/internal/keylock"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/spec"
)

// retryPeriod is how long to wait before reading the UID of kube-system again after a Forbidden error.
const retryPeriod = 5 * time.Minute

// Source determines and caches the identity of the cluster. It is safe for concurrent use.
type Source struct {
	// Name is the value of --cluster-name. ReadUID reads the UID of the kube-system namespace. Services lists all
	// Services of the cluster.
	Name      string
	ReadUID   func(context.Context) (string, error)
	Services  func() []*v1.Service
	Inventory *inventory.Inventory

	mu     keylock.Mutex
	cached *owner.Cluster
	// retryAt is when to try again to read the UID of kube-system. It is zero once that UID has been read.
	retryAt time.Time
}

// Cluster returns the identity of the cluster, which it determines on first use.
func (s *Source) Cluster(ctx context.Context) (owner.Cluster, error) {
	unlock, err := s.mu.Lock(ctx)
	if err != nil {
		return owner.Cluster{}, err
	}
	defer unlock()
	if s.cached == nil || !s.retryAt.IsZero() && time.Now().After(s.retryAt) {
		if err := s.refreshIdentity(ctx); err != nil {
			return owner.Cluster{}, fmt.Errorf("read the identity of this cluster: %w", err)
		}
	}
	return *s.cached, nil
}

// refreshIdentity reads the UID of kube-system into s.cached. If that read is forbidden and nothing is cached yet, it
// falls back to the UID on the cluster's load balancers, and then to the UID of the Service default/kubernetes. Once an
// identity is cached, a failed read is not an error.
func (s *Source) refreshIdentity(ctx context.Context) error {
	uid, err := s.ReadUID(ctx)
	if s.retryAt = (time.Time{}); err != nil {
		s.retryAt = time.Now().Add(retryPeriod)
	}
	if s.cached != nil {
		if err == nil {
			klog.FromContext(ctx).Info("The cluster identity is now readable; load balancers will be marked with it", "uid", uid)
			s.cached.UID = uid
		}
		// If the UID still cannot be read, the fallback identity stays in use.
		return nil
	}
	cluster := owner.Cluster{Name: s.Name, UID: uid}
	for _, service := range s.Services() {
		if service.Namespace == metav1.NamespaceDefault && service.Name == "kubernetes" {
			cluster.Alias = string(service.UID)
		}
	}
	if apierrors.IsForbidden(err) && cluster.Alias != "" {
		cluster.UID, err = s.uidFromBalancers(ctx)
	}
	if err == nil {
		s.cached = &cluster
	}
	return err
}

// uidFromBalancers returns the cluster UID with which this cluster's load balancers are tagged, or "" if there is none.
func (s *Source) uidFromBalancers(ctx context.Context) (uid string, err error) {
	in, now := &assign.Input{Cluster: owner.Cluster{Name: s.Name}, Services: s.Services()}, time.Now()
	if !slices.ContainsFunc(in.Services, func(s *v1.Service) bool { return spec.BalancerID(s) != "" }) {
		return "", nil
	}
	if in.Balancers, err = s.Inventory.Balancers(ctx, now, "", ""); err != nil {
		return "", err
	}
	if in.FloatingIPs, err = s.Inventory.FloatingIPs.Since(ctx, now); err != nil {
		return "", fmt.Errorf("list floating IPs: %w", err)
	}
	return assign.ClusterUID(in), nil
}
