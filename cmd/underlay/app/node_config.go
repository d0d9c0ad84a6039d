package app

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"underlay/internal/tool/nodeconfig"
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
		Short: "Print what a node needs for pod routes, as cloud-init, Ignition or files",
		Long: `Node-config prints the user data of a node with containerd and without a network
plugin: forwarding, the CNI template, masquerading and the kubelet's flags. The
node keeps its containerd configuration, and follows a new pod CIDR or MTU after
a reboot.

The nodes' subnets, their address families and the MTU are read from the cloud of
--cloud-config, --os-cloud, OS_CLOUD or an openrc. If every --subnet is a CIDR and
no flag names a cloud, no cloud is asked. The command needs no cluster and changes
nothing in the cloud. The output has credentials only with --with-credentials.

With --on-link the nodes route to each other's pods themselves, so the router's
limit of routes does not apply. All nodes must be on one network.

Exit code: 0 the output is complete; 1 an error, such as ranges that overlap.`,
		Example: "  underlay node-config --cluster-cidr 10.244.0.0/16 --cloud-config cloud.conf\n" +
			"  underlay node-config --cluster-cidr 10.244.0.0/16 --subnet nodes -o ignition\n" +
			"  underlay node-config --cluster-cidr 10.244.0.0/16 --subnet 10.0.0.0/24 --dir node",
		Args:    cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return c.checkFlags(cmd) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			return nodeconfig.Run(withoutLogs(cmd.Context()), c.options(cmd), cmd.OutOrStdout())
		},
	}
	flags := command.Flags()
	flags.StringSliceVar(&c.ClusterCIDRs, "cluster-cidr", nil, "the CIDR of the pods; for dual stack two, the primary family first")
	flags.StringSliceVar(&c.ServiceCIDRs, "service-cidr", nil, "the CIDRs of the Services, which are only checked for overlaps")
	flags.StringSliceVar(&c.Subnets, "subnet", nil, "name, ID or CIDR of each subnet of the nodes; default those of the project's only network")
	flags.IntVar(&c.MTU, "mtu", 0, "upper limit of the pods' MTU, in bytes; without it pods have the network's")
	flags.BoolVar(&c.onLink, "on-link", false, "give the node routes to all pod CIDRs, so that the router needs none; default on-link of --cloud-config")
	flags.IntVar(&c.Masks.MaskIPv4, "node-cidr-mask-size-ipv4", nodeconfig.DefaultMaskIPv4, "with --on-link: the prefix length of a node's pod CIDR, as kube-controller-manager has it")
	flags.IntVar(&c.Masks.MaskIPv6, "node-cidr-mask-size-ipv6", nodeconfig.DefaultMaskIPv6, "with --on-link: the same for IPv6")
	flags.StringVar(&c.Cloud.CloudConfig, "cloud-config", "", "the cloud.conf with which to read the cloud, or - for standard input")
	flags.StringVar(&c.Cloud.OSCloud, "os-cloud", "", "the cloud in clouds.yaml to read; default OS_CLOUD, or an openrc")
	flags.DurationVar(&c.Timeout, "timeout", time.Minute, "how long to wait for the cloud in all")
	flags.StringVar(&c.Image, "static-pod", "", "for a control-plane node: add the controller manager as a static pod with this `IMAGE`")
	flags.StringVar(&c.ClusterName, "cluster-name", "kubernetes", "with --static-pod: the name of the cluster")
	flags.StringVar(&c.Credentials, "with-credentials", "", "add this `FILE` as the static pod's cloud.conf; pods can read user data")
	flags.StringVarP(&c.output, "output", "o", "cloud-init", "cloud-init, ignition or files")
	flags.StringVar(&c.Dir, "dir", "", "the folder to write the files into; implies --output files")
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
