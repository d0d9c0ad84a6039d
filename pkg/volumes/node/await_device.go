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

// awaitDevice waits for the device of a volume of size bytes (0: any size). It gives up after
// DeviceWait, or after conflictTimeout if devices and links contradict each other. The error says
// what was seen last.
func (s *Service) awaitDevice(ctx context.Context, volumeID string, size int64) (device.Disk, error) {
	started := time.Now()
	for pause := minPollInterval; ; pause = min(2*pause, maxPollInterval) {
		d, err := s.findDevice(volumeID, size)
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

func (s *Service) findDevice(volumeID string, size int64) (device.Disk, error) {
	d, err := s.host.Find(volumeID)
	if err != nil || size == 0 {
		return d, err
	}
	actual, err := device.Size(d.Path)
	if err == nil && !device.IsLargeEnough(actual, size) {
		err = fmt.Errorf("%w: %s has %d bytes, the volume %d", device.ErrNotGrown, d.Path, actual, size)
	}
	return d, err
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
