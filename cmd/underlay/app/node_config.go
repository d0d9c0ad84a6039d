package app

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"underlay/cli/commands/nodeconfig"
)

var nodeConfigFormats = []string{"cloud-init", "ignition", "files"}

// nodeConfig has the flags of `underlay node-config`.
type nodeConfig struct {
	nodeconfig.Options
	onLink bool
	output string
}

// NewNodeConfigCommand returns `underlay node-config`, which prints what a node needs for pod routes.
func NewNodeConfigCommand() *cobra.Command {
	var c nodeConfig
	command := &cobra.Command{
		Use:   "node-config --cluster-cidr CIDR",
		Short: "Generate node configuration for pod routes",
		Long: `Generates user data for a containerd node that uses pod routes instead of a
network plugin. It configures forwarding, the CNI, masquerading and the kubelet.
Existing containerd settings are preserved, and a changed pod CIDR or MTU takes
effect after a reboot.

The subnets and the MTU are read from OpenStack with --cloud-config, --os-cloud,
OS_CLOUD or an openrc. OpenStack is not contacted if every --subnet is a CIDR
and you pass neither flag. The command needs no cluster and changes nothing. The
output contains credentials only with --with-credentials.

With --on-link, nodes route pod traffic directly to each other, so the router's
route limit does not apply. All nodes must be on one network.

Exit code: 0 success; 1 an error, such as overlapping ranges.`,
		Example: "  underlay node-config --cluster-cidr 10.244.0.0/16 --cloud-config cloud.conf\n" +
			"  underlay node-config --cluster-cidr 10.244.0.0/16 --subnet nodes -o ignition\n" +
			"  underlay node-config --cluster-cidr 10.244.0.0/16 --subnet 10.0.0.0/24 \\\n    --dir node",
		Args:    cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return c.checkFlags(cmd) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			return nodeconfig.Run(withoutLogs(cmd.Context()), c.options(cmd), cmd.OutOrStdout())
		},
	}
	flags := command.Flags()
	flags.StringSliceVar(&c.ClusterCIDRs, "cluster-cidr", nil, "the cluster's pod CIDR; for dual-stack, list both with the primary family first")
	flags.StringSliceVar(&c.ServiceCIDRs, "service-cidr", nil, "the CIDRs of the Services, which are only checked for overlaps")
	flags.StringSliceVar(&c.Subnets, "subnet", nil, "name, ID or CIDR of each subnet of the nodes; defaults to the subnets of the project's only network")
	flags.IntVar(&c.MTU, "mtu", 0, "maximum pod MTU in bytes; defaults to the network's MTU")
	flags.BoolVar(&c.onLink, "on-link", false, "use on-link routes instead of the router; defaults to on-link in --cloud-config")
	flags.IntVar(&c.Masks.MaskIPv4, "node-cidr-mask-size-ipv4", nodeconfig.DefaultMaskIPv4, "with --on-link: the IPv4 prefix length of each node's pod CIDR")
	flags.IntVar(&c.Masks.MaskIPv6, "node-cidr-mask-size-ipv6", nodeconfig.DefaultMaskIPv6, "with --on-link: the IPv6 prefix length of each node's pod CIDR")
	flags.StringVar(&c.Cloud.CloudConfig, "cloud-config", "", "the cloud.conf with which to read the cloud, or - for standard input")
	flags.StringVar(&c.Cloud.OSCloud, "os-cloud", "", "the cloud in clouds.yaml to read; default OS_CLOUD, or an openrc")
	flags.DurationVar(&c.Timeout, "timeout", time.Minute, "overall timeout for OpenStack requests")
	flags.StringVar(&c.Image, "static-pod", "", "for a control-plane node: add the controller manager as a static pod with this `IMAGE`")
	flags.StringVar(&c.ClusterName, "cluster-name", "kubernetes", "with --static-pod: the name of the cluster")
	flags.StringVar(&c.Credentials, "with-credentials", "", "add this `FILE` as the static pod's cloud.conf; pods can read user data")
	flags.StringVarP(&c.output, "output", "o", "cloud-init", "cloud-init, ignition or files")
	flags.StringVar(&c.Dir, "dir", "", "the output directory; implies --output files")
	_ = command.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(nodeConfigFormats, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
	return command
}

func (c *nodeConfig) checkFlags(cmd *cobra.Command) error {
	if c.Dir != "" && !cmd.Flags().Changed("output") {
		c.output = "files"
	}
	switch {
	case len(c.ClusterCIDRs) == 0:
		return nodeconfig.ErrNoPods
	case !slices.Contains(nodeConfigFormats, c.output):
		return fmt.Errorf("unknown output format %q: use cloud-init, ignition or files", c.output)
	case c.output == "files" && c.Dir == "":
		return errors.New("--output files needs --dir FOLDER")
	case c.output != "files" && c.Dir != "":
		return fmt.Errorf("--dir and --output %s are mutually exclusive", c.output)
	case c.Image == "" && cmd.Flags().Changed("cluster-name"):
		return errors.New("--cluster-name needs --static-pod")
	case c.ClusterName == "":
		return errors.New("--cluster-name: must not be empty")
	case c.Timeout <= 0:
		return errors.New("--timeout: must be more than 0")
	}
	return nil
}

// options returns the checked flags.
func (c *nodeConfig) options(cmd *cobra.Command) nodeconfig.Options {
	o := c.Options
	o.Stdin, o.Stderr = cmd.InOrStdin(), cmd.ErrOrStderr()
	o.Ignition = c.output == "ignition"
	if cmd.Flags().Changed("on-link") {
		o.OnLink = &c.onLink
	}
	for _, flag := range []string{"node-cidr-mask-size-ipv4", "node-cidr-mask-size-ipv6"} {
		if cmd.Flags().Changed(flag) {
			o.MaskFlag = cmp.Or(o.MaskFlag, flag)
		}
	}
	return o
}
