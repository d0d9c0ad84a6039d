package controller

import (
	"context"
	"time"

	"k8s.io/klog/v2"

	"underlay/pkg/volumes/verdict"
)

// Pods reports whether a volume keeps a Pod from starting.
type Pods interface {
	// HasWaitingPod reports whether a Pod that uses the volume is scheduled, and has not mounted its volumes.
	HasWaitingPod(ctx context.Context, volume Subject) (bool, error)
}

// podsTimeout limits the search for a waiting Pod, for which the RPC's own deadline often leaves no time. If the search
// delays the response too long, only the event has the advice.
const podsTimeout = 3 * time.Second

// impactOf returns what is known to wait for a blocked operation.
func (s *Service) impactOf(ctx context.Context, op operation) verdict.Impact {
	switch op.rpc {
	case "CreateVolume", "ControllerPublishVolume":
		return verdict.BlocksWorkload
	case "ControllerUnpublishVolume": // Kubernetes requests the next attachment only after the detachment
		if s.hasWaitingPod(ctx, op.subject) {
			return verdict.BlocksWorkload
		}
	}
	return verdict.BlocksRequest
}

// hasWaitingPod reports whether a Pod is seen to wait for a volume.
func (s *Service) hasWaitingPod(ctx context.Context, volume Subject) bool {
	if s.options.Pods == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), podsTimeout)
	defer cancel()
	waits, err := s.options.Pods.HasWaitingPod(ctx, volume)
	if err != nil {
		klog.FromContext(ctx).Info("Cannot tell whether a Pod waits for the volume", "volume", volume.VolumeID, "err", err)
	}
	return waits
}
