package status

import (
	"context"
	"errors"
	"fmt"

	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/leftovers"
	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// Orphan is an object of the cluster whose Service is gone; see assign.Orphan.
type Orphan struct {
	Kind    string `json:"kind"`
	ID      string `json:"id"`
	Name    string `json:"name"`
	Service string `json:"service"`
}

// readProject returns the load balancers and what belongs to them, but for members. It leaves out the kinds that the
// credential may not list: it has created none. Without the load balancers or their listeners, nothing is known.
func readProject(ctx context.Context, read *snapshot.Snapshot) (p leftovers.Project, known bool, err error) {
	balancers := read.Balancers(ctx, "")
	if balancers.Err != nil {
		return p, false, fmt.Errorf("list load balancers: %w", balancers.Err)
	}
	listeners := read.Listeners(ctx, "")
	if listeners.Err != nil {
		return p, false, fmt.Errorf("list listeners: %w", listeners.Err)
	}
	pools, addresses, groups := read.Pools(ctx, ""), read.FloatingIPs(ctx), read.Groups(ctx)
	p = leftovers.Project{
		Balancers: lists.Filter(balancers.Value, func(b tree.Balancer) bool { return b.Provisioning != tree.Deleted }),
		Listeners: listeners.Value, Pools: pools.Value, FloatingIPs: addresses.Value, Groups: groups.Value,
	}
	return p, true, errors.Join(unlessAbsent(pools.Err), unlessAbsent(addresses.Err), unlessAbsent(groups.Err))
}

// readOrphans fills in the orphans. A cloud without Octavia has none.
func (s *reading) readOrphans(ctx context.Context) error {
	reader, read, r := s.reader, s.read, &s.report
	r.Orphans = []Orphan{}
	if !reader.Config.LoadBalancer.Enabled || absent(read.Balancers(ctx, "").Err) {
		return nil
	}
	project, known, unread := readProject(ctx, read)
	if !known {
		return unread
	}
	certificates := snapshot.Optional(ctx, read, "all certificates", func(ctx context.Context) ([]tree.Certificate, error) {
		return reader.Cloud.StoredCertificates(ctx, "")
	})
	if err := unlessAbsent(certificates.Err); err != nil && !errors.Is(err, cloud.ErrNotFound) {
		r.CertificatesNotChecked = cloud.Text(err)
	}
	// A Service is created before its objects, so the Services are read again, after the cloud.
	services, err := connect.ListServices(ctx, reader.Kubernetes)
	if err != nil {
		if ctx.Err() == nil {
			snapshot.Record(ctx, snapshot.Kubernetes, err)
		}
		return fmt.Errorf("look for orphans: %w", err)
	}
	cluster := owner.Cluster{Name: reader.ClusterName, UID: read.ClusterUID(ctx).Value, Alias: explain.Alias(services)}
	orphans, _ := leftovers.FindOrphans(project, certificates.Value, leftovers.Running{Cluster: cluster, Services: services})
	for _, orphan := range orphans {
		if inNamespace(orphan.Service, s.namespace) {
			r.Orphans = append(r.Orphans, Orphan(orphan))
		}
	}
	return unread
}

// absent reports whether an error says that the cloud or the credential lacks a feature.
func absent(err error) bool {
	return errors.Is(err, cloud.ErrUnsupported) || errors.Is(err, cloud.ErrDenied)
}

func unlessAbsent(err error) error {
	if absent(err) {
		return nil
	}
	return err
}
