package advice

import (
	"net/netip"
	"strings"

	"underlay/internal/text"
)

// AllowAddresses returns the command that adds allowed address pairs to a port. It keeps the port's other pairs.
func AllowAddresses(portID string, prefixes ...netip.Prefix) text.Command {
	pairs := make([]string, len(prefixes))
	for i, prefix := range prefixes {
		pairs[i] = string(text.Commandf("ip-address=%s", prefix.String()))
	}
	return text.Commandf("openstack port set --allowed-address %s %s", text.Command(strings.Join(pairs, " --allowed-address ")), portID)
}

// AllowClusterCIDRFlag returns the controller manager's flag that allows these ranges on the ports of all nodes.
func AllowClusterCIDRFlag(cidrs []netip.Prefix) string {
	texts := make([]string, len(cidrs))
	for i, cidr := range cidrs {
		texts[i] = cidr.String()
	}
	return "--allow-cluster-cidr=" + strings.Join(texts, ",")
}

// DescribeOverlap says that a cluster CIDR cannot be an allowed address pair because of a subnet of the nodes.
func DescribeOverlap(clusterCIDR, subnet netip.Prefix) string {
	return "the cluster CIDR " + clusterCIDR.String() + " overlaps the subnet " + subnet.String()
}

// NarrowClusterCIDR is the fix for what DescribeOverlap reports.
const NarrowClusterCIDR = "set --allow-cluster-cidr to a range that has all pod addresses and no subnet of a node. " +
	"If there is no such range, keep the tunnel and remove the setting"
