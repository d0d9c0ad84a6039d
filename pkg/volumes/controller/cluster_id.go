package controller

import (
	"context"
	"errors"
	"time"

	"k8s.io/klog/v2"

	"underlay/pkg/volumes/block"
)

// Identity reads the ID of the cluster.
type Identity interface {
	// ClusterID returns the UID of the namespace kube-system.
	ClusterID(ctx context.Context) (string, error)
}

const (
	// clusterIDTimeout is how long a creation waits for the ID.
	clusterIDTimeout = 5 * time.Second
	// clusterIDRetry is how long objects are created without the ID after an attempt to read it has failed.
	clusterIDRetry = 10 * time.Second
)

// clusterID reads the ID of the cluster when it is first needed, and keeps it.
type clusterID struct {
	source Identity
	// lock protects the fields below. It is a channel so that a request can stop waiting for it when its context ends.
	lock   chan struct{}
	id     string
	failed time.Time
}

func newClusterID(source Identity) *clusterID {
	return &clusterID{source: source, lock: make(chan struct{}, 1)}
}

// get returns the ID, or "" if it cannot be read. It logs the first failure.
func (c *clusterID) get(ctx context.Context) string {
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return ""
	}
	if c.id != "" || time.Since(c.failed) < clusterIDRetry {
		return c.id
	}
	id, err := c.read(ctx)
	switch {
	case err == nil:
		c.id = id
		klog.FromContext(ctx).Info("New volumes, snapshots and backups carry the cluster's ID", "id", id)
	case ctx.Err() != nil: // this request has ended, and the next one tries again
	default:
		if c.failed.IsZero() {
			klog.FromContext(ctx).Info("New volumes, snapshots and backups carry only the cluster's name, so underlay cleanup cannot tell them from those of "+
				"another cluster with that name. For the ID, the driver needs permission to get the namespace kube-system", "err", err)
		}
		c.failed = time.Now()
	}
	return c.id
}

func (c *clusterID) read(ctx context.Context) (string, error) {
	if c.source == nil {
		return "", errors.New("the driver has no access to Kubernetes")
	}
	ctx, cancel := context.WithTimeout(ctx, clusterIDTimeout)
	defer cancel()
	return c.source.ClusterID(ctx)
}

// addClusterID adds the ID of this cluster, if it is known, to the metadata of a new object. An ID from the parameters
// of a class is removed. If the class sets the name of another cluster, the object gets no ID.
func (s *Service) addClusterID(ctx context.Context, metadata map[string]string) {
	delete(metadata, block.MetadataClusterID)
	if metadata[block.MetadataCluster] != s.cluster {
		return
	}
	if id := s.clusterID.get(ctx); id != "" {
		metadata[block.MetadataClusterID] = id
	}
}
