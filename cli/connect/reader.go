package connect

import (
	"context"
	"errors"
	"io"
	"strings"

	"underlay/cli/explain"
	"underlay/cli/locate"
	"underlay/cli/migration"
	"underlay/cli/report"
)

// Reader returns the reader of package explain, with the names and flags that the cluster's programs run with.
func (s *Cluster) Reader() *explain.Reader {
	setup, conf := s.Setup, *s.Config
	r := &explain.Reader{
		Kubernetes: s.Kubernetes, Cloud: s.Cloud, Volumes: s.Storage, Config: &conf, ConfigAssumed: setup.Cloud.Assumed != "",
		ClusterName: setup.ClusterName, ClusterCIDRs: setup.ClusterCIDRs, RoutesOff: setup.RoutesOff, ServicesOff: setup.ServicesOff, Dynamic: s.Dynamic,
		Workloads: workloads(setup.Manager, setup.Driver, setup.NodeDriver),
	}
	if m := setup.Manager; m != nil {
		r.Lease = m.Lease()
		r.NoElection = r.Lease == nil
		r.RoutesDisabled = m.Settings.RoutesOff() != ""
	}
	conf.Route.Present = setup.ExpectsRoutes() || setup.RoutesDropped
	if setup.RoutesDropped {
		r.RoutesDropped = setup.RoutesOff
	}
	return r
}

func workloads(programs ...*migration.Running) (all []*migration.Workload) {
	for _, running := range programs {
		if running != nil {
			all = append(all, running.Workload)
		}
	}
	return all
}

// StartupFailures is for an error of Open. If only the cloud could not be opened, it returns why Underlay's Pods cannot
// start, which often has the same cause.
func (o Options) StartupFailures(ctx context.Context, unopened error) []explain.Finding {
	found, onlyCloud := errors.AsType[*locate.CloudError](unopened)
	if !onlyCloud {
		return nil
	}
	k, err := o.Kube()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, clusterResponseTimeout)
	defer cancel()
	reader := &explain.Reader{Kubernetes: k.Client, Workloads: workloads(found.Manager, found.Driver, found.NodeDriver)}
	return reader.StartupFailures(ctx)
}

// CloudNotChecked shortens an error of Open for a command that has printed StartupFailures. It omits the advice to pass
// another cloud.conf, which would not repair the Pods.
func CloudNotChecked(unopened error) error {
	cause, _, _ := strings.Cut(unopened.Error(), "\n")
	return errors.New("OpenStack was not checked: " + cause)
}

// SettleRoutes lets the router say whether there are pod routes, if the controller manager's settings leave that open.
func (s *Cluster) SettleRoutes(ctx context.Context, reader *explain.Reader) {
	if s.Setup.RoutesUnknown() {
		reader.Config.Route.Present = reader.SeesPodRoutes(ctx)
	}
	if !reader.SettleClusterCIDR(ctx) && reader.RoutesDropped != "" && reader.PodRoutesRemoved(ctx) {
		reader.Config.Route.Present, reader.RoutesDropped = false, ""
	}
}

// ShowProgress lets a reader of a whole cluster show its progress on a terminal. The result removes that line.
func ShowProgress(stderr io.Writer, reader *explain.Reader) (remove func()) {
	progress := report.NewPage(stderr).Progress(stderr, "Checking nodes, Services and PVCs")
	reader.Progress = progress.Set
	return progress.Clear
}
