// Package metadata reads the ID, the availability zone and the disks of the server that it runs on,
// without credentials. The config drive and the metadata service have the same meta_data.json
// (https://docs.openstack.org/nova/latest/user/metadata.html).
package metadata

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/smallfile"
	"underlay/pkg/volumes/device"
)

// The sources for search-order in [Metadata].
const (
	ConfigDrive = "configDrive"
	Service     = "metadataService"
)

// Machine identifies a server.
type Machine struct {
	// ID is the server ID in Nova, Zone its availability zone; "" if no source has it.
	ID, Zone string
}

// Options configure a Reader.
type Options struct {
	// Order has ConfigDrive and Service in the order in which they are read.
	Order []string
	// Timeout bounds one request.
	Timeout time.Duration
	// URL is that of the metadata service, Drives are possible devices of the config drive, Formats
	// its possible filesystems. Empty values mean the defaults of Nova.
	URL             string
	Drives, Formats []string
	// Sys is the mount point of sysfs; default /sys.
	Sys string
}

const file = "openstack/latest/meta_data.json"

// The config drive has the label config-2 (nova/virt/configdrive.py), on VFAT in capitals.
var drives = []string{"/dev/disk/by-label/config-2", "/dev/disk/by-label/CONFIG-2"}

// formats are the values of Nova's config_drive_format.
var formats = []string{"iso9660", "vfat"}

// Reader reads the metadata of this server and caches them. It is safe for concurrent use.
type Reader struct {
	options Options
	client  *http.Client

	mu     sync.Mutex
	cached Machine
}

// New returns a Reader. It reads nothing.
func New(o Options) *Reader {
	if len(o.Order) == 0 {
		o.Order = []string{ConfigDrive, Service}
	}
	o.Sys = cmp.Or(o.Sys, "/sys")
	if len(o.Drives) == 0 {
		o.Drives = drives
	}
	if len(o.Formats) == 0 {
		o.Formats = formats
	}
	// No proxy: the address is link-local.
	return &Reader{options: o, client: &http.Client{Timeout: o.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}}
}

// Read returns the metadata of the first source that has ID and zone, else of the first that has
// the ID. Only complete metadata are cached.
func (r *Reader) Read(ctx context.Context) (Machine, error) {
	r.mu.Lock()
	known := r.cached
	r.mu.Unlock()
	if known.ID != "" {
		return known, nil
	}
	var errs []error
	var partial Machine
	for _, place := range r.options.Order {
		machine, err := r.readFrom(ctx, place)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", place, err))
			continue
		}
		if machine.Zone == "" { // the config drive is written once, possibly before the zone is known
			errs = append(errs, fmt.Errorf("%s: meta_data.json has no availability_zone", place))
			if partial.ID == "" {
				partial = machine
			}
			continue
		}
		r.mu.Lock()
		r.cached = machine
		r.mu.Unlock()
		klog.FromContext(ctx).Info("Read the metadata of this server", "server", machine.ID, "zone", machine.Zone, "from", place)
		return machine, nil
	}
	if partial.ID != "" {
		klog.FromContext(ctx).Info("No metadata source has the availability zone of this server", "server", partial.ID, "err", errors.Join(errs...))
		return partial, nil
	}
	return Machine{}, errors.Join(errs...)
}

func (r *Reader) readFrom(ctx context.Context, place string) (Machine, error) {
	var doc document
	var err error
	switch place {
	case ConfigDrive:
		var text []byte
		if text, err = r.drive(); err == nil {
			doc, err = parse(text)
		}
	case Service:
		doc, err = r.service(ctx)
	default:
		err = errors.New("unknown metadata source")
	}
	return Machine{ID: doc.UUID, Zone: doc.Zone}, err
}

// document is meta_data.json. Its devices are parsed only when they are needed, so that an unexpected entry does not
// prevent reading the server's ID and zone.
type document struct {
	UUID    string          `json:"uuid"`
	Zone    string          `json:"availability_zone"`
	Devices json.RawMessage `json:"devices"`
}

func parse(text []byte) (document, error) {
	var doc document
	if err := json.Unmarshal(text, &doc); err != nil {
		return document{}, fmt.Errorf("read meta_data.json: %w", err)
	}
	if doc.UUID == "" {
		return document{}, errors.New("meta_data.json has no uuid")
	}
	return doc, nil
}

// drive reads the config drive, which it mounts read-only for that.
func (r *Reader) drive() (text []byte, err error) {
	path := ""
	for _, candidate := range r.options.Drives {
		if _, err := os.Stat(candidate); err == nil {
			path = candidate
			break
		}
	}
	if path == "" {
		return nil, errors.New("there is none")
	}
	where, err := os.MkdirTemp("", "config-drive-")
	if err != nil {
		return nil, fmt.Errorf("create a directory to mount %s at: %w", path, err)
	}
	defer func() { err = errors.Join(err, os.Remove(where)) }()
	mounter := device.NewMounter()
	for _, kind := range r.options.Formats {
		if err = mounter.Mount(path, where, kind, []string{"ro"}); err == nil {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("mount %s: %w", path, err)
	}
	defer func() { err = errors.Join(err, mounter.Unmount(where)) }()
	return smallfile.Read(filepath.Join(where, file))
}
