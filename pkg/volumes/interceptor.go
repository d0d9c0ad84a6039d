package volumes

import (
	"context"
	"errors"
	"path"
	"runtime/debug"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/pkg/volumes/csimetrics"
)

// frequentCalls are the calls that sidecars and the kubelet repeat all the time.
var frequentCalls = map[string]bool{
	"Probe": true, "GetPluginInfo": true, "GetPluginCapabilities": true,
	"ControllerGetCapabilities": true, "GroupControllerGetCapabilities": true,
	"NodeGetCapabilities": true, "NodeGetVolumeStats": true, "ListVolumes": true, "ListSnapshots": true,
	"GetCapacity": true, "ControllerGetVolume": true, "ControllerGetVolumeHealth": true, "ControllerListVolumeHealth": true,
}

// logCalls logs and counts each call, and gives every error a gRPC code.
func logCalls(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	method := path.Base(info.FullMethod)
	log := klog.FromContext(ctx).WithValues(requestValues(request)...)
	log.V(5).Info("Called", "rpc", method, "request", loggedRequest{request})
	started := time.Now()
	answer, err := recoverPanic(klog.NewContext(ctx, log), method, request, next)
	err = sanitizeForEvent(withCode(err))
	took := time.Since(started)
	csimetrics.ObserveCall(method, err, took)
	values := []any{"rpc", method, "code", status.Code(err).String(), "took", took.Round(time.Millisecond)}
	switch {
	case err != nil:
		log.Info("Call failed", append(values, "err", status.Convert(err).Message())...)
	case frequentCalls[method]:
		log.V(4).Info("Answered", values...)
	default:
		log.Info("Answered", values...)
	}
	return answer, err
}

// recoverPanic turns a panic into Aborted, since the state is unknown. The sidecars take Internal
// as final and would forget a volume.
func recoverPanic(ctx context.Context, method string, request any, next grpc.UnaryHandler) (answer any, err error) {
	defer func() {
		if p := recover(); p != nil {
			csimetrics.CountPanic()
			klog.FromContext(ctx).Error(nil, "Call panicked", "rpc", method, "panic", p, "stack", string(debug.Stack()))
			answer, err = nil, status.Errorf(codes.Aborted, "%s panicked, see the driver's log; the call can be retried", method)
		}
	}()
	return next(ctx, request)
}

// withCode adds a gRPC code to an error that has none. It always chooses a code after which the sidecars retry.
func withCode(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return status.Error(codes.DeadlineExceeded, err.Error())
	case errors.Is(err, context.Canceled):
		return status.Error(codes.Canceled, err.Error())
	default:
		return status.Error(codes.Aborted, err.Error())
	}
}

// requestValues returns the IDs in a request for its log lines.
func requestValues(request any) []any {
	var values []any
	if r, ok := request.(interface{ GetVolumeId() string }); ok {
		values = append(values, "volume", r.GetVolumeId())
	}
	if r, ok := request.(interface{ GetNodeId() string }); ok {
		values = append(values, "node", r.GetNodeId())
	}
	if r, ok := request.(interface{ GetSnapshotId() string }); ok && r.GetSnapshotId() != "" {
		values = append(values, "snapshot", r.GetSnapshotId())
	}
	if r, ok := request.(interface{ GetName() string }); ok {
		values = append(values, "name", r.GetName())
	}
	return values
}
