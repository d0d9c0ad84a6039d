package loadbalancer_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

func TestIngressHostname_AnnotationOverridesConfig(t *testing.T) {
	const name = "enable-ingress-hostname"
	for _, byDefault := range []bool{false, true} {
		t.Run(fmt.Sprint(name, "=", byDefault), func(t *testing.T) {
			conf, change := []string{fmt.Sprint(name, "=", byDefault)}, annotate("proxy-protocol", "true", name, strconv.FormatBool(!byDefault))
			life(t, 1, conf, change, func(t *testing.T, w *fixture, _ *process) {
				want := func(hostname bool) {
					t.Helper()
					got := w.get("web").Status.LoadBalancer.Ingress[0]
					isAddress := got.IP != "" && ptr.Deref(got.IPMode, "") == v1.LoadBalancerIPModeProxy
					if strings.HasSuffix(got.Hostname, ".nip.io") != hostname || isAddress == hostname {
						t.Errorf("got the status %+v, want a hostname: %t", got, hostname)
					}
				}
				want(!byDefault)
				w.reannotate(name, "maybe")
				want(!byDefault)
				w.reannotate(name, "")
				want(byDefault)
			})
		})
	}
}
