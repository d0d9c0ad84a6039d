//go:build linux

package l3agent_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"underlay/test/internal/hosts"
	"underlay/test/internal/packets"
)

// podsIPv4 has the pod CIDRs of two nodes.
var podsIPv4 = netip.MustParsePrefix("10.244.0.0/23")

// The addresses of the servers: node-1 keeps its own, and the other node moves between two.
const ownAddress, firstAddress, secondAddress = "192.168.11.201", "192.168.11.202", "192.168.11.203"

func TestRoutes(t *testing.T) {
	onEachKind(t, func(t *testing.T, c *cluster) {
		c.cloud.Addresses = map[string]string{"node-1": ownAddress, "node-2": firstAddress}
		c.start(t, podsIPv4)
		c.step("pods reach pods on the other host", podsToPods)
		c.step("the way out", wayOut)
		c.step("a removed address pair drops packets until it is repaired", pairRepaired)
		if c.kind == hosts.HA {
			onKeepalived(c)
			return
		}
		c.step("a removed route drops packets until it is repaired", routeRepaired)
		c.step("a pod CIDR moves to another address and back", func(t *testing.T, c *cluster) {
			for _, address := range []string{secondAddress, firstAddress} {
				c.replace(t, address)
				podsToPods(t, c)
				c.untilNoStaleRoutes(t)
			}
		})
		if c.kind == hosts.Legacy {
			c.step("a route that is written while the agents are stopped works once they run", stoppedAgents)
		}
		c.step("the route of a deleted node leaves the kernel", func(t *testing.T, c *cluster) {
			c.leave()
			c.untilNoStaleRoutes(t)
		})
	})
}

// wayOut: a node has the router's address outside. So has a pod, but behind a distributed router,
// which sends only its own subnets to SNAT: there the nodes must masquerade.
func wayOut(t *testing.T, c *cluster) {
	packets.NewHost(t, packets.Outside, packets.Outside).Serve(t, packets.PodPort)
	for _, pods := range c.pods {
		from := func(source netip.Addr) func() (string, error) {
			return func() (string, error) {
				answer, err := pods[0].Ask("tcp", source, netip.AddrPortFrom(packets.OutsideAddress, packets.PodPort).String())
				client, _, _ := strings.Cut(answer, " ")
				if address, errAddress := netip.ParseAddr(client); errAddress == nil && packets.ExternalCIDR.Contains(address) {
					return "an external address", err
				}
				return answer, err
			}
		}
		packets.Becomes(t, agentTime, "an external address", from(netip.Addr{}))
		if c.kind == hosts.Distributed {
			staysSilent(t, from(pods[0].Address))
			continue
		}
		packets.Becomes(t, agentTime, "an external address", from(pods[0].Address))
	}
}

func pairRepaired(t *testing.T, c *cluster) {
	repaired(t, c, func() error { return c.cloud.SetPairs(t.Context(), c.Member(c.other()).PortID, nil) })
}

func routeRepaired(t *testing.T, c *cluster) {
	repaired(t, c, func() error { return c.cloud.SetRoutes(t.Context(), c.cloud.Net.RouterID, nil) })
}

// repaired does damage until packets are lost, and waits until they arrive again. Once may not be
// enough: the repair can be quicker than the agents.
func repaired(t *testing.T, c *cluster, damage func() error) {
	t.Helper()
	packets.Becomes(t, agentTime, "", func() (string, error) {
		check(t, damage())
		time.Sleep(time.Second) // the agents work through every change
		return c.ask()
	})
	c.Settled(agentTime)
	podsToPods(t, c)
}

// stoppedAgents: the API accepts the route and the node is ready, while its pods get nothing.
func stoppedAgents(t *testing.T, c *cluster) {
	check(t, c.cloud.Hosts.StopL3Agents(t.Context()))
	t.Cleanup(func() { check(t, c.cloud.Hosts.StartL3Agents(c.whole.Context())) })
	c.replace(t, secondAddress)
	staysSilent(t, c.ask)
	check(t, c.cloud.Hosts.StartL3Agents(t.Context()))
	podsToPods(t, c)
}
