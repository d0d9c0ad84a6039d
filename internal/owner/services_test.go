package owner_test

import (
	"slices"
	"strings"
	"testing"

	"underlay/internal/owner"
)

func TestServices_FindsWhatObjectsRecord(t *testing.T) {
	long := strings.Repeat("n", 63)
	for _, name := range []string{"blue", "with_underscores", strings.Repeat("c", 150)} {
		cluster := owner.Cluster{Name: name, UID: "11111111-2222-3333-4444-555555555555"}
		in, out := owner.Service{Namespace: long, Name: long, UID: "1"}, owner.Service{Namespace: "x" + long[1:], Name: long, UID: "2"}
		set := cluster.NewServices([]owner.Service{in})
		for s, want := range map[owner.Service]bool{in: true, out: false} {
			for _, text := range []string{cluster.BalancerDescription(s), cluster.FloatingIPDescription(s), cluster.KeptFloatingIPDescription(s), cluster.SecurityGroupDescription(s)} {
				if got := set.Has(owner.ServiceOfDescription(text)); got != want {
					t.Errorf("%s: got %t", text, got)
				}
			}
			for _, text := range []string{cluster.BalancerName(s), owner.Cluster{Name: "other"}.BalancerName(s), owner.LegacyBalancerName(s)} {
				if got := set.HasBalancerName(text); got != want {
					t.Errorf("%s: got %t", text, got)
				}
			}
		}
		if set.Has(owner.ServiceOfDescription("made by hand")) || set.HasBalancerName("") {
			t.Error("an object without a Service is in the set")
		}
	}
}

func TestClusterNames(t *testing.T) {
	tags := []string{"kube_service_red_a_api", "kube_service_green_a_api", "kube_service_green_a_web", "kube_service_other_a_shop", "mine"}
	if got, want := owner.ClusterNames("kube_service_blue_a_web", tags, "blue", ""), []string{"blue", "green", "red"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
