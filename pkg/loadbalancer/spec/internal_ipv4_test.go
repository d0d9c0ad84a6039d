package spec_test

import (
	"testing"

	v1 "k8s.io/api/core/v1"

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

func TestInternalIPv4_Clients(t *testing.T) {
	type edits = []exposureEdit
	const private, all = privateClients, "[0.0.0.0/0]"
	ovn, managed, published := (*exposure).ovn, (*exposure).managed, (*exposure).publishVIP
	annotated := (*exposure).annotatedInternal
	openRule := func(e *exposure) {
		rule := neutron.RuleMatch{Direction: "ingress", EtherType: "IPv4", Protocol: "tcp", PortMin: 30080, PortMax: 30080, RemotePrefix: "0.0.0.0/0"}
		e.facts.Groups = []neutron.SecurityGroup{{ID: "own", Rules: []neutron.GroupRule{{RuleMatch: rule}}}}
	}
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
	nodeWithFloatingIP := func(e *exposure) {
		e.Nodes[0].Status.Addresses = append(e.Nodes[0].Status.Addresses, v1.NodeAddress{Type: v1.NodeExternalIP, Address: "203.0.113.99"})
	}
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
