package connect

import (
	"context"
	"io"

	"underlay/internal/tool/report"
	"underlay/pkg/explain"
	"underlay/pkg/migration"
)

// Reader returns the reader of package explain, with the names and flags that the cluster's programs run with.
func (s *Cluster) Reader() *explain.Reader {
	setup, conf := s.Setup, *s.Config
	r := &explain.Reader{
		Kubernetes: s.Kubernetes, Cloud: s.Cloud, Volumes: s.Storage, Config: &conf, ConfigAssumed: setup.Cloud.Assumed != "",
		ClusterName: setup.ClusterName, ClusterCIDRs: setup.ClusterCIDRs, ServicesOff: setup.ServicesOff,
	}
	for _, running := range []*migration.Running{setup.Manager, setup.Driver, setup.NodeDriver} {
		if running != nil {
			r.Workloads = append(r.Workloads, running.Workload)
		}
	}
	if m := setup.Manager; m != nil {
		r.Lease = m.Lease()
		r.NoElection = r.Lease == nil
	}
	conf.Route.Present = setup.ExpectsRoutes()
	return r
}

// SettleRoutes lets the router say whether there are pod routes, if only a cloud.conf that cannot be read would.
func (s *Cluster) SettleRoutes(ctx context.Context, reader *explain.Reader) {
	if s.Setup.RoutesUnknown() {
		reader.Config.Route.Present = reader.SeesPodRoutes(ctx)
	}
}

// ShowProgress lets a reader of a whole cluster show its progress on a terminal. The result removes that line.
func ShowProgress(stderr io.Writer, reader *explain.Reader) (remove func()) {
	progress := report.NewPage(stderr).Progress(stderr, "Checking nodes, Services and claims")
	reader.Progress = progress.Set
	return progress.Clear
}
