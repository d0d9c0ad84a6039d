package week

import (
	"context"
	"slices"

	"underlay/pkg/config"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/controller"
)

// newDriver returns the CSI controller, which runs for the whole week.
func (c *cluster) newDriver(cfg *config.Config) *controller.Service {
	connection, err := session.New(cfg.Global, session.Options{Transport: c.recorder})
	must(c.t, err)
	clouds := map[string]controller.Cloud{"": storage.New(connection, storage.Options{})}
	driver, err := controller.New(clouds, "", clusterName, driverEvents{c.recorder}, controller.Options{Topology: true, Identity: c, Nodes: c})
	must(c.t, err)
	return driver
}

// ClusterID implements controller.Identity.
func (c *cluster) ClusterID(context.Context) (string, error) { return clusterID, nil }

// HasNodeIn implements controller.Nodes.
func (c *cluster) HasNodeIn(_ context.Context, zone string) (bool, error) {
	return slices.ContainsFunc(c.nodes, func(n node) bool { return n.zone == zone }), nil
}
