package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/poll"
	"underlay/pkg/volumes/device"
)

// The interval in which the machine is checked for a device.
const (
	minPollInterval = 100 * time.Millisecond
	maxPollInterval = 2 * time.Second
)

// conflictTimeout is how long devices and links may contradict each other. Links lag behind when
// one volume is detached and another attached.
const conflictTimeout = 5 * time.Second

// A disk without a serial is looked up in the metadata. That is slow, and most disks appear with a
// serial within addressDelay.
const (
	addressDelay   = 2 * time.Second
	addressTimeout = 15 * time.Second
)

// awaitDevice waits for the device of a volume of size bytes (0: any size). It gives up after
// DeviceWait, or after conflictTimeout if devices and links contradict each other. The error says
// what was seen last.
func (s *Service) awaitDevice(ctx context.Context, volumeID string, size int64) (device.Disk, error) {
	started := time.Now()
	for pause := minPollInterval; ; pause = min(2*pause, maxPollInterval) {
		d, err := s.host.Find(volumeID)
		if errors.Is(err, device.ErrAbsent) && time.Since(started)+pause >= min(addressDelay, s.options.DeviceWait) {
			d, err = s.findByAddress(ctx, volumeID, err)
		}
		if err == nil {
			err = checkSize(d, size)
		}
		if err == nil {
			return d, nil
		}
		waited := time.Since(started) + pause
		if errors.Is(err, device.ErrConflict) && waited > conflictTimeout {
			return d, err
		}
		if waited > s.options.DeviceWait {
			return d, fmt.Errorf("wait %s for the device: %w", s.options.DeviceWait, err)
		}
		s.rescan(ctx, d, err)
		if poll.Sleep(ctx, pause) != nil {
			return d, fmt.Errorf("wait for the device: %w: %w", ctx.Err(), err)
		}
	}
}

// findByAddress returns the disk at the address that the metadata have for a volume. absent is the
// error of the search by serial.
func (s *Service) findByAddress(ctx context.Context, volumeID string, absent error) (device.Disk, error) {
	ctx, cancel := context.WithTimeout(ctx, addressTimeout)
	defer cancel()
	address, err := s.metadata.DiskAddress(ctx, volumeID)
	if err != nil {
		return device.Disk{}, fmt.Errorf("%w (%s)", absent, err.Error()) // its timeout is not that of the call
	}
	return s.host.FindAt(volumeID, address)
}

// checkUnused returns an error if a disk that was found only by its address is already in use before the volume is
// staged or published. It is then probably another disk.
func checkUnused(d device.Disk, volumeID string) error {
	if d.Address == nil {
		return nil
	}
	published, err := rawMounts(d)
	if err == nil && (len(published) > 0 || device.IsClaimed(d)) {
		err = fmt.Errorf("%w %s: its address %s leads to %s, which is in use", device.ErrConflict, volumeID, d.Address, d.Path)
	}
	return err
}

// checkSize returns ErrNotGrown if a device is too small for a volume of size bytes (0: any size).
func checkSize(d device.Disk, size int64) error {
	if size == 0 {
		return nil
	}
	actual, err := device.Size(d.Path)
	if err == nil && !device.IsLargeEnough(actual, size) {
		err = fmt.Errorf("%w: %s has %d bytes, the volume %d", device.ErrNotGrown, d.Path, actual, size)
	}
	return err
}

// rescan makes the kernel look for devices or their size, for hypervisors that do not report
// changes.
func (s *Service) rescan(ctx context.Context, d device.Disk, missing error) {
	var err error
	if errors.Is(missing, device.ErrNotGrown) {
		err = s.host.Rescan(d)
	} else {
		err = s.host.Discover()
	}
	if err != nil {
		klog.FromContext(ctx).V(2).Info("The rescan for devices failed", "err", err)
	}
}
