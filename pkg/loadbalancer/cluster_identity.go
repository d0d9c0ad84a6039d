package loadbalancer

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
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

// cluster returns the identity with which this cluster marks its load balancers:
//
//	the UID of kube-system can be read              → that
//	it is forbidden, and load balancers that are
//	provably those of our Services carry a UID      → that: it could be read when they were made
//	it is forbidden                                 → the UID of the Service default/kubernetes
//
// Objects with another mark of ours get the right one when the UID can be read again.
func (c *Controller) cluster(ctx context.Context, name string) (owner.Cluster, error) {
	known := c.identity.Load()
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

// identityFromBalancers is the cluster UID in the marks of this cluster's load balancers, "" where none has one. Such a
// load balancer has the generated name of one of our Services, which names it in its annotation and shows its address.
// A copy of a Service in another cluster never does both. If they carry different UIDs, it is the one on more than half
// of them.
func (c *Controller) identityFromBalancers(ctx context.Context, name string) (string, error) {
	k, end := c.lists.startSharedRead()
	defer end()
	votes, total := map[string]int{}, 0
	for _, service := range c.listServices() {
		s := newServiceInfo(owner.Cluster{Name: name}, service, nil)
		if s.annotatedID() == "" || len(service.Status.LoadBalancer.Ingress) == 0 {
			continue
		}
		all, err := k.all(ctx, false)
		if err != nil {
			return "", fmt.Errorf("list load balancers: %w", err)
		}
		b := pick(all, func(b *tree.Balancer) bool {
			return b.ID == s.annotatedID() && owner.MarkedCluster(b.Tags, b.Description) != "" && s.matchesName(b)
		})
		if b == nil {
			continue
		}
		told, err := statusShowsAddress(ctx, k, s, b, all)
		if err != nil {
			return "", err
		}
		if told {
			votes[owner.MarkedCluster(b.Tags, b.Description)]++
			total++
		}
	}
	for uid, n := range votes {
		if 2*n > total {
			return uid, nil
		}
	}
	return "", nil
}
