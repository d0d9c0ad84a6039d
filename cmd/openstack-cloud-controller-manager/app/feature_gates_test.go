package app

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	logsapi "k8s.io/component-base/logs/api/v1"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"

	"underlay/internal/logging"
)

// runWithGates runs an empty command with one --feature-gates for each value. It returns the gates in its warnings.
func runWithGates(t *testing.T, values ...string) (warned []string, contextual bool, err error) {
	t.Helper()
	defer klog.CaptureState().Restore()
	var log strings.Builder
	logging.Install(textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(&log))))
	known := utilfeature.DefaultMutableFeatureGate.DeepCopy()
	cmd := &cobra.Command{RunE: func(*cobra.Command, []string) error { return nil }}
	known.AddFlag(cmd.Flags())
	ignoreUnknownGates(cmd, known)
	var args []string
	for _, value := range values {
		args = append(args, "--feature-gates="+value)
	}
	cmd.SetArgs(args)
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	err = cmd.Execute()
	for _, match := range regexp.MustCompile(`(?m)^W.*unknown feature gate "(\w+)"`).FindAllStringSubmatch(log.String(), -1) {
		warned = append(warned, match[1])
	}
	return warned, known.Enabled(logsapi.ContextualLogging), err
}

func TestFeatureGates_UnknownWarnsOnce(t *testing.T) {
	warned, contextual, err := runWithGates(t,
		"LeaderElectionRecovery=true,ContextualLogging=false", " GracefulNodeShutdown = false ,,LeaderElectionRecovery=false")
	if want := []string{"GracefulNodeShutdown", "LeaderElectionRecovery"}; err != nil || !slices.Equal(warned, want) {
		t.Errorf("got warnings for %q and error %v, want warnings for %q", warned, err, want)
	}
	if contextual {
		t.Error("the known gate ContextualLogging=false was not applied")
	}
}

func TestFeatureGates_MalformedFails(t *testing.T) {
	for _, value := range []string{"LeaderElectionRecovery=yes", "LeaderElectionRecovery", "=true", "ContextualLogging=no"} {
		if _, _, err := runWithGates(t, value); err == nil {
			t.Errorf("%s: got no error", value)
		}
	}
}

func TestCommand_AcceptsUnknownGate(t *testing.T) {
	if err := NewCommand(nil).ParseFlags([]string{"--feature-gates=LeaderElectionRecovery=true"}); err != nil {
		t.Error(err)
	}
}
