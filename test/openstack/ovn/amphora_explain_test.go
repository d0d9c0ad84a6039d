//go:build linux

package ovn_test

import (
	"slices"
	"testing"
	"time"

	sandbox "underlay/sandbox/cluster"
	"underlay/test/internal/packets"
	"underlay/test/internal/terminal"
)

// outage is a fault that somebody causes in a shell.
type outage struct {
	name, command string
	// hop is where explain has to find it.
	hop string
	// cuts: it stops requests on this cloud, whose servers have no DHCP and never halt.
	cuts bool
}

// outages lack a disabled listener: without any other, the test bed's load balancer stays PENDING_UPDATE. They also
// lack the faults for which explain only names a section of the manual.
var outages = []outage{
	{"disabled load balancer", "openstack loadbalancer set --disable --wait $BALANCER", "load balancer", true},
	{"other clients allowed", "openstack loadbalancer listener set --allowed-cidr 10.9.9.9/32 --wait $LISTENER", "listeners", true},
	{"disabled pool", "openstack loadbalancer pool set --disable --wait $POOL", "pools", true},
	{"member without weight", "openstack loadbalancer member set --weight 0 --wait $POOL node-1", "members", true},
	{"detached floating IP", "openstack floating ip unset --port $ADDRESS", "address", true},
	{"disabled router", "openstack router set --disable $ROUTER", "router", true},
	{"disabled network", "openstack network set --disable $NETWORK", "port", false},
	{"disabled port", "openstack port set --disable $PORT", "port", true},
	{"port without groups", "openstack port set --no-security-group $PORT", "security groups", true},
	{"no routes", "openstack router set --no-route $ROUTER", "route", false},
	{"no address pairs", "openstack port set --no-allowed-address $PORT", "address pairs", false},
	{"paused server", "openstack server pause $SERVER; for i in 1 2 3 4 5; do openstack server show -f value -c status $SERVER | grep PAUSED && break; done", "server", false},
}

// recovery is how long a fix at a hop takes to show: in a heartbeat, in health checks, or in the status of a server.
var recovery = map[string]time.Duration{
	"load balancer": 10 * time.Second, "listeners": 10 * time.Second, "pools": 10 * time.Second, "members": 10 * time.Second,
	"port": 30 * time.Second, "security groups": 30 * time.Second, "server": 10 * time.Second,
}

// TestAmphora_Explain causes outages while no controller manager runs. explain names the hop, and requests arrive
// again after the fixes that it prints.
func TestAmphora_Explain(t *testing.T) {
	t.Parallel()
	cloud := openAmphoraCloud(t)
	terminal.Require(t)
	s := newSuiteWith(t, cloud, "manage-security-groups=true\ncreate-monitor=true", packets.PodsCIDR)
	controller := s.Lead()
	s.join(t, 1, 1)
	l := &lab{suite: s, t: t, proxies: map[int32]bool{}}
	l.addPod("web", "web", "node-1", s.nodes["node-1"].Address.String())
	l.create("web", nil, 80)
	web := l.otherClient(l.client("web", 80), 9)
	l.answers(web, "node-1")
	l.settled()
	must(t, controller.Stop(sandbox.StopGrace))

	account, b, node := cloud.Account, s.onlyBalancer(t), s.Member("node-1")
	shell := terminal.New(t, s.World,
		"OS_AUTH_URL="+account.AuthURL, "OS_REGION_NAME="+account.Region, "OS_USERNAME="+account.Username, "OS_PASSWORD="+account.Password,
		"OS_PROJECT_NAME="+account.Project, "OS_USER_DOMAIN_NAME=Default", "OS_PROJECT_DOMAIN_NAME=Default",
		"BALANCER="+b.ID, "LISTENER="+b.Listeners[0].ID, "POOL="+b.Pools[0].ID, "ADDRESS="+s.Address("web"),
		"ROUTER="+cloud.Net.RouterID, "NETWORK="+cloud.Net.ID, "SUBNET="+cloud.Net.SubnetID, "PORT="+node.PortID, "SERVER="+node.ServerID)
	shell.AddDeployment()
	if hops := shell.Repair(0); len(hops) != 1 {
		t.Errorf("got faults at %q before any outage, want only the controller manager", hops)
	}
	for _, o := range outages {
		t.Run(o.name, func(t *testing.T) {
			shell, l := shell.In(t), &lab{suite: s, t: t}
			shell.Run(o.command)
			if l.settled(); o.cuts {
				l.answersWithin(repairTime, web, failed)
			}
			if hops := shell.Repair(recovery[o.hop]); !slices.Contains(hops, o.hop) {
				t.Errorf("got faults at %q, want one at %s", hops, o.hop)
			}
			l.answersWithin(repairTime, web, "node-1")
		})
	}
	t.Run("deleted VIP port", func(t *testing.T) {
		shell, l := shell.In(t), &lab{suite: s, t: t}
		shell.Run("openstack port delete octavia-lb-$BALANCER")
		l.answersWithin(repairTime, web, failed)
		shell.With("OS_USERNAME=admin", "OS_PROJECT_NAME=admin").Fix("svc/web", "failover")
		shell.Repair(recovery["port"])
		l.answersWithin(repairTime, web, "node-1")
	})
	s.Lead()
	l.deleteServices()
}
