package demo

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
)

// On a cluster of the user's own a Service of that name may be there. It is not the
// demo's, which therefore never deletes it.
func TestDemo_UserServiceUntouched(t *testing.T) {
	users := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: serviceName}}
	d := &demo{cluster: &sandbox.Cluster{Client: kubetest.NewAPI(users), Cloud: simulator.New(simulator.Options{})}}
	if err := d.serve(t.Context()); err == nil || d.serving {
		t.Errorf("got %v, and the demo takes the Service for its own: %v", err, d.serving)
	}
}
