package app

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-base/featuregate"
	"k8s.io/klog/v2"
)

// ignoreUnknownGates makes the command warn about feature gates that it does not know, instead of exiting. Many
// clusters pass the same gates to all components, and their Kubernetes can be newer than this program.
func ignoreUnknownGates(cmd *cobra.Command, known featuregate.MutableFeatureGate) {
	flag := cmd.Flags().Lookup("feature-gates")
	gates := gateFlag{Value: flag.Value, known: known, unknown: sets.New[string]()}
	flag.Value = gates
	flag.Usage = strings.Replace(flag.Usage, "Options are:", "An unknown gate is ignored with a warning. Options are:", 1)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		for _, name := range sets.List(gates.unknown) {
			klog.Warningf("Ignoring unknown feature gate %q: it is misspelled, or belongs to another component or Kubernetes version", name)
		}
		return run(cmd, args)
	}
}

// gateFlag is the value of --feature-gates. It collects the unknown gates, and passes on the others.
type gateFlag struct {
	pflag.Value
	known   featuregate.MutableFeatureGate
	unknown sets.Set[string]
}

// Set parses "Name=true,Other=false". Malformed entries are passed on too, so that they remain errors.
func (g gateFlag) Set(text string) error {
	known := g.known.GetAll()
	entries := slices.DeleteFunc(strings.Split(text, ","), func(entry string) bool {
		name, value, _ := strings.Cut(entry, "=")
		name = strings.TrimSpace(name)
		_, isKnown := known[featuregate.Feature(name)]
		if _, err := strconv.ParseBool(strings.TrimSpace(value)); err != nil || isKnown || name == "" {
			return false
		}
		g.unknown.Insert(name)
		return true
	})
	return g.Value.Set(strings.Join(entries, ","))
}
