package cleanup

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"underlay/internal/cloud"
	"underlay/internal/snapshot"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/openstack"
)

// snapshotOf returns a reader of the whole project.
func snapshotOf(client *openstack.Client) *snapshot.Snapshot {
	return snapshot.New(snapshot.Options{Cloud: client, Whole: true, Fresh: true})
}

// ReadProject reads the load balancers and what belongs to them, but for members. Any list that fails is an error. A
// cloud without Octavia has no load balancers.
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

// notInCatalog reports whether the cloud lacks a service. One that answers with a refusal may have objects.
func notInCatalog(err error) bool {
	var answer *cloud.Error
	return errors.Is(err, cloud.ErrUnsupported) && errors.As(err, &answer) && answer.Status == 0
}
