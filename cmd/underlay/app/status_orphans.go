package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/explain"
	"underlay/pkg/loadbalancer/leftovers"
)

// orphanStatus is an object of the cluster whose Service is gone; see assign.Orphan.
type orphanStatus struct {
	Kind    string `json:"kind"`
	ID      string `json:"id"`
	Name    string `json:"name"`
	Service string `json:"service"`
}

// orphanStatuses returns the orphans of the cluster. b is nil if the load balancers were not read. Other kinds that the
// credential may not list are left out: it has created none.
func (o *clusterOptions) orphanStatuses(ctx context.Context, s *connect.Cluster, b *balancerState) ([]orphanStatus, error) {
	all := []orphanStatus{}
	if b == nil {
		return all, nil
	}
	certificates, noCertificates := s.Cloud.StoredCertificates(ctx, "")
	// A Service is created before its objects, so the Services are read after the cloud.
	services, err := connect.ListServices(ctx, s.Kubernetes)
	if err != nil {
		return all, fmt.Errorf("look for orphans: %w", err)
	}
	cluster := owner.Cluster{Name: s.Setup.ClusterName, UID: s.UID, Alias: explain.Alias(services)}
	orphans, _ := leftovers.FindOrphans(b.Project, certificates, leftovers.Running{Cluster: cluster, Services: services})
	for _, orphan := range orphans {
		all = append(all, orphanStatus(orphan))
	}
	if err = unlessAbsent(noCertificates); err != nil {
		return all, fmt.Errorf("look for orphans: list certificates: %w", err)
	}
	return all, nil
}

// unlessAbsent drops an error that says that the cloud or the credential lacks a feature.
func unlessAbsent(err error) error {
	if errors.Is(err, cloud.ErrUnsupported) || errors.Is(err, cloud.ErrDenied) {
		return nil
	}
	return err
}

// showOrphans prints the orphans, and the command that removes them with the flags that find this cluster.
func showOrphans(out io.Writer, p *report.Page, all []orphanStatus, target connect.Options) {
	if len(all) == 0 {
		return
	}
	t := &report.Table{Head: []string{"ORPHAN", "OF SERVICE", "NAME", "ID"}}
	for _, o := range all {
		t.Add(report.Cell{Text: o.Kind, Ink: report.InkWarning}, report.Plain(cmp.Or(o.Service, "-")), report.Plain(o.Name), report.Cell{Text: o.ID, Untruncated: true})
	}
	report.Line(out, "")
	t.Write(out, p)
	p.Print(out, "%s without a Service. Create the Service again, or run:", step.Count(len(all), "object"))
	p.Command(out, "  ", target.Suggest("underlay cleanup --orphans"))
}
