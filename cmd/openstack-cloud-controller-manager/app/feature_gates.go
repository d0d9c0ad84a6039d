package app

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-base/featuregate"
	"k8s.io/klog/v2"
)

// gateList has the names of all feature gates that any Kubernetes component has or had, one in each
// line. test/install/manifests compares it with the Kubernetes version of the tests, and writes it with
// -update.
//
//go:embed gates.txt
var gateList string

// gateFlag is --feature-gates. Clusters set it to the same value for all components: gates of other
// components are logged and have no effect, unknown ones are errors.
type gateFlag struct {
	pflag.Value
	known featuregate.MutableFeatureGate
}

// Set parses "Name=true,Other=false".
func (g gateFlag) Set(text string) error {
	have, others := g.known.GetAll(), []string(nil)
	kubernetes := sets.New(strings.Fields(gateList)...)
	own := slices.DeleteFunc(strings.Split(text, ","), func(one string) bool {
		name, value, _ := strings.Cut(one, "=")
		name = strings.TrimSpace(name)
		_, has := have[featuregate.Feature(name)]
		_, wrong := strconv.ParseBool(strings.TrimSpace(value))
		other := !has && kubernetes.Has(name) && wrong == nil
		if other {
			others = append(others, name)
		}
		return other
	})
	if len(others) > 0 {
		klog.Background().Info("These feature gates belong to other Kubernetes components and have no effect here", "featureGates", others)
	}
	return g.Value.Set(strings.Join(own, ","))
}
