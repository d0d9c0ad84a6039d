package verify

import (
	"fmt"
	"net"
	"slices"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/probe"
)

var showDNSPodsCommand = text.Commandf("kubectl -n kube-system get pods -l %s -o wide", dnsLabel)

// diagnoseDNS records why pods cannot resolve a Service. It records nothing if packets between pods are lost, because
// that already explains why the cluster's DNS pods do not answer.
func (d *diagnosis) diagnoseDNS() {
	if d.dnsCheck(d.facts).State == Skipped || len(d.faultyNodes) > 0 {
		return
	}
	failed := lists.Filter(d.lookups, lookupResult.serviceLookupFailed)
	for _, result := range failed {
		f := Finding{Reason: NameNotResolved}
		switch {
		case result.Service == probe.NoSuchName:
			f.Cause = "The name server of the pods does not know the cluster's Services. The kubelet's clusterDNS or clusterDomain does not match the cluster's DNS."
			f.Fix = []text.Command{"kubectl -n kube-system get service kube-dns", "# compare it with clusterDNS in the kubelet's configuration"}
		case len(failed) < len(d.lookups):
			f.Cause = "The pods of other nodes get answers from the cluster's DNS. So kube-proxy or a local DNS cache does not run on these nodes, or a firewall drops port 53."
			f.Fix = []text.Command{"kubectl -n kube-system get pods -o wide"}
		default:
			f.Cause = "The cluster's DNS does not answer. Its pods are not ready, or kube-proxy does not forward its address."
			f.Fix = []text.Command{showDNSPodsCommand, text.Commandf("kubectl -n kube-system logs -l %s", dnsLabel)}
		}
		d.add(CheckDNS, result.from, lookupEvidence(result.from, knownService, result.Service), f)
	}
}

func lookupEvidence(from *node, name string, failure probe.Failure) string {
	answers := map[probe.Failure]string{probe.NoSuchName: "no such name", probe.Refused: "refused", probe.Timeout: "no answer"}
	return fmt.Sprintf("%s: lookup of %s: %s", from.Name, name, answers[failure])
}

func (d *diagnosis) diagnoseKeystone() {
	keystone := d.options.Keystone
	if keystone == nil || keystone.Address == "" {
		return
	}
	host, _, _ := net.SplitHostPort(keystone.Address) // cannot fail, because KeystoneOf built the address
	connections := egressAttempts{check: CheckKeystone, address: keystone.Address, fromHere: d.keystoneFromHere}
	for _, result := range lists.Filter(d.lookups, lookupResult.triedKeystone) {
		if result.KeystoneName == "" {
			connections.paths = append(connections.paths, &path{from: result.from, Path: result.Keystone})
		} else {
			d.add(CheckKeystone, result.from, lookupEvidence(result.from, host, result.KeystoneName), d.externalLookupFailureCause(result))
		}
	}
	d.diagnoseEgress(connections)
}

// externalLookupFailureCause explains why Keystone's name is not resolved although the cluster's DNS resolves Services.
// The cluster's DNS forwards queries for names outside the cluster to the name servers of its node.
func (d *diagnosis) externalLookupFailureCause(result lookupResult) Finding {
	ipv6 := !firstInFamily(result.from.serverIPs, false).IsValid()
	_, subnetID := d.port(result.from, ipv6)
	switch {
	case result.KeystoneName != probe.Timeout:
		return Finding{Reason: NameNotResolved,
			Cause: "The cluster's DNS resolves Services, and the name servers behind it do not resolve this name. Pods do not see /etc/hosts of their node.",
			Fix: advice.NewRepair("let CoreDNS forward to a name server that knows the name, or add the name to its hosts",
				"kubectl -n kube-system edit configmap coredns", "all pods use this configuration, and a mistake in it stops their name lookups", manualEgress).
				Requires("# forward to a name server that knows the name, or add it under hosts:").Lines(probeTarget(causeInCluster))}
	case d.dnsByDHCPAgent[subnetID] && !d.onLink:
		return Finding{Reason: NameServerIgnoresPods, Fix: d.masqueradeFix(result.from, ipv6, causeInCluster),
			Cause: "Pods resolve no outside names. The nodes' name server is Neutron's DHCP agent, which answers only addresses of its own subnet. " +
				"So the nodes have to masquerade what pods send to port 53."}
	}
	return Finding{Reason: NameNotResolved, Fix: d.masqueradeFix(result.from, ipv6, causeMayBeOutside),
		Cause: "The cluster's DNS resolves Services, and gets no answer for outside names. The nodes' name servers are down, or pods cannot reach them."}
}

// usesDHCPAgent reports whether the servers on a subnet use a port of Neutron's DHCP agent as their name server. The
// agent advertises its own ports unless the subnet has name servers (_generate_opts_per_subnet in Neutron's
// agent/linux/dhcp.py).
func usesDHCPAgent(subnet *neutron.Subnet, ports []neutron.Port) bool {
	isNameServer := func(ip neutron.FixedIP) bool {
		return ip.SubnetID == subnet.ID && (len(subnet.NameServers) == 0 || slices.Contains(subnet.NameServers, ip.Address))
	}
	return slices.ContainsFunc(ports, func(port neutron.Port) bool {
		return port.DeviceOwner == "network:dhcp" && slices.ContainsFunc(port.FixedIPs, isNameServer)
	})
}
