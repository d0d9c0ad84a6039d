package storage

import (
	"context"
	"net/http"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/openstack/session"
	"underlay/pkg/volumes/block"
)

var (
	opZoneList   = session.Operation{Name: "availability_zone_list", Method: http.MethodGet, Optional: true}
	opServerList = session.Operation{Name: "server_list", Method: http.MethodGet, Optional: true}
)

// zonesAge is how long lists of zones are cached: zones are added very rarely.
const zonesAge = 10 * time.Minute

// zone is an availability zone of Cinder or Nova.
type zone struct {
	Name  string                   `json:"zoneName"`
	State struct{ Available bool } `json:"zoneState"`
}

// Zones implements controller.Project.
func (c *Client) Zones(ctx context.Context) ([]string, error) {
	all, err := c.zones.Get(ctx, zonesAge)
	return availableZones(all), err
}

// AllZones implements controller.Project.
func (c *Client) AllZones(ctx context.Context) (block.Zones, error) {
	volume, err := c.zones.Get(ctx, zonesAge)
	if err != nil && !cloud.Forbidden(err) {
		return block.Zones{}, err
	}
	zones, err := c.novaZones.Get(ctx, zonesAge)
	zones.Volume = availableZones(volume)
	zones.Disabled = zoneNames(lists.Filter(volume, func(z zone) bool { return !z.State.Available }))
	return zones, err
}

// readNovaZones reads the fields Compute and Servers of block.Zones. A list that the credentials may not read is left
// empty without an error, so that the result is cached and the list is not requested again each time.
func (c *Client) readNovaZones(ctx context.Context) (block.Zones, error) {
	compute, err := c.readZones(ctx, c.nova)
	if err != nil && !cloud.Forbidden(err) && !isNotFoundOrUnsupported(err) {
		return block.Zones{}, err
	}
	servers, err := c.readServerZones(ctx)
	if err != nil && !cloud.Forbidden(err) {
		return block.Zones{}, err
	}
	return block.Zones{Compute: zoneNames(compute), Servers: servers}, nil
}

// availableZones returns the sorted names of the zones that can be used.
func availableZones(all []zone) []string {
	return zoneNames(lists.Filter(all, func(z zone) bool { return z.State.Available }))
}

func zoneNames(all []zone) []string {
	return lists.Unique(lists.Map(all, func(z zone) string { return z.Name }))
}

func (c *Client) readZones(ctx context.Context, service session.Service) ([]zone, error) {
	return session.Collect[zone](ctx, c.session, session.Listing{
		Op: opZoneList, Service: service, Path: []string{"os-availability-zone"}, Key: "availabilityZoneInfo",
	})
}

func (c *Client) readServerZones(ctx context.Context) ([]string, error) {
	type server struct {
		ID   string `json:"id"`
		Zone string `json:"OS-EXT-AZ:availability_zone"`
	}
	all, err := session.Collect[server](ctx, c.session, session.Listing{Op: opServerList, Service: c.nova, Path: []string{"servers", "detail"}, Key: "servers"})
	scheduled := lists.Filter(all, func(s server) bool { return s.Zone != "" })
	return lists.Unique(lists.Map(scheduled, func(s server) string { return s.Zone })), err
}
