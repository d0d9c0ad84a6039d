package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"underlay/internal/cloud"
	"underlay/internal/step"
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
func (o *clusterOptions) orphanStatuses(ctx context.Context, s *clusterState, b *balancerState) ([]orphanStatus, error) {
	all := []orphanStatus{}
	if b == nil {
		return all, nil
	}
	search := &orphanSearch{state: s, clusterName: o.clusterName, project: b.Project}
	var noCertificates error
	search.certificates, noCertificates = storedCertificates(ctx, s.cloud)
	orphans, _, err := search.find(ctx)
	for _, orphan := range orphans {
		all = append(all, orphanStatus(orphan))
	}
	if err = errors.Join(err, noCertificates); err != nil {
		return all, fmt.Errorf("look for orphans: %w", err)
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
func showOrphans(out io.Writer, p *page, all []orphanStatus, flags string) {
	if len(all) == 0 {
		return
	}
	t := &table{head: []string{"ORPHAN", "OF SERVICE", "NAME", "ID"}}
	for _, o := range all {
		t.add(cell{text: o.Kind, ink: inkWarning}, plain(cmp.Or(o.Service, "-")), plain(o.Name), cell{text: o.ID, untruncated: true})
	}
	line(out, "")
	t.write(out, p)
	p.print(out, "%s without a Service. Create the Service again, or run:", step.Count(len(all), "object"))
	line(out, "  underlay cleanup --orphans%s", flags)
}
