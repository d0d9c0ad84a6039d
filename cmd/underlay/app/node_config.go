package app

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"underlay/internal/smallfile"
	"underlay/internal/tool/nodeconfig"
	"underlay/internal/tool/report"
	"underlay/pkg/config"
	"underlay/pkg/locate"
)

// maxUserData is how many bytes of user data Nova takes, counted in base64.
const maxUserData = 65535

var nodeConfigFormats = []string{"cloud-init", "ignition", "files"}

// nodeConfig has the flags of `underlay node-config`.
type nodeConfig struct {
	clusterCIDRs, serviceCIDRs, subnets []string
	mtu                                 int
	onLink                              bool
	masks                               nodeconfig.OnLink
	cloud                               locate.Flags
	timeout                             time.Duration
	image, clusterName, credentials     string
	output, dir                         string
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
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	flags := command.Flags()
	flags.StringSliceVar(&c.clusterCIDRs, "cluster-cidr", nil, "the CIDR of the pods; for dual stack two, the primary family first")
	flags.StringSliceVar(&c.serviceCIDRs, "service-cidr", nil, "the CIDRs of the Services, which are only checked for overlaps")
	flags.StringSliceVar(&c.subnets, "subnet", nil, "name, ID or CIDR of each subnet of the nodes; default those of the project's only network")
	flags.IntVar(&c.mtu, "mtu", 0, "upper limit of the pods' MTU, in bytes; without it pods have the network's")
	flags.BoolVar(&c.onLink, "on-link", false, "give the node routes to all pod CIDRs, so that the router needs none; default on-link of --cloud-config")
	flags.IntVar(&c.masks.MaskIPv4, "node-cidr-mask-size-ipv4", nodeconfig.DefaultMaskIPv4, "with --on-link: the prefix length of a node's pod CIDR, as kube-controller-manager has it")
	flags.IntVar(&c.masks.MaskIPv6, "node-cidr-mask-size-ipv6", nodeconfig.DefaultMaskIPv6, "with --on-link: the same for IPv6")
	flags.StringVar(&c.cloud.CloudConfig, "cloud-config", "", "the cloud.conf with which to read the cloud, or - for standard input")
	flags.StringVar(&c.cloud.OSCloud, "os-cloud", "", "the cloud in clouds.yaml to read; default OS_CLOUD, or an openrc")
	flags.DurationVar(&c.timeout, "timeout", time.Minute, "how long to wait for the cloud in all")
	flags.StringVar(&c.image, "static-pod", "", "for a control-plane node: add the controller manager as a static pod with this `IMAGE`")
	flags.StringVar(&c.clusterName, "cluster-name", "kubernetes", "with --static-pod: the name of the cluster")
	flags.StringVar(&c.credentials, "with-credentials", "", "add this `FILE` as the static pod's cloud.conf; pods can read user data")
	flags.StringVarP(&c.output, "output", "o", "cloud-init", "cloud-init, ignition or files")
	flags.StringVar(&c.dir, "dir", "", "the folder to write the files into; implies --output files")
	_ = command.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(nodeConfigFormats, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
	return command
}

func (c *nodeConfig) run(cmd *cobra.Command) error {
	if c.dir != "" && !cmd.Flags().Changed("output") {
		c.output = "files"
	}
	if err := c.checkFlags(cmd); err != nil {
		return err
	}
	settings, err := c.settings(cmd)
	if err != nil {
		return err
	}
	node, err := nodeconfig.Build(settings)
	if err != nil {
		return err
	}
	for _, warning := range settings.Warnings() {
		report.Line(cmd.ErrOrStderr(), "Warning: %s", warning)
	}
	if c.onLink {
		report.Line(cmd.ErrOrStderr(), "On-link routes need address-pairs-only=true and on-link=true in [Route] of cloud.conf.")
		report.Line(cmd.ErrOrStderr(), "They do not work with kube-proxy's strictARP, and load balancers need NodePorts.")
	}
	if c.output == "files" {
		return c.writeFolder(cmd.ErrOrStderr(), node)
	}
	return c.printUserData(cmd, node)
}

func (c *nodeConfig) checkFlags(cmd *cobra.Command) error {
	switch {
	case len(c.clusterCIDRs) == 0:
		return nodeconfig.ErrNoPods
	case !slices.Contains(nodeConfigFormats, c.output):
		return fmt.Errorf("unknown output format %q: use cloud-init, ignition or files", c.output)
	case c.output == "files" && c.dir == "":
		return errors.New("--output files needs --dir FOLDER")
	case c.output != "files" && c.dir != "":
		return fmt.Errorf("--dir and --output %s are mutually exclusive", c.output)
	case c.image == "" && cmd.Flags().Changed("cluster-name"):
		return errors.New("--cluster-name needs --static-pod")
	case c.clusterName == "":
		return errors.New("--cluster-name: must not be empty")
	case c.timeout <= 0:
		return errors.New("--timeout: must be more than 0")
	}
	return nil
}

func (c *nodeConfig) settings(cmd *cobra.Command) (nodeconfig.Settings, error) {
	pods, podsErr := nodeconfig.ParseRanges("--cluster-cidr", c.clusterCIDRs)
	services, servicesErr := nodeconfig.ParseRanges("--service-cidr", c.serviceCIDRs)
	cloudConf, credentialsErr := c.readCredentials(cmd.ErrOrStderr())
	if err := errors.Join(podsErr, servicesErr, credentialsErr); err != nil {
		return nodeconfig.Settings{}, err
	}
	network, err := c.network(cmd)
	if err != nil {
		return nodeconfig.Settings{}, err
	}
	onLink, err := c.onLinkSettings(cmd)
	return nodeconfig.Settings{
		Pods: pods, Services: services, Network: network, MTU: c.mtu, OnLink: onLink,
		Image: c.image, ClusterName: c.clusterName, CloudConf: cloudConf,
	}, err
}

// onLinkSettings returns nil for routes on the router.
func (c *nodeConfig) onLinkSettings(cmd *cobra.Command) (*nodeconfig.OnLink, error) {
	if c.onLink {
		return &c.masks, nil
	}
	for _, flag := range []string{"node-cidr-mask-size-ipv4", "node-cidr-mask-size-ipv6"} {
		if cmd.Flags().Changed(flag) {
			return nil, fmt.Errorf("--%s needs --on-link", flag)
		}
	}
	return nil, nil
}

// readCredentials returns the file of --with-credentials, or "". The file must be valid without this shell's variables,
// which the node lacks.
func (c *nodeConfig) readCredentials(stderr io.Writer) (string, error) {
	if c.credentials == "" {
		return "", nil
	}
	content, err := smallfile.Read(c.credentials)
	if err != nil {
		return "", fmt.Errorf("--with-credentials: %w", err)
	}
	env := config.OSEnv()
	env.LookupEnv = nil
	env.Dir = filepath.Dir(c.credentials)
	env.InspectOnly = true
	cfg, checked := config.Read(bytes.NewReader(content), c.credentials, env)
	if err := checked.Err(); err != nil {
		return "", fmt.Errorf("--with-credentials: the file would not work on a node: %w", err)
	}
	for _, file := range cfg.Global.WatchFiles {
		report.Line(stderr, "Warning: %s needs %s, which is not in the output", c.credentials, file)
	}
	return string(content), nil
}

func (c *nodeConfig) writeFolder(stderr io.Writer, node nodeconfig.Node) error {
	if err := node.WriteFolder(c.dir); err != nil {
		return fmt.Errorf("write into %s: %w", c.dir, err)
	}
	report.Line(stderr, "Wrote %s. On a node, the files take effect at the next boot.", filepath.Join(c.dir, "etc"))
	for _, path := range []string{nodeconfig.StaticPodPath, nodeconfig.CloudConfPath, nodeconfig.OnLinkPath} {
		written := slices.ContainsFunc(node.Files, func(file nodeconfig.Entry) bool { return file.Path == path })
		_, err := os.Lstat(filepath.Join(c.dir, path))
		if err == nil && !written {
			report.Line(stderr, "Warning: the folder still has an earlier %s", filepath.Join(c.dir, path))
		}
	}
	return nil
}

func (c *nodeConfig) printUserData(cmd *cobra.Command, node nodeconfig.Node) error {
	userData, err := c.userData(node)
	if err != nil {
		return err
	}
	if base64.StdEncoding.EncodedLen(len(userData)) > maxUserData {
		report.Line(cmd.ErrOrStderr(), "Warning: in base64 the output is more than the %d bytes that Nova takes as user data", maxUserData)
	}
	if _, err := cmd.OutOrStdout().Write(userData); err != nil {
		return fmt.Errorf("write the user data: %w", err)
	}
	return nil
}

func (c *nodeConfig) userData(node nodeconfig.Node) ([]byte, error) {
	if c.output == "ignition" {
		return node.Ignition()
	}
	return node.CloudInit("underlay node-config")
}
