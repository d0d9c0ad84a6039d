package app

import (
	"bytes"
	"strings"
	"testing"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"
	v1 "k8s.io/api/core/v1"
)

// The status of the Service has a host name, and its floating IP is deleted.
func TestStatus_LostAddressBehindHostname(t *testing.T) {
	w := newLiving(t)
	w.Edit(func(s *v1.Service) {
		s.Annotations = map[string]string{"loadbalancer.openstack.org/hostname": "shop.example.org"}
	})
	w.Healthy()
	if err := floatingips.Delete(t.Context(), w.Neutron, w.Cloud.FloatingIPs()[0].ID).Err; err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := w.options().status(withoutLogs(t.Context()), &out); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "service/shop/web") {
		_, explained := w.explain("text", "service", "shop/web")
		t.Errorf("status names no fault:\n%s\nexplain:\n%s", &out, explained)
	}
}
