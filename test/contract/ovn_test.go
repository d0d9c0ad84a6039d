package contract_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/internal/testing/skip"
)

// ovnProvider is Octavia's provider for load balancers within OVN.
const ovnProvider = "ovn"

// hasOVN reports whether Neutron's routers are OVN's, the only ones with several gateways.
// Cases that hold for the reference L3 plugin alone ask for it.
func (c *cloud) hasOVN(t *testing.T) bool {
	t.Helper()
	aliases := c.call(t, http.MethodGet, "network", "/v2.0/extensions", nil).want(t, http.StatusOK).texts("extensions", "alias")
	return slices.Contains(aliases, "external-gateway-multihoming")
}

// needProvider ends a case where Octavia lacks a provider; few clouds have several.
func (c *cloud) needProvider(t *testing.T, name string) {
	t.Helper()
	all := c.octavia(t, http.MethodGet, "/providers", nil).want(t, http.StatusOK).texts("providers", "name")
	if !slices.Contains(all, name) {
		skip.Missing(t, name, "this Octavia has no provider "+name)
	}
}

// ovnTree is a load balancer of the provider ovn with one listener and two members.
func (c *cloud) ovnTree(t *testing.T) (b balancer, pool string) {
	t.Helper()
	b, created := c.pending(t, c.balancerLAN(t), obj{"provider": ovnProvider, "listeners": []obj{{
		"protocol": "TCP", "protocol_port": 80,
		"default_pool": obj{"name": "web", "protocol": "TCP", "lb_algorithm": "SOURCE_IP_PORT", "members": []obj{member(11, 8080), member(12, 8080)}},
	}}})
	return b, created.text("loadbalancer.pools.0.id")
}

// complete waits until nothing of a load balancer is pending.
func (b balancer) complete(t *testing.T) {
	t.Helper()
	eventually(t, "no part of load balancer "+b.id+" is pending", func() bool {
		a := b.c.octavia(t, http.MethodGet, b.path()+"/status", nil).want(t, http.StatusOK)
		return !strings.Contains(string(a.raw), "PENDING_")
	})
}

var ovnCases = []contractCase{
	{"octavia/ovn: the load balancer is ACTIVE before its parts, which take no change until then", func(t *testing.T, c *cloud) {
		c.needProvider(t, ovnProvider)
		// The parts take some seconds, which a busy machine may miss: then the next tree is tried.
		none := obj{"members": []obj{}}
		for range 5 {
			b, pool := c.ovnTree(t)
			path := "/pools/" + pool + "/members"
			var a answer
			for deadline := time.Now().Add(3 * time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
				if c.octavia(t, http.MethodGet, b.path(), nil).text("loadbalancer.provisioning_status") == "ACTIVE" {
					a = c.octavia(t, http.MethodPut, path, none)
					break
				}
			}
			b.complete(t)
			if a.Status == http.StatusAccepted {
				continue
			}
			a.refusal(t, http.StatusConflict, "Pool "+pool+" is immutable and cannot be updated.")
			c.octavia(t, http.MethodPut, path, none).want(t, http.StatusAccepted)
			b.complete(t)
			return
		}
		t.Error("five pools took a change as soon as their load balancer was ACTIVE")
	}},
	{"octavia/ovn: the VIP port is up, and nobody's device", func(t *testing.T, c *cloud) {
		c.needProvider(t, ovnProvider)
		b, _ := c.ovnTree(t)
		port := b.portOf(t)
		for field, want := range map[string]any{
			"name": "ovn-lb-vip-" + b.id, "device_id": "", "device_owner": "", "project_id": c.project, "admin_state_up": true,
		} {
			port.field(t, "port."+field, want)
		}
		b.complete(t)
	}},
	{"octavia/ovn: groups of one's own are taken, and are not on the VIP port", func(t *testing.T, c *cloud) {
		c.needProvider(t, ovnProvider)
		group := c.createdGroup(t).text("security_group.id")
		b := c.balancer(t, obj{"provider": ovnProvider, "vip_sg_ids": []string{group}})
		c.octavia(t, http.MethodGet, b.path(), nil).want(t, http.StatusOK).field(t, "loadbalancer.vip_sg_ids", []string{group})
		if groups := b.portOf(t).list("port.security_groups"); slices.Contains(groups, any(group)) {
			t.Errorf("groups of the VIP port: got %v, want others than %s", groups, group)
		}
	}},
	{"octavia/ovn: what it does not know is 501", func(t *testing.T, c *cloud) {
		c.needProvider(t, ovnProvider)
		b := c.balancer(t, obj{"provider": ovnProvider})
		for _, spec := range []obj{
			{"protocol": "HTTP", "protocol_port": 80}, {"protocol": "TCP", "protocol_port": 80, "allowed_cidrs": []string{"10.0.0.0/8"}},
		} {
			c.octavia(t, http.MethodPost, "/listeners", obj{"listener": b.on(spec)}).refusal(t, http.StatusNotImplemented, "OVN provider does not support")
		}
		c.octavia(t, http.MethodPost, "/pools", obj{"pool": b.onPool(obj{"protocol": "TCP"})}).
			refusal(t, http.StatusNotImplemented, "OVN provider does not support ROUND_ROBIN algorithm")
	}},
}
