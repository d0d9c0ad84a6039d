package node

import (
	"context"

	"k8s.io/klog/v2"
)

// attachLimit returns the volume limit for the scheduler, and logs its reason. The kubelet requests it once for each
// registration. A configured limit applies even if it exceeds the capacity, which is only an estimate.
func (s *Service) attachLimit(ctx context.Context) int {
	limit := s.host.AttachLimit(s.options.AttachLimit)
	capacity, reason := s.host.Capacity()
	klog.FromContext(ctx).Info("The volume limit of this node", "limit", limit, "capacity", capacity, "reason", reason)
	if limit > capacity {
		// Contextual logging has no warnings.
		klog.Warningf("Warning: node-volume-attach-limit is %d, but this machine appears to support only %d volumes. Pods with "+
			"additional volumes can be scheduled here but cannot start. Lower the value, or remove it so that each node determines its own limit", limit, capacity)
	}
	return limit
}
