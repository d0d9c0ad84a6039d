package app

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"underlay/cli/commands/explain"
)

// explainOptions are the flags of `underlay explain`.
type explainOptions struct {
	clusterOptions
	timeout  time.Duration
	exitCode bool
	// resolve and dial override how a Service is resolved and contacted. If nil, the system defaults apply.
	resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	dial    func(ctx context.Context, network, address string) (net.Conn, error)
}

const explainHelp = `Checks each component, or hop, on the path to a resource, and shows the cause of
each problem with the commands that fix it. Without a name, it lists all
problems in the cluster or in --namespace, starting with the most serious.

  Service  address, router, VIP port, load balancer, listeners, pools, members,
           nodes, security groups, NodePorts, kube-proxy, pod network,
           NetworkPolicy, pods, configuration, controller manager
  Node     kubelet, server, addresses, port, router, route, address pairs,
           security groups, NetworkUnavailable, quota, controller manager
  PVC, PV  StorageClass, topology, volume, attachment, server, VolumeAttachment,
           mount, CSI driver
  Pod      node, each PVC, pod

Additional hops appear when relevant, such as a cloud.conf change that requires
a restart. Warning events are listed last and do not affect the exit code.

Specify resources as for kubectl: "service web -n shop", "svc/web", "service
shop/web", "no/worker-3", "pod/db-0", "pvc/data-0", "pv/NAME". A name without a
kind is looked up as a Service, node, PVC, PV and pod, in that order. You can
also pass the IP address or DNS name of a Service or node.

The command is read-only and skips checks that you lack permission for. It
connects to a Service only to read a load balancer's TLS certificate. To send
test traffic, use "underlay verify".

A hop is "ok", "waiting" (an operation is in progress), "degraded" (partly
broken), "broken", "affected" (it fails because of another hop), "unknown" (a
request failed) or "none" (not checked). With --output json, "broken" is the hop
to repair or "", and "unchecked" lists the hops that could not be checked. Each
hop has "hop", "state", "evidence", "cause" and "fix", a list of shell lines.
Four hops have other names in JSON: "node to pod" (pod network), "plan"
(configuration), "class" (StorageClass) and "claim" (PVC).

Exit code: 0 success; 1 a request failed; with --exit-code, 2 something is
broken or degraded.`

// NewExplainCommand returns `underlay explain`.
func NewExplainCommand() *cobra.Command {
	o := &explainOptions{}
	cmd := &cobra.Command{
		Use:   "explain [[service|node|pod|pvc|pv] NAME | ADDRESS]",
		Short: "Diagnose a Service, node, pod or volume, and suggest fixes",
		Long:  explainHelp,
		Example: `  underlay explain
  underlay explain web -n shop
  underlay explain node worker-3
  underlay explain pod/db-0 -n shop
  underlay explain 203.0.113.3 --exit-code`,
		Args: cobra.MaximumNArgs(2),
		PreRunE: func(_ *cobra.Command, args []string) error {
			if o.allNamespaces && len(args) > 0 {
				return errors.New("--all-namespaces cannot be used with a name: specify the resource's namespace with -n")
			}
			return errors.Join(explain.CheckTarget(args), o.check())
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && !cmd.Flags().Changed("timeout") {
				o.timeout = 0
			}
			return o.explain(withoutLogs(cmd.Context()), cmd.OutOrStdout(), args)
		},
	}
	o.flags(cmd)
	o.allNamespacesFlag(cmd)
	cmd.Flags().DurationVar(&o.timeout, "timeout", 3*time.Second, "Timeout, after which unchecked hops are reported as unknown. By default, a cluster-wide check stops after 2m without a response.")
	cmd.Flags().BoolVar(&o.exitCode, "exit-code", false, "Exit with 2 if something is broken or degraded.")
	return cmd
}

func (o *explainOptions) explain(ctx context.Context, out io.Writer, args []string) error {
	if err := o.check(); err != nil {
		return err
	}
	return explain.Explain(ctx, out, args, explain.Options{
		Target: o.target(), JSON: o.output == "json", Timeout: o.timeout, ExitCode: o.exitCode, Resolve: o.resolve, Dial: o.dial,
	})
}
