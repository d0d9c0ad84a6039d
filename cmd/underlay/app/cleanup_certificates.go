package app

import (
	"context"
	"errors"
	"fmt"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
)

// certificates adds the certificates that the cluster stored in Barbican, which are deleted after the
// load balancers that use them.
func (o *cleanupOptions) certificates(ctx context.Context, client *openstack.Client, work *cleanupPlan) error {
	if o.clusterID == "" {
		return nil
	}
	all, err := storedCertificates(ctx, client)
	var phase []chain
	for _, c := range all {
		if c.Owner == (owner.Cluster{UID: o.clusterID}).Tag() {
			phase = append(phase, chain{deleteCertificate(client, c.Ref, owner.ServiceOfCertificate(c.Name), c.Secret)})
		}
	}
	work.phases = append(work.phases, phase)
	return err
}

// storedCertificates lists those of all clusters. A credential that may not list them has not stored any.
func storedCertificates(ctx context.Context, client *openstack.Client) ([]tree.Certificate, error) {
	all, err := client.StoredCertificates(ctx, "")
	if err != nil && !errors.Is(err, cloud.ErrUnsupported) && !errors.Is(err, cloud.ErrDenied) {
		return nil, fmt.Errorf("list certificates: %w", err)
	}
	return all, nil
}

func deleteCertificate(client *openstack.Client, ref, service, secret string) *task {
	return &task{
		text: fmt.Sprintf("delete the certificate of Service %s, from Secret %s, in Barbican", service, secret),
		do: func(ctx context.Context) error {
			if err := client.DeleteCertificate(ctx, ref); !errors.Is(err, cloud.ErrNotFound) {
				return err
			}
			return nil
		},
	}
}
