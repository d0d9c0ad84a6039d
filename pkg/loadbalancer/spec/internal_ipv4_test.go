package spec_test

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/spec"
)

const privateClients = "[10.0.0.0/8 172.16.0.0/12 192.168.0.0/16]"

func (e *exposure) annotatedInternal() {
	e.Service.Annotations = map[string]string{internalKey: "true"}
}

func (e *exposure) publicVIP() {
	e.Config.SubnetID, e.Config.MemberSubnetID = publicV4, nodesV4
	e.facts.ExternalNetworks[0].SubnetIDs = []string{publicV4}
}

func (e *exposure) publicNode() {
	e.Nodes[0].Status.Addresses = append(e.Nodes[0].Status.Addresses, v1.NodeAddress{Type: v1.NodeExternalIP, Address: "203.0.113.99"})
}

// withManagedRules gives the Service a group that opens its NodePort to the sources.
func withManagedRules(sources ...string) exposureEdit {
	return func(e *exposure) {
		rules := lists.Map(sources, func(source string) neutron.GroupRule {
			return neutron.GroupRule{RuleMatch: neutron.RuleMatch{Direction: "ingress", EtherType: "IPv4", Protocol: "tcp", PortMin: 30080, PortMax: 30080, RemotePrefix: source}}
		})
		e.facts.Groups = []neutron.SecurityGroup{{ID: "own", Rules: rules}}
	}
}

func TestInternalIPv4_ByConfig(t *testing.T) {
	type edits = []exposureEdit
	const private, all = privateClients, "[0.0.0.0/0]"
	warned := spec.NodePortsExposed + all
	publicNode, published, annotated, openRule := (*exposure).publicNode, (*exposure).publishVIP, (*exposure).annotatedInternal, withManagedRules("0.0.0.0/0")
	exempt := withRecord(`{"open-ipv4-ports":"not applicable","protections":"internal"}`)
	keptOpen := withRecord(`{"open-ipv4-ports":"TCP/80","internal-by":"cloud.conf"}`)
	withoutListeners := func(e *exposure) {
		e.existing()
		e.facts.Balancer.AdditionalVIPs, e.facts.Balancer.Listeners = nil, nil
	}
	publicControlPlane := func(e *exposure) {
		n := worker("control", "10.0.0.12", "203.0.113.99")
		n.Labels = map[string]string{v1.LabelNodeExcludeBalancers: ""}
		e.Nodes = append(e.Nodes, n)
	}
	for name, c := range map[string]struct {
		edits edits
		want  string
	}{
		"a public node":                    {edits{publicNode}, private},
		"a public node that is no member":  {edits{publicControlPlane}, private},
		"a public VIP":                     {edits{publicNode, (*exposure).publicVIP}, all},
		"already open":                     {edits{publicNode, published, openRule, exempt}, warned},
		"open, and its group deleted":      {edits{publicNode, published, exempt}, warned},
		"a new port":                       {edits{publicNode, published, withManagedRules(), exempt, withoutListeners}, private},
		"limited beside a floating IP":     {edits{publicNode, published, withManagedRules("10.0.0.0/24"), exempt}, private},
		"open by its former ranges":        {edits{publicNode, published, openRule, withRecord(`{"open-ipv4-ports":"not applicable","protections":"internal,source-ranges"}`)}, private},
		"open while it was external":       {edits{publicNode, published, openRule, withRecord(`{"open-ipv4-ports":"not applicable"}`)}, private},
		"annotated at the upgrade":         {edits{publicNode, published, openRule, exempt, annotated}, private},
		"kept open":                        {edits{publicNode, published, openRule, keptOpen}, warned},
		"kept open, and then annotated":    {edits{publicNode, published, openRule, keptOpen, annotated}, private},
		"the node has left":                {edits{published, withRecord(`{"open-ipv4-ports":"none"}`)}, private},
		"the node and the record are gone": {edits{published, withManagedRules("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")}, private},
	} {
		if got := newExposure(append(edits{(*exposure).ovn, (*exposure).managed, (*exposure).internal}, c.edits...)...).outcome(t); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestInternalIPv4_Clients(t *testing.T) {
	type edits = []exposureEdit
	const private, all = privateClients, "[0.0.0.0/0]"
	ovn, managed, published := (*exposure).ovn, (*exposure).managed, (*exposure).publishVIP
	annotated := (*exposure).annotatedInternal
	openRule := withManagedRules("0.0.0.0/0")
	for name, c := range map[string]struct {
		edits edits
		want  string
	}{
		"new":                         {edits{annotated}, private},
		"internal-lb":                 {edits{(*exposure).internal}, all},
		"internal-lb and annotation":  {edits{(*exposure).internal, annotated}, private},
		"open before the upgrade":     {edits{annotated, published, openRule}, all},
		"open, and never published":   {edits{annotated, openRule}, private},
		"open while it was external":  {edits{annotated, published, openRule, withRecord(`{"clients-limited-by":"nodes"}`)}, private},
		"open by its former ranges":   {edits{annotated, published, openRule, withRecord(`{"open-ipv4-ports":"not applicable"}`)}, private},
		"recorded, and group deleted": {edits{annotated, published, withRecord(`{"open-ipv4-ports":"TCP/80"}`)}, all},
		"a copied record":             {edits{annotated, withRecord(`{"open-ipv4-ports":"TCP/80"}`)}, private},
	} {
		if got := newExposure(append(edits{ovn, managed}, c.edits...)...).outcome(t); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestInternalIPv4_PublicAddresses(t *testing.T) {
	type edits = []exposureEdit
	ovn, managed, publicVIP := (*exposure).ovn, (*exposure).managed, (*exposure).publicVIP
	open := func(e *exposure) { e.nodeGroup("0.0.0.0/0") }
	nodeWithFloatingIP := (*exposure).publicNode
	for name, c := range map[string]struct {
		edits edits
		want  string
	}{
		"a public VIP":                      {edits{publicVIP}, "[10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 203.0.113.0/24]"},
		"a public VIP, and open NodePorts":  {edits{publicVIP, ovn, managed, open}, "refused"},
		"a private VIP, and open NodePorts": {edits{ovn, managed, open}, privateClients},
		"a public node":                     {edits{ovn, managed, nodeWithFloatingIP}, privateClients},
		"a public node, and open NodePorts": {edits{ovn, managed, nodeWithFloatingIP, open}, spec.NodePortsExposed + privateClients},
	} {
		if got := newExposure(append(edits{(*exposure).annotatedInternal}, c.edits...)...).outcome(t); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// On an adopted load balancer, the private ranges are an operator's unless the controller has restricted the port.
func TestInternalIPv4_ManualPrivateRanges(t *testing.T) {
	for record, kept := range map[string]bool{"not applicable": true, "none": false} {
		e := newExposure((*exposure).existing, (*exposure).publishVIP, withRecord(`{"adopted":"lb","noted":"shop/web","open-ipv4-ports":"`+record+`"}`))
		b := e.facts.Balancer
		b.ID, b.AdditionalVIPs = "lb", nil
		b.Listeners[0].Settings.AllowedCIDRs = []string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"}
		if got := e.outcome(t); (got == spec.ManualSettingKept+privateClients) != kept {
			t.Errorf("after %q: got %s, want the ranges to be kept: %t", record, got, kept)
		}
	}
}
