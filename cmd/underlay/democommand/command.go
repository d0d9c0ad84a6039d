// Package democommand has the flags of `underlay demo`. It is apart from the other commands, so that make demo can
// start before those are compiled.
package democommand

import (
	"github.com/spf13/cobra"

	"underlay/sandbox/demo"
)

// New makes the command. The options are the defaults of its flags.
func New(o demo.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run pod routes, a load balancer and a volume on a simulated cloud",
		Long: `Starts a real Kubernetes control plane, a simulated OpenStack and the cloud
controller manager on this machine. Nodes join, a volume is attached, a Service
gets a load balancer, and a server is deleted. The demo calls the CSI controller
in place of the CSI sidecars. It needs no root access, containers or cloud.

The first run builds Kubernetes from source, which needs the go command, 1.26 or
newer, and takes several minutes; the binaries stay in the cache folder for the
next runs. Set KUBEBUILDER_ASSETS to a folder with ready ones.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return demo.Run(cmd.Context(), o, cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&o.Once, "once", false, "Stop after the last stage. Exit with 0 only if every stage succeeded.")
	flags.IntVar(&o.Nodes, "nodes", o.Nodes, "Initial number of nodes.")
	flags.BoolVar(&o.Keep, "keep", false, "Keep the state directory and its logs after the demo.")
	flags.StringVar(&o.Kubeconfig, "kubeconfig", "", "Use this cluster instead of starting one. It must allocate pod CIDRs and have no nodes.")
	flags.StringVar(&o.ClusterCIDR, "cluster-cidr", o.ClusterCIDR, "CIDR range for pods.")
	flags.StringVar(&o.Listen, "listen", o.Listen, "Address of the simulated OpenStack and its live page; port 0 selects a free port.")
	flags.BoolVar(&o.NoColor, "no-color", false, "Write plain text. Colors are also off when the output is not a terminal, or NO_COLOR is set.")
	flags.BoolVar(&o.BuildOnly, "build-only", false, "Build what the demo needs, and stop.")
	flags.DurationVar(&o.StageTimeout, "stage-timeout", o.StageTimeout, "Timeout for each stage.")
	return cmd
}
