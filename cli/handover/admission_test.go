package handover_test

import (
	"net/http"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// confineNodes leaves the nodes with one group, which admits a CIDR to the NodePorts.
func (c *cluster) confineNodes(cidr string) {
	client := c.client(c.cloud.Transport())
	group, err := client.CreateSecurityGroup(c.Context(), "nodes", "", false)
	c.check(err)
	rule := neutron.RuleMatch{Direction: "ingress", EtherType: "IPv4", Protocol: "tcp", PortMin: 30000, PortMax: 32767, RemotePrefix: cidr}
	c.check(client.CreateRules(c.Context(), group.ID, "", []neutron.RuleMatch{rule}))
	for _, server := range c.servers {
		port, err := client.Port(c.Context(), server.PortIDs[0])
		c.check(err)
		c.check(client.SetPortGroups(c.Context(), port.ID, port.Revision, []string{group.ID}))
	}
}

func TestAdmission_BySecurityGroups(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		provider, admitted, refusal string
		managed                     bool
	}{
		"closed":                 {provider: "amphora", admitted: "192.0.2.0/24", refusal: "--remote-ip 10.0.0.0/16"},
		"open":                   {provider: "amphora", admitted: "10.0.0.0/16"},
		"closed to OVN's client": {provider: "ovn", admitted: "10.0.0.0/16", refusal: "--remote-ip 0.0.0.0/0"},
		"open to OVN's client":   {provider: "ovn", admitted: "0.0.0.0/0"},
		"managed":                {provider: "amphora", admitted: "192.0.2.0/24", managed: true},
		"managed, a rule to add": {provider: "ovn", admitted: "192.0.2.0/24", managed: true},
	} {
		t.Run(name, func(t *testing.T) {
			withClusters(t, "green", func(w *fixture) {
				w.config.LoadBalancer.ManageSecurityGroups = tt.managed
				w.old.confineNodes("0.0.0.0/0")
				w.next.confineNodes(tt.admitted)
				w.old.start()
				w.next.start()
				w.old.serve("web", 80, "lb-provider", tt.provider)
				w.next.serve("web", 80)
				c := command{from: w.old}
				if tt.refusal != "" {
					w.refuse(c, "do not admit", tt.refusal)
					c = w.only(c, "service/web")
				}
				w.move(c, tt.refusal)
			})
		})
	}
}

func TestAdmission_GroupIsYetToBeCreated(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.next.confineNodes("192.0.2.0/24")
		w.old.start()
		w.old.serve("web", 80)
		w.next.serve("web", 80)
		if o := w.run(command{from: w.old, between: w.next.start}); o.err != nil || o.All[0].Refused != "" {
			w.Errorf("got %s", o)
		}
	})
}

func TestAdmission_GroupsMayNotBeListed(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.config.LoadBalancer.ManageSecurityGroups = false
		for _, c := range []*cluster{w.old, w.next} {
			c.start()
			c.serve("web", 80)
		}
		w.cloud.AddFault(simulator.Fault{Match: "GET *security-groups*", Kind: simulator.FailBefore, Status: http.StatusForbidden})
		w.move(command{from: w.old}, "is not checked")
	})
}

func TestAdmission_NoNodeServes(t *testing.T) {
	withWeb(t, "green", func(w *fixture, _ string) {
		for _, server := range w.next.servers {
			kubetest.Update(w.T, w.next.kube.CoreV1().Nodes(), server.Name, func(n *v1.Node) { n.Labels[v1.LabelNodeExcludeBalancers] = "true" })
		}
		w.next.serve("web", 80)
		w.refuse(command{from: w.old}, "no node of this cluster would")
	})
}
