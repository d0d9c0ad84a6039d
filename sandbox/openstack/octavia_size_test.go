package openstack_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	simulator "underlay/sandbox/openstack"
)

func TestOctavia_RequestLimit(t *testing.T) {
	b := newBalancing(t, simulator.Options{})
	post := func(token string, size int) answer {
		body := fmt.Sprintf(`{"loadbalancer": {"vip_subnet_id": %q}}`, b.subnet)
		return raw(t, b.Cloud, "POST", "/load-balancer/v2/lbaas/loadbalancers", body+strings.Repeat(" ", size-len(body)), "X-Auth-Token", token)
	}
	for _, token := range []string{b.token, "unknown"} {
		got := post(token, 114689)
		if got.status != http.StatusRequestEntityTooLarge || !strings.Contains(got.text, "max_request_body_size (114688)") || len(b.LoadBalancers()) > 0 {
			t.Errorf("above the limit: got %d %s, want 413 and no load balancer", got.status, got.text)
		}
	}
	refused(t, post(b.token, 114688), http.StatusCreated, "")
	b.SetOctaviaRequestLimit(100)
	refused(t, post(b.token, 101), http.StatusRequestEntityTooLarge, "")
	b.SetOctaviaRequestLimit(0)
	refused(t, post(b.token, 114689), http.StatusCreated, "")
}
