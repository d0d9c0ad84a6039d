package cleanup

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"underlay/cli/leftovers"
	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/pkg/openstack"
)

// snapshotOf returns a Snapshot that reads the whole project.
func snapshotOf(client *openstack.Client) *snapshot.Snapshot {
	return snapshot.New(snapshot.Options{Cloud: client, Whole: true, Fresh: true})
}

// ReadProject reads the project's load balancers, listeners, pools, floating IPs, security groups and ports. It does
// not read pool members. It returns an error if any list fails. A cloud without Octavia is treated as having no load
// balancers.
func ReadProject(ctx context.Context, read *snapshot.Snapshot) (leftovers.Project, error) {
	var p leftovers.Project
	if balancers := read.Balancers(ctx, ""); !notInCatalog(balancers.Err) {
		if balancers.Err != nil {
			return p, fmt.Errorf("list load balancers: %w", balancers.Err)
		}
		listeners, pools := read.Listeners(ctx, ""), read.Pools(ctx, "")
		if err := cmp.Or(listeners.Err, pools.Err); err != nil {
			return p, fmt.Errorf("list load balancers: %w", err)
		}
		p.Balancers, p.Listeners, p.Pools = balancers.Value, listeners.Value, pools.Value
	}
	addresses := read.FloatingIPs(ctx)
	if addresses.Err != nil {
		return leftovers.Project{}, fmt.Errorf("list floating IPs: %w", addresses.Err)
	}
	groups := read.Groups(ctx)
	if groups.Err != nil {
		return leftovers.Project{}, fmt.Errorf("list security groups: %w", groups.Err)
	}
	ports := read.Ports(ctx)
	if ports.Err != nil {
		return leftovers.Project{}, fmt.Errorf("list ports: %w", ports.Err)
	}
	p.FloatingIPs, p.Groups, p.Ports = addresses.Value, groups.Value, ports.Value
	return p, nil
}

// notInCatalog reports whether the error means that a service is missing from the service catalog. It is false for an
// error response, because a service that responds may have resources.
func notInCatalog(err error) bool {
	var answer *cloud.Error
	return errors.Is(err, cloud.ErrUnsupported) && errors.As(err, &answer) && answer.Status == 0
}
