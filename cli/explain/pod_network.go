package explain

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/cni"
	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// HopPodNetwork is the hop of the cluster that reports lost pod traffic, if no node's path does.
const HopPodNetwork = "pod network"

// PodNetworkState is the verdict on the traffic between the pods of different nodes.
type PodNetworkState string

// The states of the pod network.
const (
	// TunnelCanBeTurnedOff means that the network plugin uses a tunnel, and the cloud would deliver its packets without it.
	TunnelCanBeTurnedOff PodNetworkState = "TunnelCanBeTurnedOff"
	// TunnelNeeded means that the network plugin uses a tunnel, and packets would be lost without it.
	TunnelNeeded PodNetworkState = "TunnelNeeded"
	// NoTunnel means that the packets use no tunnel within a subnet, and the cloud delivers them.
	NoTunnel PodNetworkState = "NoTunnel"
	// TrafficLost means that the cloud drops some of the packets.
	TrafficLost PodNetworkState = "TrafficLost"
	// PodNetworkNotChecked means that the settings of the plugin or the cloud's resources could not be read or evaluated.
	PodNetworkNotChecked PodNetworkState = "NotChecked"
)

// PodNetwork is the result of checking the network plugin's settings against the ports, security groups and routes.
type PodNetwork struct {
	State PodNetworkState `json:"state"`
	// Plugin is empty if the cluster has no network plugin, or if it is not known.
	Plugin string `json:"plugin,omitempty"`
	// Summary states the verdict for people.
	Summary string `json:"summary"`
	// Steps are what is missing or, with TunnelCanBeTurnedOff, how to turn the tunnel off.
	Steps []PodNetworkStep `json:"steps"`
	// KeepsTunnel is true if nothing shows that the user wants to turn the tunnel off.
	KeepsTunnel bool `json:"-"`
}

// PodNetworkStep is one thing to do.
type PodNetworkStep struct {
	Evidence string `json:"evidence"`
	Cause    string `json:"cause"`
	// Fix has shell commands, and comments that begin with "#".
	Fix []text.Command `json:"fix"`

	// losing is true if packets are lost until the step is done.
	losing bool
}

// NotCheckedPodNetwork returns the verdict for a pod network that could not be checked.
func NotCheckedPodNetwork(reason string) PodNetwork {
	return PodNetwork{State: PodNetworkNotChecked, Summary: text.Message("Not checked: " + reason + "."), Steps: []PodNetworkStep{}}
}

// plugin returns the settings of the network plugin. An error does not count as a failed read of the snapshot, because
// only the verdict on the pod network depends on it.
func (s *checker) plugin(ctx context.Context) result[*cni.Plugin] {
	found := snapshot.Once(ctx, s.snapshot, "network plugin", func(ctx context.Context) (result[*cni.Plugin], error) {
		nodes := s.snapshot.Nodes(ctx)
		ctx, cancel := context.WithTimeout(ctx, pluginTimeout)
		defer cancel()
		plugin, err := cni.Reader{Kubernetes: s.Kubernetes, Dynamic: s.Dynamic}.Read(ctx, nodes.Value)
		return result[*cni.Plugin]{Value: plugin, Err: cmp.Or(nodes.Err, err)}, nil
	})
	return result[*cni.Plugin]{Value: found.Value.Value, Err: cmp.Or(found.Err, found.Value.Err)}
}

// DescribeTunnel returns a sentence that says whether the packets between the pods of different nodes use a tunnel. It
// reads only the Kubernetes API.
func (r *Reader) DescribeTunnel(ctx context.Context) string {
	found := r.checkerForAll(metav1.NamespaceAll).plugin(ctx)
	if found.Err != nil {
		return "It is not known whether pod traffic uses a tunnel: " + cloud.Text(found.Err) + "."
	}
	plugin := found.Value
	switch {
	case plugin.NotApplied != "":
		return "It is not known whether pod traffic uses a tunnel: " + plugin.NotApplied + "."
	case plugin.TunnelPool() != nil:
		return fmt.Sprintf("Pod traffic used the %s tunnel of %s. To see whether it would pass without the tunnel, run `underlay status`.", plugin.TunnelPool().Encapsulation, plugin.Name)
	case plugin.Name == "":
		return "No network plugin with a tunnel was found."
	case crossSubnetPool(plugin) != nil:
		return fmt.Sprintf("Pod traffic used no tunnel within a subnet. %s uses %s only between subnets.", plugin.Name, crossSubnetPool(plugin).Encapsulation)
	}
	return "Pod traffic used no tunnel."
}

func crossSubnetPool(plugin *cni.Plugin) *cni.Pool {
	return lists.First(plugin.Pools, func(pool cni.Pool) bool { return pool.Mode == cni.CrossSubnet })
}

// podNetwork reads the data for the verdict on the pod network, and returns the verdict.
func (s *checker) podNetwork(ctx context.Context) PodNetwork {
	return s.podNetworkResult.get(func() PodNetwork {
		plugin, n := s.plugin(ctx), s.network(ctx)
		if err := cmp.Or(plugin.Err, n.ports.Err, n.subnets.Err, n.groups.Err); err != nil {
			return NotCheckedPodNetwork(cloud.Text(err))
		}
		f := &podNetworkFacts{
			network: n, reader: s.Reader, plugin: plugin.Value, now: s.now,
			controller: append([]Hop{s.controllerHop(ctx)}, s.configHops(ctx)...), pods: map[string][]podAddress{},
		}
		for _, node := range lists.Pointers(n.nodes) {
			f.nodes = append(f.nodes, s.node(ctx, node, true))
			f.pods[node.Name] = s.podAddresses(ctx, node)
		}
		verdict := f.verdict()
		if verdict.State == TunnelCanBeTurnedOff && f.plugin.Name != cni.Cilium { // its policies never match a node by an ipBlock
			verdict.Steps = append(f.policySteps(s.snapshot.Policies(ctx, metav1.NamespaceAll)), verdict.Steps...)
		}
		return verdict
	})
}

// verdict reports whether pod traffic works, and whether the tunnel can be turned off.
func (f *podNetworkFacts) verdict() PodNetwork {
	route, tunnel := f.reader.Config.Route, f.plugin.TunnelPool()
	if f.plugin.Name == "" && !f.reader.routesPodsWithoutPlugin() {
		return NotCheckedPodNetwork("no network plugin was found, and the controller manager writes no pod routes")
	}
	if tunnel != nil && tunnel.Encapsulation.Encrypts() {
		summary := fmt.Sprintf("%s encrypts pod traffic with %s, which needs its tunnel.", f.plugin.Name, tunnel.Encapsulation)
		return PodNetwork{State: TunnelNeeded, Plugin: f.plugin.Name, Summary: summary, Steps: []PodNetworkStep{}, KeepsTunnel: true}
	}
	f.check()
	v := PodNetwork{Plugin: f.plugin.Name, Steps: stepsOf(f.gaps), KeepsTunnel: tunnel != nil && !route.Present && !route.AllowClusterCIDR}
	switch doubt := cmp.Or(f.doubts...); {
	case slices.ContainsFunc(f.gaps, func(g gap) bool { return g.losing }):
		v.KeepsTunnel = false
		v.State, v.Summary = TrafficLost, "Traffic between pods is being lost. "+f.describePlugin()
	case tunnel != nil && len(f.gaps) > 0 && (f.plugin.NotApplied == "" || v.KeepsTunnel):
		v.State, v.Summary = TunnelNeeded, f.describePlugin()+" It cannot be turned off yet."
		if v.KeepsTunnel {
			v.Summary = f.describePlugin() + " It cannot be turned off while " + f.gaps[0].Evidence + "."
		}
	case doubt != "":
		v.State, v.Summary = PodNetworkNotChecked, "Not checked: "+doubt+"."
		v.Steps = append(v.Steps, stepsOf(f.settlingSteps)...)
	case tunnel != nil:
		v.State, v.Summary = TunnelCanBeTurnedOff, f.describePlugin()+" It can be turned off."
		v.Steps = []PodNetworkStep{{
			Evidence: "turn the tunnel off", Cause: "The ports and security groups of all nodes allow the addresses of the pods.",
			Fix: append(f.plugin.TurnOff(f.modeWithoutTunnel(), f.podRanges()), verifyCommand),
		}}
	default:
		v.State, v.Summary = NoTunnel, "Traffic flows without a tunnel."
		if pool := crossSubnetPool(f.plugin); pool != nil && f.severalSubnets {
			v.Summary += fmt.Sprintf(" %s still uses %s between subnets.", f.plugin.Name, pool.Encapsulation)
		}
		if unused := lists.First(f.plugin.Pools, func(p cni.Pool) bool { return p.Unused }); unused != nil && len(f.gaps) > 0 {
			v.Summary += fmt.Sprintf(" Complete these steps before pods get addresses from the pool %s.", unused.CIDR)
		}
	}
	v.Summary = text.Message(v.Summary)
	return v
}

// routesPodsWithoutPlugin reports whether the controller manager's settings connect the nodes without the help of a
// network plugin.
func (r *Reader) routesPodsWithoutPlugin() bool {
	route := r.Config.Route
	return route.Present && (!route.AddressPairsOnly || route.OnLink)
}

func (f *podNetworkFacts) describePlugin() string {
	switch tunnel := f.plugin.TunnelPool(); {
	case tunnel != nil:
		return fmt.Sprintf("%s uses a tunnel (%s).", f.plugin.Name, tunnel.Encapsulation)
	case f.plugin.Name == "":
		return "The cluster uses no tunnel."
	}
	return "The tunnel of " + f.plugin.Name + " is off."
}

// stepsOf merges the gaps that have the same cause, and keeps their order.
func stepsOf(gaps []gap) []PodNetworkStep {
	var causes []string
	byCause, losing := map[string][]Hop{}, map[string]bool{}
	for _, g := range lists.Pointers(gaps) {
		if byCause[g.Cause] == nil {
			causes = append(causes, g.Cause)
		}
		losing[g.Cause] = losing[g.Cause] || g.losing
		byCause[g.Cause] = append(byCause[g.Cause], Hop{State: Broken, Evidence: g.Evidence, Cause: g.Cause, Fix: g.Fix})
	}
	steps := []PodNetworkStep{}
	for _, cause := range causes {
		h := mergeWorst(byCause[cause]...)
		steps = append(steps, PodNetworkStep{Evidence: text.Message(h.Evidence), Cause: text.Message(cause), Fix: append([]text.Command{}, commands(h.Fix)...), losing: losing[cause]})
	}
	return steps
}

// addPodNetworkHop adds lost pod traffic to the chain of the cluster, which is the first of the paths. It does nothing if
// the path of a node loses packets, because that path has the cause then.
func (s *checker) addPodNetworkHop(ctx context.Context, paths []objectResult) {
	verdict := s.podNetwork(ctx)
	if verdict.State != TrafficLost || slices.ContainsFunc(paths, func(p objectResult) bool { return p.node != nil && len(p.chain.outages()) > 0 }) {
		return
	}
	cluster := paths[0].chain
	hops := slices.Clone(cluster.Hops)
	for _, step := range verdict.Steps {
		hops = append(hops, broken(HopPodNetwork, step.Evidence, step.Cause, step.Fix...).asIndependentFault().losslessIf(!step.losing))
	}
	paths[0].chain = newChain(cluster.Kind, cluster.Name, hops...)
	paths[0].chain.Warnings = cluster.Warnings
}
