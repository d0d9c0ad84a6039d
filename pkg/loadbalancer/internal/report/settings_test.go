package report

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/pkg/loadbalancer/spec"
)

func TestSetSettings(t *testing.T) {
	const desired = `{"format":"11","tags":"red"}`
	for name, c := range map[string]struct {
		current string
		written bool
	}{
		"equal":                 {current: desired},
		"lacks only the format": {current: `{"tags":"red"}`},
		"another entry differs": {current: `{"tags":"blue"}`, written: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReporter(&v1.Service{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{spec.LoadBalancerSettings: c.current}}})
			var patch servicePatch
			r.setSettings(&patch, desired)
			if _, written := patch.Metadata.Annotations[spec.LoadBalancerSettings]; written != c.written {
				t.Errorf("the annotation is written: %t, want %t", written, c.written)
			}
		})
	}
}
