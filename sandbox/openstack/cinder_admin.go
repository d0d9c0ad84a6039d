package openstack

import (
	"errors"
	"maps"
	"slices"
	"time"
)

// Functions for tests that read and change volumes directly. They do not count as calls.

// VolumeTypeSpec is a volume type to add.
type VolumeTypeSpec struct {
	Name, Description string
	// Multiattach lets volumes of it be attached to several servers.
	Multiattach, Encrypted bool
	// ExtraSpecs beside multiattach; projects see few of them.
	ExtraSpecs map[string]string
	// Secret: projects see no extra specs at all, as was the rule before Xena
	// (volume_extension:access_types_extra_specs).
	Secret bool
	// NoBackend: no backend holds volumes of it, so that they end in error.
	NoBackend bool
	// Projects may use it; none means that everyone may.
	Projects []string
}

// AddVolumeType adds a volume type and gives its id.
func (c *Cloud) AddVolumeType(spec VolumeTypeSpec) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := &cinderType{
		ID: newID(), Name: spec.Name, Description: spec.Description, Encrypted: spec.Encrypted,
		Public: len(spec.Projects) == 0, projects: slices.Clone(spec.Projects), specs: map[string]string{}, secret: spec.Secret,
	}
	maps.Copy(k.specs, spec.ExtraSpecs)
	if spec.Multiattach {
		k.specs["multiattach"] = "<is> True"
	}
	if spec.NoBackend {
		k.specs["volume_backend_name"] = "nowhere"
	}
	c.cinder.types = append(c.cinder.types, k)
	return k.ID
}

// VolumeSpec is a volume to add.
type VolumeSpec struct {
	Name, Description string
	// ID is a UUID; a new one if empty.
	ID string
	// SizeGiB is at least 1, which is the default.
	SizeGiB int
	// Type and Zone are the default ones if empty, Status is "available".
	Type, Zone, Status string
	Metadata           map[string]string
	// ProjectID is the owner's; default the plain member's.
	ProjectID string
	Bootable  bool
}

// AddVolume adds a volume that is there already, and gives its id. It panics
// when there is no such type or zone: a test or a demo has asked for what is not there.
func (c *Cloud) AddVolume(spec VolumeSpec) string {
	return seed(c, "add volume "+spec.Name, func(*neutron) (string, error) { return c.cinder.seed(spec) })
}

func (c *cinder) seed(spec VolumeSpec) (string, error) {
	projectID := spec.ProjectID
	if projectID == "" {
		projectID = c.cloud.projectID()
	}
	v := &cinderVolume{
		cinderBase: c.newBase(projectID, c.cloud.keystone.member.user.ID, cinderAvailable),
		size:       max(spec.SizeGiB, 1), kind: c.types[0], zone: c.cloud.options.VolumeZones[0], bootable: spec.Bootable,
	}
	v.Name, v.Description = spec.Name, spec.Description
	maps.Copy(v.Metadata, spec.Metadata)
	if spec.ID != "" {
		v.ID = spec.ID
	}
	if spec.Status != "" {
		v.Status = spec.Status
	}
	if spec.Zone != "" {
		v.zone = spec.Zone
	}
	if spec.Type != "" {
		at := slices.IndexFunc(c.types, func(k *cinderType) bool { return k.Name == spec.Type || k.ID == spec.Type })
		if at < 0 {
			return "", errors.New("no such volume type")
		}
		v.kind = c.types[at]
	}
	v.multiattach, v.encrypted = v.kind.multiattach(), v.kind.Encrypted
	if v.host = c.schedule(v, cinderHints{}); v.host == "" {
		return "", errors.New("no such zone")
	}
	if c.volumes.byID[v.ID] != nil {
		return "", errors.New("there is a volume " + v.ID)
	}
	if err := c.devices.create(v); err != nil {
		return "", err
	}
	c.volumes.add(v)
	return v.ID, nil
}

// SetVolumeStatus puts a volume into a status, whatever it was doing, e.g.
// "error_attaching" or "maintenance". Its attachments stay as they are. It panics
// when there is no such volume.
func (c *Cloud) SetVolumeStatus(id, status string) {
	c.changeVolume("set status of volume "+id, id, func(v *cinderVolume) {
		c.cinder.forgetWork(v)
		for _, a := range c.cinder.attachmentsOf(v) {
			c.cinder.forgetWork(a)
		}
		c.cinder.transitionTo(v, status)
	})
}

// SetSnapshotStatus sets the status of a snapshot, as an administrator can. It panics when there is no such snapshot.
func (c *Cloud) SetSnapshotStatus(id, status string) {
	seed(c, "set status of snapshot "+id, func(*neutron) (struct{}, error) {
		n := c.cinder.snapshots.byID[id]
		if n == nil {
			return struct{}{}, errors.New("no such snapshot")
		}
		c.cinder.forgetWork(n)
		c.cinder.transitionTo(n, status)
		return struct{}{}, nil
	})
}

// SetVolumeMigration sets the migration status of a volume, e.g. "migrating"; "" ends the
// migration.
func (c *Cloud) SetVolumeMigration(id, status string) {
	c.changeVolume("set migration of volume "+id, id, func(v *cinderVolume) { v.migration = status })
}

// SetLinkedClones makes volumes depend on the snapshot or volume that they were created from, as on
// a backend that does not flatten them. Cinder then accepts the deletion of such a source, and makes
// it available again (cinder/volume/manager.py, SnapshotIsBusy and VolumeIsBusy).
func (c *Cloud) SetLinkedClones(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.linkedClones = on
}

// RemoveVolume takes a volume away at once, as if it had never been, with its
// snapshots and attachments; servers do not have it any more.
func (c *Cloud) RemoveVolume(id string) {
	c.changeVolume("remove volume "+id, id, func(v *cinderVolume) {
		for _, s := range c.nova.servers {
			if held := s.volumeOf(id); held != nil {
				s.dropVolume(held)
			}
		}
		for _, n := range c.cinder.snapshotsOf(v) {
			c.cinder.dropSnapshot(n)
		}
		c.cinder.dropVolume(v)
	})
}

func (c *Cloud) changeVolume(what, id string, change func(v *cinderVolume)) {
	seed(c, what, func(*neutron) (struct{}, error) {
		v := c.cinder.volumes.byID[id]
		if v == nil {
			return struct{}{}, errors.New("no such volume")
		}
		change(v)
		return struct{}{}, nil
	})
}

// VolumeState is a volume as it is now.
type VolumeState struct {
	ID, Name, Description, ProjectID string
	Status, Type, Zone, Host         string
	SizeGiB                          int
	SnapshotID, SourceID, BackupID   string
	GroupID                          string
	Multiattach, Encrypted, Bootable bool
	Metadata                         map[string]string
	Attachments                      []AttachmentState
	Created, Updated                 time.Time
}

// AttachmentState is an attachment in Cinder. Nova may not know it: then it is an orphan.
type AttachmentState struct {
	ID, VolumeID, ServerID string
	// Status is "reserved", "attaching" or "attached".
	Status, Device, Host string
	Nova                 bool
}

// Volumes are all volumes of all projects, oldest first.
func (c *Cloud) Volumes() []VolumeState {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	all := make([]VolumeState, 0, len(c.cinder.volumes.rows))
	for _, v := range c.cinder.volumes.rows {
		all = append(all, c.cinder.state(v))
	}
	return all
}

// Volume is a volume as it is now; the zero value if there is none.
func (c *Cloud) Volume(id string) VolumeState {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	if v := c.cinder.volumes.byID[id]; v != nil {
		return c.cinder.state(v)
	}
	return VolumeState{}
}

func (c *cinder) state(v *cinderVolume) VolumeState {
	state := VolumeState{
		ID: v.ID, Name: v.Name, Description: v.Description, ProjectID: v.ProjectID, Status: v.Status, Type: v.kind.Name,
		Zone: v.zone, Host: v.host, SizeGiB: v.size, SnapshotID: v.snapshotID, SourceID: v.sourceID, BackupID: v.backupID,
		GroupID: v.groupID, Multiattach: v.multiattach, Encrypted: v.encrypted, Bootable: v.bootable,
		Metadata: maps.Clone(v.Metadata), Created: v.Created, Updated: v.Updated,
	}
	for _, a := range c.attachmentsOf(v) {
		state.Attachments = append(state.Attachments, c.attachmentState(a))
	}
	return state
}

func (c *cinder) attachmentState(a *cinderAttachment) AttachmentState {
	return AttachmentState{
		ID: a.ID, VolumeID: a.volume.ID, ServerID: a.serverID, Status: a.Status, Device: a.device, Host: a.host,
		Nova: c.cloud.nova.uses(a),
	}
}

// Attachments are all of Cinder's attachments, oldest first.
func (c *Cloud) Attachments() []AttachmentState {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	all := make([]AttachmentState, 0, len(c.cinder.attachments.rows))
	for _, a := range c.cinder.attachments.rows {
		all = append(all, c.cinder.attachmentState(a))
	}
	return all
}

// AttachVolumeOutOfBand attaches a volume to a server at once, like another user of the project. It
// panics if that is impossible.
func (c *Cloud) AttachVolumeOutOfBand(serverID, volumeID string) {
	seed(c, "attach volume "+volumeID, func(*neutron) (struct{}, error) {
		s, v := c.nova.byID[serverID], c.cinder.volumes.byID[volumeID]
		if s == nil || v == nil {
			return struct{}{}, errors.New("no such server or volume")
		}
		a, err := c.cinder.reserve(v, serverID, &token{UserID: v.UserID})
		if err != nil {
			return struct{}{}, err
		}
		created := &serverVolume{volume: v, attachment: a, id: newID(), device: c.nova.device(s)}
		if err := c.cinder.devices.attach(v.ID, v.size); err != nil {
			return struct{}{}, err
		}
		s.volumes = append(s.volumes, created)
		c.cinder.connect(a, map[string]any{"host": s.Host, "mountpoint": created.device})
		c.cinder.complete(a)
		return struct{}{}, nil
	})
}

// ReserveVolumeOutOfBand keeps a volume for a server which Nova does not know, as it does
// when its API fails between Cinder's answer and the compute host. It panics when that
// cannot be.
func (c *Cloud) ReserveVolumeOutOfBand(serverID, volumeID string) {
	seed(c, "reserve volume "+volumeID, func(*neutron) (struct{}, error) {
		v := c.cinder.volumes.byID[volumeID]
		if v == nil {
			return struct{}{}, errors.New("no such volume")
		}
		_, err := c.cinder.reserve(v, serverID, &token{UserID: v.UserID})
		return struct{}{}, err
	})
}
