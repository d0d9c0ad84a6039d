package verify

import (
	"fmt"
	"slices"
	"strings"

	"underlay/cli/explain"
	"underlay/cli/finding"
	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// diagnosis holds the inputs and the findings of one call of diagnose.
type diagnosis struct {
	*observation
	*facts
	findings finding.Set
	// faultyNodes are the nodes for which a cause of lost packets has been found. Further failures on these nodes are
	// taken to follow from that cause.
	faultyNodes map[*node]bool
	// usesPodCIDRs is the result of podsUsePodCIDRs.
	usesPodCIDRs bool
}

// diagnose returns the causes of all failures, each cause once. It is a pure function.
func diagnose(o *observation, f *facts) []Finding {
	d := &diagnosis{observation: o, facts: f, faultyNodes: map[*node]bool{}, usesPodCIDRs: o.podsUsePodCIDRs()}
	d.diagnoseProbes()
	d.diagnosePodToPod()
	d.diagnoseMasquerading()
	d.diagnoseMTU()
	d.diagnosePodToNode()
	d.diagnoseNodeToPod()
	d.diagnoseDNS()
	d.diagnoseKeystone()
	d.diagnoseEgress(egressAttempts{CheckEgress, o.egress, o.egressPaths, o.egressFromHere})
	d.diagnoseLoadBalancer()
	d.diagnoseVolume()
	d.diagnoseSnapshot()
	return lists.Map(d.findings.All(), toReportFinding)
}

// add records the finding f as a cause of a failed check. n is the affected node, or nil if the cause concerns no
// particular node.
func (d *diagnosis) add(check string, n *node, evidence string, f Finding) {
	found := finding.Finding{Check: check, State: string(Failed), Reason: string(f.Reason), Evidence: []string{evidence}, Cause: f.Cause, Fix: f.Fix}
	if n != nil {
		found.Affects = []string{n.Name}
	}
	d.findings.Add(check+": "+f.Cause, found)
}

// findingFromHop converts a fault that package explain has found into a Finding. A hop is one component that package
// explain checks, such as a port or a route. The advice to run underlay verify is dropped, because the user is already
// running it.
func findingFromHop(hop *explain.Hop) Finding {
	f := Finding{Reason: VisibleInAPI, Cause: hop.Cause}
	for _, line := range hop.Fix {
		if !strings.HasPrefix(line, "underlay verify") {
			f.Fix = append(f.Fix, text.Command(line)) // package explain has already quoted the command for the shell
		}
	}
	return f
}

// findingForTestServiceOrClaim is like findingFromHop, for a fault of the Service or the PVC that the run has created.
// It drops the kubectl commands for the run's namespace and their costs, because the run deletes its objects before
// anybody reads the fix. evidence is the text in failure, without the details that the finding's cause already contains.
func (d *diagnosis) findingForTestServiceOrClaim(hop *explain.Hop, failure string) (f Finding, evidence string) {
	f = findingFromHop(hop)
	kept := make([]text.Command, 0, len(f.Fix))
	for _, line := range f.Fix {
		if words := line.Words(); len(words) < 3 || !slices.Equal(words[:3], []string{"kubectl", "-n", d.scope.namespace}) {
			kept = append(kept, line)
		} else if last := len(kept) - 1; last >= 0 && advice.IsCost(kept[last]) {
			kept = kept[:last]
		}
	}
	f.Fix = kept
	if what, why, cut := strings.Cut(failure, ": "); cut && strings.Contains(f.Cause, why) {
		return f, what
	}
	return f, failure
}

// brokenHop returns the component that package explain has found to be broken. It returns nil if there is none, or if
// chain is nil.
func brokenHop(chain *explain.Chain) *explain.Hop {
	if chain == nil {
		return nil
	}
	return chain.BrokenHop()
}

func (d *diagnosis) diagnoseProbes() {
	for _, n := range d.nodes {
		evidence := n.Name + ": " + n.problem
		switch hop := brokenHop(d.chains[n.Name]); {
		case n.problem == "":
		case n.refusal != nil:
			d.add(CheckProbes, n, n.refusal.message, d.refusalCause(n.refusal, objectProbes))
		case n.imageTooOld:
			d.add(CheckProbes, n, evidence, imageTooOldFinding())
		case n.imageAtFault:
			d.add(CheckProbes, n, evidence, Finding{Reason: ImageUnusable,
				Cause: "The image cannot be pulled, or has no probe. The images of Underlay's controller manager and CSI driver have one, in the releases that have this command.",
				Fix:   []text.Command{"# name an image with --image IMAGE, or its pull secret with --image-pull-secret NAMESPACE/NAME"}})
		case !n.ready() && hop != nil:
			d.add(CheckProbes, n, evidence, findingFromHop(hop))
		default:
			d.add(CheckProbes, n, evidence, Finding{Reason: ProbeNotStarted,
				Cause: "A probe did not run on the node, so the node is not verified.",
				Fix:   []text.Command{text.Commandf("kubectl describe node %s", n.Name)}})
		}
	}
}

func (d *diagnosis) diagnoseMasquerading() {
	for _, p := range lists.Filter(d.podPaths, (*path).masqueraded) {
		pods := text.Command("the cluster CIDR")
		if cidr := rangeContaining(d.clusterCIDRs, p.source()); cidr.IsValid() {
			pods = text.Commandf("%s", cidr)
		}
		d.add(CheckSource, p.from, fmt.Sprintf("%s: sent from %s, seen as %s", p, p.Local, p.Seen), Finding{Reason: Masqueraded,
			Cause: "Packets between pods are masqueraded. NetworkPolicies and logs see a node in place of the sender.",
			Fix: []text.Command{
				text.Commandf("# exclude %s from masquerading on these nodes, in their", pods),
				"# firewall rules and in the network plugin (\"ipMasq\": false)",
			}})
	}
}

// diagnoseMTU reports the paths on which packets of the full MTU are lost. It attributes a path to its sender if the
// sender's large packets arrive at no other node, and otherwise to its receiver.
func (d *diagnosis) diagnoseMTU() {
	sendsFull := map[*node]bool{}
	for _, p := range d.podPaths {
		sendsFull[p.from] = sendsFull[p.from] || !p.sameNode() && p.UDP == "" && !p.belowMTU()
	}
	short := lists.Filter(d.podPaths, (*path).belowMTU)
	passes := 0
	if len(short) > 0 {
		passes = slices.MinFunc(short, func(a, b *path) int { return a.Largest - b.Largest }).Largest
	}
	for _, p := range short {
		n := p.from
		if sendsFull[n] {
			n = p.to
		}
		network := 0
		if port, _ := d.port(n, p.ipv6()); port != nil {
			network = d.mtus[port.NetworkID]
		}
		f := Finding{Reason: MTUTooLarge, Fix: []text.Command{
			text.Commandf("# set the network plugin's MTU to %s on every node (for ptp: \"mtu\": %s)", passes, passes),
			"# running pods keep their MTU. See docs/how-to/run-without-a-cni-plugin.md#change-the-mtu-or-cidrs",
			text.Commandf("# with underlay node-config, use --mtu %s", passes),
		}}
		switch {
		case network == 0:
			f.Cause = "The pods' MTU is larger than the MTU of the path between the nodes."
		case network < p.MTU:
			f.Cause = fmt.Sprintf("The pods' MTU is larger than that of the nodes' network, which is %d.", network)
		default:
			f.Cause = fmt.Sprintf("The pods' MTU is larger than what passes, although Neutron gives the network an MTU of %d. "+
				"The node's interface, the receiving pod, a tunnel of the network plugin or the cloud's physical network has a smaller one.", network)
		}
		f.Cause += " Small requests work, and large transfers can hang."
		d.add(CheckMTU, n, fmt.Sprintf("%s: %d of %d bytes pass", p, p.Largest, p.MTU), f)
	}
}

func (d *diagnosis) diagnosePodToNode() {
	for _, p := range lists.Filter(d.nodePaths, (*path).nodeUnreachable) {
		if d.faultyNodes[p.from] || d.faultyNodes[p.to] || d.reportFaultVisibleInAPI(CheckNodes, p, "tcp") {
			continue
		}
		f, blocked := d.blockedByGroups(p, "tcp")
		if !blocked || p.sameNode() {
			f = Finding{Reason: DroppedOnNode,
				Cause: "Pods get no answer from the kubelet's port. A firewall on the node, a security group or a cluster-wide network policy drops the packets, which may be intended.",
				Fix:   []text.Command{text.Commandf("ssh %s sudo nft list ruleset", p.to.Name)}}
		}
		d.add(CheckNodes, p.to, fmt.Sprintf("%s, port %d: %s", p, p.address.Port(), p.TCP), f)
	}
}

func (d *diagnosis) diagnoseLoadBalancer() {
	if d.balancer.failure == "" {
		return
	}
	f, evidence := Finding{Reason: BalancerUnusable}, d.balancer.failure
	switch hop := brokenHop(d.service); {
	case d.balancer.refusal != nil:
		f, evidence = d.refusalCause(d.balancer.refusal, d.balancer.refusedObject), d.balancer.refusal.message
	case d.balancer.provisioned && len(d.faultyNodes) > 0:
		f.Cause = "A node passes requests on to the pods of other nodes, which do not all get them. Repair pod to pod first."
	case hop != nil:
		f, evidence = d.findingForTestServiceOrClaim(hop, evidence)
	case d.balancer.provisioned && slices.ContainsFunc(d.hostPaths, (*path).anyProtocolFailed):
		f.Cause = "A node passes requests on to the pods of other nodes from its own address, and these pods do not all get them. Repair node to pod first."
	case d.balancer.provisioned:
		f.Cause = "The load balancer has an address, and no fault was found in the APIs. This machine may have no route to that address. " +
			"If it has: the nodes' security groups or firewalls drop what the load balancer sends to the NodePorts, or kube-proxy does not run."
		f.Fix = []text.Command{"# run this command on a machine that reaches the load balancers"}
	default:
		f.Cause = "The Service got no address: the controller manager does not run or manages no load balancers, or Octavia refuses or is slow."
		f.Fix = []text.Command{"underlay status", "underlay verify --load-balancer --timeout 15m"}
	}
	d.add(CheckBalancer, nil, evidence, f)
}

func (d *diagnosis) diagnoseVolume() {
	if d.volume.failure == "" {
		return
	}
	f, evidence := Finding{Reason: VolumeUnusable}, d.volume.failure
	switch hop := brokenHop(d.claim); {
	case d.volume.refusal != nil:
		f, evidence = d.refusalCause(d.volume.refusal, d.volume.refusedObject), d.volume.refusal.message
	case d.volume.provisioned:
		f.Cause = "The volume was mounted, and the file could not be written or did not come back the same. " +
			"If permission is denied, the class or the provisioner names no fstype, so the kubelet ignores fsGroup. Otherwise the storage is at fault."
	case hop != nil:
		f, evidence = d.findingForTestServiceOrClaim(hop, evidence)
	default:
		f.Cause = "The volume was not created, attached or mounted in time: the CSI driver does not run, or Cinder or Nova refuses or is slow."
		f.Fix = []text.Command{"underlay status", "underlay verify --volume --timeout 15m"}
	}
	d.add(CheckVolume, nil, evidence, f)
}
