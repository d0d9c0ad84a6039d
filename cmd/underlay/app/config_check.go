package app

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"underlay/cli/commands/configcheck"
	"underlay/pkg/config"
)

// NewConfigCommand returns `underlay config`, which inspects a cloud.conf.
func NewConfigCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "config",
		Short: "Inspect a cloud.conf",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	command.AddCommand(newConfigCheckCommand())
	return command
}

// configCheckOptions are the flags of `underlay config check`.
type configCheckOptions struct {
	configcheck.Command
	output      string
	clusterCIDR []string
	allowedCIDR []string
}

func newConfigCheckCommand() *cobra.Command {
	o := &configCheckOptions{}
	command := &cobra.Command{
		Use:   "check FILE",
		Short: "Validate a cloud.conf and, optionally, the OpenStack project",
		Long: `Validates FILE, taking unset values from OS_* variables and clouds.yaml as the
controllers do. It reports all problems, followed by the effective settings and
their sources. Secrets are masked. Use - to read from standard input.

If FILE refers to a path inside the pods, such as
clouds-file=/etc/config/clouds.yaml, the command also looks next to FILE.

With --cloud, it also checks the project's roles, access rules, extensions,
router, external network, providers, quotas and security groups, and every
resource that FILE references. These checks are read-only and need no cluster.
Each result is "ok", "warning", "fails", "unknown" (no response) or "skipped",
and problems include a fix. Lookups that the credentials do not allow are
skipped. Without FILE, the credentials come from --os-cloud, OS_CLOUD or an
openrc. In JSON output, the results are under "cloud".

Exit code: 0 the file is valid; 1 there are warnings and --strict is set; 2
there are errors, or a cloud check failed or got no response.`,
		Example: "  underlay config check /etc/kubernetes/cloud.conf\n  underlay config check --strict --output json cloud.conf\n" +
			"  underlay config check --cloud --cluster-cidr 10.244.0.0/16 cloud.conf",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := o.check(cmd, args); err != nil {
				return &ExitError{Code: configcheck.ExitErrors, Err: err}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				o.File = args[0]
			}
			o.JSON = o.output == "json"
			o.Target.Stdin = cmd.InOrStdin()
			return o.Run(withoutLogs(cmd.Context()), cmd.OutOrStdout())
		},
	}
	flags := command.Flags()
	flags.BoolVar(&o.Strict, "strict", false, "exit with 1 when there are warnings")
	flags.StringVarP(&o.output, "output", "o", "text", "text or json")
	flags.BoolVar(&o.Cloud, "cloud", false, "also run read-only checks against OpenStack")
	flags.StringVar(&o.Target.OSCloud, "os-cloud", "", "with --cloud and without FILE: the cloud in clouds.yaml; default OS_CLOUD, or an openrc")
	flags.StringSliceVar(&o.clusterCIDR, "cluster-cidr", nil, "with --cloud: the CIDR of the pods")
	flags.StringSliceVar(&o.allowedCIDR, "allow-cluster-cidr", nil, "check for a controller manager that runs with this flag and range; overrides --cluster-cidr")
	flags.StringVar(&o.Preflight.Subnet, "subnet", "", "with --cloud: name or ID of the nodes' subnet, if the project has several")
	flags.StringVar(&o.Preflight.Group, "security-group", "", "with --cloud: name or ID of the nodes' security group")
	flags.DurationVar(&o.Preflight.Timeout, "timeout", 30*time.Second, "with --cloud: timeout for each request")
	command.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &ExitError{Code: configcheck.ExitErrors, Err: err} })
	return command
}

// check validates the arguments and the flags.
func (o *configCheckOptions) check(cmd *cobra.Command, args []string) (err error) {
	for _, name := range []string{"os-cloud", "cluster-cidr", "subnet", "security-group", "timeout"} {
		if !o.Cloud && cmd.Flags().Changed(name) {
			return fmt.Errorf("--%s needs --cloud", name)
		}
	}
	switch {
	case len(args) > 1, len(args) == 0 && !o.Cloud, len(args) == 1 && args[0] == "":
		return errors.New("expected exactly one FILE: underlay config check FILE")
	case len(args) == 1 && o.Target.OSCloud != "":
		return errors.New("FILE and --os-cloud are mutually exclusive")
	case len(args) == 0 && o.Target.OSCloud+os.Getenv("OS_CLOUD")+os.Getenv("OS_AUTH_URL") == "":
		return errors.New("name the credentials to check: a cloud.conf as FILE, --os-cloud NAME, OS_CLOUD or an openrc")
	case o.Preflight.Timeout <= 0:
		return errors.New("--timeout: must be more than 0")
	}
	if o.AllowClusterCIDR = len(o.allowedCIDR) > 0; o.AllowClusterCIDR {
		o.Preflight.ClusterCIDRs, err = config.ParseClusterCIDRs("--allow-cluster-cidr", strings.Join(o.allowedCIDR, ","))
	} else {
		o.Preflight.ClusterCIDRs, err = parseCIDRs(o.clusterCIDR)
	}
	return errors.Join(err, checkFormat(o.output))
}
