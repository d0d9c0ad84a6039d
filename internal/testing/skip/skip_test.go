package skip

import "testing"

// verdict is a test that is told to fail.
type verdict struct{ said, failed bool }

func (v *verdict) Helper()             {}
func (v *verdict) Logf(string, ...any) { v.said = true }
func (v *verdict) Fail()               { v.failed = true }

func TestNothingIsLeftOutByChance(t *testing.T) {
	for _, test := range []struct {
		ci, without string
		fails       bool
	}{
		{"", "", false},
		{"true", "", true},
		{"true", "disks,openstack", false},
		{"true", "openstackclient", true},
	} {
		t.Setenv("CI", test.ci)
		t.Setenv(Variable, test.without)
		var got verdict
		Note(&got, "openstack", "what needs a cloud")
		if got.failed != test.fails || !got.said {
			t.Errorf("CI=%s %s=%s: got %+v, want failed %v", test.ci, Variable, test.without, got, test.fails)
		}
	}
}
