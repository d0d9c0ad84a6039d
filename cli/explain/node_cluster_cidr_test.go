package explain_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/explain"
	"underlay/cli/preflight"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

const podRange = "10.244.0.0/16"

// ownIPAM is a cluster whose network plugin assigns its own addresses, and routes between the nodes.
type ownIPAM struct {
	*cluster
	clusterCIDR string
}

// newOwnIPAM returns one that works without a tunnel. Its nodes have pod CIDRs only with ignoredPodCIDRs.
func newOwnIPAM(t *testing.T, option, ignoredPodCIDRs bool) *ownIPAM {
	t.Helper()
	w := &ownIPAM{newCluster(t, 3), podRange}
	w.conf.Route = config.Route{Present: true, AddressPairsOnly: true, AllowClusterCIDR: option}
	w.routes()
	w.setPairs(podRange)
	for i, server := range w.servers {
		kubetest.Recreate(t, w.kube.CoreV1().Nodes(), server.Name, func(n *v1.Node) {
			if !ignoredPodCIDRs {
				n.Spec.PodCIDR, n.Spec.PodCIDRs = "", nil
			}
			n.Status.Conditions[len(n.Status.Conditions)-1].Reason = "CalicoIsUp"
		})
		w.runPod("app", i, fmt.Sprintf("10.244.200.%d", 1+64*i))
	}
	return w
}

func (w *ownIPAM) runPod(name string, node int, address string) {
	pod := w.pod(name, node)
	pod.Status.Phase, pod.Status.PodIP, pod.Status.PodIPs = v1.PodRunning, address, []v1.PodIP{{IP: address}}
	w.create(pod)
}

func (w *ownIPAM) setPairs(cidrs ...string) {
	for _, server := range w.servers {
		w.cloud.SetAddressPairs(server.PortIDs[0], lists.Map(cidrs, func(cidr string) simulator.AddressPairState { return simulator.AddressPairState{IPAddress: cidr} })...)
	}
}

func (w *ownIPAM) reader() *explain.Reader {
	reader := w.cluster.reader()
	reader.ClusterCIDRs = []netip.Prefix{netip.MustParsePrefix(w.clusterCIDR)}
	return reader
}

// status returns the warnings of underlay status. The tunnel may still be on, so there must be no outage.
func (w *ownIPAM) status() (report string, fix []string) {
	w.t.Helper()
	survey, err := w.reader().Survey(w.t.Context(), "")
	w.must(err)
	if len(survey.Outages) > 0 {
		w.t.Errorf("got the outages %+v", survey.Outages)
	}
	for _, warning := range survey.Warnings {
		report, fix = report+fmt.Sprintf("%+v\n", warning), append(fix, warning.Fix...)
	}
	return report, fix
}

// configCheck returns the commands of underlay config check --cloud for pod traffic.
func (w *ownIPAM) configCheck() (fix []string) {
	client := cloudtest.Client(w.t, w.cloud, openstack.New, openstack.Options{})
	options := preflight.Options{Config: w.conf, ClusterCIDRs: w.reader().ClusterCIDRs, Timeout: time.Minute}
	for _, r := range preflight.Check(w.t.Context(), client, storage.New(client.Session(), storage.Options{}), options) {
		if strings.HasPrefix(r.Check, "pod ") && r.State != preflight.OK {
			fix = append(fix, lists.Map(r.Fix, func(line text.Command) string { return string(line) })...)
		}
	}
	return fix
}

// run does what the commands say, and returns what they have allowed.
func (w *ownIPAM) run(fix []string) (allowed []string) {
	w.t.Helper()
	for _, line := range lists.Filter(fix, func(line string) bool { return !strings.HasPrefix(line, "#") }) {
		words := strings.Fields(line)
		switch target, value := words[len(words)-1], words[len(words)-2]; {
		case strings.HasPrefix(line, "openstack port set --allowed-address ip-address="):
			w.cloud.SetAddressPairs(target, simulator.AddressPairState{IPAddress: strings.TrimPrefix(value, "ip-address=")})
			allowed = append(allowed, "pairs")
		case strings.HasPrefix(line, "openstack security group rule create --ingress --ethertype IPv4 --protocol any --remote-ip ") && target == w.group:
			w.allow(neutron.RuleMatch{RemotePrefix: value})
			allowed = append(allowed, map[string]string{podRange: "pods", nodeCIDR: "nodes"}[value])
		default:
			w.t.Errorf("got the command %q", line)
		}
	}
	return lists.Unique(allowed)
}

// The outcomes with OVN are those of the real Calico after a switch to CrossSubnet.
func TestOwnIPAM_ReportsWhatTheSwitchNeeds(t *testing.T) {
	ownGroup := func(w *ownIPAM) { w.allow(neutron.RuleMatch{RemoteGroupID: w.group}) }
	pods := func(w *ownIPAM) { w.allow(neutron.RuleMatch{RemotePrefix: podRange}) }
	tunnel := func(w *ownIPAM) {
		w.allow(neutron.RuleMatch{Protocol: "udp", PortMin: 4789, PortMax: 4789, RemoteGroupID: w.group})
		w.allow(neutron.RuleMatch{Protocol: "tcp", PortMin: 30000, PortMax: 32767})
	}
	noPairs := func(w *ownIPAM) { w.setPairs() }
	for name, tt := range map[string]struct {
		has         []func(*ownIPAM)
		ovn, agents []string // what is missing
	}{
		"no pair":                       {has: []func(*ownIPAM){noPairs, ownGroup, pods}, ovn: []string{"pairs"}, agents: []string{"pairs"}},
		"the nodes' group":              {has: []func(*ownIPAM){ownGroup}, ovn: []string{"pods"}},
		"the tunnel's port":             {has: []func(*ownIPAM){tunnel}, ovn: []string{"nodes", "pods"}, agents: []string{"nodes", "pods"}},
		"the tunnel's port, and pods":   {has: []func(*ownIPAM){tunnel, pods}, ovn: []string{"nodes"}, agents: []string{"nodes"}},
		"the nodes' group, and pods":    {has: []func(*ownIPAM){ownGroup, pods}},
		"no pair and the tunnel's port": {has: []func(*ownIPAM){noPairs, tunnel}, ovn: []string{"nodes", "pairs", "pods"}, agents: []string{"nodes", "pairs", "pods"}},
	} {
		for backend, missing := range map[string][]string{"ovnmeta-": tt.ovn, "dhcp1-": tt.agents} {
			for _, report := range []string{"config check", "status", "status with pod CIDRs", "status without the option"} {
				virtual(t, name+"/"+backend+"/"+report, func(t *testing.T) {
					w := newOwnIPAM(t, report != "status without the option", report == "status with pod CIDRs")
					w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, DeviceID: backend + w.cloud.Nodes.ID, DeviceOwner: "network:dhcp"})
					w.revoke(func(rule simulator.SecurityRuleState) bool { return rule.Direction == "ingress" })
					for _, add := range tt.has {
						add(w)
					}
					commands := w.configCheck
					if report != "config check" {
						commands = func() []string {
							_, fix := w.status()
							return fix
						}
					}
					if got := w.run(commands()); !slices.Equal(got, missing) {
						t.Errorf("the commands allow %q, want %q", got, missing)
					}
					if left := commands(); len(left) > 0 {
						t.Errorf("after the commands, got %q", left)
					}
				})
			}
		}
	}
}

func TestOwnIPAM_Status(t *testing.T) {
	otherPool := func(w *ownIPAM) { w.runPod("other", 0, "172.30.0.5") }
	for name, tt := range map[string]struct {
		option, podCIDRs bool
		change           func(*ownIPAM)
		says, omits      string
	}{
		"a pair by hand, and ignored pod CIDRs": {podCIDRs: true},
		"no pair, and ignored pod CIDRs": {podCIDRs: true, says: "allow-cluster-cidr", change: func(w *ownIPAM) {
			for i, server := range w.servers {
				w.cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: fmt.Sprintf(podCIDR, i)})
			}
		}},
		"a pair by hand, and no rule for nodes": {podCIDRs: true, says: "--remote-ip " + nodeCIDR, change: func(w *ownIPAM) {
			w.revoke(func(rule simulator.SecurityRuleState) bool { return rule.RemoteGroupID != "" })
			w.allow(neutron.RuleMatch{Protocol: "udp", PortMin: 4789, PortMax: 4789, RemoteGroupID: w.group})
		}},
		"a pool outside the cluster CIDR": {option: true, change: otherPool, says: "outside the cluster CIDR 10.244.0.0/16: 172.30.0.5"},
		"that pool with only its pair": {option: true, says: "outside the cluster CIDR", change: func(w *ownIPAM) {
			otherPool(w)
			w.setPairs(podRange, "172.30.0.0/16")
		}},
		"that pool with its pair and rule": {option: true, change: func(w *ownIPAM) {
			otherPool(w)
			w.setPairs(podRange, "172.30.0.0/16")
			w.allow(neutron.RuleMatch{RemotePrefix: "172.30.0.0/16"})
		}},
		"a range with the nodes' subnet": {option: true, says: "overlaps the subnet " + nodeCIDR, omits: "openstack port set", change: func(w *ownIPAM) {
			w.clusterCIDR = "192.168.0.0/16"
		}},
	} {
		virtual(t, name, func(t *testing.T) {
			w := newOwnIPAM(t, tt.option, tt.podCIDRs)
			if tt.change != nil {
				tt.change(w)
			}
			report, _ := w.status()
			if !strings.Contains(report, tt.says) || (report == "") != (tt.says == "") || tt.omits != "" && strings.Contains(report, tt.omits) {
				t.Errorf("got %q, want %q", report, tt.says)
			}
		})
	}
}

func TestOwnIPAM_NodeThatWaits(t *testing.T) {
	virtual(t, "for a pod CIDR", func(t *testing.T) {
		w := newOwnIPAM(t, false, false)
		w.changeNode(func(n *v1.Node) {
			n.Status.Conditions[len(n.Status.Conditions)-1] = v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionTrue, Reason: "NoRouteCreated"}
		})
		time.Sleep(10 * time.Minute)
		chain, err := w.reader().Node(t.Context(), "worker-0")
		w.check(chain, err, want{hop: "NetworkUnavailable", fix: "#networkunavailable"})
		w.setPairs()
		chain, err = w.reader().Node(t.Context(), "worker-0")
		w.check(chain, err, want{hop: "route", cause: "kube-controller-manager allocates pod CIDRs"})
	})
	virtual(t, "for its address pair", func(t *testing.T) {
		w := newOwnIPAM(t, true, false)
		w.setPairs()
		w.changeNode(func(n *v1.Node) { n.Spec.Taints = kubetest.NewNode("").Spec.Taints })
		w.warn("default", "Node", "worker-0", "ClusterCIDRNotAllowed", "the port is full")
		chain, err := w.reader().Node(t.Context(), "worker-0")
		w.check(chain, err, want{hop: "address pairs", cause: "the port is full", fix: "openstack port set --allowed-address"})
	})
}

func TestOwnIPAM_PairsOutliveTheSection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newOwnIPAM(t, true, false)
		w.conf.Route = config.Route{}
		w.must(routes.NewConfigMapLedger(w.kube).Save(t.Context(), []neutron.Route{{Destination: podRange, NextHop: "port:" + w.servers[0].PortIDs[0]}}))
		for _, pairs := range [][]string{{podRange}, nil} {
			w.setPairs(pairs...)
			reader := w.reader()
			reader.Config.Route, reader.RoutesDropped = config.Route{Present: true}, "cloud.conf has no [Route] section"
			if got := reader.SettleClusterCIDR(t.Context()); got != (pairs != nil) || reader.Config.Route.AllowClusterCIDR != got {
				t.Errorf("with the pairs %q, SettleClusterCIDR is %t, and the settings are %+v", pairs, got, reader.Config.Route)
			}
		}
	})
}

func TestOwnIPAM_ServiceIsChecked(t *testing.T) {
	for _, podCIDRs := range []bool{false, true} {
		virtual(t, fmt.Sprint("pod CIDRs: ", podCIDRs), func(t *testing.T) {
			w := newOwnIPAM(t, true, podCIDRs)
			w.service()
			for _, pairs := range [][]string{{podRange}, nil} {
				w.setPairs(pairs...)
				chain, err := w.reader().Service(t.Context(), "shop", "web")
				w.must(err)
				if len(chain.Unchecked) > 0 || strings.Contains(show(chain), "is not allowed on port") != (pairs == nil) {
					t.Errorf("with the pairs %q, got\n%s", pairs, show(chain))
				}
			}
		})
	}
}
