package node

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/device"
)

// grpcError returns the status for an error. The kubelet derives from the code whether anything may be mounted:
// FailedPrecondition means that nothing was done and an operator has to act; everything else is Unavailable. Internal
// would mean "nothing is mounted", which is not known.
func grpcError(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	code := codes.Unavailable
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		code = codes.DeadlineExceeded
	case errors.Is(err, context.Canceled):
		code = codes.Canceled
	case errors.Is(err, device.ErrConflict), errors.Is(err, device.ErrNotBlank), errors.Is(err, device.ErrDamaged), errors.Is(err, device.ErrNotResizable):
		code = codes.FailedPrecondition
	}
	return status.Error(code, err.Error()+adviceFor(err))
}

// adviceFor returns advice to append to an error that may not end by itself, or "". The node service has no access to the
// API server, but the kubelet copies its errors into the Pod's events.
func adviceFor(err error) string {
	switch {
	case errors.Is(err, device.ErrAbsent):
		return "; if this persists, compare `openstack server volume list SERVER` with `lsblk -o +SERIAL` on this node, and see " + string(block.ManualNoDevice)
	case errors.Is(err, device.ErrConflict):
		return "; run `udevadm trigger --subsystem-match=block` on this node, and if that does not help, drain and reboot the node; see " + string(block.ManualMount)
	case errors.Is(err, device.ErrNotGrown):
		return "; if this persists, stop the volume's Pods until it is detached, and expand a restored PVC that has never started by 1 GiB; see " +
			string(block.ManualResize)
	case errors.Is(err, device.ErrNotResizable):
		return "; copy the data to a larger volume"
	}
	return ""
}

// wrongDeviceError is the error for a path of a volume at which another device is mounted.
func wrongDeviceError(path string, mounted device.Number, volumeID string, actual device.Number) error {
	return errorf(codes.FailedPrecondition, "%s has device %s mounted, and volume %s is %s: unmount the path if no Pod uses it, or else drain and reboot the node; see %s",
		path, mounted, volumeID, actual, block.ManualMount)
}

// alreadyPublishedError is the error for a volume with a single writer that is published already.
func alreadyPublishedError(volumeID, path string) error {
	return errorf(codes.FailedPrecondition, "volume %s may be published at only one path on this node and is already published at %s: this Pod starts when the Pod that uses that path has ended",
		volumeID, path)
}

func errorf(code codes.Code, format string, args ...any) error {
	return status.Errorf(code, format, args...)
}
