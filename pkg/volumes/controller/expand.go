package controller

import (
	"cmp"
	"context"
	"errors"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// ControllerExpandVolume extends a volume, attached or not, and waits until Cinder reports the new
// size.
func (s *Service) ControllerExpandVolume(ctx context.Context, r *csi.ControllerExpandVolumeRequest) (*csi.ControllerExpandVolumeResponse, error) {
	if r.GetVolumeId() == "" {
		return nil, invalidArgument("the request has no volume id")
	}
	if r.GetCapacityRange() == nil {
		return nil, invalidArgument("the request has no capacity range")
	}
	desired, err := readSizeRange(r.GetCapacityRange(), 1)
	if err != nil {
		return nil, err
	}
	ctx, p, done, err := s.begin(ctx, r.GetSecrets(), "volume "+r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer done()
	v, err := p.volume(ctx, r.GetVolumeId())
	if err != nil {
		return nil, readError(ctx, "read volume "+r.GetVolumeId(), err)
	}
	if err := s.checkNotHandedOver(ctx, v); err != nil {
		return nil, err
	}
	op := operation{"ControllerExpandVolume", "extend " + v.ID, eventNotExtended, volumeSubject(v)}
	v, err = (&expansion{p: p, desired: desired}).run(ctx, v)
	if err := s.report(ctx, op, err); err != nil {
		return nil, err
	}
	// NodeExpansionRequired is set even for a raw volume, and even if the volume already had the size. Some hypervisors
	// do not tell the guest that a disk has grown, and only NodeExpandVolume rescans the disk and checks its size.
	return &csi.ControllerExpandVolumeResponse{CapacityBytes: v.SizeGiB * gib, NodeExpansionRequired: true}, nil
}

// expansion is the state of one ControllerExpandVolume call.
type expansion struct {
	p       *project
	desired sizeRange
	// requested is true after this call has requested the extension. reset is true after it has asked Cinder to reset
	// the status that an earlier failure left. It does each at most once.
	requested, reset bool
}

func (e *expansion) run(ctx context.Context, v block.Volume) (_ block.Volume, err error) {
	for {
		if e.isLargeEnough(v) {
			if !e.desired.has(v.SizeGiB) {
				return v, status.Errorf(codes.OutOfRange, "volume %s already has %d GiB, and the request allows at most %d", v.ID, v.SizeGiB, e.desired.maxGiB)
			}
			return v, nil
		}
		rule := verdict.Decide(verdict.Expand, volumeFacts(v))
		switch rule.Action {
		case verdict.Act:
			err = e.extend(ctx, v)
		case verdict.Clear:
			err = e.resetState(ctx, rule, v)
		case verdict.Wait:
		default:
			return v, e.refuse(ctx, rule, v)
		}
		if err != nil {
			return v, err
		}
		if v, err = e.p.awaitVolume(ctx, v.ID, func(v block.Volume) bool {
			return verdict.Decide(verdict.Expand, volumeFacts(v)).Action != verdict.Wait
		}); err != nil {
			return v, err
		}
	}
}

// isLargeEnough reports whether the volume has the requested size and is not being extended. A
// failed extension leaves the old size.
func (e *expansion) isLargeEnough(v block.Volume) bool {
	return v.SizeGiB >= e.desired.minGiB && v.Status != block.StatusExtending && v.Status != block.StatusGone && v.Status != block.StatusDeleting
}

// extend sends the POST.
func (e *expansion) extend(ctx context.Context, v block.Volume) error {
	if e.requested {
		return withRemedy(sizeError("Cinder began to extend volume %s and stopped at %d GiB: %s", v.ID, v.SizeGiB, e.p.failureReason(ctx, v.ID)), verdict.CinderFails())
	}
	e.requested = true
	err := e.p.ExtendVolume(ctx, v.ID, e.desired.minGiB)
	switch {
	case err == nil:
		klog.FromContext(ctx).Info("Volume is being extended", "volume", v.ID, "fromGiB", v.SizeGiB, "toGiB", e.desired.minGiB)
		return nil
	case errors.Is(err, cloud.ErrQuota):
		return withRemedy(sizeError("extend volume %s to %d GiB: request a smaller size, or raise the limit: %v", v.ID, e.desired.minGiB, err), quotaRemedy(err))
	case errors.Is(err, cloud.ErrUnsupported):
		return withRemedy(status.Errorf(codes.FailedPrecondition, "extend volume %s: this Cinder cannot extend an attached volume: %v", v.ID, err), verdict.NeedsDetachedVolume())
	case errors.Is(err, cloud.ErrDenied) && len(v.Attachments) > 0: // the policy volume:extend_attached_volume
		return withRemedy(writeError(ctx, "extend attached volume "+v.ID, err), verdict.NeedsDetachedVolume())
	default:
		return volumeWriteError(ctx, "extend volume "+v.ID, v.ID, err)
	}
}

// sizeError returns the gRPC error for an extension that failed because of the size. After Aborted or
// ResourceExhausted, external-resizer would keep requesting the first size even if the user has
// asked for a smaller one since (pkg/util/util.go, IsFinalError).
func sizeError(format string, args ...any) error {
	return status.Errorf(codes.OutOfRange, format, args...)
}

// resetState asks Cinder to set a volume back to available after a failed extension. Most clouds
// allow that only to administrators.
func (e *expansion) resetState(ctx context.Context, rule verdict.Verdict, v block.Volume) error {
	if e.reset {
		return e.refuse(ctx, rule, v)
	}
	e.reset = true
	err := e.p.ResetError(ctx, v.ID)
	if errors.Is(err, cloud.ErrDenied) || errors.Is(err, cloud.ErrUnsupported) {
		return e.refuse(ctx, rule, v)
	}
	if err != nil {
		return writeError(ctx, "reset the state of volume "+v.ID, err)
	}
	klog.FromContext(ctx).Info("Volume is available again after a failed extension", "volume", v.ID)
	return nil
}

func (e *expansion) refuse(ctx context.Context, rule verdict.Verdict, v block.Volume) error {
	if v.Status != block.StatusErrorExtending {
		return volumeRefusal(rule, v, "")
	}
	return withRemedy(status.Errorf(codes.FailedPrecondition, "volume %s is %s: the extension failed, the data is unchanged, and your OpenStack administrator has to reset the volume's state; %s",
		v.ID, v.Status, cmp.Or(e.p.failureReason(ctx, v.ID), "Cinder reports no reason")), verdict.OfVolume(v))
}
