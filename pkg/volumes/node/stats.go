package node

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/device"
)

// NodeGetVolumeStats returns the usage of a filesystem or the size of a raw volume.
func (s *Service) NodeGetVolumeStats(_ context.Context, r *csi.NodeGetVolumeStatsRequest) (*csi.NodeGetVolumeStatsResponse, error) {
	if err := checkVolumeAndPath(r.GetVolumeId(), "the volume path", r.GetVolumePath()); err != nil {
		return nil, err
	}
	usage, err := usageAt(r.GetVolumePath())
	if err != nil {
		return nil, grpcError(err)
	}
	return &csi.NodeGetVolumeStatsResponse{Usage: usage}, nil
}

func usageAt(path string) ([]*csi.VolumeUsage, error) {
	_, isBlock, err := device.NumberAt(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, errorf(codes.NotFound, "there is no %s", path)
	}
	if err != nil {
		return nil, fmt.Errorf("inspect the volume path: %w", err)
	}
	if isBlock {
		size, err := device.Size(path)
		return []*csi.VolumeUsage{{Unit: csi.VolumeUsage_BYTES, Total: size}}, err
	}
	_, isMounted, err := mountAt(path)
	if err != nil {
		return nil, err
	}
	if !isMounted {
		return nil, errorf(codes.NotFound, "nothing is mounted at %s", path)
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(path, &fs); err != nil {
		return nil, fmt.Errorf("read the usage of %s: %w", path, err)
	}
	blockSize := uint64(fs.Bsize)
	total, free, available := int64(fs.Blocks*blockSize), int64(fs.Bfree*blockSize), int64(fs.Bavail*blockSize)
	return []*csi.VolumeUsage{
		{Unit: csi.VolumeUsage_BYTES, Total: total, Used: total - free, Available: available},
		{Unit: csi.VolumeUsage_INODES, Total: int64(fs.Files), Used: int64(fs.Files - fs.Ffree), Available: int64(fs.Ffree)},
	}, nil
}
