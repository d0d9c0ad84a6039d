package app

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
)

func TestPlan_AnnotationsStayText(t *testing.T) {
	for _, key := range []string{"class", "lb-provider", "port-description"} {
		w := newLiving(t)
		w.Serve()
		kubetest.Update(t, w.Kube.CoreV1().Services("shop"), "web", func(s *v1.Service) {
			s.Annotations = map[string]string{"loadbalancer.openstack.org/" + key: tooltest.Unruly}
		})
		for _, format := range []string{"text", "json"} {
			_, out := w.plan(func(o *clusterOptions) { o.output = format })
			tooltest.CheckOutput(t, key+" as "+format, out)
		}
	}
}
