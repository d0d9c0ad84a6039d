package openstack

import (
	"net/http"
	"slices"
	"strings"
)

// Zones, services and pools, as cinder/api/contrib/availability_zones.py,
// services.py and scheduler_stats.py have them.

// cinderPool is what every backend says it holds, in GiB.
const cinderPool = 10000

func (c *cinder) registerZones(t routeTable) {
	c.on(t, "GET /os-availability-zone", 0, http.StatusOK, func(*request) (any, error) {
		views := []any{}
		for _, b := range slices.CompactFunc(slices.Clone(c.backends), func(a, b cinderBackend) bool { return a.zone == b.zone }) {
			views = append(views, map[string]any{"zoneName": b.zone, "zoneState": map[string]bool{"available": c.enabled(b)}})
		}
		return map[string]any{"availabilityZoneInfo": views}, nil
	})
	c.on(t, "GET /extensions", 0, http.StatusOK, func(*request) (any, error) {
		return map[string]any{"extensions": []any{}}, nil
	})
	c.on(t, "GET /os-services", 0, http.StatusOK, func(r *request) (any, error) {
		if !r.Token.Admin {
			return nil, cinderPolicy("volume_extension:services:index")
		}
		views := []any{}
		for _, b := range c.backends {
			host, _, _ := strings.Cut(b.host, "#")
			status := "disabled"
			if c.enabled(b) {
				status = "enabled"
			}
			views = append(views, map[string]any{
				"binary": "cinder-volume", "host": host, "zone": b.zone, "status": status, "state": "up", "updated_at": nil,
			})
		}
		return map[string]any{"services": views}, nil
	})
	c.on(t, "GET /scheduler-stats/get_pools", 0, http.StatusOK, func(r *request) (any, error) {
		if !r.Token.Admin {
			return nil, cinderPolicy("scheduler_extension:scheduler_stats:get_pools")
		}
		views := []any{}
		for _, b := range c.backends {
			view := map[string]any{"name": b.host}
			if isYes(r.Query.Get("detail")) {
				view["capabilities"] = map[string]any{"total_capacity_gb": cinderPool, "free_capacity_gb": cinderPool - c.held(b), "volume_backend_name": backendName}
			}
			views = append(views, view)
		}
		return map[string]any{"pools": views}, nil
	})
}

// held is how many GiB of volumes a backend has.
func (c *cinder) held(b cinderBackend) (size int) {
	for _, v := range c.volumes.rows {
		if v.host == b.host {
			size += v.size
		}
	}
	return size
}

// enabled reports whether the service of a backend takes new volumes.
func (c *cinder) enabled(b cinderBackend) bool {
	return slices.Contains(c.cloud.options.VolumeZones, b.zone)
}

// DisableVolumeZone disables all of Cinder's services in a zone. Cinder still lists the zone, as unavailable, and refuses
// new volumes in it (cinder/volume/api.py, list_availability_zones). The first remaining zone becomes the default, so it
// panics if none remains.
func (c *Cloud) DisableVolumeZone(zone string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	remaining := slices.DeleteFunc(slices.Clone(c.options.VolumeZones), func(name string) bool { return name == zone })
	if len(remaining) == 0 {
		panic("simulator: cannot disable " + zone + ", which is Cinder's last zone") //nolint:forbidigo // a bug of the program that asks for it
	}
	c.options.VolumeZones = remaining
}
