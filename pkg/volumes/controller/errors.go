package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// defaultTimeout bounds an RPC whose caller sets no deadline.
const defaultTimeout = 10 * time.Minute

// withResponseMargin shortens the deadline by up to a second, so that the response arrives in time.
func withResponseMargin(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithTimeout(ctx, defaultTimeout)
	}
	margin := min(time.Until(deadline)/10, time.Second)
	return context.WithDeadline(ctx, deadline.Add(-margin))
}

// readError returns the gRPC error for a failed read. It is always retriable, because the state of the cloud is
// unknown.
func readError(ctx context.Context, what string, err error) error {
	if code, ended := contextCode(ctx, err); ended {
		return status.Errorf(code, "%s: %v", what, err)
	}
	return status.Errorf(codes.Unavailable, "%s: %v", what, err)
}

// writeError returns the gRPC error for a write that the cloud refused or whose outcome is unknown.
func writeError(ctx context.Context, what string, err error) error {
	if code, ended := contextCode(ctx, err); ended {
		return status.Errorf(code, "%s: %v", what, err)
	}
	refusal := status.Errorf(writeErrorCode(err), "%s: %v", what, err)
	switch code := status.Code(refusal); {
	case code == codes.ResourceExhausted:
		return withRemedy(refusal, quotaRemedy(err))
	case code == codes.PermissionDenied:
		return withRemedy(refusal, verdict.Denied())
	case isRetriable(code):
		return withRemedy(refusal, verdict.CloudFails())
	default: // the request is wrong, and the error says how
		return refusal
	}
}

// quotaRemedy returns the remedy for a write that a quota has refused.
func quotaRemedy(err error) verdict.Remedy {
	if exceeded, ok := errors.AsType[*block.QuotaError](err); ok {
		return verdict.NamedQuotaExceeded(exceeded.Quota)
	}
	return verdict.QuotaExceeded()
}

// volumeWriteError is like writeError, for a write that the volume's status should allow. It adds a remedy if Cinder
// rejects the write as busy anyway.
func volumeWriteError(ctx context.Context, what, volumeID string, err error) error {
	if errors.Is(err, cloud.ErrBusy) {
		return withRemedy(writeError(ctx, what, err), verdict.CinderRefuses(volumeID))
	}
	return writeError(ctx, what, err)
}

// finalError turns ResourceExhausted into FailedPrecondition for snapshots and retypes that were refused. The sidecars
// treat ResourceExhausted as an operation that may still succeed: external-snapshotter then blocks the deletion of the
// VolumeSnapshot (pkg/sidecar-controller/snapshot_controller.go, isCSIFinalError), and external-resizer ignores a
// change to another type.
func finalError(err error) error {
	if final := status.Convert(err); final.Code() == codes.ResourceExhausted {
		return withRemedy(status.Error(codes.FailedPrecondition, final.Message()), remedyOf(err))
	}
	return err
}

// isRetriable reports whether the sidecars call again after this code.
func isRetriable(code codes.Code) bool {
	return slices.Contains([]codes.Code{codes.Aborted, codes.Unavailable, codes.DeadlineExceeded, codes.Canceled}, code)
}

// contextCode returns the code for an RPC whose context has ended.
func contextCode(ctx context.Context, err error) (codes.Code, bool) {
	switch {
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		return codes.DeadlineExceeded, true
	case errors.Is(err, context.Canceled) || ctx.Err() != nil:
		return codes.Canceled, true
	default:
		return codes.OK, false
	}
}

// writeErrorCode returns the code for a failed write. An unclassified error is treated as an
// unknown outcome.
func writeErrorCode(err error) codes.Code {
	for _, c := range []struct {
		class error
		code  codes.Code
	}{
		{cloud.ErrAmbiguous, codes.Aborted},
		{cloud.ErrUnavailable, codes.Unavailable},
		{cloud.ErrBusy, codes.Aborted},
		{cloud.ErrQuota, codes.ResourceExhausted},
		{cloud.ErrNotFound, codes.NotFound},
		{cloud.ErrDenied, codes.PermissionDenied},
		{cloud.ErrInvalid, codes.InvalidArgument},
		{cloud.ErrUnsupported, codes.FailedPrecondition},
	} {
		if errors.Is(err, c.class) {
			return c.code
		}
	}
	return codes.Aborted
}

// refusalError returns the gRPC error for a verdict whose action is Refuse. detail may be empty.
func refusalError(v verdict.Verdict, object, state, detail string) error {
	text := fmt.Sprintf("%s is %s: %s", object, cmp.Or(state, "without a status"), v.Reason)
	if detail != "" {
		text += " (" + detail + ")"
	}
	return status.Error(v.Code, text)
}

// volumeRefusal is like refusalError, and adds the remedy for the volume's status.
func volumeRefusal(rule verdict.Verdict, v block.Volume, detail string) error {
	refusal := refusalError(rule, "volume "+v.ID, string(v.Status), detail)
	if rule.Code == codes.NotFound { // it is being deleted, and of no more use to this RPC
		return refusal
	}
	return withRemedy(refusal, verdict.OfVolume(v))
}

// invalidArgument returns the gRPC error for a request that can never succeed as it is.
func invalidArgument(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}

// aborted returns the gRPC error for an operation that is in progress, or that another call may
// complete.
func aborted(format string, args ...any) error {
	return status.Errorf(codes.Aborted, format, args...)
}
