package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"

	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/device"
)

// publishBlock bind-mounts the device node to a file.
func (s *Service) publishBlock(ctx context.Context, req publishRequest) error {
	d, err := s.awaitDevice(ctx, req.volumeID, 0)
	if err != nil {
		return err
	}
	done, err := s.isBlockPublished(ctx, d, req)
	if err == nil && !done {
		err = s.bindBlock(ctx, d, req)
	}
	if err != nil {
		return err
	}
	return updateProtection(d)
}

func (s *Service) bindBlock(ctx context.Context, d device.Disk, req publishRequest) error {
	others, err := rawMounts(d)
	switch {
	case err != nil:
		return err
	case len(others) == 0:
		if err := checkUnused(d, req.volumeID); err != nil {
			return err
		}
	case req.single:
		return alreadyPublishedError(req.volumeID, others[0].path)
	}
	if err := createFile(req.path); err != nil {
		return err
	}
	return s.bind(ctx, d.Path, req)
}

// isBlockPublished reports whether the target path is the device of the volume. It unmounts a stale
// device. Any other device is an error.
func (s *Service) isBlockPublished(ctx context.Context, d device.Disk, req publishRequest) (bool, error) {
	if err := checkNoSymlink(req.path); err != nil {
		return false, err
	}
	existing, isBlock, err := device.NumberAt(req.path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("inspect the target path: %w", err)
	case !isBlock:
		return false, nil
	}
	m, isMounted, err := mountAt(req.path)
	switch {
	case err != nil:
		return false, err
	case existing == d.Number && isMounted && req.readOnly && !m.readOnly:
		// A bind mount becomes read-only in a second step, before which a process may have died.
		return false, s.unmount(ctx, req.path)
	case existing == d.Number && !req.readOnly && m.readOnly:
		return false, errorf(codes.AlreadyExists, "volume %s is published at %s with read-only true", req.volumeID, req.path)
	case existing == d.Number:
		return true, nil
	case !isMounted || s.host.HasDevice(existing):
		return false, wrongDeviceError(req.path, existing, req.volumeID, d.Number)
	}
	m.number = existing
	return false, s.unmountStale(ctx, m)
}

// rawMounts returns the paths at which a device is published as a raw volume. The bind mount of a
// device node has the name of the node as its root. The kubelet binds each of them once more, in
// volumeDevices/VOLUME/dev; those do not count.
func rawMounts(d device.Disk) ([]mountPoint, error) {
	all, err := listMounts()
	return slices.DeleteFunc(all, func(m mountPoint) bool {
		if filepath.Base(m.root) != filepath.Base(d.Path) || kubeletDeviceMap.MatchString(m.path) {
			return true
		}
		existing, isBlock, err := device.NumberAt(m.path)
		return err != nil || !isBlock || existing != d.Number
	}), err
}

var kubeletDeviceMap = regexp.MustCompile(`/volumeDevices/[^/]+/dev/[^/]+$`)

// rawDeviceAt returns the device that is published at a path as a raw volume; false if there is
// none. It does not access a published filesystem, which could block.
func rawDeviceAt(path string) (device.Number, bool) {
	if m, isMounted, err := mountAt(path); err != nil || !isMounted || m.root == "/" {
		return device.Number{}, false
	}
	number, isBlock, _ := device.NumberAt(path)
	return number, isBlock
}

// createFile creates an empty file with its directories.
func createFile(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return fmt.Errorf("create the directory of the target path: %w", err)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY|syscall.O_NOFOLLOW, 0o660)
	if err != nil {
		return fmt.Errorf("create the target path: %w", err)
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("create the target path: %w", err)
	}
	return nil
}
