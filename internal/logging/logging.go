// Package logging sets up the log of a process so that no line has a secret, a control character or an unbounded
// value, whichever library writes it and whatever the format and the verbosity are.
package logging

import (
	"fmt"
	"log/slog"
	"strings"

	"github.com/go-logr/logr"
	"k8s.io/component-base/featuregate"
	logsapi "k8s.io/component-base/logs/api/v1"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"

	"underlay/internal/text"
)

// inClusterWarning is client-go's warning for every program that uses the service account of its Pod, as it should
// (tools/clientcmd, BuildConfigFromFlags). It is dropped. If there is no such account, another warning follows.
const inClusterWarning = "] Neither --kubeconfig nor --master was specified."

// Apply is logsapi.ValidateAndApply with the filter. Call it before anything logs. The gate ContextualLogging must be
// on, or klog does not give out its logger; and the configuration must have no buffer, which nothing would flush.
func Apply(c *logsapi.LoggingConfiguration, gates featuregate.FeatureGate) error {
	if err := logsapi.ValidateAndApply(c, gates); err != nil {
		return fmt.Errorf("set up logging: %w", err)
	}
	Install(klog.Background())
	return nil
}

// Install makes klog, slog and log write through the filter to a logger, which must not itself write to klog.
func Install(to logr.Logger) {
	if _, installed := to.GetSink().(sink); installed {
		return
	}
	options := []klog.LoggerOption{klog.ContextualLogger(true)}
	if writer, ok := to.GetSink().(textlogger.KlogBufferWriter); ok { // gets the finished lines of klog.Infof
		options = append(options, klog.WriteKlogBuffer(func(buffer []byte) {
			line := string(buffer)
			hidden := isRoutineLine(line) && !to.V(routineLevel).Enabled()
			if !hidden && !strings.Contains(line, inClusterWarning) {
				writer.WriteKlogBuffer([]byte(text.Line(line) + "\n"))
			}
		}))
	}
	filtered := logr.New(sink{to.WithCallDepth(1).GetSink()})
	klog.SetLoggerWithOptions(filtered, options...)
	slog.SetDefault(slog.New(logr.ToSlogHandler(filtered)))
}
