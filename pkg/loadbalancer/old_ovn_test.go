package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// Octavia accepts these settings in releases whose ovn provider ignores them.
func TestOldOVN_IgnoredReported(t *testing.T) {
	affinity := func(s *v1.Service) { s.Spec.SessionAffinity = v1.ServiceAffinityClientIP }
	dualStack := func(s *v1.Service) { s.Spec.IPFamilies = []v1.IPFamily{v1.IPv4Protocol, v1.IPv6Protocol} }
	for _, c := range []struct {
		version string
		setting func(*v1.Service)
		reason  string
		want    string // in the message; "" for no event
	}{
		{"2.26", affinity, "SettingNotSupported", "2.27"},
		{"2.27", affinity, "SettingNotSupported", ""},
		{"2.27", dualStack, "SingleStack", "2.28"},
		{"2.28", dualStack, "SingleStack", ""},
	} {
		t.Run(c.reason+" with Octavia "+c.version, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 0, configured("lb-provider=ovn"))
				w.cloud.SetOctaviaVersion(c.version)
				dual(w)
				p := w.start()
				defer p.end()
				w.service("web", c.setting)
				w.settle(2 * time.Minute)
				if got := p.heard(c.reason); got != (c.want != "") {
					t.Errorf("event recorded: got %v, want %v", got, !got)
				}
				for _, event := range p.said() {
					if strings.Contains(event, c.reason) && !strings.Contains(event, c.want) {
						t.Errorf("got %q, want the version %s in it", event, c.want)
					}
				}
			})
		})
	}
}
