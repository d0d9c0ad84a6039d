// Package handover is `underlay handover`: it connects cli/handover to both clusters, and prints the plan and its progress.
package handover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/commands/cleanup"
	"underlay/cli/commands/plan"
	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/handover"
	"underlay/cli/report"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/cloudapi"
)

// The exit codes of a handover.
const (
	exitFailed  = 1 // something is refused or has failed, or nothing was found
	exitChanges = 2 // something would move, or no old cluster was named
)

// Options are the flags and the arguments of `underlay handover`, whose help describes them.
type Options struct {
	// Target is the new cluster.
	Target connect.Options
	// FromKubeconfig and FromContext name an old cluster that runs. From has IDs and names of one that is lost.
	FromKubeconfig, FromContext string
	From                        []string
	// Objects are what moves, such as service/web. Without any, everything moves.
	Objects      []string
	StorageClass string
	// Revoked: the old cluster can no longer reach the cloud.
	Revoked     bool
	Apply, JSON bool
	// Timeout is how long the command continues without progress. 0 means DefaultTimeout.
	Timeout time.Duration
}

// DefaultTimeout is the default of --timeout.
const DefaultTimeout = 15 * time.Minute

// requestsInFlight is the limit for each OpenStack service. More requests would time out in the queue of a slow API.
const requestsInFlight = 16

// Run prints the plan and, with Apply, carries it out. If no old cluster is named, it lists the clusters of the project.
// The error has the exit code, for report.ExitCode.
func Run(ctx context.Context, o Options, out io.Writer) error {
	o.Target.MaxInFlight = requestsInFlight
	watchdog := connect.NewWatchdog(o.Target.Remarks())
	ctx, stop := watchdog.Watch(ctx, cmp.Or(o.Timeout, DefaultTimeout))
	defer stop()
	err := o.run(ctx, watchdog, out)
	if _, hasExitCode := errors.AsType[*report.ExitError](err); hasExitCode {
		return err
	}
	return connect.WithCause(ctx, err)
}

func (o Options) run(ctx context.Context, watchdog *connect.Watchdog, out io.Writer) error {
	s, err := o.Target.Read(ctx)
	if err != nil {
		return err
	}
	request, err := o.request(s.Namespace)
	if err != nil {
		return err
	}
	clients, err := o.clients(s)
	if err != nil {
		return err
	}
	if err := clients.LogInToOldCluster(ctx); err != nil {
		return err
	}
	watchdog.ShowReading(out)
	byID := slices.ContainsFunc(request.Objects, func(o handover.Object) bool { return o.Kind == handover.Volume })
	if clients.Old == nil && len(o.From) == 0 && !byID {
		return o.listOldClusters(ctx, s, watchdog, out)
	}
	state, err := clients.Observe(ctx, request)
	if err != nil {
		return s.Setup.Cloud.Explain(err)
	}
	shown := &display{Moves: handover.Plan(state, request), unread: state.Unread, target: o.Target, out: out, page: report.NewPage(out), silent: o.JSON}
	watchdog.Hide()
	if err := context.Cause(ctx); err != nil { // some checks may be incomplete
		return err
	}
	shown.showPlan()
	if o.Apply {
		watchdog.ShowSteps(out, shown.stepCount())
		shown.failures = clients.Apply(ctx, shown.All, func(m *handover.Move, s handover.Step, err error) {
			watchdog.EndStep(err == nil, func() { shown.showStep(m, s, err) })
		})
		watchdog.Hide()
	}
	return shown.end()
}

// old returns where the old cluster is, if that runs.
func (o Options) old() connect.Options {
	return connect.Options{Kubeconfig: cmp.Or(o.FromKubeconfig, o.Target.Kubeconfig), Context: o.FromContext, Dial: o.Target.Dial}
}

// request returns what is asked for. namespace is that of the objects that name none.
func (o Options) request(namespace string) (*handover.Request, error) {
	request := &handover.Request{
		From: slices.Clone(o.From), Namespace: o.Target.Namespace, StorageClass: o.StorageClass, Revoked: o.Revoked,
		NewKubectl: handover.Kubectl{Kubeconfig: o.Target.Kubeconfig, Context: o.Target.Context},
		OldKubectl: handover.Kubectl{Kubeconfig: o.old().Kubeconfig, Context: o.old().Context},
	}
	for _, from := range o.From {
		if id, ok := config.ParseUUID(from); ok && id != from {
			request.From = append(request.From, id)
		}
	}
	for _, arg := range o.Objects {
		object, err := handover.ParseObject(arg, namespace)
		if err != nil {
			return nil, err
		}
		request.Objects = append(request.Objects, object)
	}
	return request, nil
}

func (o Options) clients(s *connect.Cluster) (*handover.Clients, error) {
	clients := &handover.Clients{
		Cloud: s.Cloud, Storage: s.Storage, New: s.Kubernetes, Snapshot: s.Snapshot,
		Name: s.Setup.ClusterName, ClusterCIDRs: s.Setup.ClusterCIDRs,
		Preview: func(ctx context.Context, api cloudapi.Reader) ([]loadbalancer.Preview, error) {
			if s.Setup.ServicesOff != "" {
				return nil, errors.New("this cluster keeps no load balancers: " + s.Setup.ServicesOff)
			}
			return plan.Services(ctx, s, api)
		},
		Survey: func(ctx context.Context) (*explain.Survey, error) {
			reader := s.Reader().On(s.Snapshot)
			reader.OnlyAPIs = true
			s.SettleRoutes(ctx, reader)
			if len(o.Objects) > 0 { // they may name other namespaces
				return reader.Survey(ctx, metav1.NamespaceAll)
			}
			return reader.Survey(ctx, o.Target.Namespace)
		},
	}
	if o.FromKubeconfig == "" && o.FromContext == "" {
		return clients, nil
	}
	old, err := o.old().Kube()
	if err != nil {
		return nil, fmt.Errorf("the old cluster: %w", err)
	}
	clients.Old = old.Client
	return clients, nil
}

// listOldClusters prints what --from can name.
func (o Options) listOldClusters(ctx context.Context, s *connect.Cluster, watchdog *connect.Watchdog, out io.Writer) error {
	project, err := cleanup.ReadProject(ctx, s.Snapshot)
	if err != nil {
		return s.Setup.Cloud.Explain(err)
	}
	clusters := cleanup.ListClusters(ctx, s.Cloud, s.Storage, project, s.UID)
	watchdog.Hide()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if !o.JSON {
		showOldClusters(out, clusters)
	} else if err := clusters.WriteJSON(out); err != nil {
		return err
	}
	return &report.ExitError{Code: exitChanges}
}

func showOldClusters(out io.Writer, clusters *cleanup.ClusterList) {
	p := report.NewPage(out)
	noHint := func(string) string { return "" }
	clusters.Show(out, p, "No other cluster has a load balancer or a floating IP in this project.", noHint)
	report.Line(out, "")
	p.Print(out, "Name the old cluster with --from-context or, if it is lost, with --from ID and --from NAME. A cluster that still has servers may be running.")
}
