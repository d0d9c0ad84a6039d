package app

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"underlay/internal/tool/explain"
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

const explainHelp = `Follows the path from the outside to the inside, and shows each hop with its
state and the evidence. Below are the cause of each fault, and the fix as
commands. Without a name it lists all that is broken in the cluster, or with -n
in a namespace: the worst first.

  Service  address, router, VIP port, load balancer, listeners, pools, members,
           nodes, security groups, NodePorts, kube-proxy, node to pod,
           NetworkPolicy, pods, plan, controller manager
  Node     kubelet, server, addresses, port, router, route, address pairs,
           security groups, NetworkUnavailable, quota, controller manager
  PVC, PV  class, topology, volume, attachment, server, VolumeAttachment, mount,
           CSI driver
  Pod      node, each claim, pod

Further hops appear when they have something to say, such as an edit of
cloud.conf that waits for a restart. Underlay's warning events follow the
faults. They do not change the exit code.

Names are written as for kubectl: "service web -n shop", "svc/web",
"service shop/web", "no/worker-3", "pod/db-0", "pvc/data-0", "pv/NAME". Without
a kind it is the Service of that name, else the node, the claim, the volume or
the pod. An address or a DNS name stands for the Service or node that has it.

The command only reads, and sends no test packets: "underlay verify" does. It
connects to the Service's address only if the load balancer terminates TLS, to
read the certificate. With the permissions of status it checks what it can.

A hop is "ok", "waiting" (an operation is in progress), "degraded" (partly
broken), "broken", "affected" (it fails because of another hop), "unknown" (it
could not be read), or "none" (there is nothing that can be checked). With
--output json, "broken" is the hop to repair, "" if there is none; "unchecked"
lists the hops that may lose packets unseen; and each hop has "hop", "state",
"evidence", "cause" and "fix", a list of shell lines.

Exit code: 0 everything could be read; 1 something could not be read; with
--exit-code, 2 something is broken or degraded.`

// NewExplainCommand returns `underlay explain`.
func NewExplainCommand() *cobra.Command {
	o := &explainOptions{}
	cmd := &cobra.Command{
		Use:   "explain [[service|node|pod|pvc|pv] NAME | ADDRESS]",
		Short: "Show which hop on the way to a Service, a node, a pod or a volume is broken, with cause and fix",
		Long:  explainHelp,
		Example: `  underlay explain
  underlay explain web -n shop
  underlay explain node worker-3
  underlay explain pod/db-0 -n shop
  underlay explain 203.0.113.3 --exit-code`,
		Args: cobra.MaximumNArgs(2),
		PreRunE: func(_ *cobra.Command, args []string) error {
			if o.allNamespaces && len(args) > 0 {
				return errors.New("--all-namespaces takes no name: give the object's namespace with -n")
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
	cmd.Flags().DurationVar(&o.timeout, "timeout", 3*time.Second, "How long to wait for responses. Hops that are not read by then are unknown. By default a whole cluster is read until no answer has come for 2m.")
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
