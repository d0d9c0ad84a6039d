package explain

import (
	"strings"
	"testing"

	"underlay/internal/testing/tooltest"
)

func TestExplain_BeginsWithUnreadService(t *testing.T) {
	needs := map[string][]string{
		"Keystone": {"", "-n shop", "svc/shop/web", "no/blue-0", "pvc/shop/data", "pv/pvc-1", "pod/shop/db"},
		"Nova":     {"", "no/blue-0", "10.244.0.9", "pod/shop/db"},
		"Neutron":  {"", "-n shop", "shop/web", "blue-0", "pod/shop/db"},
		"Octavia":  {"", "-n shop", "svc/shop/web"},
		"Cinder":   {"", "-n shop", "pvc/shop/data", "pv/pvc-1", "pod/shop/db"},
	}
	tooltest.InEachOutage(t, func(t *testing.T, w *tooltest.Living, service, want string) {
		for _, args := range needs[service] {
			code, out := (&living{w}).explain("text", strings.Fields(args)...)
			opening, _, _ := strings.Cut(strings.Replace(out, "\nChecked: ", "\n\n", 1), "\n\n")
			if code != 1 || !strings.HasSuffix(strings.ReplaceAll(opening, "\n", " "), incomplete+": "+want) {
				t.Errorf("explain %s: got exit code %d and\n%s", args, code, out)
			}
			if strings.Contains(out, "no ready pods") || strings.Contains(out, "no load balancer found") {
				t.Errorf("explain %s: what could not be read is reported as missing in\n%s", args, out)
			}
			if strings.Contains(want, "unavailable") && !strings.Contains(out, "Cause: "+service+" is unavailable") {
				t.Errorf("explain %s: no cause in\n%s", args, out)
			}
		}
	})
}
