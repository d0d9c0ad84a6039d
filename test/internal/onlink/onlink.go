// Package onlink gives labs the files of `underlay node-config --on-link`.
package onlink

import (
	"net/netip"

	"underlay/cli/commands/nodeconfig"
)

// Keys are what cloud.conf has in [Route].
const Keys = "address-pairs-only=true\non-link=true\n"

// Files are those in which such a node differs from one with routes on the router.
type Files struct {
	// Script adds the routes, and Masquerade has rules for nft.
	Script, Masquerade string
}

// Build returns the files for nodes in the subnets, with pod CIDRs of the default sizes.
func Build(pods, subnets []netip.Prefix) (Files, error) {
	node, err := nodeconfig.Build(nodeconfig.Settings{
		Pods: ranges(pods), Network: nodeconfig.Network{Subnets: ranges(subnets)}, OnLink: &nodeconfig.OnLink{},
	})
	contents := map[string]string{}
	for _, file := range node.Files {
		contents[file.Path] = file.Content
	}
	return Files{Script: contents[nodeconfig.OnLinkPath], Masquerade: contents["/etc/nftables.d/pods.nft"]}, err
}

func ranges(cidrs []netip.Prefix) []nodeconfig.Range {
	var all []nodeconfig.Range
	for _, cidr := range cidrs {
		all = append(all, nodeconfig.Range{CIDR: cidr})
	}
	return all
}
