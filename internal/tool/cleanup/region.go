package cleanup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"underlay/internal/tool/report"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/locate"
	"underlay/pkg/openstack"
)

// openRegion returns a client for the region to clean up, if cloud.conf names none and the catalog has several. The
// cluster's servers may be gone, and those of another cluster must not decide. So it is the region that has objects
// with the cluster's ID or its router, else the only one in which the project has ports.
func (o *job) openRegion(ctx context.Context, out io.Writer, cfg *config.Config, client *openstack.Client) (*openstack.Client, error) {
	regions, err := client.UnchosenRegions(ctx)
	if err != nil || len(regions) == 0 {
		return client, err
	}
	clients := map[string]*openstack.Client{}
	var ofCluster, inUse []string
	var unread []error
	for _, region := range regions {
		options := locate.ClientOptions(cfg, nil)
		options.Region, options.Transport = region, o.Target.Transport
		if clients[region], err = openstack.New(cfg.Global, options); err != nil {
			return nil, fmt.Errorf("create the OpenStack client: %w", err)
		}
		project, err := ReadProject(ctx, snapshotOf(clients[region]))
		switch {
		case err != nil:
			unread = append(unread, fmt.Errorf("region %q: %w", region, err))
		case o.hasCluster(ctx, clients[region], project):
			ofCluster = append(ofCluster, region)
		case len(project.Ports) > 0:
			inUse = append(inUse, region)
		}
	}
	if len(ofCluster) == 0 && len(unread) == 0 {
		ofCluster = inUse
	}
	if len(ofCluster) != 1 {
		ambiguous := fmt.Errorf("the catalog has the regions %q: set region in [Global] of cloud.conf, or OS_REGION_NAME for your own login, to the region of the cluster", regions)
		return nil, errors.Join(append(unread, ambiguous)...)
	}
	if !o.JSON {
		report.Line(out, "cloud.conf does not specify a region. Using region %s.\n", ofCluster[0])
	}
	return clients[ofCluster[0]], nil
}

// hasCluster reports whether a region has an object that the flags name by a unique ID.
func (o *job) hasCluster(ctx context.Context, client *openstack.Client, project leftovers.Project) bool {
	if o.routerID() != "" {
		if _, err := client.Router(ctx, o.routerID()); err == nil {
			return true
		}
	}
	return o.ClusterID != "" && slices.ContainsFunc(leftovers.Clusters(project), func(c leftovers.Cluster) bool { return c.UID == o.ClusterID })
}
