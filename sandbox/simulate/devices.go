package simulate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	simulator "underlay/sandbox/openstack"
)

const (
	// deviceMark is the file that marks a directory of this program. The running process holds its
	// lock.
	deviceMark = "underlay-simulate"
	// settleEvery is how often volumes are polled, so that devices appear and disappear even without API calls.
	settleEvery = 100 * time.Millisecond
	// deviceReleaseTimeout is how long the kernel may take to end a device that nobody uses.
	deviceReleaseTimeout = time.Second
)

// madeByUs is the content of the mark in a folder that is removed on exit. If the process is killed, the next run
// removes the folder.
const madeByUs = "made by underlay simulate\n"

// deviceParts are the subdirectories.
var deviceParts = []string{"images", "by-id", "sys"}

// deviceFolder holds the volumes of a running simulation; nil holds none.
type deviceFolder struct {
	path  string
	out   io.Writer
	cloud *simulator.Cloud
	mark  *os.File
	made  bool // the folder was not there before
}

// openDevices locks the directory, removes what a killed process left in it, and makes the volumes of the
// cloud block devices.
func (o *Options) openDevices(out io.Writer, cloud *simulator.Cloud) (*deviceFolder, error) {
	if o.VolumeDevices == "" {
		return nil, nil
	}
	if err := mayMakeDevices(); err != nil {
		return nil, fmt.Errorf("--volume-devices: %w", err)
	}
	path, err := filepath.Abs(o.VolumeDevices)
	if err != nil {
		return nil, fmt.Errorf("find the folder of --volume-devices: %w", err)
	}
	d := &deviceFolder{path: path, out: out, cloud: cloud}
	if err := d.take(); err != nil {
		return nil, fmt.Errorf("--volume-devices: %w", err)
	}
	err = errors.Join(d.clear(), cloud.UseVolumeDevices(simulator.VolumeDevices{
		Images: d.part("images"), Links: d.part("by-id"), Sys: d.part("sys"),
	}))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("--volume-devices: %w", err), d.close())
	}
	return d, nil
}

// mayMakeDevices returns an error if this process cannot create loop devices.
func mayMakeDevices() error {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return errors.New("this machine has no loop devices (/dev/loop-control), which volumes need; use Linux with the loop module")
	case errors.Is(err, fs.ErrPermission) || os.Geteuid() != 0:
		return errors.Join(errors.New("only root may create block devices: run as root, or without this flag"), closed(control))
	case err != nil:
		return fmt.Errorf("look for loop devices: %w", err)
	}
	return control.Close()
}

// closed closes a file, which may be nil.
func closed(file *os.File) error {
	if file == nil {
		return nil
	}
	return file.Close()
}

func (d *deviceFolder) part(name string) string { return filepath.Join(d.path, name) }

// take marks and locks the directory. It must be new, empty, or marked and not locked.
func (d *deviceFolder) take() error {
	entries, err := os.ReadDir(d.path)
	d.made = errors.Is(err, fs.ErrNotExist)
	if err != nil && !d.made {
		return fmt.Errorf("read the folder: %w", err)
	}
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return fmt.Errorf("create the folder: %w", err)
	}
	_, err = os.Stat(d.part(deviceMark))
	if len(entries) > 0 && err != nil {
		return fmt.Errorf("%s contains unrelated files, which would be deleted: specify an empty or new folder", d.path)
	}
	mark, err := os.OpenFile(d.part(deviceMark), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("mark the folder: %w", err)
	}
	if err := syscall.Flock(int(mark.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		if errors.Is(err, syscall.EWOULDBLOCK) {
			err = errors.New("another underlay simulate keeps its volumes there")
		}
		return errors.Join(fmt.Errorf("lock %s: %w", d.path, err), mark.Close())
	}
	d.mark = mark
	return d.recordCreator()
}

// recordCreator records whether this program created the folder, or reads that from the mark of a killed run.
func (d *deviceFolder) recordCreator() error {
	before, err := io.ReadAll(d.mark)
	if err != nil {
		return errors.Join(fmt.Errorf("read the mark of the folder: %w", err), d.mark.Close())
	}
	if string(before) == madeByUs {
		d.made = true
	} else if d.made {
		if _, err := d.mark.WriteString(madeByUs); err != nil {
			return errors.Join(fmt.Errorf("mark the folder: %w", err), d.mark.Close())
		}
	}
	return nil
}

// clear removes what a killed process left behind, and prints that.
func (d *deviceFolder) clear() error {
	images, err := os.ReadDir(d.part("images"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("look for files of an earlier run: %w", err)
	}
	links, err := os.ReadDir(d.part("by-id"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("look for links of an earlier run: %w", err)
	}
	if len(images)+len(links) > 0 {
		d.say("Removing what a killed run left in %s: volume files: %d, device links: %d.", d.path, len(images), len(links))
	}
	return errors.Join(d.remove(), d.reportUsed(0))
}

// remove deletes all files in the folder except the mark.
func (d *deviceFolder) remove() error {
	var problems []error
	for _, name := range deviceParts {
		if err := os.RemoveAll(d.part(name)); err != nil {
			problems = append(problems, fmt.Errorf("remove the files of volumes: %w", err))
		}
	}
	return errors.Join(problems...)
}

// introduce prints where the devices are and the flags that a node service needs to find them.
func (d *deviceFolder) introduce(text io.Writer, url string) {
	if d == nil {
		return
	}
	_, _ = fmt.Fprintf(text, `
Volumes are files in %s, and block devices while they are attached.
The flags of cinder-csi-plugin for a node service with them, as the server NAME:
  --device-links=%s --sysfs=%s --metadata-url=%s
`, d.part("images"), d.part("by-id"), d.part("sys"), simulator.MetadataURL(url, "NAME"))
}

// run creates and removes devices as they become due, until the context ends.
func (d *deviceFolder) run(ctx context.Context) {
	if d == nil {
		return
	}
	ticker := time.NewTicker(settleEvery)
	defer ticker.Stop()
	for ctx.Err() == nil {
		d.cloud.Volumes() // reading applies due state changes
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

// close takes all devices away and removes all files.
func (d *deviceFolder) close() error {
	if d == nil {
		return nil
	}
	problems := []error{d.cloud.Close(), d.remove(), os.Remove(d.part(deviceMark)), d.mark.Close()}
	if d.made {
		problems = append(problems, os.Remove(d.path))
	}
	return errors.Join(append(problems, d.reportUsed(deviceReleaseTimeout))...)
}

// reportUsed waits for the devices backed by this folder to be released, and prints those still in use.
func (d *deviceFolder) reportUsed(patience time.Duration) error {
	used, err := devicesOn(d.part("images"))
	for begin := time.Now(); len(used) > 0 && time.Since(begin) < patience; used, err = devicesOn(d.part("images")) {
		time.Sleep(patience / 20)
	}
	for _, device := range used {
		d.say("%s, which was a volume, is still in use%s. It is removed after its last use; data written to it is lost.", device.path, device.where())
	}
	return err
}

func (d *deviceFolder) say(format string, args ...any) {
	_, _ = fmt.Fprintf(d.out, format+"\n", args...)
}

// usedDevice is a loop device with the places where it is mounted.
type usedDevice struct {
	path   string
	mounts []string
}

func (u usedDevice) where() string {
	if len(u.mounts) == 0 {
		return ""
	}
	return ": mounted at " + strings.Join(u.mounts, ", ")
}

// devicesOn returns the loop devices for files in a directory, by sysfs and proc(5). The file may
// no longer exist.
func devicesOn(folder string) ([]usedDevice, error) {
	names, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
	if err != nil || len(names) == 0 {
		return nil, err
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return nil, fmt.Errorf("look for mounts of volumes: %w", err)
	}
	var used []usedDevice
	for _, name := range names {
		file, err := os.ReadFile(name)
		if err != nil || !strings.HasPrefix(string(file), folder+"/") {
			continue // the device is gone or is not ours
		}
		device := usedDevice{path: "/dev/" + filepath.Base(filepath.Dir(filepath.Dir(name)))}
		for line := range strings.Lines(string(mounts)) {
			if fields := strings.Fields(line); len(fields) > 1 && fields[0] == device.path {
				device.mounts = append(device.mounts, fields[1])
			}
		}
		used = append(used, device)
	}
	return used, nil
}
