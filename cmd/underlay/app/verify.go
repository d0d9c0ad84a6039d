package app

import (
	"errors"

	"github.com/spf13/cobra"

	"underlay/cli/commands/verify"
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
		Short: "Test pod networking, load balancers and volumes with real traffic",
		Long: `Starts probe pods on every node in a temporary namespace, and checks:

  pod to pod      TCP and UDP, within each node and to two others
  source address  the receiver sees the sender's own address
  full MTU        packets of the pods' MTU arrive unfragmented
  pod to node     the kubelet's port on the same three nodes
  node to pod     TCP and UDP from each node's host network to two others
  DNS             pods resolve a Service
  Keystone        pods resolve its name and connect to it
  egress          with --egress: a TCP connection from every node's pods
  load balancer   with --load-balancer: requests from this machine
  volume          with --volume: written on one node, read on another
  snapshot        with --snapshot-class: takes two snapshots or backups of that
                  volume, deletes the second, restores the first and compares it

Each failure is reported with its cause and a fix. The probes are unprivileged
and use the installed Underlay image. OpenStack credentials are optional, and
are used read-only to diagnose failures.

The node to pod check runs pods on the host network, in a second temporary
namespace unless you set --namespace. It is skipped if the cluster refuses them.

Because some clusters block egress, the Keystone check fails only if the CSI
controller needs that connection. Otherwise, it reports a warning.

If a quota or admission policy rejects the probes, the output suggests flags
that satisfy it. Use --namespace to run in an existing namespace.

All test resources are deleted at the end, even after Ctrl-C. Press Ctrl-C again
to stop waiting. If the command is killed, the next run cleans up.

With --output json, "result" is "ok", "failed" or "incomplete". Each of "checks"
has "name", "state" and "detail"; each of "findings" and "warnings" has "check",
"reason", "nodes", "evidence", "cause" and "fix", a list of shell lines.

Exit code: 0 no check failed; 1 the run was interrupted, no probe started, or
cleanup failed; 2 a check failed.`,
		Example: `  underlay verify
  underlay verify --egress example.org:443 --load-balancer --volume
  underlay verify --snapshot-class cinder-backup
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
	flags.StringToStringVar(&own.ServiceAnnotations, "service-annotation", nil, "An annotation for the test Service, as KEY=VALUE. Implies --load-balancer.")
	flags.BoolVar(&own.Volume, "volume", false, "Also write to a volume of 1 GiB on one node, and read it on another.")
	flags.StringVar(&own.StorageClass, "storage-class", "", "The StorageClass to test. Implies --volume. Default: the default StorageClass, or the first Cinder one.")
	flags.StringVar(&own.SnapshotClass, "snapshot-class", "", "Also test that a snapshot or backup of this VolumeSnapshotClass restores its data. Implies --volume.")
	flags.DurationVar(&own.SnapshotTimeout, "snapshot-timeout", verify.DefaultSnapshotTimeout, "Timeout for each step that takes, deletes or restores a snapshot, and for the cleanup.")
	flags.StringVarP(&own.Selector, "selector", "l", "", "Check only the nodes with these labels.")
	flags.StringVar(&own.Image, "image", "", "The Underlay image for the probes. Default: the installed images.")
	flags.StringSliceVar(&own.PullSecrets, "image-pull-secret", nil, "An additional image pull secret, as NAMESPACE/NAME.")
	flags.DurationVar(&own.PodTimeout, "pod-timeout", verify.DefaultPodTimeout, "How long a probe may take to start.")
	flags.DurationVar(&own.Timeout, "timeout", verify.DefaultTimeout, "Timeout for creating the load balancer and volume, and again for deleting them.")
	flags.StringArrayVar(&own.Labels, "label", nil, "A label of every object that the run creates, as KEY=VALUE. May be repeated.")
	flags.StringArrayVar(&own.Annotations, "annotation", nil, "An annotation of every object that the run creates, as KEY=VALUE. May be repeated.")
	flags.StringToStringVar(&own.Requests, "requests", nil, "Resource requests per probe, such as cpu=10m,memory=32Mi. Default: zero.")
	flags.StringToStringVar(&own.Limits, "limits", nil, "Resource limits per probe, such as cpu=200m. Default: memory=128Mi.")
	flags.StringVar(&own.Overrides, "overrides", "", "JSON that changes the probes' pods, as a strategic merge patch. Their container is named probe.")
	o.flags(cmd)
	flags.Lookup("namespace").Usage = "Run in this existing namespace. Default: a new one, which is deleted afterwards."
	return cmd
}
