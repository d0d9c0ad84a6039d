package cleanup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
)

// certificates adds the certificates that the cluster stored in Barbican, which are deleted after the
// load balancers that use them.
func (o *job) certificates(ctx context.Context, client *openstack.Client, project leftovers.Project, found leftovers.Found, work *removal) error {
	if o.ClusterID == "" {
		return nil
	}
	all, err := storedCertificates(ctx, client, o.containerStore, work)
	kept := found.KeptListeners(project)
	var phase []chain
	for _, c := range all {
		switch cluster := (owner.Cluster{UID: o.ClusterID}); {
		case c.Owner != cluster.Tag():
		case servedAfterHandover(project, cluster, c.Ref):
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

// servedAfterHandover reports whether a load balancer that the cluster has handed over has the certificate.
func servedAfterHandover(project leftovers.Project, cluster owner.Cluster, ref string) bool {
	return slices.ContainsFunc(project.Listeners, func(l tree.Listener) bool {
		return slices.Contains(l.Settings.Refs(), ref) &&
			slices.ContainsFunc(project.Balancers, func(b tree.Balancer) bool { return b.ID == l.BalancerID && cluster.HandedOver(b.Tags) })
	})
}

// storedCertificates lists those of all clusters. A credential that may not list them has not stored any. With
// container-store=external, Barbican may be unreachable, and has only certificates from before that setting, so a failure is
// added to the report.
func storedCertificates(ctx context.Context, client *openstack.Client, containerStore string, work *removal) ([]tree.Certificate, error) {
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

// deleteCertificate returns the task that deletes a certificate, unless a listener has it by then.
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
