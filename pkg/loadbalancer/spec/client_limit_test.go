package spec_test

import (
	"strings"
	"testing"

	"underlay/pkg/loadbalancer/spec"
)

func TestClientLimit_NamesPublicAddress(t *testing.T) {
	type edits = []exposureEdit
	internal, publicVIP, ovn, managed := (*exposure).annotatedInternal, (*exposure).publicVIP, (*exposure).ovn, (*exposure).managed
	for name, c := range map[string]struct {
		edits edits
		want  string
	}{
		"a public VIP":           {edits{internal, publicVIP}, "IPv4 address"},
		"a public VIP with ovn":  {edits{internal, publicVIP, ovn, managed}, "IPv4 address"},
		"a public node":          {edits{internal, ovn, managed, (*exposure).publicNode}, "nodes"},
		"a global IPv6 address":  {edits{internal, (*exposure).dual}, "0.0.0.0/0 and ::/0"},
		"only private addresses": {edits{internal, ovn, managed}, ""},
		"the user's groups":      {edits{internal, publicVIP, ovn}, ""},
		"source ranges":          {edits{internal, publicVIP, (*exposure).ranges}, ""},
		"external":               {edits{publicVIP}, ""},
	} {
		e := newExposure(c.edits...)
		intent, err := spec.Read(e.Input)
		if err != nil {
			t.Fatal(err)
		}
		desired, _, _ := intent.Resolve(e.facts)
		if got := desired.ClientLimit; (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want a limit with %q", name, got, c.want)
		}
	}
}
