package spec_test

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/tree"
)

func withSettings(text string) exposureEdit { return func(e *exposure) { e.Settings = text } }

func withStatus(address string) exposureEdit {
	return func(e *exposure) { e.Service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: address}} }
}

func withAllowedCIDRs(cidrs ...string) exposureEdit {
	return func(e *exposure) { e.existing(); e.facts.Balancer.Listeners[0].Settings.AllowedCIDRs = cidrs }
}

func TestGlobalIPv6_KeepsPreviousAccess(t *testing.T) {
	type edits = []exposureEdit
	published, open, closed := withStatus("2001:db8::5"), withAllowedCIDRs(), withAllowedCIDRs("2001:db8::/64", "fc00::/7")
	wasOpen, wasConfined := withSettings(`{"ipv6-clients":"open"}`), withSettings(`{"global-ipv6":"confined"}`)
	everybody := func(e *exposure) { e.Service.Spec.LoadBalancerSourceRanges = []string{"::/0"} }
	recreated := func(e *exposure) {
		intent, _, _ := resolve(t, e.Input, e.facts)
		e.Settings = intent.Recording(e.facts).Settings(tree.Actual{Balancer: e.facts.Balancer, Owned: true}, true)
		e.facts.Balancer = nil
	}
	metrics := func(e *exposure) {
		b := e.facts.Balancer
		b.Listeners = append(b.Listeners, tree.Listener{Protocol: tree.Prometheus, Port: 9100, Tags: []string{b.Name}})
	}
	ovnRule := func(from, description string) exposureEdit {
		return func(e *exposure) {
			e.ovn()
			e.managed()
			e.existing()
			g := e.nodeGroup(from)
			g.Rules[0].Description, g.Rules[0].EtherType = description, "IPv6"
			e.facts.Groups = []tree.SecurityGroup{*g}
		}
	}
	for name, tc := range map[string]struct {
		edits edits
		open  bool
	}{
		"open, recreated":                 {edits{published, open, recreated}, true},
		"open, status lost":               {edits{wasOpen, open}, true},
		"copied settings":                 {edits{wasOpen}, false},
		"copied settings, closed":         {edits{wasOpen, closed}, false},
		"copied notes":                    {edits{withSettings(`{"noted":"shop/api"}`), open}, false},
		"ranges removed":                  {edits{published, open, withSettings(`{"ipv6-clients":"as asked"}`)}, false},
		"was public":                      {edits{published, open, withSettings(`{"global-ipv6":"public"}`)}, false},
		"only metrics are open":           {edits{published, withAllowedCIDRs("2001:db8::/64"), metrics}, false},
		"recreated without settings":      {edits{published}, false},
		"0.2.0, recreated":                {edits{published, withSettings(`{"tags":"a"}`)}, true},
		"0.2.0, had no global address":    {edits{withStatus("10.0.0.5"), withSettings(`{"tags":"a"}`)}, false},
		"0.3.0 closed it":                 {edits{published, everybody, closed, wasConfined}, false},
		"0.3.0 closed it, recreated":      {edits{published, everybody, closed, wasConfined, recreated}, false},
		"0.3.0 closed it, opened since":   {edits{published, everybody, open, wasConfined}, true},
		"0.3.0 closed a port":             {edits{published, everybody, closed}, false},
		"0.3.0 closed a port, recreated":  {edits{published, everybody, closed, recreated}, false},
		"ovn, closed":                     {edits{published, ovnRule("2001:db8::/64", newExposure().Cluster.Tag())}, false},
		"ovn, open":                       {edits{published, ovnRule("::/0", newExposure().Cluster.Tag())}, true},
		"ovn, only a user's rule is open": {edits{published, ovnRule("::/0", "mine")}, false},
	} {
		got := newExposure(append(edits{(*exposure).internal, (*exposure).dual}, tc.edits...)...).outcome(t)
		if got == "refused" || strings.Contains(got, "::/0") != tc.open {
			t.Errorf("%s: got %s, want open to the internet: %t", name, got, tc.open)
		}
	}
}

func TestGlobalIPv6_RefusesFirstExposedAddress(t *testing.T) {
	for address, refused := range map[string]bool{"10.0.0.5": true, "2001:db8::5": false} {
		e := newExposure((*exposure).internal, (*exposure).ipv6, (*exposure).ovn, withStatus(address),
			withSettings(`{"clients-limited-by":"nodes, internal","ipv6-clients":"as asked"}`))
		e.nodeGroup("::/0")
		if got := e.outcome(t); (got == "refused") != refused {
			t.Errorf("previous address %s: got %s, want refused: %t", address, got, refused)
		}
	}
}
