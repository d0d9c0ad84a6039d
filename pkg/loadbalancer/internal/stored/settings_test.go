package stored

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/pkg/loadbalancer/tree"
)

var port80 = tree.Key{Transport: tree.TCP, Port: 80}

func TestMerge_OtherWins(t *testing.T) {
	for _, c := range []struct {
		base, other, want string
		exists            bool
	}{
		{`{"adopted":"a","tags":"t"}`, `{"adopted":"","later":"1"}`, `{"adopted":"","later":"1","tags":"t"}`, true},
		{"damaged", "{}", "{}", true},
		{"{}", "damaged", "{}", true},
		{"", "", "{}", false},
	} {
		if got := Parse(c.base).Merge(Parse(c.other)); got.String() != c.want || got.Exists() != c.exists {
			t.Errorf("%q with %q: got %s, exists: %t", c.base, c.other, got, got.Exists())
		}
	}
}

func TestSettings_CopyIsIndependent(t *testing.T) {
	const text = `{"manual.ip-mode":"vip","noted":"shop/web","tls-ciphers":"a"}`
	original := Parse(text)
	copied := original
	copied.AddAnnotations(map[AnnotationKey]string{{Name: "tls-ciphers"}: "b"})
	copied.SetManualSettings("shop/other", ManualSettings{{Name: "ip-mode"}: "proxy"})
	if got := original.String(); got != text {
		t.Errorf("the original has become %s", got)
	}
}

func TestAddAnnotations_UsesFields(t *testing.T) {
	s := Parse(`{"tls-ciphers":"a"}`)
	s.AddAnnotations(map[AnnotationKey]string{{Name: "subnet-id"}: "b", {Port: "80", Name: "subnet-id"}: "c"})
	if want := `{"port.80.subnet-id":"c","subnet-id":"b","tls-ciphers":"a"}`; s.String() != want || !s.SubnetID.Is("b") {
		t.Errorf("got %s with SubnetID %q", s, s.SubnetID.Value())
	}
}

func TestHasTLSSecrets(t *testing.T) {
	for text, want := range map[string]bool{
		`{"tls-secrets":"a"}`: true, `{"port.https.tls-secrets":"a"}`: true, `{"tls-secrets":" ,"}`: false, `{"tls-ciphers":"a"}`: false,
	} {
		if got := Parse(text).HasTLSSecrets(); got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}

func TestNotes_BelongToOneService(t *testing.T) {
	notes := ManualSettings{{"connection-limit", "TCP/80"}: "7", {"connection-limit", "TCP/443"}: "7", {"connection-limit", "UDP/53"}: "8", {Name: "ip-mode"}: "vip"}
	var s Settings
	s.SetManualSettings("shop/web", notes)
	const want = `{"manual.connection-limit@TCP/443,TCP/80":"7","manual.connection-limit@UDP/53":"8","manual.ip-mode":"vip","noted":"shop/web"}`
	if got := s.String(); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
	if diff := cmp.Diff(notes, s.ManualSettingsFor("shop/web")); diff != "" || s.IsCopyFromOtherService("shop/web") {
		t.Errorf("the Service has lost notes (-want +got):\n%s", diff)
	}
	if !notes.HasServiceWideValue("ip-mode") || notes.HasServiceWideValue("connection-limit") {
		t.Error("Has does not report exactly the notes about the whole Service")
	}
	if got := s.ManualSettingsFor("shop/copy"); got != nil || !s.IsCopyFromOtherService("shop/copy") {
		t.Errorf("a copy has the notes %v", got)
	}
	if s.SetManualSettings("shop/web", nil); s.String() != "{}" || s.IsCopyFromOtherService("shop/copy") {
		t.Errorf("got %s without notes", s)
	}
}

func TestNotes_LongValuesStayInTheCloud(t *testing.T) {
	long := strings.Repeat("x", maxManualSettingsBytes)
	var s Settings
	s.SetManualSettings("shop/web", ManualSettings{{"a", "TCP/80"}: long, {"b", "TCP/80"}: "y"})
	notes := s.ManualSettingsFor("shop/web")
	if got, found := notes.ValueForPort(port80, "a"); got != long || !found {
		t.Errorf("got %d bytes of a value that fits", len(got))
	}
	if got, found := notes.ValueForPort(port80, "b"); got != ValueTooLong || found {
		t.Errorf("got %q, %t for a value beyond the limit", got, found)
	}
}

func TestNotes_Ranges(t *testing.T) {
	notes := ManualSettings{{SourceRanges, "TCP/80"}: "192.0.2.0/24", {"connection-limit", "TCP/443"}: "7"}
	if diff := cmp.Diff(map[string]string{"TCP/80": "192.0.2.0/24"}, notes.AllowedCIDRsByPort()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestNodePorts_ByPort(t *testing.T) {
	want := map[string]int{"TCP/80": 30080, "UDP/53": 0, "TCP/81": 0}
	if diff := cmp.Diff(want, NodePorts("TCP/80=30080, UDP/53=x,,TCP/81").ByPort()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestReplacedListener(t *testing.T) {
	for entry, want := range map[string]tree.ListenerSettings{
		`{"cidrs":["192.0.2.0/24"],"limit":7,"timeouts":[1,2,3,null]}`: {
			AllowedCIDRs: []string{"192.0.2.0/24"}, ConnectionLimit: new(7), TimeoutClientData: new(1), TimeoutMemberConnect: new(2), TimeoutMemberData: new(3),
		},
		`{"cidrs":["192.0.2.0/24"],"limit":"damaged"}`: {},
	} {
		s := settingsFromEntries(map[string]string{"replaced-listener.TCP/80": entry})
		if diff := cmp.Diff(want, s.ReplacedListenerSettings(port80)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", entry, diff)
		}
	}
}

func TestWithFormat(t *testing.T) {
	for name, c := range map[string]struct {
		previous, next string
		rebuilt        bool
		want           string
	}{
		"first value":             {``, `{}`, true, `{"format":"11"}`},
		"first value, incomplete": {``, `{"tags":"a"}`, false, `{"format":"11","tags":"a"}`},
		"unchanged":               {`{"tags":"a"}`, `{"tags":"a"}`, true, `{"tags":"a"}`},
		"changed":                 {`{"tags":"a"}`, `{"tags":"b"}`, true, `{"format":"11","tags":"b"}`},
		"with older entries":      {`{"tags":"a"}`, `{"pool-tags":"b","tags":"a"}`, false, `{"pool-tags":"b","tags":"a"}`},
		"unchanged and versioned": {`{"format":"11"}`, `{}`, true, `{"format":"11"}`},
		"of a later release":      {`{"format":"12","new":"x"}`, `{}`, true, `{"format":"11"}`},
	} {
		if got := Parse(c.next).WithFormat(Parse(c.previous), c.rebuilt).String(); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
