package app

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/tools/clientcmd"
	logsapi "k8s.io/component-base/logs/api/v1"
	"k8s.io/klog/v2"

	"underlay/internal/logging"
	"underlay/internal/text"
)

// filterLogs makes the command set up its log with the filter of package logging. The framework has no hook between
// setting up the log and writing to it, so that is done before it runs, from the same flags.
func filterLogs(cmd *cobra.Command) {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if printed, err := printVersion(cmd); printed {
			return err
		}
		if err := applyLogging(cmd.Flags()); err != nil {
			return err
		}
		if err := checkKubeconfigs(cmd.Flags()); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

func applyLogging(given *pflag.FlagSet) error {
	config, own := logsapi.NewLoggingConfiguration(), pflag.NewFlagSet("logging", pflag.ContinueOnError)
	logsapi.AddFlags(config, own)
	var problems []error
	given.Visit(func(f *pflag.Flag) {
		if own.Lookup(f.Name) == nil {
			return
		}
		if strings.HasSuffix(f.Name, "-info-buffer-size") { // lines are written at once
			problems = append(problems, f.Value.Set("0"))
		}
		problems = append(problems, own.Set(f.Name, f.Value.String()))
	})
	gates := utilfeature.DefaultMutableFeatureGate
	contextual := gates.Enabled(logsapi.ContextualLogging)
	if !contextual {
		problems = append(problems, gates.SetFromMap(map[string]bool{string(logsapi.ContextualLogging): true}))
	}
	if err := errors.Join(problems...); err != nil {
		return fmt.Errorf("read the logging flags: %w", err)
	}
	logsapi.ReapplyHandling = logsapi.ReapplyHandlingIgnoreUnchanged // the framework applies them again
	if err := logging.Apply(config, gates); err != nil {
		return err
	}
	klog.EnableContextualLogging(contextual)
	return nil
}

// checkKubeconfigs returns the error that the framework would print past the log. That about a proxy-url quotes it with
// its password.
func checkKubeconfigs(given *pflag.FlagSet) error {
	for _, name := range []string{"kubeconfig", "authentication-kubeconfig", "authorization-kubeconfig"} {
		path, master := given.Lookup(name).Value.String(), ""
		if name == "kubeconfig" {
			master = given.Lookup("master").Value.String()
		}
		if path == "" {
			continue
		}
		if _, err := clientcmd.BuildConfigFromFlags(master, path); err != nil {
			return text.Error(fmt.Errorf("read --%s: %w", name, err))
		}
	}
	return nil
}
