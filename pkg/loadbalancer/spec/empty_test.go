package spec_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Charts write annotations without a value, and kubernetes/cloud-provider-openstack treats them as unset. So does
// Underlay, except where the empty value has a meaning: no certificate, zone, class, flavor or selector.
func TestAnnotations_EmptyIsUnset(t *testing.T) {
	n := worker("n1", "10.0.0.11")
	in := input(web(), n)
	_, plain, _ := resolve(t, in, cloud(n))
	for _, a := range setting.Annotations {
		if !a.Upstream || a.Written || a.Name == spec.LoadBalancerID {
			continue
		}
		in := input(web(), n)
		in.Service.Annotations[a.Key()] = ""
		w, err := spec.Read(in)
		if err != nil {
			t.Errorf("%s: %v", a.Key(), err)
			continue
		}
		d, _, err := w.Resolve(cloud(n))
		if diff := cmp.Diff(plain, d, cmp.AllowUnexported(tree.Desired{})); diff != "" || err != nil {
			t.Errorf("%s: %v (-without +empty):\n%s", a.Key(), err, diff)
		}
	}
}
