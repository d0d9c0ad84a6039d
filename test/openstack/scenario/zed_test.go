package scenario_test

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"testing"

	sandbox "underlay/sandbox/cluster"
)

// oldOctavia reports whether the API is older than 2.27. It then has no HSTS, and is taken to have
// the faults of 11.0.0 that docs/developing/what-is-proven.md lists.
func (on *tenant) oldOctavia(t *testing.T) bool {
	t.Helper()
	var root struct{ Versions []struct{ ID string } }
	on.must(t, http.MethodGet, balancing, "/", nil, &root)
	return !slices.Contains(root.Versions, struct{ ID string }{"v2.27"})
}

// withCertificates runs a scenario with a password where Octavia reads no certificate for an application credential.
func withCertificates(run func(*testing.T, *balancerSuite)) func(*testing.T, *balancerSuite) {
	return func(t *testing.T, s *balancerSuite) {
		if s.on.oldOctavia(t) {
			defer s.restartAs(t, s.on.account)
			s.restartAs(t, s.on.unrestricted())
		}
		run(t, s)
	}
}

func (s *balancerSuite) restartAs(t *testing.T, account string) {
	t.Helper()
	for _, c := range s.Controllers() {
		if c.Running() {
			if err := c.Stop(sandbox.StopGrace); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.on.account = account
	if err := s.WriteCloudConf(s.on.CloudConf()); err != nil {
		t.Fatal(err)
	}
	s.Lead(production.flags()...)
}

// addListener creates a listener of a fully populated load balancer part by part.
func (s *balancerSuite) addListener(t *testing.T, balancerID string, whole object) {
	t.Helper()
	create := func(path, kind string, part object) string {
		created := map[string]struct{ ID string }{}
		s.on.must(t, http.MethodPost, balancing, "/v2/lbaas/"+path, object{kind: part}, &created)
		s.Until(octaviaTime, "it is ACTIVE", func(context.Context) bool { return s.on.only(t).Status == "ACTIVE" })
		return created[kind].ID
	}
	listener, pool := maps.Clone(whole), maps.Clone(whole["default_pool"].(object))
	members := pool["members"].([]object)
	delete(listener, "default_pool")
	delete(pool, "members")
	listener["loadbalancer_id"] = balancerID
	pool["listener_id"] = create("listeners", "listener", listener)
	poolID := create("pools", "pool", pool)
	for _, member := range members {
		create("pools/"+poolID+"/members", "member", member)
	}
}
