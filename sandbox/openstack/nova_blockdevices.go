package openstack

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Disks of a new server, as nova/block_device.py, nova/compute/api.py
// (_validate_bdm) and nova/virt/block_device.py have them.

// blockDevice is one of block_device_mapping_v2.
type blockDevice struct {
	Source      string          `json:"source_type"`
	Destination string          `json:"destination_type"`
	UUID        string          `json:"uuid"`
	BootIndex   json.RawMessage `json:"boot_index"`
	Size        json.RawMessage `json:"volume_size"`
	Type        string          `json:"volume_type"`
	Tag         string          `json:"tag"`
	Format      string          `json:"guest_format"`
	Delete      json.RawMessage `json:"delete_on_termination"`
	// The guest's names for a disk are the host's to choose: these are hints.
	DeviceName any `json:"device_name"`
	DeviceType any `json:"device_type"`
	DiskBus    any `json:"disk_bus"`

	// volume is the one that is there already.
	volume *cinderVolume
}

func (d *blockDevice) boots() bool { return strings.Trim(string(d.BootIndex), `"`) == "0" }

// blockDevices reads and checks the disks of a new server.
func (n *nova) blockDevices(r *request, wanted *createRequest) ([]*blockDevice, *response) {
	var devices []*blockDevice
	if len(wanted.Disks) > 0 {
		reader := json.NewDecoder(strings.NewReader(string(wanted.Disks)))
		reader.DisallowUnknownFields()
		if err := reader.Decode(&devices); err != nil {
			return nil, refuse("Invalid input for field/attribute block_device_mapping_v2. " + err.Error())
		}
	}
	boot := 0
	for _, d := range devices {
		if refused := n.checkDevice(r, wanted, d); refused != nil {
			return nil, refused
		}
		if d.boots() {
			boot++
		}
	}
	switch {
	case wanted.ImageRef == "" && len(devices) == 0:
		return nil, refuse("Missing imageRef attribute")
	case boot > 1 || boot == 0 && wanted.ImageRef == "":
		return nil, refuse("Block Device Mapping is Invalid: Boot sequence for the instance and image/block device mapping combination is not valid.")
	}
	return devices, nil
}

func invalidDisk(reason string) *response {
	return refuse("Block Device Mapping is Invalid: " + reason)
}

// checkVolume finds the volume that a disk is, which must be free.
func (n *nova) checkVolume(r *request, d *blockDevice, several bool) *response {
	v, err := n.cloud.cinder.volume(r, d.UUID)
	switch {
	case several:
		return refuse("Cannot attach one or more volumes to multiple instances")
	case err != nil:
		return invalidDisk("failed to get volume " + d.UUID + ".")
	case v.Status != cinderAvailable && (!v.multiattach || v.Status != cinderInUse):
		return refuse("Invalid volume: Volume " + v.ID + " status must be available to reserve, but the current status is " + v.Status + ".")
	case d.boots() && !v.bootable:
		return refuse("Block Device " + v.ID + " is not bootable.")
	}
	d.volume = v
	return nil
}

func (n *nova) checkDevice(r *request, wanted *createRequest, d *blockDevice) *response {
	if d.Destination == "" {
		d.Destination = map[bool]string{true: "volume", false: "local"}[d.Source == "volume" || d.Source == "snapshot"]
	}
	if d.Tag != "" && !r.since(42) {
		return refuse("Invalid input for field/attribute block_device_mapping_v2. Additional properties are not allowed ('tag' was unexpected)")
	}
	size, err := cinderSize(d.Size)
	switch kind := d.Source + " to " + d.Destination; kind {
	case "image to local":
		if !n.cloud.glance.has(d.UUID) || !d.boots() {
			return invalidDisk("failed to get image " + d.UUID + ".")
		}
	case "blank to local": // flavors have neither here
		if d.Format == "swap" {
			return refuse("Swap drive requested is larger than instance type allows.")
		}
		return refuse("Ephemeral disks requested are larger than the instance type allows. If no size is given in one block device mapping, " +
			"flavor ephemeral size will be used.")
	case "volume to volume":
		return n.checkVolume(r, d, max(wanted.MinCount, wanted.MaxCount) > 1)
	case "image to volume", "blank to volume":
		if err != nil || size == 0 {
			return refuse("Images with destination_type 'volume' need to have a non-zero size specified")
		}
		if d.Source == "image" && !n.cloud.glance.has(d.UUID) {
			return invalidDisk("failed to get image " + d.UUID + ".")
		}
	case "snapshot to volume":
		if _, err := n.cloud.cinder.snapshots.visible(r, "Snapshot", d.UUID); err != nil {
			return invalidDisk("failed to get snapshot " + d.UUID + ".")
		}
	default:
		return invalidDisk("no disk from " + kind + ".")
	}
	return nil
}

// addDisks gives a new server its volumes, in order. One that is made for it keeps it
// in BUILD; one that cannot be made leaves it in ERROR.
func (n *nova) addDisks(r *request, s *server, devices []*blockDevice) {
	c := n.cloud.cinder
	for _, d := range devices {
		if d.boots() && d.Destination == "volume" {
			s.ImageID = ""
		}
		if d.Destination == "local" {
			s.ImageID = d.UUID
			continue
		}
		v, wait := d.volume, time.Duration(0)
		if v == nil {
			created, err := c.makeVolume(r, d.volumeBody(), cinderHints{})
			if err != nil {
				n.setStatus(s, "ERROR")
				return
			}
			v, wait = created, c.pace.Create
		}
		a := &cinderAttachment{cinderBase: c.newBase(v.ProjectID, r.Token.UserID, cinderReserved), volume: v, serverID: s.ID}
		c.attachments.add(a)
		disk := &serverVolume{
			volume: v, attachment: a, id: newID(), tag: d.Tag, deleteOnTermination: slices.Contains([]string{"true", `"true"`, `"True"`, "1"}, string(d.Delete)),
		}
		disk.device = "/dev/vda"
		if !d.boots() {
			disk.device = n.device(s)
		}
		s.volumes = append(s.volumes, disk)
		s.buildUntil = latest(s.buildUntil, time.Now().Add(wait+c.pace.Attach))
		if d.volume != nil {
			c.transitionTo(v, cinderReserved)
			n.connect(s, disk)
			continue
		}
		c.later(a, wait, func() {
			if v.Status != cinderAvailable {
				n.setStatus(s, "ERROR")
				return
			}
			n.connect(s, disk)
		})
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// volumeBody is the volume that Nova asks Cinder for.
func (d *blockDevice) volumeBody() *volumeBody {
	body := &volumeBody{Size: d.Size}
	if d.Type != "" {
		body.Type = &d.Type
	}
	switch d.Source {
	case "image":
		body.Image = &d.UUID
	case "snapshot":
		body.Snapshot = &d.UUID
	}
	return body
}

// checkParts refuses an image or groups that do not exist. The groups are
// given as ids; nil are Neutron's default.
func (n *nova) checkParts(r *request, wanted *createRequest) (groups []string, refused *response) {
	if wanted.ImageRef != "" && !n.cloud.glance.has(lastSegment(wanted.ImageRef)) {
		return nil, refuse("Can not find requested image")
	}
	for _, group := range wanted.SecurityGroups {
		id, status := n.cloud.neutron.groupNamed(r.Token.ProjectID, group["name"])
		switch {
		case status == http.StatusConflict:
			refused := novaError(status, "Multiple security groups found matching '"+group["name"]+"'. Use an ID to be more specific.")
			return nil, &refused
		case id == "":
			return nil, refuse("Security group " + group["name"] + " not found for project " + r.Token.ProjectID + ".")
		case !slices.Contains(groups, id):
			groups = append(groups, id)
		}
	}
	if len(groups) == 1 && groups[0] == n.cloud.neutron.defaultGroup(r.Token.ProjectID).ID {
		groups = nil
	}
	return groups, nil
}
