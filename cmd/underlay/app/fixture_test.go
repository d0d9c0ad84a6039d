package app

import (
	"testing"

	"k8s.io/client-go/kubernetes"

	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

var blue, green = tooltest.Blue, tooltest.Green

// tenant and living are the shared fixtures, with methods that run the commands of this package.
type (
	tenant struct{ *tooltest.Tenant }
	living struct{ *tooltest.Living }
)

func newTenant(t *testing.T, options simulator.Options) *tenant {
	return &tenant{tooltest.NewTenant(t, options)}
}

func newBubbleTenant(t *testing.T, options simulator.Options) *tenant {
	return &tenant{tooltest.NewBubbleTenant(t, options)}
}

func newLiving(t *testing.T) *living { return &living{tooltest.NewLiving(t)} }

func withOrphans(t *testing.T) (*living, simulator.LoadBalancerState) {
	w, web := tooltest.WithOrphans(t)
	return &living{w}, web
}

func (w *living) project() *tenant { return &tenant{w.Tenant} }

func (w *living) options() *clusterOptions {
	return &clusterOptions{
		cloudConfig: w.Conf, kubeconfig: "the test's own", clusterName: blue.Name, output: "text", clusterCIDR: []string{"10.244.0.0/16"}, routes: true,
		connect: func(string) (kubernetes.Interface, error) { return w.Kube, nil },
	}
}
