package explain_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// The controller manager lets only internal clients reach an internal Service at a public address. That is not a fault,
// and no fix opens the Service to everyone, even if the listener has been narrowed or cloud.conf cannot be read.
func TestService_LimitAtPublicAddress(t *testing.T) {
	for _, c := range []struct{ narrowed, configAssumed bool }{{}, {narrowed: true}, {configAssumed: true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				campus := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "campus", Subnets: []string{"198.51.100.0/24"}})
				w.cloud.AttachSubnet(w.cloud.RouterID, campus.SubnetIDs[0])
				w.service(func(s *v1.Service) {
					s.Annotations = map[string]string{
						"service.beta.kubernetes.io/openstack-internal-load-balancer": "true",
						"loadbalancer.openstack.org/subnet-id":                        campus.SubnetIDs[0],
					}
				})
				if c.narrowed {
					w.cloud.EditLoadBalancer(w.balancer().Listeners[0].ID, simulator.Attributes{"allowed_cidrs": []any{"10.0.0.0/8"}})
				}
				reader := w.reader()
				reader.ConfigAssumed = c.configAssumed
				chain, err := reader.Service(t.Context(), "shop", "web")
				w.must(err)
				all := fmt.Sprint(chain.Hops)
				if isFaulty := strings.Contains(all, "allows only 10.0.0.0/8"); isFaulty != c.narrowed || !c.narrowed && chain.Broken != "" {
					t.Errorf("got the hops %s, of which %q is broken", all, chain.Broken)
				}
				if strings.Contains(all, "listener unset") || strings.Contains(all, "--allowed-cidr 0.0.0.0/0") {
					t.Errorf("a fix opens the Service to the internet: %s", all)
				}
				survey, err := reader.Survey(t.Context(), "")
				w.must(err)
				findings := fmt.Sprint(survey.Outages, survey.Warnings)
				if strings.Contains(findings, "listener unset") || !c.narrowed && strings.Contains(findings, "shop/web") {
					t.Errorf("underlay status reports %s", findings)
				}
				if !c.narrowed && !c.configAssumed && !strings.Contains(all, "spec.loadBalancerSourceRanges") {
					t.Errorf("no hop names the field that lifts the limit: %s", all)
				}
			})
		})
	}
}
