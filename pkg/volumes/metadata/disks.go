package metadata

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/pkg/volumes/device"
)

// maxAge is how old an answer of the metadata service may be: Nova caches it for 15 seconds by default
// (metadata_cache_expiration), and updates it only after the hypervisor has attached a disk.
const maxAge = 20 * time.Second

// listedDevice is an item of "devices" (_get_device_metadata in nova/api/metadata/base.py). The serial
// of a disk is its volume ID, also if the guest does not see it.
type listedDevice struct {
	Type    string `json:"type"`
	Bus     string `json:"bus"`
	Address string `json:"address"`
	Serial  string `json:"serial"`
}

// DiskAddress returns where the hypervisor has put the disk of a volume. It always uses the metadata service,
// regardless of Options.Order, because the config drive lists only the disks that the server was created with.
func (r *Reader) DiskAddress(ctx context.Context, volumeID string) (device.Address, error) {
	asked := time.Now()
	doc, err := r.service(ctx)
	if err != nil {
		return device.Address{}, fmt.Errorf("read the devices from the metadata service: %w", err)
	}
	r.mu.Lock()
	server := r.cached.ID
	r.mu.Unlock()
	if server != "" && server != doc.UUID {
		return device.Address{}, fmt.Errorf("the metadata service describes a server other than %s", server)
	}
	var devices []listedDevice
	if len(doc.Devices) > 0 {
		if err := json.Unmarshal(doc.Devices, &devices); err != nil {
			return device.Address{}, fmt.Errorf("read the devices in meta_data.json: %w", err)
		}
	}
	disks := slices.DeleteFunc(devices, func(d listedDevice) bool { return d.Type != "disk" })
	isVolume := func(d listedDevice) bool { return strings.EqualFold(d.Serial, volumeID) }
	i := slices.IndexFunc(disks, isVolume)
	if i < 0 {
		return device.Address{}, errors.New("the metadata service does not list it either")
	}
	found := disks[i]
	if slices.ContainsFunc(disks, func(d listedDevice) bool { return isVolume(d) != (d.Bus == found.Bus && d.Address == found.Address) }) {
		return device.Address{}, errors.New("the metadata service has no unique address for it")
	}
	return device.Address{Bus: found.Bus, ID: found.Address, AsOf: asked.Add(-maxAge)}, nil
}
