package device

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Host has the paths at which a machine exposes its block devices. Local returns the usual ones.
type Host struct {
	// Sys is the mount point of sysfs, Dev the directory of device nodes, Links the directory of
	// udev's links by ID, Mounts the mount table, Kubelet the kubelet's root directory.
	Sys, Dev, Links, Mounts, Kubelet string
}

// Local returns the paths of this machine.
func Local() Host {
	return Host{Sys: "/sys", Dev: "/dev", Links: "/dev/disk/by-id", Mounts: "/proc/self/mountinfo", Kubelet: "/var/lib/kubelet"}
}

// Validate returns an error if a path is missing. Without one, a Host gives wrong answers instead of
// errors. Only Links may be empty: serials are in sysfs too.
func (h Host) Validate() error {
	if slices.Contains([]string{h.Sys, h.Dev, h.Mounts, h.Kubelet}, "") {
		return fmt.Errorf("a path of the machine is missing: %+v", h)
	}
	return nil
}

var (
	// ErrAbsent is returned if no device matches the volume. It may appear later.
	ErrAbsent = errors.New("no device of this volume")
	// ErrSerialLost is returned together with ErrAbsent if a SCSI disk no longer reports a serial. The disk may have been
	// removed or replaced, or may only be slow.
	ErrSerialLost = errors.New("no longer reports a serial number")
	// ErrConflict is returned if devices and links contradict each other.
	ErrConflict = errors.New("cannot tell which device is the volume")
)

// Disk is one block device.
type Disk struct {
	// Name is the name in sysfs, Path the device node.
	Name, Path string
	// Number identifies the device as long as it exists.
	Number Number
	// IdentifiedBy is the serial, link or address by which the device was found, for logs.
	IdentifiedBy string
	// Address is nil unless the device was found by its address alone.
	Address *Address
}

// Number is a device number.
type Number struct{ Major, Minor uint32 }

// String returns MAJOR:MINOR, as the kernel writes it.
func (n Number) String() string { return fmt.Sprintf("%d:%d", n.Major, n.Minor) }

// numberOf returns the device number of a device node.
func numberOf(info os.FileInfo) (Number, bool) {
	stat, ok := sysStat(info)
	if !ok || info.Mode()&os.ModeDevice == 0 || info.Mode()&os.ModeCharDevice != 0 {
		return Number{}, false
	}
	return Number{Major: unix.Major(stat), Minor: unix.Minor(stat)}, true
}

// NumberAt returns the number of the block device at a path, following links; false if the path is
// something else.
func NumberAt(path string) (Number, bool, error) {
	info, err := os.Stat(path)
	if err != nil {
		return Number{}, false, err
	}
	n, ok := numberOf(info)
	return n, ok, nil
}

// HasDevice reports whether the machine still has the device with this number.
func (h Host) HasDevice(n Number) bool {
	_, err := os.Stat(filepath.Join(h.Sys, "dev", "block", n.String()))
	return err == nil
}

// block returns the directory of a device in sysfs.
func (h Host) block(name string) string { return filepath.Join(h.Sys, "block", name) }

// disk returns the Disk for a name in sysfs, and checks that its node is that device.
func (h Host) disk(name, proof string) (Disk, error) {
	d := Disk{Name: name, Path: filepath.Join(h.Dev, strings.ReplaceAll(name, "!", "/")), IdentifiedBy: proof}
	text, err := os.ReadFile(filepath.Join(h.block(name), "dev"))
	if err != nil {
		return d, fmt.Errorf("read the number of device %s: %w", name, err)
	}
	if _, err := fmt.Sscanf(string(text), "%d:%d", &d.Number.Major, &d.Number.Minor); err != nil {
		return d, fmt.Errorf("read the number of device %s: %w", name, err)
	}
	actual, isBlock, err := NumberAt(d.Path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return d, fmt.Errorf("%w: %s has no device node yet", ErrAbsent, d.Path)
	case err != nil:
		return d, fmt.Errorf("inspect %s: %w", d.Path, err)
	case !isBlock || actual != d.Number:
		return d, fmt.Errorf("%w: %s is not the device %s (%s) of sysfs", ErrConflict, d.Path, name, d.Number)
	}
	return d, nil
}

// ServerID returns the server's ID from the firmware (DMI), where Nova's libvirt driver puts it
// (_get_guest_config_sysinfo); false if the machine is not known to be such a server. Distributions
// call the product "OpenStack Nova" or "OpenStack Compute".
func (h Host) ServerID() (string, bool) {
	folder := filepath.Join(h.Sys, "class", "dmi", "id")
	id := strings.ToLower(attribute(folder, "product_uuid"))
	return id, strings.HasPrefix(attribute(folder, "product_name"), "OpenStack") && looksLikeID(id)
}
