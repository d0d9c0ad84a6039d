package verify

import (
	"fmt"
	"net"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/verify/probe"
)

var showDNSPods = text.Commandf("kubectl -n kube-system get pods -l %s -o wide", dnsLabel)

// serviceNames is silent if packets between pods are lost, since the cluster's DNS runs in pods.
func (d *diagnosis) serviceNames() {
	if d.dnsCheck(d.facts).State == Skipped || len(d.blamed) > 0 {
		return
	}
	failed := lists.Filter(d.outward, outward.lacksService)
	for _, w := range failed {
		f := Finding{Reason: NameNotResolved}
		switch {
		case w.Service == probe.NoSuchName:
			f.Cause = "The name server of the pods does not know the cluster's Services. The kubelet's clusterDNS or clusterDomain does not match the cluster's DNS."
			f.Fix = []text.Command{"kubectl -n kube-system get service kube-dns", "# compare it with clusterDNS in the kubelet's configuration"}
		case len(failed) < len(d.outward):
			f.Cause = "The pods of other nodes get answers from the cluster's DNS. So kube-proxy or a local DNS cache does not run on these nodes, or a firewall drops port 53."
			f.Fix = []text.Command{"kubectl -n kube-system get pods -o wide"}
		default:
			f.Cause = "The cluster's DNS does not answer. Its pods are not ready, or kube-proxy does not forward its address."
			f.Fix = []text.Command{showDNSPods, text.Commandf("kubectl -n kube-system logs -l %s", dnsLabel)}
		}
		d.add(CheckDNS, w.from, lookupEvidence(w.from, knownService, w.Service), f)
	}
}

func lookupEvidence(from *node, name string, failure probe.Failure) string {
	answers := map[probe.Failure]string{probe.NoSuchName: "no such name", probe.Refused: "refused", probe.Timeout: "no answer"}
	return fmt.Sprintf("%s: lookup of %s: %s", from.Name, name, answers[failure])
}

func (d *diagnosis) wayToKeystone() {
	keystone := d.options.Keystone
	if keystone == nil || keystone.Address == "" {
		return
	}
	host, _, _ := net.SplitHostPort(keystone.Address) // KeystoneOf has joined them
	connections := way{check: CheckKeystone, address: keystone.Address, fromHere: d.keystoneFromHere}
	for _, w := range lists.Filter(d.outward, outward.triedKeystone) {
		if w.KeystoneName == "" {
			connections.paths = append(connections.paths, &path{from: w.from, Path: w.Keystone})
		} else {
			d.add(CheckKeystone, w.from, lookupEvidence(w.from, host, w.KeystoneName), d.outsideNameCause(w))
		}
	}
	d.lostOn(connections)
}

// outsideNameCause is for a cluster DNS that resolves Services. It forwards other names to the name servers of its node.
func (d *diagnosis) outsideNameCause(w outward) Finding {
	ipv6 := !firstInFamily(w.from.serverIPs, false).IsValid()
	_, subnetID := d.port(w.from, ipv6)
	switch {
	case w.KeystoneName != probe.Timeout:
		return Finding{Reason: NameNotResolved,
			Cause: "The cluster's DNS resolves Services, and the name servers behind it do not resolve this name. Pods do not see /etc/hosts of their node.",
			Fix:   []text.Command{"# forward to a name server that knows the name, or add it under hosts:", "kubectl -n kube-system edit configmap coredns"}}
	case d.askDHCPAgent[subnetID] && !d.onLink:
		return Finding{Reason: NameServerIgnoresPods, Fix: d.masquerade(w.from, ipv6),
			Cause: "Pods resolve no outside names. The nodes' name server is Neutron's DHCP agent, which answers only addresses of its own subnet. " +
				"So the nodes have to masquerade what pods send to port 53."}
	}
	return Finding{Reason: NameNotResolved, Fix: append([]text.Command{"# only if a node resolves the name:"}, d.masquerade(w.from, ipv6)...),
		Cause: "The cluster's DNS resolves Services, and gets no answer for outside names. The nodes' name servers are down, or pods cannot reach them."}
}

// usesDHCPAgent reports whether the servers of a subnet ask one of the agent's ports for names. The agent names its own
// ports unless the subnet has name servers (_generate_opts_per_subnet in Neutron's agent/linux/dhcp.py).
func usesDHCPAgent(subnet *tree.Subnet, ports []neutron.Port) bool {
	isNameServer := func(ip neutron.FixedIP) bool {
		return ip.SubnetID == subnet.ID && (len(subnet.NameServers) == 0 || slices.Contains(subnet.NameServers, ip.Address))
	}
	return slices.ContainsFunc(ports, func(port neutron.Port) bool {
		return port.DeviceOwner == "network:dhcp" && slices.ContainsFunc(port.FixedIPs, isNameServer)
	})
}
