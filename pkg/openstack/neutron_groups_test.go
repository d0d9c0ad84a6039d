package openstack_test

import (
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/neutron"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

func TestSecurityGroups_MarksRulesCreatedWithGroup(t *testing.T) {
	for _, timestamps := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := cloudtest.New(simulator.Options{})
			c.SetExtension("standard-attr-timestamp", timestamps)
			client := cloudtest.Client(t, c, openstack.New, openstack.Options{})
			group, err := client.CreateSecurityGroup(t.Context(), "web", "", false)
			do(t, err)
			time.Sleep(3 * time.Second)
			do(t, client.CreateRules(t.Context(), group.ID, "", []neutron.RuleMatch{{Direction: "ingress", EtherType: "IPv4"}}))
			found, err := client.SecurityGroups(t.Context(), "web")
			do(t, err)
			for _, rule := range found[0].Rules {
				if want := timestamps && rule.Direction == "egress"; rule.CreatedWithGroup != want {
					t.Errorf("with timestamps: %t: got %+v, want CreatedWithGroup: %t", timestamps, rule, want)
				}
			}
		})
	}
}
