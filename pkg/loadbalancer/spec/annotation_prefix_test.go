package spec_test

import (
	"path"
	"strings"
	"testing"

	"underlay/pkg/loadbalancer/spec"
)

func TestAnnotations_WithoutPrefix(t *testing.T) {
	meant := map[string]string{
		"port.https.proxy-protocol":                 spec.Prefix + "port.https.proxy-protocol",
		"loadbalancer.openstack.com/proxy-protocol": spec.Prefix + "proxy-protocol",
		"service.beta.kubernetes.io/proxy-protocol": spec.Prefix + "proxy-protocol",
		"external-dns.alpha.kubernetes.io/hostname": "",
		"owner": "",
	}
	for _, a := range spec.Annotations {
		if !a.OnlyPort {
			meant[path.Base(a.Name)] = a.Key()
		}
	}
	for key, want := range meant {
		service, n := web(), worker("n1", "10.0.0.11")
		service.Annotations = map[string]string{key: "true"}
		_, _, notices := resolve(t, input(service, n), cloud(n))
		warned := len(notices) == 1 && notices[0].Reason == spec.UnknownAnnotation && strings.HasSuffix(notices[0].Message, "use "+want)
		if want == "" && len(notices) > 0 || want != "" && !warned {
			t.Errorf("%s: got %v, want the key %q", key, notices, want)
		}
	}
}
