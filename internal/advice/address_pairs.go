package advice

import (
	"net/netip"

	"underlay/internal/text"
)

// AllowAddresses returns the command that adds allowed address pairs to a port. It keeps the port's other pairs.
func AllowAddresses(portID string, prefixes ...netip.Prefix) text.Command {
	command := text.Command("openstack port set")
	for _, prefix := range prefixes {
		command += text.Commandf(" --allowed-address ip-address=%s", prefix.String())
	}
	return command + text.Commandf(" %s", portID)
}

// DescribeOverlap says that a cluster CIDR cannot be an allowed address pair because of a subnet of the nodes.
func DescribeOverlap(clusterCIDR, subnet netip.Prefix) string {
	return "the cluster CIDR " + clusterCIDR.String() + " overlaps the subnet " + subnet.String()
}

// NarrowClusterCIDR is the fix for what DescribeOverlap reports.
const NarrowClusterCIDR = "set --cluster-cidr to a range that has all pod addresses and no subnet of a node. " +
	"If there is no such range, keep the tunnel and remove allow-cluster-cidr"
