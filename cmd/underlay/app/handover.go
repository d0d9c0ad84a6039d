package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"underlay/internal/tool/cleanup"
	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/config"
	"underlay/pkg/handover"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/leftovers"
)

// handoverOptions are the flags of `underlay handover`.
type handoverOptions struct {
	clusterOptions
	request                     handover.Request
	fromKubeconfig, fromContext string
	apply                       bool
	timeout                     time.Duration
}

// NewHandoverCommand returns `underlay handover`.
func NewHandoverCommand() *cobra.Command { return newHandoverCommand(&handoverOptions{}) }

func newHandoverCommand(o *handoverOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "handover [service/NAME | pvc/NAME | volume/ID]...",
		Short: "Move addresses and volumes from an old cluster to this one",
		Long: `Shows, and with --apply does: the load balancers and floating IPs of an old
cluster go to the Services of the same name in this one, and its volumes become
bound PersistentVolumes and claims here. The addresses stay, and no data is
copied. A load balancer that a Service has got here meanwhile is replaced, and
its floating IP is kept. A volume that is still attached is refused. So is a
Service whose pods' volumes stay behind, or whose nodes here do not admit the
load balancer, unless it is named as an argument.

Name an old cluster that runs with --from-context or --from-kubeconfig, and one
that is lost with --from. With neither, the clusters of the project are listed.
Without arguments everything moves, or with --namespace all that is in it.

If it is interrupted, run it again.

Exit code: 0 all that was chosen has moved; 1 something is refused or has
failed, or nothing was found; 2 something would move with --apply, or no old
cluster was named.`,
		Example: `  underlay handover --from-context blue
  underlay handover --from-context blue -n shop service/web pvc/data --apply
  underlay handover --from 0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11 --from blue`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.timeout <= 0 {
				return errors.New("--timeout: must be more than 0")
			}
			ctx, cancel := context.WithTimeoutCause(cmd.Context(), o.timeout, fmt.Errorf("--timeout of %s has passed", o.timeout))
			defer cancel()
			return o.run(withoutLogs(ctx), args, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.fromContext, "from-context", "", "The context of the old cluster, if that still runs.")
	flags.StringVar(&o.fromKubeconfig, "from-kubeconfig", "", "The kubeconfig of the old cluster, if that still runs. Default with --from-context: that of this cluster.")
	flags.StringArrayVar(&o.request.From, "from", nil, "The ID of the old cluster, or for objects without one its --cluster-name or its CSI driver's --cluster. May be repeated.")
	flags.BoolVar(&o.apply, "apply", false, "Move what is shown.")
	flags.StringVar(&o.request.StorageClass, "storage-class", "", "The class of the new claims. Default: that in the old cluster, else a guess by the volume's type.")
	flags.BoolVar(&o.request.Revoked, "old-credentials-revoked", false, "The old cluster can no longer reach the cloud, so also move what it would take back.")
	flags.DurationVar(&o.timeout, "timeout", 15*time.Minute, "Give up after this time.")
	o.flags(cmd)
	flags.Lookup("namespace").Usage = "The namespace of the arguments; without any, move only this one. Default: that of the context; without arguments, all."
	return cmd
}

func (o *handoverOptions) run(ctx context.Context, args []string, out io.Writer) error {
	s, err := o.readCluster(ctx)
	if err != nil {
		return err
	}
	if err := o.readRequest(args, s.Namespace); err != nil {
		return err
	}
	clients, err := o.clients(s)
	if err != nil {
		return err
	}
	byID := slices.ContainsFunc(o.request.Objects, func(o handover.Object) bool { return o.Kind == handover.Volume })
	if clients.Old == nil && len(o.request.From) == 0 && !byID {
		return o.listOldClusters(ctx, s, out)
	}
	state, err := clients.Observe(ctx, &o.request)
	if err != nil {
		return s.Setup.Cloud.Explain(err)
	}
	shown := &handoverReport{Moves: handover.Plan(state, &o.request), unread: state.Unread, out: out, page: report.NewPage(out), silent: o.output == "json"}
	shown.showPlan()
	if o.apply {
		shown.failures = clients.Apply(ctx, shown.All, shown.showStep)
	}
	return shown.end()
}

func (o *handoverOptions) readRequest(args []string, namespace string) error {
	o.request.Namespace = o.namespace
	o.request.NewKubectl = handover.Kubectl{Kubeconfig: o.kubeconfig, Context: o.context}
	o.request.OldKubectl = handover.Kubectl{Kubeconfig: cmp.Or(o.fromKubeconfig, o.kubeconfig), Context: o.fromContext}
	for _, from := range slices.Clone(o.request.From) {
		if id, ok := config.ParseUUID(from); ok && id != from {
			o.request.From = append(o.request.From, id)
		}
	}
	for _, arg := range args {
		object, err := handover.ParseObject(arg, namespace)
		if err != nil {
			return err
		}
		o.request.Objects = append(o.request.Objects, object)
	}
	return nil
}

func (o *handoverOptions) clients(s *connect.Cluster) (c *handover.Clients, err error) {
	c = &handover.Clients{
		Cloud: s.Cloud, Storage: s.Storage, New: s.Kubernetes, Name: s.Setup.ClusterName,
		Preview: func(ctx context.Context, api cloudapi.Cloud) ([]loadbalancer.Preview, error) {
			if s.Setup.ServicesOff != "" {
				return nil, errors.New("this cluster keeps no load balancers: " + s.Setup.ServicesOff)
			}
			return o.planServices(ctx, s, api)
		},
	}
	if o.fromKubeconfig+o.fromContext == "" {
		return c, nil
	}
	old := clusterOptions{kubeconfig: o.fromKubeconfig, context: o.fromContext, connect: o.connect}
	if old.kubeconfig == "" {
		old.kubeconfig = o.kubeconfig
	}
	k, err := old.target().Kube()
	if err != nil {
		return nil, fmt.Errorf("the old cluster: %w", err)
	}
	c.Old = k.Client
	return c, nil
}

// listOldClusters prints what --from can name.
func (o *handoverOptions) listOldClusters(ctx context.Context, s *connect.Cluster, out io.Writer) error {
	project, err := leftovers.ReadProject(ctx, s.Cloud)
	if err != nil {
		return s.Setup.Cloud.Explain(err)
	}
	l := &clusterList{clusters: slices.DeleteFunc(leftovers.Clusters(project), func(c leftovers.Cluster) bool { return c.UID == s.UID })}
	l.project, l.noServers = cleanup.Survey(ctx, s.Cloud, project)
	l.lives = leftovers.Lives(l.project)
	data, err := readData(ctx, s.Storage)
	l.noVolumes = err
	l.volumes = slices.DeleteFunc(data.Clusters(l.project.Servers), func(v cleanup.VolumeCluster) bool { return v.Name == s.UID })
	if o.output == "text" {
		showOldClusters(out, l)
	} else if err := l.writeJSON(out); err != nil {
		return err
	}
	return &ExitError{Code: exitChanges}
}
