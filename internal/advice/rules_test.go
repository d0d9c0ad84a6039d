package advice_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"underlay/internal/advice"
	"underlay/internal/neutron"
)

func TestAllow_Command(t *testing.T) {
	pods, all := netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("::/0")
	for want, flow := range map[string]neutron.Flow{
		"--ingress --ethertype IPv4 --protocol any --remote-ip 10.244.0.0/16":              {Direction: neutron.Ingress, Ports: neutron.AllPorts, Remote: pods},
		"--ingress --ethertype IPv6 --protocol udp --dst-port 53 --remote-ip ::/0":         neutron.FlowTo("UDP", 53, all),
		"--egress --ethertype IPv6 --protocol tcp --dst-port 32768:60999 --remote-ip ::/0": neutron.FlowTo("TCP", 80, all).Replies(),
	} {
		want = "openstack security group rule create " + want + " id"
		if got := advice.Allow(flow, "id", "nodes")[0]; string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAllow_ClusterAPI(t *testing.T) {
	for want, flow := range map[string]neutron.Flow{
		`[{"description":"egress-10.244.0.0/16","direction":"egress","etherType":"IPv4","name":"egress-10.244.0.0/16","remoteIPPrefix":"10.244.0.0/16"}]`: {
			Direction: neutron.Egress, Protocol: "tcp", Ports: neutron.AllPorts, Remote: netip.MustParsePrefix("10.244.0.0/16"),
		},
		`[{"description":"ingress---/0-udp-53-53","direction":"ingress","etherType":"IPv6","name":"ingress---/0-udp-53-53","portRangeMax":53,"portRangeMin":53,` +
			`"protocol":"udp","remoteIPPrefix":"::/0"}]`: neutron.FlowTo("udp", 53, netip.MustParsePrefix("::/0")),
	} {
		lines := advice.Allow(flow, "id", "k8s-cluster-default-blue-secgroup-controlplane")
		got, err := yaml.YAMLToJSON([]byte(strings.TrimPrefix(string(lines[len(lines)-1]), "# ")))
		if err != nil || string(got) != want {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}

func TestAllow_OtherGroups(t *testing.T) {
	for _, name := range []string{"", "k8s-cluster-blue", "k8s-cluster-default-blue-secgroup-worker-extra"} {
		if got := advice.Allow(neutron.FlowTo("tcp", 80, netip.MustParsePrefix("10.0.0.0/8")), "id", name); len(got) != 1 {
			t.Errorf("%q: got %q, want only the command", name, got)
		}
	}
}

func TestMayBeDeleted_OnlyNewUndescribedRulesOfClusterAPI(t *testing.T) {
	const managed = "k8s-cluster-default-blue-secgroup-worker"
	now := time.Now()
	for name, tt := range map[string]struct {
		group string
		rule  neutron.GroupRule
		want  bool
	}{
		"new":                    {managed, neutron.GroupRule{CreatedAt: now.Add(-time.Minute)}, true},
		"old":                    {managed, neutron.GroupRule{CreatedAt: now.Add(-time.Hour)}, false},
		"described":              {managed, neutron.GroupRule{CreatedAt: now, Description: "pods"}, false},
		"created with the group": {managed, neutron.GroupRule{CreatedAt: now, CreatedWithGroup: true}, false},
		"in another group":       {"nodes", neutron.GroupRule{CreatedAt: now}, false},
	} {
		if got := advice.MayBeDeleted(tt.group, &tt.rule, now); got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestWithoutTemporaryRules_KeepsRulesOfOtherGroups(t *testing.T) {
	flow := neutron.FlowTo("TCP", 80, netip.MustParsePrefix("10.0.0.0/24"))
	own, managed := advice.Allow(flow, "a", "nodes"), advice.Allow(flow, "b", "k8s-cluster-shop-secgroup-worker")
	got := advice.WithoutTemporaryRules(slices.Concat(own, managed, own))
	if want := slices.Concat(own, advice.DeclareRule(flow), own); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
