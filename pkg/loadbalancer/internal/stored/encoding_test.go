package stored

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"underlay/internal/testing/releases"
)

// writers are the releases that have written the annotation.
var writers = releases.Since(releases.V020Pre)

// fixture is a value of the annotation that a release has written.
type fixture struct{ commit, version, service, text string }

// fixtures returns those of all releases, oldest first.
func fixtures(t testing.TB) (all []fixture) {
	t.Helper()
	if files, _ := filepath.Glob("testdata/*.txt"); len(files) != len(writers) {
		t.Fatalf("got the files %q, want one for each of %v", files, writers)
	}
	for _, release := range writers {
		content, err := os.ReadFile(filepath.Join("testdata", release.ShortCommit()+".txt"))
		if err != nil || len(content) == 0 {
			t.Fatalf("no fixtures of %s: %v", release.ShortCommit(), err)
		}
		for line := range strings.Lines(string(content)) {
			service, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
			all = append(all, fixture{release.ShortCommit(), strings.TrimSuffix(release.Version, "-pre"), service, text})
		}
	}
	return all
}

func TestParse_ReleasesRoundTrip(t *testing.T) {
	for _, f := range fixtures(t) {
		s := Parse(f.text)
		if got := s.String(); got != f.text || !s.Exists() {
			t.Errorf("%s, Service %s:\n got %s\nwant %s", f.commit, f.service, got, f.text)
		}
		// The controller rebuilds these entries from their parsed values.
		s.SetManualSettings(s.NotedFor.Value(), s.ManualSettingsFor("default/"+f.service))
		if got := s.String(); got != f.text {
			t.Errorf("%s, Service %s, after rewriting the notes:\n got %s\nwant %s", f.commit, f.service, got, f.text)
		}
	}
}

func TestParse_FillsEachField(t *testing.T) {
	var want Settings
	want.FlavorID.Set("flavor")
	want.AvailabilityZone.Set("zone")
	want.SubnetID.Set("subnet")
	want.NetworkID.Set("network")
	want.PortID.Set("port")
	want.AdditionalSubnetID.Set("additional")
	want.FloatingNetworkID.Set("floating")
	want.MemberSubnetID.Set("members")
	want.Tags.Set(ListOf([]string{"a", "b"}))
	want.BalancerTags.Set("c")
	want.ListenerTags.Set("d")
	want.PoolTags.Set("e")
	want.ManageSecurityGroups.Set(On)
	want.SharedWith.Set("name")
	want.Replaces.Set("lost")
	want.FulfilledRequest.Set("digest")
	want.LimitedBy.Set(ByNodesInternal)
	want.GlobalIPv6.Set(Confined)
	want.IPv6Clients.Set(AsRequested)
	want.ConfinedPorts.Set(EveryPort)
	want.ConfinedRanges.Set("::/0")
	want.Adopted.Set("lb")
	want.IgnoredAddress.Set("203.0.113.9")
	want.SourceRanges.Set(Named)
	want.NotedFor.Set("shop/web")
	want.NotedPorts.Set(NodePortsOf([]NodePort{{"TCP/80", 30080}, {"UDP/53", 0}}))
	want.HealthCheckNodePort.Set(NumberOf(32000))
	got := Parse(`{"flavor-id":"flavor","availability-zone":"zone","subnet-id":"subnet","network-id":"network","port-id":"port",
		"additional-subnet-id":"additional","floating-network-id":"floating","member-subnet-id":"members",
		"tags":"a,b","load-balancer-tags":"c","listener-tags":"d","pool-tags":"e","manage-security-groups":"true",
		"shared-with":"name","replaces":"lost","replace":"digest","clients-limited-by":"nodes, internal",
		"global-ipv6":"confined","ipv6-clients":"as asked","confined-ports":"all","confined-ranges":"::/0",
		"adopted":"lb","ignored-address":"203.0.113.9","source-ranges":"named","noted":"shop/web",
		"noted-ports":"TCP/80=30080,UDP/53=0","health-check-node-port":"32000"}`)
	if !got.Equal(want) {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

// A field without a row in fields would never be stored.
func TestSettings_EachFieldHasOneKey(t *testing.T) {
	var s Settings
	keys := map[untypedEntry][]string{}
	for key, fieldOf := range fields {
		keys[fieldOf(&s)] = append(keys[fieldOf(&s)], key)
	}
	for declared, value := range reflect.ValueOf(&s).Elem().Fields() {
		if !declared.IsExported() {
			continue
		}
		if got := keys[value.Addr().Interface().(untypedEntry)]; len(got) != 1 {
			t.Errorf("%s has the keys %q, want one", declared.Name, got)
		}
	}
}

func TestParse_DamagedCountsAsAbsent(t *testing.T) {
	for _, text := range []string{"", "null", "[]", `"text"`, `{"adopted":"lb"`, `{"adopted":"lb"} x`, `{"adopted":"lb","tags":1}`} {
		if s := Parse(text); s.Exists() || !s.Equal(Settings{}) {
			t.Errorf("%q: got %s, exists: %t", text, s, s.Exists())
		}
	}
}

func TestParse_AbsentDiffersFromEmpty(t *testing.T) {
	if !Parse("{}").Exists() {
		t.Error("an annotation without entries does not exist")
	}
	const text = `{"confined-ranges":""}`
	s := Parse(text)
	if s.String() != text || s.Equal(Parse("{}")) || s.ConfinedRanges.HasValue() {
		t.Errorf("got %s, want an entry without a value", s)
	}
	if s.ConfinedRanges.Remove(); s.String() != "{}" {
		t.Errorf("got %s after the removal", s)
	}
}

func TestParse_KeepsUnknownEntriesAndValues(t *testing.T) {
	s := Parse(`{"global-ipv6":"later","later":"1","manual.later@":"2","port..x":"3","port.80":"4","replaced-listener.x":"5"}`)
	s.Adopted.Set("lb")
	const want = `{"adopted":"lb","global-ipv6":"later","later":"1","manual.later@":"2","port..x":"3","port.80":"4","replaced-listener.x":"5"}`
	if got := s.String(); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestSharedWith(t *testing.T) {
	for text, want := range map[string]string{`{"shared-with":"lb"}`: "lb", `{"tags":"shared-with"}`: "", `{"shared-with":1}`: "", "": ""} {
		if got := ParseSharedWith(text); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// FuzzParse compares the package with the releases, which read and write the annotation as a map of strings.
func FuzzParse(f *testing.F) {
	for _, seed := range fixtures(f) {
		f.Add(seed.text, `{"adopted":"","port.80.tags":"a"}`)
	}
	f.Add(`{"a":null,"a.b":"\ud800","manual.@@,":"*","noted":"","port...":"<"}`, "null")
	f.Fuzz(func(t *testing.T, text, other string) {
		s, want := Parse(text), asReleasesParse(text)
		if s.Exists() != (want != nil) {
			t.Fatalf("exists: got %t for %q", s.Exists(), text)
		}
		wantEntries(t, s, want)
		for key, value := range want {
			hasPrefix := strings.HasPrefix(key, manualKeyPrefix) || strings.HasPrefix(key, replacedListenerPrefix)
			if got, present := s.Annotation(ParseAnnotationKey(key)); !hasPrefix && (got != value || !present) {
				t.Fatalf("%q: got %q, want %q", key, got, value)
			}
		}
		s.ManualSettingsFor(s.NotedFor.Value()).GroupByNameAndValue()
		s.NotedPorts.Value().ByPort()

		merged := map[string]string{}
		maps.Copy(merged, want)
		maps.Copy(merged, asReleasesParse(other))
		wantEntries(t, s.Merge(Parse(other)), merged)
	})
}

func asReleasesParse(text string) (entries map[string]string) {
	if json.Unmarshal([]byte(text), &entries) != nil {
		return nil
	}
	return entries
}

func wantEntries(t *testing.T, s Settings, entries map[string]string) {
	t.Helper()
	want := []byte("{}")
	if entries != nil {
		want, _ = json.Marshal(entries)
	}
	if got := s.String(); got != string(want) {
		t.Fatalf("got %s\nwant %s", got, want)
	}
}
