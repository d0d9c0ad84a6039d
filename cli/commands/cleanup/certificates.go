package cleanup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"underlay/cli/leftovers"
	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
)

// addCertificates adds tasks that delete the certificates that the cluster stored in Barbican. They run after the load
// balancers that use the certificates are deleted.
func (o *job) addCertificates(ctx context.Context, client *openstack.Client, project leftovers.Project, found leftovers.Found, work *cleanupPlan) error {
	if o.ClusterID == "" {
		return nil
	}
	all, err := storedCertificates(ctx, client, o.containerStore, work)
	kept := found.KeptListeners(project)
	var phase []chain
	for _, c := range all {
		switch cluster := (owner.Cluster{UID: o.ClusterID}); {
		case c.Owner != cluster.Tag():
		case usedAfterHandover(project, cluster, c.Ref):
			work.retained = append(work.retained, retained{What: "the certificate of Service " + owner.ServiceOfCertificate(c.Name), Why: "a load balancer that was handed over still uses it", Exit: exitRemaining})
		case leftovers.ListenerWith(kept, c.Ref) != nil:
			work.retained = append(work.retained, retained{What: "the certificate of Service " + owner.ServiceOfCertificate(c.Name), Why: "a listener that is kept still uses it", Exit: exitRemaining})
		default:
			phase = append(phase, chain{deleteCertificate(client, c.Ref, owner.ServiceOfCertificate(c.Name), c.Secret)})
		}
	}
	work.phases = append(work.phases, phase)
	return err
}

// usedAfterHandover reports whether the certificate is used by a load balancer that the cluster has handed over to
// another cluster.
func usedAfterHandover(project leftovers.Project, cluster owner.Cluster, ref string) bool {
	return slices.ContainsFunc(project.Listeners, func(l tree.Listener) bool {
		return slices.Contains(l.Settings.Refs(), ref) &&
			slices.ContainsFunc(project.Balancers, func(b tree.Balancer) bool { return b.ID == l.BalancerID && cluster.HandedOver(b.Tags) })
	})
}

// storedCertificates lists the certificates of all clusters. It returns none if the credential may not list them,
// because such a credential has not stored any. With container-store=external, Barbican may be unreachable and has only
// certificates from before that setting, so a failure is added to the report instead of being returned.
func storedCertificates(ctx context.Context, client *openstack.Client, containerStore string, work *cleanupPlan) ([]tree.Certificate, error) {
	all, err := client.StoredCertificates(ctx, "")
	switch {
	case err == nil || errors.Is(err, cloud.ErrUnsupported) || errors.Is(err, cloud.ErrDenied):
	case containerStore == "external":
		work.retained = append(work.retained, retained{What: "any certificates in Barbican", Why: "they could not be listed: " + err.Error()})
	default:
		return nil, fmt.Errorf("list certificates: %w", err)
	}
	return all, nil
}

// deleteCertificate returns the task that deletes a certificate. The task fails if a listener uses the certificate when
// it runs.
func deleteCertificate(client *openstack.Client, ref, service, secret string) *task {
	return &task{
		text: fmt.Sprintf("delete the Barbican certificate of Service %s, from Secret %s", service, secret),
		do: func(ctx context.Context) error {
			listeners, err := client.Listeners(ctx, "")
			if err != nil && !notInCatalog(err) {
				return fmt.Errorf("list listeners: %w", err)
			}
			if l := leftovers.ListenerWith(listeners, ref); l != nil {
				return fmt.Errorf("listener %s still uses it", l.ID)
			}
			if err := client.DeleteCertificate(ctx, ref); !errors.Is(err, cloud.ErrNotFound) {
				return err
			}
			return nil
		},
	}
}
