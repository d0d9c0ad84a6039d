package spec_test

import (
	"fmt"
	"strings"
	"testing"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func (e *exposure) resolve(t *testing.T) (tree.Desired, error) {
	t.Helper()
	intent, err := spec.Read(e.Input)
	if err != nil {
		t.Fatal(err)
	}
	desired, _, err := intent.Resolve(e.facts)
	return desired, err
}

func TestClientLimit_NamesPublicAddress(t *testing.T) {
	type edits = []exposureEdit
	internal, publicVIP, ovn, managed := (*exposure).annotatedInternal, (*exposure).publicVIP, (*exposure).ovn, (*exposure).managed
	published := func(e *exposure) { e.publishVIP(); e.Service.Status.LoadBalancer.Ingress[0].IP = "203.0.113.5" }
	twoPorts := func(e *exposure) { e.Service.Spec.Ports = web().Spec.Ports[:2] }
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
		"one port stays open":    {edits{internal, publicVIP, ovn, managed, twoPorts, published, withRecord(`{"open-ipv4-ports":"TCP/80"}`)}, "(ports TCP/443)"},
		"manual ranges":          {edits{internal, publicVIP, withRecord(`{"adopted":"lb","open-ipv4-ports":"none","noted":"shop/web","manual.source-ranges@TCP/80":"192.0.2.0/24"}`), published}, ""},
		"no security groups":     {edits{internal, publicVIP, func(e *exposure) { e.facts.NoSecurityGroups, e.Config.AllowUnenforcedRanges = true, true }}, ""},
		"external":               {edits{publicVIP}, ""},
	} {
		desired, _ := newExposure(c.edits...).resolve(t)
		if got := desired.ClientLimit; (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want a limit with %q", name, got, c.want)
		}
	}
}

// A new Service gets all of its rules or none, so that it does not use up the quota without being served.
func TestClientLimit_FirstSourcesOnlyWhileServing(t *testing.T) {
	for want, edit := range map[string]exposureEdit{"[10.0.0.0/8]": (*exposure).publishVIP, "[]": func(*exposure) {}} {
		desired, _ := newExposure((*exposure).annotatedInternal, (*exposure).ovn, (*exposure).managed, edit).resolve(t)
		if got := fmt.Sprint(desired.SecurityGroup.FirstSources); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestClientLimit_RecordsThatConfigRequestedIt(t *testing.T) {
	e := newExposure((*exposure).internal, (*exposure).ovn, (*exposure).managed, (*exposure).publicNode, (*exposure).existing)
	intent, err := spec.Read(e.Input)
	if err != nil {
		t.Fatal(err)
	}
	got := intent.Recording(e.facts).Settings(tree.Actual{Balancer: e.facts.Balancer, Owned: true}, true)
	if !strings.Contains(got, `"internal-by":"cloud.conf"`) {
		t.Errorf("got %s", got)
	}
}
