package app

import (
	"errors"

	"github.com/spf13/cobra"

	"underlay/internal/tool/verify"
)

// verifyOptions are the flags of `underlay verify`.
type verifyOptions struct {
	clusterOptions
	own verify.Flags
}

// NewVerifyCommand returns `underlay verify`.
func NewVerifyCommand() *cobra.Command { return (&verifyOptions{}).command() }

func (o *verifyOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Prove with packets that the cluster works, and name the cause where it does not",
		Long: `Starts small probes on every node, in a namespace of its own, and checks:

  pod to pod      TCP and UDP, within each node and to two others
  source address  the receiver sees the sender's own address
  full MTU        packets of the pods' MTU arrive unfragmented
  pod to node     the kubelet's port on the same three nodes
  DNS             pods resolve a Service
  Keystone        pods resolve its name and connect to it
  egress          with --egress: a TCP connection from every node's pods
  load balancer   with --load-balancer: requests from this machine
  volume          with --volume: written on one node, read on another

For what fails it prints the cause and the fix. The probes run without
privileges, from the image of the CSI driver or the controller manager. The
cloud is only read, and only after a failure; credentials are optional.

Pods may have no way to Keystone on purpose. So that check fails only if the
CSI controller needs the way, and otherwise ends in a warning.

If a quota or an admission policy refuses the probes, the cause names it, and
the fix has the flags that get through. --namespace uses an existing namespace.

Everything is removed at the end, also after Ctrl-C; a second Ctrl-C stops
waiting for that. What a killed run has left is removed by the next one.

With --output json, "result" is "ok", "failed" or "incomplete". Each of "checks"
has "name", "state" and "detail"; each of "findings" and "warnings" has "check",
"reason", "nodes", "evidence", "cause" and "fix", a list of shell lines.

Exit code: 0 no check failed; 2 a check failed; 1 the run is incomplete: it
was interrupted, no probe started, or something could not be removed.`,
		Example: `  underlay verify
  underlay verify --egress example.org:443 --load-balancer --volume
  underlay verify -l topology.kubernetes.io/zone=az1 -o json
  underlay verify -n ops --label team=network --limits cpu=200m`,
		Args: cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error {
			o.own.Namespace = o.namespace
			return errors.Join(o.check(), o.own.Check())
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			command := verify.Command{Flags: o.own, Target: o.target(), JSON: o.output == "json"}
			return command.Run(withoutLogs(cmd.Context()), cmd.OutOrStdout())
		},
	}
	flags, own := cmd.Flags(), &o.own
	flags.StringVar(&own.Egress, "egress", "", "Also connect from pods to this HOST:PORT outside the cluster, by TCP.")
	flags.BoolVar(&own.Balancer, "load-balancer", false, "Also create a Service of type LoadBalancer, and send requests to it from this machine.")
	flags.StringToStringVar(&own.ServiceAnnotations, "service-annotation", nil, "An annotation of that Service, as KEY=VALUE. Implies --load-balancer.")
	flags.BoolVar(&own.Volume, "volume", false, "Also write to a volume of 1 GiB on one node, and read it on another.")
	flags.StringVar(&own.StorageClass, "storage-class", "", "The class of that volume. Implies --volume. Default: the default class, else the first one of Cinder.")
	flags.StringVarP(&own.Selector, "selector", "l", "", "Check only the nodes with these labels.")
	flags.StringVar(&own.Image, "image", "", "An image of Underlay's controller manager or CSI driver for the probes. Default: those that the cluster runs.")
	flags.StringSliceVar(&own.PullSecrets, "image-pull-secret", nil, "A pull secret to use beside those of the running images, as NAMESPACE/NAME.")
	flags.DurationVar(&own.PodTimeout, "pod-timeout", verify.DefaultPodTimeout, "How long a probe may take to start.")
	flags.DurationVar(&own.Timeout, "timeout", verify.DefaultTimeout, "How long the load balancer and the volume may take to work, and again to be deleted.")
	flags.StringArrayVar(&own.Labels, "label", nil, "A label of every object that the run creates, as KEY=VALUE. May be repeated.")
	flags.StringArrayVar(&own.Annotations, "annotation", nil, "An annotation of every object that the run creates, as KEY=VALUE. May be repeated.")
	flags.StringToStringVar(&own.Requests, "requests", nil, "The requests of each probe, as in cpu=10m,memory=32Mi. Default: 0 of both.")
	flags.StringToStringVar(&own.Limits, "limits", nil, "The limits of each probe, as in cpu=200m. Default: memory=128Mi.")
	flags.StringVar(&own.Overrides, "overrides", "", "JSON that changes the probes' pods, as a strategic merge patch. Their container is named probe.")
	o.flags(cmd)
	flags.Lookup("namespace").Usage = "Run in this existing namespace. Default: a new one, which is deleted afterwards."
	return cmd
}
