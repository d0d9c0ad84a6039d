package certificates_test

import (
	"testing"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/certificates"
	simulator "underlay/sandbox/openstack"
)

func TestCensus_ListsOnce(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		census := certificates.Census{Barbican: s.Barbican}
		for i, c := range []struct {
			again bool
			want  int
		}{{false, 1}, {false, 0}, {true, 1}} {
			if got := census.Take(t.Context(), blue, c.again); len(got) != c.want {
				t.Errorf("call %d: got %d certificates, want %d", i+1, len(got), c.want)
			}
		}
		if got := census.Take(t.Context(), owner.Cluster{Name: "blue", UID: "another"}, true); len(got) > 0 {
			t.Errorf("another cluster counts %v", got)
		}
	})
}

func TestCensus_RepeatsOnlyAfterAnOutage(t *testing.T) {
	for status, repeats := range map[int]bool{503: true, 403: false} {
		withShop(t, func(t *testing.T, s *shop) {
			census := certificates.Census{Barbican: s.Barbican}
			s.cloud.AddFault(simulator.Fault{Match: "GET *secrets", Status: status})
			census.Take(t.Context(), blue, false)
			s.cloud.ResetCalls()
			census.Take(t.Context(), blue, false)
			if got := s.cloud.Count("*") > 0; got != repeats {
				t.Errorf("after status %d: lists again: %v, want %v", status, got, repeats)
			}
		})
	}
}

func TestCensus_ShowsANewSetWhatAnEarlierOneLeft(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		census := &certificates.Census{Barbican: s.Barbican}
		census.Take(t.Context(), blue, false)
		next := certificates.Set{Barbican: s.Barbican, Service: s.Service, Memory: s.Memory, Census: census}
		if got, err := next.Stored(t.Context(), blue, false); len(got) != 1 || err != nil {
			t.Errorf("a Service that expects none finds %d certificates (%v), want 1", len(got), err)
		}
	})
}

func TestCensus_ForgetsANameWithItsLastCertificate(t *testing.T) {
	withShop(t, func(t *testing.T, s *shop) {
		if err := s.Delete(t.Context(), s.client, s.first); err != nil {
			t.Fatal(err)
		}
		s.cloud.ResetCalls()
		next := certificates.Set{Barbican: s.Barbican, Service: s.Service, Memory: s.Memory, Census: s.Census}
		if _, err := next.Stored(t.Context(), blue, false); err != nil || s.cloud.Count("*") > 0 {
			t.Errorf("got %d calls and the error %v, want none", s.cloud.Count("*"), err)
		}
	})
}
