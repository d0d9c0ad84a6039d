package spec_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/spec"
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
			e.facts.Groups = []neutron.SecurityGroup{*g}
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
		"ovn, only a reply rule is open": {edits{published, ovnRule("::/0", tree.ReplyRuleDescription(newExposure().Cluster)), func(e *exposure) {
			e.facts.Groups[0].Rules[0].Direction = "egress"
		}}, false},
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

func withSourceRanges(cidrs ...string) exposureEdit {
	return func(e *exposure) { e.Service.Spec.LoadBalancerSourceRanges = cidrs }
}

func withOctavia(minor int) exposureEdit { return func(e *exposure) { e.facts.Version.Minor = minor } }

func withOVNNodesOpenTo(cidr string) exposureEdit {
	return func(e *exposure) { e.ovn(); e.nodeGroup(cidr) }
}

func withVIPGroupOpenTo(cidr string) exposureEdit {
	return func(e *exposure) {
		g := &neutron.SecurityGroup{ID: id("9"), Rules: []neutron.GroupRule{{RuleMatch: neutron.RuleMatch{Direction: "ingress", RemotePrefix: cidr}}}}
		e.facts.Filters = neutron.NewFilters([]*neutron.SecurityGroup{g})
		e.Service.Annotations[spec.Prefix+"vip-security-group-ids"] = g.ID
	}
}

func TestGlobalIPv6_AllowedClients(t *testing.T) {
	type edits = []exposureEdit
	const nodes, other, private, all = "2001:db8::/64", "2001:db8:8::/64", "fc00::/7", "::/0"
	published, everybody, closed := withStatus("2001:db8::5"), withSourceRanges(all), withAllowedCIDRs(nodes, private)
	vipInOther := func(e *exposure) { e.Service.Annotations[spec.Prefix+"subnet-id"] = id("8") }
	networksUnknown := func(e *exposure) {
		e.facts.UsableNetworks = nil
		e.facts.Subnets = append(e.facts.Subnets, neutron.Subnet{ID: id("8"), NetworkID: id("9"), CIDR: other, IPv6: true})
	}
	for name, tc := range map[string]struct {
		edits edits
		want  []string
	}{
		"VIP subnet is not visible":        {edits{vipInOther}, []string{nodes, private}},
		"Octavia without dual-stack CIDRs": {edits{withOctavia(26)}, []string{nodes, private}},
		"pod CIDR is the internet":         {edits{func(e *exposure) { e.Nodes[0].Spec.PodCIDRs = []string{"2000::/3"} }}, []string{nodes, private}},
		"networks unknown, new":            {edits{networksUnknown, vipInOther}, []string{nodes, other, private}},
		"networks unknown, 0.3.0 closed the port": {
			edits{networksUnknown, published, everybody, withAllowedCIDRs(nodes, other, private)}, []string{nodes, other, private},
		},
		"networks unknown, was public": {
			edits{networksUnknown, published, withAllowedCIDRs(other), withSettings(`{"global-ipv6":"public"}`)}, []string{nodes, private},
		},
		"adopted without a status": {edits{withAllowedCIDRs(all), func(e *exposure) {
			e.facts.Balancer.Description = "Kubernetes external service shop/web from cluster blue"
		}}, []string{all}},
		"0.3.0 closed it, no internal client in the ranges": {
			edits{published, withSourceRanges("2400::/12"), closed, withSettings(`{"global-ipv6":"confined"}`)}, []string{"::1/128"},
		},
		"0.3.0 closed it, lifted since": {
			edits{published, everybody, withAllowedCIDRs(all), withSettings(`{"confined-ports":"all","confined-ranges":"::/0","ipv6-clients":"as asked"}`)}, []string{all},
		},
		"0.3.0 closed a port of an open Service": {
			edits{published, closed, withSettings(`{"confined-ports":"TCP/80","confined-ranges":"","ipv6-clients":"open"}`)}, []string{nodes, private},
		},
		"0.3.0 closed a port, an operator narrowed it": {
			edits{published, withSettings(`{"confined-ports":"TCP/80","confined-ranges":"","noted":"shop/web","manual.source-ranges@TCP/80":"` + other + `"}`)}, []string{other},
		},
		"no longer internal":               {edits{published, everybody, closed, func(e *exposure) { e.Config.InternalLB = false }}, []string{all}},
		"ranges widened":                   {edits{published, everybody, withAllowedCIDRs(nodes)}, []string{all}},
		"open, with the private range too": {edits{published, everybody, withAllowedCIDRs(all, private)}, []string{all}},
	} {
		t.Run(name, func(t *testing.T) {
			e := newExposure(append(edits{(*exposure).internal, (*exposure).ipv6}, tc.edits...)...)
			_, desired, _ := resolve(t, e.Input, e.facts)
			got := lists.Filter(desired.Balancer.Listeners[0].Settings.AllowedCIDRs, func(cidr string) bool { return strings.Contains(cidr, ":") })
			if !slices.Equal(got, tc.want) {
				t.Errorf("got allowed IPv6 CIDRs %v, want %v", got, tc.want)
			}
		})
	}
}

func TestGlobalIPv6_RefusesOnlyNewExposure(t *testing.T) {
	type edits = []exposureEdit
	openNodes := withOVNNodesOpenTo("::/0")
	for name, tc := range map[string]struct {
		edits   edits
		refused bool
	}{
		"Octavia without allowed CIDRs":         {edits{withOctavia(11)}, true},
		"open VIP security group":               {edits{withVIPGroupOpenTo("::/0")}, true},
		"closed VIP security group":             {edits{withVIPGroupOpenTo("2001:db8::/64")}, false},
		"allowed by cloud.conf":                 {edits{openNodes, func(e *exposure) { e.Config.AllowUnenforcedRanges = true }}, false},
		"copied settings":                       {edits{openNodes, withSettings(`{"ipv6-clients":"open"}`)}, true},
		"already has a listener":                {edits{openNodes, (*exposure).existing}, false},
		"first listener at an existing address": {edits{openNodes, (*exposure).dual, (*exposure).existing, func(e *exposure) { e.facts.Balancer.Listeners = nil }}, true},
		"was closed, recreated with ovn":        {edits{openNodes, withStatus("2001:db8::5"), withSettings(`{"global-ipv6":"confined"}`)}, true},
	} {
		got := newExposure(append(edits{(*exposure).internal, (*exposure).ipv6}, tc.edits...)...).outcome(t)
		if (got == "refused") != tc.refused {
			t.Errorf("%s: got %s, want refused: %t", name, got, tc.refused)
		}
	}
}

// A Service that is recorded as open is never restricted by default again.
func TestGlobalIPv6_RecordsAccess(t *testing.T) {
	const open, asAsked = `"ipv6-clients":"open"`, `"ipv6-clients":"as asked"`
	entry := regexp.MustCompile(`"(global-ipv6|ipv6-clients)":"[^"]*"`)
	for name, tc := range map[string]struct {
		edit exposureEdit
		want string
	}{
		"open":                    {func(*exposure) {}, open},
		"closed":                  {withAllowedCIDRs("fc00::/7"), `"global-ipv6":"confined"`},
		"external":                {func(e *exposure) { e.Config.InternalLB = false }, `"global-ipv6":"public"`},
		"no global address":       {func(e *exposure) { e.facts.Balancer.AdditionalVIPs = nil }, ""},
		"opened by source ranges": {withSourceRanges("::/0"), asAsked},
		"ovn, open nodes":         {func(e *exposure) { withOVNNodesOpenTo("::/0")(e); e.existing() }, open},
		"ovn, closed nodes":       {func(e *exposure) { withOVNNodesOpenTo("2001:db8::/64")(e); e.existing() }, asAsked},
		"new, VIP security group": {func(e *exposure) { withVIPGroupOpenTo("fc00::/7")(e); e.Service.Status = v1.ServiceStatus{} }, asAsked},
	} {
		e := newExposure((*exposure).internal, (*exposure).dual, (*exposure).existing, (*exposure).publishVIP, tc.edit)
		intent, _, _ := resolve(t, e.Input, e.facts)
		settings := intent.Recording(e.facts).Settings(tree.Actual{Balancer: e.facts.Balancer, Owned: true}, true)
		if got := strings.Join(entry.FindAllString(settings, -1), ","); got != tc.want {
			t.Errorf("%s: got %#q, want %#q", name, got, tc.want)
		}
	}
}
