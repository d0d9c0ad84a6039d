package app

import (
	"testing"

	"github.com/spf13/pflag"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
)

func TestFeatureGates_OtherComponents(t *testing.T) {
	if err := NewCommand(nil).ParseFlags([]string{"--feature-gates=RotateKubeletServerCertificate=true"}); err != nil {
		t.Error(err)
	}
	for value, ok := range map[string]bool{
		"RotateKubeletServerCertificate=true,ContextualLogging=false": true,
		" GracefulNodeShutdown = false ,,ContextualLogging=true":      true,
		"CSIMigrationOpenStack=true":                                  true,  // Kubernetes had it once
		"RotateKubeletServerCertificates=true":                        false, // no such gate
		"RotateKubeletServerCertificate=yes":                          false,
		"RotateKubeletServerCertificate":                              false,
		"contextuallogging=true":                                      false,
	} {
		known, set := utilfeature.DefaultMutableFeatureGate.DeepCopy(), pflag.NewFlagSet("test", pflag.ContinueOnError)
		known.AddFlag(set)
		if err := (gateFlag{set.Lookup("feature-gates").Value, known}).Set(value); (err == nil) != ok {
			t.Errorf("%s: got %v, want it taken: %t", value, err, ok)
		}
	}
}
