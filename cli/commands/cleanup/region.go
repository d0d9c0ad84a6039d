package cleanup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"underlay/cli/leftovers"
	"underlay/cli/locate"
	"underlay/cli/report"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
)

// openRegion returns a client for the region to clean up, if cloud.conf specifies none and the catalog has several. The
// usual search by servers does not work here, because the cluster's servers may be deleted and those of another cluster
// would mislead it. So openRegion chooses the region that has the cluster's router or resources with its ID. Failing
// that, it chooses the only region in which the project has ports.
func (o *job) openRegion(ctx context.Context, out io.Writer, cfg *config.Config, client *openstack.Client) (*openstack.Client, error) {
	regions, err := client.UnchosenRegions(ctx)
	if err != nil || len(regions) == 0 {
		return client, err
	}
	clients := map[string]*openstack.Client{}
	var ofCluster, inUse []string
	var errs []error
	for _, region := range regions {
		options := locate.ClientOptions(cfg, nil)
		options.Region, options.Transport, options.MaxInFlight = region, o.Target.Transport, o.Target.MaxInFlight
		if clients[region], err = openstack.New(cfg.Global, options); err != nil {
			return nil, fmt.Errorf("create the OpenStack client: %w", err)
		}
		project, err := ReadProject(ctx, snapshotOf(clients[region]))
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("region %q: %w", region, err))
		case o.hasCluster(ctx, clients[region], project):
			ofCluster = append(ofCluster, region)
		case len(project.Ports) > 0:
			inUse = append(inUse, region)
		}
	}
	if len(ofCluster) == 0 && len(errs) == 0 {
		ofCluster = inUse
	}
	if len(ofCluster) != 1 {
		ambiguous := fmt.Errorf("the catalog has the regions %q: set region in [Global] of cloud.conf, or OS_REGION_NAME for your own login, to the region of the cluster", regions)
		return nil, errors.Join(append(errs, ambiguous)...)
	}
	if !o.JSON {
		o.watchdog.Hide()
		report.Line(out, "cloud.conf does not specify a region. Using region %s.\n", ofCluster[0])
		o.watchdog.ShowReading(out)
	}
	return clients[ofCluster[0]], nil
}

// hasCluster reports whether a region has the configured router, or a resource with the ID in --cluster-id.
func (o *job) hasCluster(ctx context.Context, client *openstack.Client, project leftovers.Project) bool {
	if o.routerID() != "" {
		if _, err := client.Router(ctx, o.routerID()); err == nil {
			return true
		}
	}
	return o.ClusterID != "" && slices.ContainsFunc(leftovers.Clusters(project), func(c leftovers.Cluster) bool { return c.UID == o.ClusterID })
}
