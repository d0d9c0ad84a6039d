package contract_test

import (
	"encoding/json"
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	simulator "underlay/sandbox/openstack"
)

// recorder notes the calls of all cases as access rules have them: "GET /v2.0/ports/*".
type recorder struct {
	next http.RoundTripper

	mu    sync.Mutex
	calls map[string]bool
}

// version is where the path of an access rule begins.
var version = regexp.MustCompile(`/v\d`)

func (r *recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	if at := version.FindStringIndex(request.URL.Path); at != nil {
		r.mu.Lock()
		called := strings.Replace(request.URL.Path[at[0]:], "/v2/lbaas/", "/v2.0/lbaas/", 1) // Octavia has both
		r.calls[request.Method+" "+called] = true
		r.mu.Unlock()
	}
	return r.next.RoundTrip(request)
}

// covers reports whether some case makes a call that the rule allows.
func (r *recorder) covers(rule simulator.AccessRule) bool {
	for call := range r.calls {
		if method, path, _ := strings.Cut(call, " "); method == rule.Method && rule.Matches(path) {
			return true
		}
	}
	return false
}

// wantAllRules holds the cases to what the product may call: each access rule that the manifests
// give an application credential is a call of some case.
func (r *recorder) wantAllRules(t *testing.T) {
	if strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		return // only some of the cases
	}
	// The other files are for calls that Cinder and Octavia make with the credential.
	for _, file := range []string{"access-rules.json", "access-rules-csi.json"} {
		text, err := os.ReadFile(filepath.Join("../../manifests/examples", file))
		if err != nil {
			t.Fatal(err)
		}
		var rules []simulator.AccessRule
		if err := json.Unmarshal(text, &rules); err != nil {
			t.Fatal(err)
		}
		for _, rule := range rules {
			// Nova's addresses have the project in them or not; the cloud says which.
			rule.Path = strings.Replace(strings.Replace(rule.Path, "v2.1/*/", "v2.1/", 1), "v2.1/", "v2.1**/", 1)
			byOctavia := strings.Contains(rule.Path, "/qos/")
			if !byOctavia && !r.covers(rule) {
				t.Errorf("no case calls %s %s, which %s allows", rule.Method, rule.Path, file)
			}
		}
	}
}
