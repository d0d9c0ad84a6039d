package controller

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/block"
)

// A snapshot is accessible in the zone of its volume: Cinder creates volumes from it there,
// whatever the request says (cinder.conf, cloned_volume_same_az), and most backends cannot do
// otherwise. A backup can be restored in every zone.
//
// Cinder reports the zone of a volume, but in no microversion that of a snapshot
// (cinder/api/v3/views/snapshots.py), so the volume is read. The zone does not change while the
// snapshot exists, since Cinder does not move a volume with snapshots (cinder/volume/api.py,
// migrate_volume; cinder/volume/manager.py, retype).

const (
	// maxCachedZones bounds zoneCache.
	maxCachedZones = 10_000
	// maxSingleReads is how many volumes are read one by one; more are read with the list.
	maxSingleReads = 3
)

// zoneCache caches the zones of snapshots by ID.
type zoneCache struct {
	mu    sync.Mutex
	zones map[string]string
}

func newZoneCache() *zoneCache { return &zoneCache{zones: map[string]string{}} }

// get returns "" for an unknown snapshot.
func (c *zoneCache) get(id string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.zones[id]
}

func (c *zoneCache) put(id, zone string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.zones) >= maxCachedZones {
		clear(c.zones)
	}
	c.zones[id] = zone
}

// fillZones sets the zones of snapshots. A backup has none, nor does a snapshot whose volume is
// gone.
func (p *project) fillZones(ctx context.Context, all []volumeCopy) error {
	unknown := map[string]bool{}
	for i, c := range all {
		if c.isBackup {
			continue
		}
		if all[i].zone = p.snapshotZones.get(c.id); all[i].zone == "" {
			unknown[c.volumeID] = true
		}
	}
	zones, err := p.zonesOf(ctx, unknown)
	if err != nil {
		return err
	}
	for i, c := range all {
		if zone := zones[c.volumeID]; zone != "" && !c.isBackup {
			all[i].zone = zone
			p.snapshotZones.put(c.id, zone)
		}
	}
	return nil
}

// zonesOf reads the zones of volumes, with one call for each or with the list until all were seen.
func (p *project) zonesOf(ctx context.Context, volumes map[string]bool) (map[string]string, error) {
	zones := map[string]string{}
	if len(volumes) <= maxSingleReads {
		for _, id := range slices.Sorted(maps.Keys(volumes)) {
			v, err := p.volume(ctx, id)
			if err != nil {
				return nil, readError(ctx, "read volume "+id, err)
			}
			zones[id] = v.AvailabilityZone
		}
		return zones, nil
	}
	for marker := ""; ; {
		page, next, err := p.VolumePage(ctx, marker, 0)
		if err != nil {
			return nil, readError(ctx, "list volumes", err)
		}
		for _, v := range page {
			if volumes[v.ID] {
				zones[v.ID] = v.AvailabilityZone
			}
		}
		if marker = next; marker == "" || len(zones) == len(volumes) {
			return zones, nil
		}
	}
}

// describeCopies returns snapshots and backups in the form of CSI responses, with their topology.
func (s *Service) describeCopies(ctx context.Context, p *project, all ...volumeCopy) ([]*csi.Snapshot, error) {
	if s.usesCinderZones() {
		if err := p.fillZones(ctx, all); err != nil {
			return nil, err
		}
	}
	out := make([]*csi.Snapshot, 0, len(all))
	for _, c := range all {
		d := c.describe()
		d.AccessibleTopology = s.topology(c.zone)
		out = append(out, d)
	}
	return out, nil
}

// describeCopy returns one snapshot or backup in the form of a CSI response, with its topology.
func (s *Service) describeCopy(ctx context.Context, p *project, c volumeCopy) (*csi.Snapshot, error) {
	all, err := s.describeCopies(ctx, p, c)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// checkAccessibility returns an error if the snapshot would be accessible in none of the required
// zones. Preferred zones are ignored: a volume does not move.
func (c *copyOperation) checkAccessibility(ctx context.Context, r *csi.TopologyRequirement) error {
	if !c.s.usesCinderZones() || len(r.GetRequisite()) == 0 {
		return nil
	}
	v, err := c.p.volume(ctx, c.volumeID)
	if err != nil {
		return readError(ctx, "read volume "+c.volumeID, err)
	}
	var zones []string
	for _, t := range r.GetRequisite() {
		zone := t.GetSegments()[block.TopologyZone]
		if zone == "" || v.AvailabilityZone == "" || inZones(v.AvailabilityZone, []string{zone}) {
			return nil
		}
		zones = append(zones, zone)
	}
	if c.regional, err = c.s.isRegional(ctx, c.p, v.AvailabilityZone, zoneRequest{nodes: zones}); err != nil || c.regional {
		return err
	}
	return status.Errorf(codes.ResourceExhausted, "volume %s is in zone %q, so a snapshot of it cannot be used in %v; a backup can", c.volumeID, v.AvailabilityZone, zones)
}
