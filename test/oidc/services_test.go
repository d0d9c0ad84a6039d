//go:build linux

package oidc_test

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	simulator "underlay/sandbox/openstack"
)

// services are the simulator's, behind what keystonemiddleware does: only the real Keystone's valid tokens pass.
type services struct {
	keystone *keystone
	cloud    *simulator.Cloud
	// own is a token of the simulator.
	own string

	mu     sync.Mutex
	tokens map[string]time.Time
}

// serve puts the simulator's services into Keystone's catalog.
func serve(t *testing.T, k *keystone, cloud *simulator.Cloud) *services {
	t.Helper()
	s := &services{keystone: k, cloud: cloud, tokens: map[string]time.Time{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	const login = `{"auth": {"identity": {"methods": ["password"], "password": {"user": {"name": "demo", "password": "simulated", "domain": {"id": "default"}}}},
		"scope": {"project": {"name": "demo", "domain": {"id": "default"}}}}}`
	request, answer := httptest.NewRequestWithContext(t.Context(), http.MethodPost, simulator.IdentityURL(server.URL)+"/auth/tokens", strings.NewReader(login)), httptest.NewRecorder()
	request.Header.Set("Content-Type", "application/json")
	cloud.ServeHTTP(answer, request)
	s.own = answer.Header().Get("X-Subject-Token")
	var body struct {
		Token struct {
			Catalog []struct {
				Type      string
				Endpoints []struct{ Interface, URL string }
			}
		}
	}
	must(t, json.Unmarshal(answer.Body.Bytes(), &body))
	for _, service := range body.Token.Catalog {
		for _, endpoint := range service.Endpoints {
			if service.Type != "identity" && endpoint.Interface == "public" {
				id := k.call(http.MethodPost, "/services", `{"service": {"type": %q}}`, service.Type)
				k.call(http.MethodPost, "/endpoints", `{"endpoint": {"service_id": %q, "interface": "public", "region_id": "RegionOne", "url": %q}}`, id, endpoint.URL)
			}
		}
	}
	return s
}

func (s *services) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !time.Now().Before(s.expiry(r.Context(), r.Header.Get("X-Auth-Token"))) {
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = io.WriteString(w, `{"error": {"code": 401, "title": "Unauthorized", "message": "The request you have made requires authentication."}}`)
		return
	}
	r.Header.Set("X-Auth-Token", s.own)
	s.cloud.ServeHTTP(w, r)
}

// expiry asks Keystone once about each token. It is zero for one that is not valid for the project.
func (s *services) expiry(ctx context.Context, token string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, known := s.tokens[token]; known {
		return at
	}
	var valid struct {
		Token struct {
			Project   struct{ ID string }
			ExpiresAt time.Time `json:"expires_at"`
		}
	}
	err := s.keystone.admin.Do(ctx, http.MethodGet, "identity", "/auth/tokens?nocatalog", nil, &valid, "X-Subject-Token: "+token)
	if err == nil && valid.Token.Project.ID == s.cloud.ProjectID() {
		s.tokens[token] = valid.Token.ExpiresAt
	}
	return s.tokens[token]
}

// seen returns the tokens that have passed.
func (s *services) seen() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.tokens))
}
