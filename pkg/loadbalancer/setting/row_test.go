package setting_test

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/tree"
)

var amphora = tree.Capabilities{Version: tree.Version{Major: 2, Minor: 99}, Provider: "amphora"}

// plain returns a listener that can have every setting, and has only those that others depend on.
func plain() *tree.Listener {
	return &tree.Listener{Protocol: tree.TerminatedHTTPS, Settings: tree.ListenerSettings{HSTS: &tree.HSTS{MaxAge: 9}}, Pool: &tree.Pool{
		Protocol: tree.HTTP, Settings: tree.PoolSettings{Persistence: &tree.Persistence{Type: setting.SourceIP}},
		Monitor: &tree.Monitor{Type: "HTTP", HTTPMethod: new(""), URLPath: new(""), ExpectedCodes: new("")},
	}}
}

func with(values setting.Values) *tree.Listener {
	l := plain()
	values.Apply(l, amphora)
	return l
}

// twoValues returns a value of the row that requests something, and another one.
func twoValues(row *setting.Row) (string, string) {
	if row.Kind == setting.Bool || slices.Contains(row.Usual, "true") {
		return "true", "false"
	}
	return "7", "8"
}

func changes(desired, actual *tree.Listener) []string {
	_, ofListener := setting.Changed(&desired.Settings, &actual.Settings)
	_, ofPool := setting.Changed(&desired.Pool.Settings, &actual.Pool.Settings)
	_, ofMonitor := setting.Changed(desired.Pool.Monitor, actual.Pool.Monitor)
	return slices.Concat(ofListener, ofPool, ofMonitor)
}

func lacks(desired, actual *tree.Listener) bool {
	return setting.Lacks(&desired.Settings, &actual.Settings) || setting.Lacks(&desired.Pool.Settings, &actual.Pool.Settings) ||
		setting.Lacks(desired.Pool.Monitor, actual.Pool.Monitor)
}

func TestRows_WrittenReadAndCompared(t *testing.T) {
	for _, row := range setting.Rows {
		value, other := twoValues(row)
		desired, actual := with(setting.Values{row.Name: value}), with(setting.Values{row.Name: other})
		if got, _ := row.Get(desired); got != value || !row.IsManaged(desired, amphora) && !row.IsLeftToOperator() {
			t.Errorf("%s: got %q, want the managed value %q", row.Name, got, value)
		}
		if got := changes(desired, actual); len(got) != 1 || !lacks(desired, actual) {
			t.Errorf("%s: got the changes %q, want one that the load balancer lacks", row.Name, got)
		}
		if got := changes(desired, desired); len(got) > 0 || lacks(desired, desired) {
			t.Errorf("%s: got the changes %q between equal values", row.Name, got)
		}
	}
}

// A field without a row would be neither updated nor kept at an adoption.
func TestRows_CoverAllFields(t *testing.T) {
	values := setting.Values{}
	for _, row := range setting.Rows {
		values[row.Name], _ = twoValues(row)
	}
	l := with(values)
	for _, settings := range []any{l.Settings, l.Pool.Settings, *l.Pool.Monitor} {
		for field, value := range reflect.ValueOf(settings).Fields() {
			canBeNil := slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, value.Kind())
			if canBeNil && value.IsNil() && field.Name != "AdminUp" && field.Name != "AllowedCIDRs" {
				t.Errorf("%T.%s has no row", settings, field.Name)
			}
		}
	}
}

func TestChanged_OnlyDifferingFields(t *testing.T) {
	desired := with(setting.Values{setting.ForwardedFor: "true", setting.TLSVersions: "b,a", setting.TLSCiphers: "AES", "connection-limit": "7"})
	actual := with(setting.Values{setting.ForwardedFor: "", setting.TLSVersions: "a,b,a", "connection-limit": "8", setting.ALPNProtocols: "h2"})
	got, labels := setting.Changed(&desired.Settings, &actual.Settings)
	want := tree.ListenerSettings{ConnectionLimit: new(7), InsertHeaders: map[string]string{"X-Forwarded-For": "true"}}
	if !reflect.DeepEqual(got, want) || !slices.Equal(labels, []string{"connection limit", "inserted headers"}) {
		t.Errorf("got %+v and %q, want %+v", got, labels, want)
	}
}

func TestLacks_IgnoresLeftovers(t *testing.T) {
	for name, tc := range map[string]struct {
		desired, actual string
		want            bool
	}{
		setting.ForwardedFor:  {"", "true", false},
		setting.SNIContainers: {"a", "a,b", false},
		setting.HSTSMaxAge:    {"0", "9", false},
		setting.TLSToMembers:  {"false", "true", false},
		setting.Affinity:      {"", setting.SourceIP, false},
		setting.TLSVersions:   {"a", "a,b", true},
		"connection-limit":    {"0", "9", true},
	} {
		if got := lacks(with(setting.Values{name: tc.desired}), with(setting.Values{name: tc.actual})); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

func TestApply_SkipsWhatThePortCannotHave(t *testing.T) {
	values := setting.Values{
		setting.ForwardedFor: "true", setting.TLSCiphers: "AES", setting.TLSToMembers: "true", setting.MonitorPath: "/",
		setting.AffinityTimeout: "7", "timeout-client-data": "7", "connection-limit": "many",
	}
	build := func() *tree.Listener {
		return &tree.Listener{Protocol: tree.TCP, Pool: &tree.Pool{Protocol: tree.TCP, Monitor: &tree.Monitor{Type: "TCP"}}}
	}
	l := build()
	if values.Apply(l, tree.Capabilities{Version: amphora.Version, Provider: tree.OVN}); !reflect.DeepEqual(l, build()) {
		t.Errorf("got %+v with the pool %+v", l, l.Pool)
	}
}

func TestRows_Defaults(t *testing.T) {
	conf := &config.LoadBalancer{MonitorDelay: 7 * time.Second, MonitorTimeout: 2 * time.Second, MonitorMaxRetries: 4, MonitorMaxRetriesDown: 5}
	for name, want := range map[string]string{
		"connection-limit": "-1", setting.TLSToMembers: "false", setting.TLSVersions: "",
		setting.MonitorDelay: "7", setting.MonitorTimeout: "2", setting.MonitorRetries: "4", setting.MonitorRetriesDown: "5",
	} {
		got, ok := setting.RowByName[name].DefaultValue(conf)
		if got != want || ok == setting.NeedsResetOnRemoval(name) {
			t.Errorf("%s: got %q and %t, want %q", name, got, ok, want)
		}
	}
}

func TestRows_Protective(t *testing.T) {
	got := setting.ProtectiveNames()
	for _, want := range []string{setting.TLSVersions, setting.TLSCiphers, setting.TLSToMembers} {
		if !slices.Contains(got, want) {
			t.Errorf("got %q, want %s among them", got, want)
		}
	}
}

func TestNameOf(t *testing.T) {
	for key, want := range map[string]string{
		setting.Prefix + "lb-method": setting.Method, setting.PortPrefix + "80.lb-method": setting.Method, "example.com/lb-method": "",
	} {
		if got := setting.NameOf(key); got != want {
			t.Errorf("%s: got %q, want %q", key, got, want)
		}
	}
}

func TestRestriction(t *testing.T) {
	for name, want := range map[string]config.Restriction{
		setting.SNIContainers: config.RestrictCertificates, setting.SubnetID: config.RestrictCloudIDs, setting.BalancerID: "", setting.TLSSecrets: "",
	} {
		if got := setting.ByName[name].Restriction(); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
