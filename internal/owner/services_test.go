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

func TestRepeatedTags(t *testing.T) {
	tags := []string{"kube_service_red_a_api", "kube_service_green_a_api", "kube_service_green_a_web", "kube_service_other_a_shop", "mine"}
	if got, want := owner.RepeatedTags("kube_service_blue_a_web", tags, nil, []string{"blue", ""}), tags[2:3]; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRepeatedTags_Namesake(t *testing.T) {
	const ours, other, mark = "kube_service_blue_a_web", "kube_service_green_a_web", "underlay_cluster_1"
	for name, c := range map[string]struct {
		tags  []string
		parts [][]string
		same  bool
	}{
		"a tag without parts":       {[]string{mark, ours, other}, [][]string{{ours}}, true},
		"a part with both names":    {[]string{mark, ours, other}, [][]string{{ours, other}, {ours}, {other}}, true},
		"renamed for good":          {[]string{mark, other}, [][]string{{other}}, true},
		"each has its own parts":    {[]string{mark, ours, other}, [][]string{{ours}, {other}}, false},
		"after the cluster cleaned": {[]string{other}, [][]string{{other}}, false},
	} {
		if got := owner.RepeatedTags(ours, c.tags, c.parts, []string{"blue"}); slices.Contains(got, other) != c.same {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
