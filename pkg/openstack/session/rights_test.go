package session

import (
	"encoding/json"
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

func TestRights_Forbids(t *testing.T) {
	const zones = "/compute/v2.1/os-availability-zone"
	servers := accessRule{"compute", "GET", "/**v2.1/servers/*"}
	for name, test := range map[string]struct {
		rules []accessRule
		want  bool
	}{
		"no rules":                    {nil, false},
		"the rule":                    {[]accessRule{servers, {"compute", "GET", "/**/os-availability-zone"}}, false},
		"all below the prefix":        {[]accessRule{{"compute", "GET", "/compute/**"}}, false},
		"a proxy removes the prefix":  {[]accessRule{{"compute", "GET", "/v2.1/os-availability-zone"}}, false},
		"a proxy changes the prefix":  {[]accessRule{{"compute", "GET", "/nova/v2.1/os-availability-zone"}}, false},
		"an alias":                    {[]accessRule{servers, {"alias", "GET", "/**"}}, false},
		"an unknown service type":     {[]accessRule{{"computev21", "GET", "/**"}}, false},
		"another path":                {[]accessRule{servers}, true},
		"another method":              {[]accessRule{{"compute", "POST", "/**"}}, true},
		"the path of another service": {[]accessRule{servers, {"block-storage", "GET", "/**/os-availability-zone"}}, true},
	} {
		var r rights
		if err := json.Unmarshal([]byte(`{"application_credential": {}}`), &r); err != nil {
			t.Fatal(err)
		}
		r.Credential.Rules = test.rules
		if got := r.forbids(Service{Kind: "compute", Aliases: []string{"alias"}}, "GET", zones); got != test.want {
			t.Errorf("%s: got %t", name, got)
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
