package stored

import (
	"strings"
	"testing"
)

// wantResults checks a method for each value of the annotation.
func wantResults(t *testing.T, method func(Settings) bool, results map[string]bool) {
	t.Helper()
	for text, want := range results {
		if got := method(Parse(text)); got != want {
			t.Errorf("%q: got %t, want %t", text, got, want)
		}
	}
}

// wantOfReleases checks that a method is true for exactly the versions that are listed, on the fixtures of the Services
// whose names have the prefix.
func wantOfReleases(t *testing.T, method func(Settings) bool, prefix, versions string) {
	t.Helper()
	checked := map[string]bool{}
	for _, f := range fixtures(t) {
		if !strings.HasPrefix(f.service, prefix) {
			continue
		}
		checked[f.commit] = true
		if got, want := method(Parse(f.text)), strings.Contains(versions, f.version); got != want {
			t.Errorf("%s, Service %s: got %t for %s", f.commit, f.service, got, f.text)
		}
	}
	if len(checked) != len(writers) {
		t.Errorf("only %v have a Service %s", checked, prefix)
	}
}

func not(method func(Settings) bool) func(Settings) bool {
	return func(s Settings) bool { return !method(s) }
}

func TestPredatesAdoptedEntry(t *testing.T) {
	wantResults(t, Settings.PredatesAdoptedEntry, map[string]bool{"": false, "{}": true, `{"adopted":""}`: true, `{"adopted":"lb"}`: false})
	wantOfReleases(t, Settings.PredatesAdoptedEntry, "adopted-", "0.2.0")
}

func TestPredatesIPv6State(t *testing.T) {
	wantResults(t, Settings.PredatesIPv6State, map[string]bool{
		"": false, "{}": true, `{"adopted":"lb"}`: false, `{"global-ipv6":"public"}`: false, `{"ipv6-clients":"later"}`: false,
	})
	wantOfReleases(t, Settings.PredatesIPv6State, "ipv6-internal", "0.2.0")
	wantOfReleases(t, Settings.PredatesIPv6State, "ipv6-public", "0.2.0")
	wantOfReleases(t, Settings.PredatesIPv6State, "ipv6-ranges", "0.2.0 0.3.0")
}

func TestWrittenSince040(t *testing.T) {
	wantResults(t, Settings.WrittenByV040OrLater, map[string]bool{
		"": false, `{"adopted":"lb","global-ipv6":"confined"}`: false,
		`{"clients-limited-by":"nodes"}`: true, `{"ipv6-clients":"open"}`: true, `{"noted":"shop/web"}`: true,
	})
	for _, service := range []string{"ipv6-internal", "ipv6-ranges", "adopted-"} {
		wantOfReleases(t, not(Settings.WrittenByV040OrLater), service, "0.2.0 0.3.0")
	}
}

func TestRulesOutGlobalIPv6(t *testing.T) {
	wantResults(t, Settings.RulesOutGlobalIPv6, map[string]bool{
		"": false, "{}": false, `{"clients-limited-by":"nodes"}`: true,
		`{"clients-limited-by":"nodes","global-ipv6":"public"}`: false, `{"ipv6-clients":"open"}`: false,
	})
}

func TestMayPredateLimitedBy(t *testing.T) {
	wantResults(t, Settings.MayPredateLimitedBy, map[string]bool{"": true, "{}": true, `{"clients-limited-by":"later"}`: false})
	wantOfReleases(t, Settings.MayPredateLimitedBy, "ovn", "0.2.0 0.3.0")
	wantOfReleases(t, Settings.MayPredateLimitedBy, "ranges", "0.2.0 0.3.0")
}

func TestControllerSetRanges(t *testing.T) {
	const byListeners = `{"clients-limited-by":"listeners"`
	canConfine := func(s Settings) bool { return s.ControllerWroteAllowedCIDRs(true) }
	wantResults(t, canConfine, map[string]bool{
		"{}":                             false,
		`{"clients-limited-by":"nodes"}`: false,
		byListeners + `}`:                true,
		byListeners + `,"ipv6-clients":"as asked"}`:                        true,
		byListeners + `,"ipv6-clients":"open"}`:                            false,
		byListeners + `,"global-ipv6":"confined"}`:                         false,
		byListeners + `,"global-ipv6":"confined","source-ranges":"named"}`: true,
	})
	wantResults(t, func(s Settings) bool { return s.ControllerWroteAllowedCIDRs(false) }, map[string]bool{
		byListeners + `}`: true, byListeners + `,"ipv6-clients":"as asked"}`: false,
	})
	wantOfReleases(t, not(canConfine), "adopted-ranges", "0.2.0")
	wantOfReleases(t, canConfine, "adopted-manual", "")
}

func TestNeverAppliedPadded(t *testing.T) {
	const key = "loadbalancer.openstack.org/proxy-protocol"
	neverApplied := func(s Settings) bool { return s.WasIgnoredForWhitespace(key, AnnotationKey{Name: "proxy-protocol"}) }
	wantResults(t, neverApplied, map[string]bool{
		"": true, "{}": false,
		`{"adopted":"lb"}`:                                          true,
		`{"adopted":"lb","proxy-protocol":"named"}`:                 false,
		`{"adopted":"lb","noted":"shop/web"}`:                       false,
		`{"noted":"shop/web","manual.white-space":"a,` + key + `"}`: true,
	})
	wantOfReleases(t, not(neverApplied), "adopted-padded", "0.2.0")
}
