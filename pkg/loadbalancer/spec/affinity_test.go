package spec_test

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestAffinity_Pool(t *testing.T) {
	pool := func(method, persistence string, timeout int) *tree.Pool {
		return &tree.Pool{Settings: tree.PoolSettings{Method: &method, Persistence: &tree.Persistence{Type: persistence, Timeout: timeout}}}
	}
	const useMethod, noTimeout = "lb-method: SOURCE_IP", "timeoutSeconds has no effect"
	for name, tt := range map[string]struct {
		udp         bool
		seconds     int32
		annotations map[string]string
		actual      *tree.Pool
		// want is the method and the timeout; notice is a part of the only notice.
		want, notice string
	}{
		"new":                          {want: "SOURCE_IP 0"},
		"at rest":                      {actual: pool("SOURCE_IP", "SOURCE_IP", 0), want: "SOURCE_IP 0"},
		"turned on":                    {actual: pool("ROUND_ROBIN", "", 0), want: "SOURCE_IP 0"},
		"of an earlier release":        {actual: pool("ROUND_ROBIN", "SOURCE_IP", 0), want: "ROUND_ROBIN 0", notice: useMethod},
		"the advice is followed":       {annotations: map[string]string{"lb-method": "SOURCE_IP"}, actual: pool("ROUND_ROBIN", "SOURCE_IP", 0), want: "SOURCE_IP 0"},
		"another method is chosen":     {annotations: map[string]string{"lb-method": "ROUND_ROBIN"}, want: "ROUND_ROBIN 0", notice: useMethod},
		"ovn":                          {annotations: map[string]string{"lb-provider": "ovn"}, want: "SOURCE_IP_PORT 0"},
		"a timeout with TCP":           {seconds: 60, want: "SOURCE_IP 0", notice: noTimeout},
		"a timeout with ovn":           {udp: true, seconds: 60, annotations: map[string]string{"lb-provider": "ovn"}, want: "SOURCE_IP_PORT 0", notice: noTimeout},
		"UDP":                          {udp: true, want: "ROUND_ROBIN 0"},
		"a timeout with UDP":           {udp: true, seconds: 60, want: "ROUND_ROBIN 60"},
		"the timeout is changed":       {udp: true, seconds: 90, actual: pool("ROUND_ROBIN", "SOURCE_IP", 60), want: "ROUND_ROBIN 90"},
		"the timeout is removed":       {udp: true, actual: pool("ROUND_ROBIN", "SOURCE_IP", 60), want: "ROUND_ROBIN 10800"},
		"the pool has had none so far": {udp: true, seconds: 60, actual: pool("ROUND_ROBIN", "SOURCE_IP", 0), want: "ROUND_ROBIN 60"},
		"the default timeout at rest":  {udp: true, actual: pool("ROUND_ROBIN", "SOURCE_IP", 0), want: "ROUND_ROBIN 0"},
	} {
		n, s := worker("n1", "10.0.0.11"), annotated(tt.annotations)
		if tt.seconds == 0 {
			tt.seconds = v1.DefaultClientIPServiceAffinitySeconds // as the API server does
		}
		s.Spec.Ports, s.Spec.SessionAffinity = s.Spec.Ports[:1], v1.ServiceAffinityClientIP
		s.Spec.SessionAffinityConfig = &v1.SessionAffinityConfig{ClientIP: &v1.ClientIPConfig{TimeoutSeconds: &tt.seconds}}
		if tt.udp {
			s.Spec.Ports[0].Protocol = v1.ProtocolUDP
		}
		f := cloud(n)
		if tt.actual != nil {
			f.Balancer = &tree.Balancer{ID: "lb", Listeners: []tree.Listener{{Protocol: tree.Protocol(s.Spec.Ports[0].Protocol), Port: 80, Pool: tt.actual}}}
		}
		_, desired, notices := resolve(t, input(s, n), f)
		settings := desired.Balancer.Listeners[0].Pool.Settings
		if got := fmt.Sprint(*settings.Method, " ", settings.Persistence.Timeout); got != tt.want || settings.Persistence.Type != "SOURCE_IP" {
			t.Errorf("%s: got %s with %+v, want %s", name, got, settings.Persistence, tt.want)
		}
		if got := noticeOf(notices, spec.SettingNotSupported); (got == "") != (tt.notice == "") || !strings.Contains(got, tt.notice) {
			t.Errorf("%s: got the notice %q, want %q", name, got, tt.notice)
		}
	}
}
