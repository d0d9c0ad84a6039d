package session

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestPathMatches(t *testing.T) {
	for _, c := range []struct {
		pattern, path string
		want          bool
	}{
		{"/v2.1/servers", "/v2.1/servers", true},
		{"/v2.1/servers", "/compute/v2.1/servers", false},
		{"/v2.1/servers", "/v2.1/servers/detail", false},
		{"/v2.1/servers/*", "/v2.1/servers/detail", true},
		{"/v2.1/servers/*", "/v2.1/servers/", false},
		{"/v2.1/servers/{id}", "/v2.1/servers/1/tags", false},
		{"/v2.1/{project}/servers/{id}", "/v2.1/p/servers/1", true},
		{"/**/v2.1/servers", "/v2.1/servers", false},
		{"/**v2.1/servers", "/v2.1/servers", true},
		{"/**v2.1/servers", "/api/compute/v2.1/servers", true},
	} {
		if got := pathMatches(c.pattern, c.path); got != c.want {
			t.Errorf("%s and %s: got %t, want %t", c.pattern, c.path, got, c.want)
		}
	}
}

// A pattern without wildcards matches itself, and nothing longer.
func FuzzPathMatches(f *testing.F) {
	for _, seed := range []string{"/v2.1/servers", "/**v3/{id}/*", `/(\`, "/**{", "/\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, pattern string) {
		itself, longer := pathMatches(pattern, pattern), pathMatches(pattern, pattern+"/more")
		if utf8.ValidString(pattern) && !strings.ContainsAny(pattern, "*{") && (!itself || longer) {
			t.Errorf("%q: matches itself: %t, a longer path: %t", pattern, itself, longer)
		}
	})
}
