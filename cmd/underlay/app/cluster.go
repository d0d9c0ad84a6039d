package app

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"k8s.io/client-go/kubernetes"
	"k8s.io/klog/v2"

	"underlay/cli/connect"
	"underlay/cli/locate"
)

// clusterOptions are the flags of the commands that read a running cluster.
type clusterOptions struct {
	kubeconfig, context, namespace string
	cloudConfig, osCloud, manager  string
	clusterName, output            string
	clusterCIDR                    []string
	ranges                         []netip.Prefix
	routes, routesOff              bool
	allNamespaces                  bool
	// patience is how long status and plan wait for an answer; 0 means the default.
	patience time.Duration
	// cmd tells which flags were given, and has the streams.
	cmd *cobra.Command
	// connect opens the cluster. If it is nil, the kubeconfig is used.
	connect func(kubeconfig string) (kubernetes.Interface, error)
}

// flags adds the flags that say where cluster and cloud are, and --output.
func (o *clusterOptions) flags(cmd *cobra.Command) {
	o.kubeFlags(cmd)
	flags := cmd.Flags()
	flags.StringVar(&o.cloudConfig, "cloud-config", "", "A cloud.conf, or - for standard input. Default: the cluster's cloud.conf, then OS_CLOUD or an openrc.")
	flags.StringVar(&o.osCloud, "os-cloud", "", "Use the credentials of this cloud in clouds.yaml instead of those in cloud.conf.")
	flags.StringVar(&o.manager, "controller-manager", "", "The controller manager to read, as NAMESPACE/NAME, if the cluster has several.")
	flags.StringVar(&o.clusterName, "cluster-name", locate.DefaultClusterName, "Override the detected cluster name.")
	flags.StringSliceVar(&o.clusterCIDR, "cluster-cidr", nil, "Override the detected cluster CIDR.")
	flags.StringVarP(&o.output, "output", "o", "text", "text or json.")
}

// kubeFlags adds the flags that say where the cluster is.
func (o *clusterOptions) kubeFlags(cmd *cobra.Command) {
	o.cmd = cmd
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&o.kubeconfig, "kubeconfig", "", "Path of the kubeconfig file. Default: the same as kubectl.")
	flags.StringVar(&o.context, "context", "", "The kubeconfig context. Default: the current context.")
	flags.StringVarP(&o.namespace, "namespace", "n", "", "The namespace. Default: the namespace of the current context.")
}

func (o *clusterOptions) check() (err error) {
	o.ranges, err = parseCIDRs(o.clusterCIDR)
	return errors.Join(err, checkFormat(o.output))
}

// target returns where the checked flags say that cluster and cloud are.
func (o *clusterOptions) target() connect.Options {
	target := connect.Options{
		Kubeconfig: o.kubeconfig, Context: o.context, Namespace: o.namespace,
		CloudConfig: o.cloudConfig, OSCloud: o.osCloud, Manager: o.manager,
		ClusterCIDRs: o.ranges, Dial: o.connect,
	}
	if o.cmd.Flags().Changed("cluster-name") {
		target.ClusterName = o.clusterName
	}
	if o.allNamespaces {
		target.Namespace = ""
	}
	if o.routes || o.routesOff {
		target.ConfigureRoutes = new(!o.routesOff)
	}
	return withStreams(target, o.cmd)
}

// withStreams returns a target with the streams of a command, and with the name by which the user calls the tool.
func withStreams(target connect.Options, cmd *cobra.Command) connect.Options {
	target.Stdin, target.Stderr = cmd.InOrStdin(), cmd.ErrOrStderr()
	target.Program = cmd.Root().Annotations[cobra.CommandDisplayNameAnnotation]
	return target
}

// withoutLogs disables log output, which does not belong into the output of a command.
func withoutLogs(ctx context.Context) context.Context { return klog.NewContext(ctx, logr.Discard()) }

func (o *clusterOptions) allNamespacesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&o.allNamespaces, "all-namespaces", "A", false, "Show all namespaces, also with --namespace. This is the default.")
}

func (o *clusterOptions) patienceFlag(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&o.patience, "timeout", 0, "Timeout for an unresponsive API. Default: request-timeout from cloud.conf, at least 1m.")
}

// parseCIDRs reads --cluster-cidr, repeated or with commas.
func parseCIDRs(texts []string) ([]netip.Prefix, error) {
	var all []netip.Prefix
	var problems []error
	for _, text := range texts {
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			problems = append(problems, fmt.Errorf("--cluster-cidr: %q is not a CIDR such as 10.244.0.0/16", text))
			continue
		}
		if prefix.Bits() == 0 {
			problems = append(problems, fmt.Errorf("--cluster-cidr: %s matches every address", text))
			continue
		}
		all = append(all, prefix.Masked())
	}
	return all, errors.Join(problems...)
}

// checkFormat returns an error for an unknown value of --output.
func checkFormat(output string) error {
	if output != "text" && output != "json" {
		return fmt.Errorf("unknown output format %q: use text or json", output)
	}
	return nil
}
