package nodeconfig_test

import (
	"net/netip"
	"strings"
	"testing"

	"underlay/cli/commands/nodeconfig"
)

const (
	bothFamilies = "10.244.0.0/16,fd44::/56"
	onLinkScript = "sh " + nodeconfig.OnLinkPath
)

func onLinkMachine(t *testing.T, clusterCIDRs string, masks nodeconfig.OnLink) machine {
	t.Helper()
	needBoot(t)
	m := newMachine(t)
	pods, err := nodeconfig.ParseRanges("pods", strings.Split(clusterCIDRs, ","))
	check(t, err)
	subnets, err := nodeconfig.ParseRanges("nodes", []string{"10.0.0.0/24", "fd00::/64"})
	check(t, err)
	node, err := nodeconfig.Build(nodeconfig.Settings{Pods: pods, Network: nodeconfig.Network{Subnets: subnets}, OnLink: &masks})
	check(t, err)
	check(t, node.WriteFolder(m.root))
	return m
}

func TestOnLink_RoutesEveryPodCIDR(t *testing.T) {
	for cidr, size := range map[string]int{"10.128.0.0/11": 24, "10.244.0.0/22": 26, "172.16.0.0/15": 23, "fd44:0:0:ff00::/56": 66, "fd44::/112": 120} {
		cluster := netip.MustParsePrefix(cidr)
		m := onLinkMachine(t, cidr, nodeconfig.OnLink{MaskIPv4: size, MaskIPv6: size})
		routed := map[netip.Prefix]bool{}
		for route := range strings.Lines(m.run("boot 1442 >/dev/null 2>&1; ip route show table all | grep onlink")) {
			words := strings.Fields(route)
			to := netip.MustParsePrefix(words[0])
			isPodCIDR := to.Bits() == size && cluster.Contains(to.Addr())
			if !isPodCIDR || words[2] != to.Addr().Next().String() {
				t.Fatalf("%s: got the route %s", cidr, route)
			}
			routed[to] = true
		}
		if want := 1 << (size - cluster.Bits()); len(routed) != want {
			t.Errorf("%s: got %d routes, want %d", cidr, len(routed), want)
		}
	}
}

func TestOnLink_OutlastsLinkDown(t *testing.T) {
	m := onLinkMachine(t, bothFamilies, nodeconfig.OnLink{})
	m.install(unpacked(t, "trixie") + "/usr/bin/containerd")
	// The link stays down until a run of the script has failed.
	got := m.run(`boot 1442; start_containerd 10.244.1.0/24,fd44:0:0:1::/64; start_pod
		start_systemd pods-on-link.timer
		ip link set eth0 down
		within 60 env XDG_RUNTIME_DIR=/run/user systemctl --user --quiet is-failed pods-on-link.service
		ip link set eth0 up; ip address add fd00::5/64 dev eth0 nodad
		within 60 has_link_routes
		within 60 sh -c 'ip -6 neighbor show proxy | grep .'
		` + onLinkScript)
	contains(t, got, "fd44:0:0:1::1 dev eth0 proxy")
}

func TestOnLink_MasqueradesToSubnet(t *testing.T) {
	m := onLinkMachine(t, bothFamilies, nodeconfig.OnLink{})
	m.install(unpacked(t, "trixie") + "/usr/bin/containerd")
	got := m.run(`boot 1442; start_containerd 10.244.1.0/24,fd44:0:0:1::/64; start_pod
		ip -n world address add 10.244.9.1/32 dev eth0
		for at in 10.0.0.1 10.244.9.2 fd00::1; do source_at $at; done`)
	contains(t, got, "10.0.0.1 sees 10.0.0.5", "10.244.9.2 sees 10.244.1.2", "fd00::1 sees fd00::5")
}

func TestOnLink_FollowsReusedCIDR(t *testing.T) {
	m := onLinkMachine(t, bothFamilies, nodeconfig.OnLink{})
	got := m.run(`boot 1442
		answers() { timeout 0.5 bash -c ': </dev/tcp/10.244.9.2/80' 2>&1 | grep -q refused; }
		ip -n world address add 10.244.9.1/32 dev eth0
		for server in 1 2 3; do
			within 60 answers
			ip -n world link set eth0 address fa:16:3e:00:00:0$server
			SECONDS=0; within 60 answers; echo "another server is reached after $SECONDS s"
		done
		sysctl net.ipv{4,6}.neigh.eth0.{base_reachable_time_ms,delay_first_probe_time}`)
	t.Log(got)
	for _, family := range []string{"ipv4", "ipv6"} {
		contains(t, got, family+".neigh.eth0.base_reachable_time_ms = 5000", family+".neigh.eth0.delay_first_probe_time = 1")
	}
}

func TestOnLink_NamesProblems(t *testing.T) {
	m := onLinkMachine(t, bothFamilies, nodeconfig.OnLink{})
	m.install(unpacked(t, "trixie") + "/usr/bin/containerd")
	for damage, want := range map[string]string{
		"sysctl net.ipv4.conf.all.arp_ignore=1":          "strictARP",
		"ip address del 10.0.0.5/24 dev eth0":            "all nodes on that network",
		"start_containerd 10.244.1.0/25,fd44:0:0:1::/64": "--node-cidr-mask-size-ipv4 25",
	} {
		contains(t, m.run("boot 1442; "+damage+"; ! "+onLinkScript), want)
	}
}
