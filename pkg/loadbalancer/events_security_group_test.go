package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	simulator "underlay/sandbox/openstack"
)

func (p *process) restoredGroupEvents() []string {
	return lists.Filter(p.said(), func(event string) bool { return strings.Contains(event, "Warning SecurityGroupRestored") })
}

func TestRestoredGroup_WarnsEachTime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("manage-security-groups=true"))
		p := w.start()
		w.service("web", nil)
		w.settle(3 * time.Minute)
		client, _ := w.client()
		takeOff := func(group *simulator.SecurityGroupState) error {
			for _, server := range w.servers {
				port := w.cloud.Port(server.PortIDs[0])
				rest := lists.Filter(port.SecurityGroups, func(id string) bool { return id != group.ID })
				if err := client.SetPortGroups(t.Context(), port.ID, port.Revision, rest); err != nil {
					return err
				}
			}
			return nil
		}
		deleteRule := func(group *simulator.SecurityGroupState) error {
			return client.DeleteRule(t.Context(), group.Rules[len(group.Rules)-1].ID)
		}
		deleteGroup := func(group *simulator.SecurityGroupState) error {
			if err := takeOff(group); err != nil {
				return err
			}
			return client.DeleteSecurityGroup(t.Context(), group.ID)
		}
		for i, c := range []struct {
			remove func(*simulator.SecurityGroupState) error
			want   string
		}{{takeOff, "from 2 ports"}, {deleteRule, "1 rule"}, {deleteGroup, "recreated"}, {takeOff, "Terraform"}} {
			group := lists.Find(lists.Pointers(w.cloud.SecurityGroups()), func(g *simulator.SecurityGroupState) bool {
				return strings.HasPrefix(g.Name, owner.SecurityGroupPrefix)
			})
			if err := c.remove(group); err != nil {
				t.Fatal(err)
			}
			pass(90 * time.Second)
			if got := containing(p.said(), "Warning "); len(got) != 1 || !strings.Contains(got[0], "SecurityGroupRestored") || !strings.Contains(got[0], c.want) {
				t.Errorf("removal %d: got %q, want only the warning SecurityGroupRestored with %q", i, got, c.want)
			}
		}
	})
}

func TestRestoredGroup_SilentForOwnChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("manage-security-groups=true"))
		p := w.start()
		w.service("web", nil, tcp(80), tcp(443))
		w.settle(3 * time.Minute)
		w.join(2)
		for _, gap := range []time.Duration{100 * time.Millisecond, 5 * time.Second, 3 * time.Minute} {
			w.change("web", func(s *v1.Service) { s.Spec.Ports = s.Spec.Ports[:1] })
			w.changeNode(0, func(n *v1.Node) { n.Labels = map[string]string{v1.LabelNodeExcludeBalancers: ""} })
			pass(gap)
			w.change("web", func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(443)) })
			w.changeNode(0, func(n *v1.Node) { n.Labels = nil })
			pass(3 * time.Minute)
		}
		p.end()
		w.join(3)
		next := w.start()
		pass(3 * time.Minute)
		if got := w.cloud.Port(w.servers[nodeName(3)].PortIDs[0]).SecurityGroups; len(got) != 2 {
			t.Errorf("the new node has the groups %q, want the managed group too", got)
		}
		if got := slices.Concat(p.restoredGroupEvents(), next.restoredGroupEvents()); len(got) > 0 {
			t.Errorf("got %q, want no event", got)
		}
	})
}
