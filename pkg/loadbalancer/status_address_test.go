package loadbalancer_test

import (
	"testing"
	"time"
)

func TestStatus_NoAddressBeforeItWorks(t *testing.T) {
	for name, fault := range map[string]func(*fixture){
		"no amphora starts": func(w *fixture) { w.cloud.FailLoadBalancerCreates(1000) },
		"no security group": func(w *fixture) { w.cloud.SetQuota(w.cloud.ProjectID(), "security_group", 0) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured("manage-security-groups=true"))
				fault(w)
				defer w.start().end()
				w.service("web", nil)
				w.service("db", internal, tcp(81))
				for range 60 {
					pass(5 * time.Second)
					for _, service := range []string{"web", "db"} {
						if got := w.get(service).Status.LoadBalancer.Ingress; len(got) > 0 {
							t.Fatalf("Service %s shows %s", service, got[0].IP)
						}
					}
				}
				w.cloud.FailLoadBalancerCreates(0)
				w.cloud.SetQuota(w.cloud.ProjectID(), "security_group", -1)
				w.settle(time.Hour)
				if got := w.cloud.FloatingIPs(); len(got) != 1 {
					t.Errorf("got %+v, want one floating IP", got)
				}
			})
		})
	}
}
