package loadbalancer

import (
	"context"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
)

// identity is what this process knows of its cluster.
type identity struct {
	uid, alias string
	// retryAt is when to read the UID again after a Forbidden error; zero: never.
	retryAt time.Time
}

const (
	// identityRetry is the time to the next attempt after a Forbidden error.
	identityRetry = 5 * time.Minute
	identityKey   = "identity"
)

// identify returns the identity with which this cluster marks its load balancers:
//
//	the UID of kube-system can be read              → that
//	it is forbidden, and load balancers that are
//	provably those of our Services carry a UID      → that: it could be read when they were made
//	it is forbidden                                 → the UID of the Service default/kubernetes
//
// Objects with another mark of ours get the right one when the UID can be read again.
func (c *Controller) identify(ctx context.Context) (owner.Cluster, error) {
	name, known := c.options.ClusterName, c.identity.Load()
	if known.stale() {
		release, err := c.locks.Lock(ctx, identityKey)
		if err != nil {
			return owner.Cluster{}, err
		}
		defer release()
		if known = c.identity.Load(); known.stale() {
			if known, err = c.readIdentity(ctx, name, known); err != nil {
				return owner.Cluster{}, fmt.Errorf("read the identity of this cluster: %w", err)
			}
			c.identity.Store(known)
		}
	}
	return owner.Cluster{Name: name, UID: known.uid, Alias: known.alias}, nil
}

func (i *identity) stale() bool {
	return i == nil || !i.retryAt.IsZero() && time.Now().After(i.retryAt)
}

// readIdentity reads the identity. before is the previous result, or nil.
func (c *Controller) readIdentity(ctx context.Context, name string, before *identity) (*identity, error) {
	uid, err := c.readUID(ctx)
	switch {
	case err == nil && before != nil:
		klog.FromContext(ctx).Info("The cluster identity is now readable; load balancers will be marked with it", "uid", uid)
		return &identity{uid: uid, alias: before.alias}, nil
	case err == nil:
		return &identity{uid: uid, alias: c.alias()}, nil
	case before != nil:
		return &identity{uid: before.uid, alias: before.alias, retryAt: time.Now().Add(identityRetry)}, nil
	case !apierrors.IsForbidden(err):
		return nil, err
	}
	next := &identity{alias: c.alias(), retryAt: time.Now().Add(identityRetry)}
	if next.alias == "" {
		return nil, err
	}
	next.uid, err = c.identityFromBalancers(ctx, name)
	return next, err
}

// alias is the UID of the Service default/kubernetes, which every cluster has.
func (c *Controller) alias() string {
	for _, service := range c.listServices() {
		if service.Namespace == metav1.NamespaceDefault && service.Name == "kubernetes" {
			return string(service.UID)
		}
	}
	return ""
}

// identityFromBalancers is the cluster UID in the marks of this cluster's load balancers, "" where none has one.
func (c *Controller) identityFromBalancers(ctx context.Context, name string) (uid string, err error) {
	in, now := &assign.Input{Cluster: owner.Cluster{Name: name}, Services: c.listServices()}, time.Now()
	if !slices.ContainsFunc(in.Services, func(s *v1.Service) bool { return spec.BalancerID(s) != "" }) {
		return "", nil
	}
	if in.Balancers, err = c.inventory.Balancers(ctx, now, "", ""); err != nil {
		return "", err
	}
	if in.FloatingIPs, err = c.inventory.FloatingIPs.Since(ctx, now); err != nil {
		return "", fmt.Errorf("list floating IPs: %w", err)
	}
	return assign.ClusterUID(in), nil
}
