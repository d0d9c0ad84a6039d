package controller

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
)

// usesCinderZones reports whether the topology of Kubernetes has Cinder's availability zones.
func (s *Service) usesCinderZones() bool { return s.options.Topology && !s.options.IgnoreVolumeZone }

// chooseZone returns the zone to request for the volume, or "" to let Cinder choose.
func (c *creation) chooseZone(ctx context.Context, sourceZone string) (string, error) {
	wanted := c.allowedZones()
	if c.s.options.IgnoreVolumeZone && len(wanted) == 0 {
		return c.nearestZone(ctx, sourceZone), nil
	}
	if sourceZone != "" {
		return sourceZone, c.checkSourceZone(ctx, sourceZone, wanted)
	}
	if len(wanted) == 0 {
		return "", nil
	}
	cinderZones, err := c.p.Zones(ctx)
	if err != nil || len(cinderZones) == 0 || c.request.zone != "" { // Cinder may replace it (see zoneFallsBack)
		return wanted[0], nil //nolint:nilerr // Cinder checks the zone too; this check only gives a better message
	}
	for _, segment := range wanted {
		if zone := block.ZoneOf(segment, cinderZones); zone != "" {
			return zone, nil
		}
	}
	return c.chooseRegionalZone(ctx, cinderZones)
}

// chooseRegionalZone returns the zone for a volume whose nodes are in none of Cinder's zones.
func (c *creation) chooseRegionalZone(ctx context.Context, cinderZones []string) (string, error) {
	regional, err := c.s.regionalZones(ctx, c.p, cinderZones, c.request.zones)
	switch {
	case err != nil:
		return "", err
	case len(regional) == 0:
		return "", status.Errorf(codes.ResourceExhausted, "none of the zones %v exists in Cinder, whose zones are %v; if all zones reach the same storage, "+
			"set ignore-volume-az in [BlockStorage]; if Nova lacks one of Cinder's zones, add the access rule GET /os-availability-zone for Nova to the credential", c.request.zones, cinderZones)
	case len(regional) > 1 && len(regional) == len(cinderZones):
		return "", nil // Cinder knows its default zone, and the zones of the volume type
	default:
		return regional[0], nil
	}
}

// checkSourceZone returns an error if the request does not allow the volume to be in the zone of its source.
func (c *creation) checkSourceZone(ctx context.Context, zone string, wanted []string) error {
	if len(wanted) == 0 || inZones(zone, wanted) || c.zoneFallsBack(ctx) {
		return nil
	}
	if c.request.zone == "" {
		if regional, err := c.isRegional(ctx, zone); err != nil || regional {
			return err
		}
	}
	return status.Errorf(codes.ResourceExhausted, "the source is in zone %q, from which Cinder cannot copy to %v", zone, wanted)
}

// isRegional reports whether nodes in every zone can use the requested volume if it is in the zone.
func (c *creation) isRegional(ctx context.Context, zone string) (bool, error) {
	return c.s.isRegional(ctx, c.p, zone, zoneRequest{nodes: c.request.zones, named: c.request.zone != ""})
}

// inZones reports whether a zone of Cinder is one of those that a request names.
func inZones(zone string, wanted []string) bool {
	return slices.Contains(wanted, zone) || slices.Contains(wanted, cloud.VolumeZoneValue(zone))
}

// nearestZone chooses the zone with ignore-volume-az, where all nodes can use the volume. For a volume without a
// source, it returns the first of Kubernetes' preferred zones that Cinder has too, because nodes there are closest to
// the storage. Otherwise it returns "". The zone is only a preference, since the backends of the volume type may not
// serve it.
func (c *creation) nearestZone(ctx context.Context, sourceZone string) string {
	if sourceZone != "" || len(c.request.zones) == 0 || c.anyZone {
		return ""
	}
	cinderZones, err := c.p.Zones(ctx)
	if err != nil {
		return ""
	}
	for _, segment := range c.request.zones {
		if zone := block.ZoneOf(segment, cinderZones); zone != "" {
			c.preferredZone = zone
			return zone
		}
	}
	return ""
}
