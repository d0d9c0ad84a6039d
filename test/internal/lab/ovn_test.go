//go:build linux

package lab

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// What ovn-nbctl 25.03 prints for a router with a gateway.
const routesOfOVN = `IPv4 Routes
Route Table <main>:
            10.244.1.0/24            192.168.11.77 dst-ip
            10.244.0.0/24            192.168.11.12 dst-ip
                0.0.0.0/0              203.0.113.1 dst-ip
`

func TestPodRoutesOfOVN(t *testing.T) {
	want := []string{"10.244.0.0/24 via 192.168.11.12", "10.244.1.0/24 via 192.168.11.77"}
	if diff := cmp.Diff(want, podRoutesIn(routesOfOVN)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
