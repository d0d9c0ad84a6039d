package config

var networkingSection = func() Section {
	s := Section{
		Name:    "Networking",
		Meaning: "Selects and orders the [node IP addresses](../how-to/manage-nodes.md#node-ip-addresses).",
		Synonyms: map[string]string{
			"public-network-names": "public-network-name", "internal-network-names": "internal-network-name",
			"private-network-name": "internal-network-name", "external-network-name": "public-network-name",
		},
		Keys: []Key{
			{Name: "ipv6-support-disabled", Kind: Bool, Default: "false", UsedBy: Controller,
				Meaning: "Omit IPv6 addresses.",
				field:   at(func(n *Networking) any { return &n.IPv6SupportDisabled })},
			{Name: "public-network-name", Kind: Names, UsedBy: Controller,
				Meaning: "Name of a Neutron network whose addresses are the node's ExternalIP, even if it is named as internal too.",
				field:   at(func(n *Networking) any { return &n.PublicNetworkNames })},
			{Name: "internal-network-name", Kind: Names, UsedBy: Controller,
				Meaning: "Name of a Neutron network whose addresses are the node's InternalIP; fixed addresses on other networks are then omitted, unless their network is public.",
				field:   at(func(n *Networking) any { return &n.InternalNetworkNames })},
			{Name: "address-sort-order", Kind: CIDRs, UsedBy: Controller,
				Meaning: "Order of a node's addresses: those in the first prefix come first, in ascending order, and so on; the others follow.",
				field:   at(func(n *Networking) any { return &n.AddressSortOrder })},
		},
	}
	s.holder, s.names = only(func(c *Config) *Networking { return &c.Networking })
	return s
}()

var routeSection = func() Section {
	s := Section{
		Name: "Route",
		Meaning: "Pod routes on a Neutron router. To enable them, set `--cluster-cidr` and either add this section, which can be empty, or pass `--configure-cloud-routes=true`. " +
			"The chart value `cluster.cidr` sets both flags.",
		Synonyms: map[string]string{"router": "router-id", "routerid": "router-id"},
		Keys: []Key{
			{Name: "router-id", Kind: UUID, UsedBy: Controller,
				Meaning: "The router that gets the routes. If unset, the router on the nodes' subnet is used.",
				field:   at(func(r *Route) any { return &r.RouterID })},
			{Name: "address-pairs-only", Kind: Bool, Default: "false", UsedBy: Controller,
				Meaning: "Manage allowed address pairs but no routes, for [native routing](../how-to/use-native-routing.md).",
				field:   at(func(r *Route) any { return &r.AddressPairsOnly })},
			{Name: "allow-cluster-cidr", Kind: Bool, Default: "false", UsedBy: Controller,
				Meaning: "Allow all of `--cluster-cidr` on each node's port, for [a network plugin with its own IPAM](../how-to/keep-your-cni-plugin.md#keep-the-plugins-own-ipam). Requires `address-pairs-only`. The flag `--allow-cluster-cidr` replaces all three settings.",
				field:   at(func(r *Route) any { return &r.AllowClusterCIDR })},
			{Name: "on-link", Kind: Bool, Default: "false", UsedBy: Controller,
				Meaning: "Tell the CLI that the nodes use [on-link routes](../how-to/run-without-a-cni-plugin.md#on-link-routes). Requires `address-pairs-only`.",
				field:   at(func(r *Route) any { return &r.OnLink })},
		},
	}
	s.holder, s.names = only(func(c *Config) *Route { return &c.Route })
	return s
}()

var metadataSection = func() Section {
	s := Section{
		Name:    "Metadata",
		Meaning: "Where a node reads its metadata, and how long a request may take.",
		Keys: []Key{
			{Name: "search-order", Kind: Words, Default: "configDrive,metadataService", UsedBy: both,
				Values:  []string{"configDrive", "metadataService"},
				Meaning: "The metadata sources to try, in order.",
				field:   at(func(m *Metadata) any { return &m.SearchOrder })},
			{Name: "request-timeout", Kind: Duration, Default: "90s", UsedBy: both,
				Meaning: "Timeout of one HTTP request to any OpenStack service. Nova waits 60 seconds for an unresponsive cell before it responds without that cell.",
				field:   at(func(m *Metadata) any { return &m.RequestTimeout })},
		},
	}
	s.holder, s.names = only(func(c *Config) *Metadata { return &c.Metadata })
	return s
}()

const cinderRetired = "the Cinder API is discovered automatically, and only v3 exists"

var blockStorageSection = func() Section {
	s := Section{
		Name:    "BlockStorage",
		Meaning: "Cinder volumes, for the CSI driver.",
		Keys: []Key{
			{Name: "node-volume-attach-limit", Kind: Int, Default: "256", UsedBy: CSI,
				Meaning: "Maximum number of volumes per node. Values from 1 to 255 override the detected limit, even if they are higher. 256 enables detection.",
				field:   at(func(b *BlockStorage) any { return &b.NodeVolumeAttachLimit })},
			{Name: "rescan-on-resize", Kind: Bool, Default: "false", UsedBy: CSI,
				Meaning: "Rescan the device for its new size before growing the file system.",
				field:   at(func(b *BlockStorage) any { return &b.RescanOnResize })},
			{Name: "ignore-volume-az", Kind: Bool, Default: "false", UsedBy: CSI,
				Meaning: "Do not restrict a volume to the nodes in its availability zone. Not needed for zones of Cinder that Nova lacks.",
				field:   at(func(b *BlockStorage) any { return &b.IgnoreVolumeAZ })},
			{Name: "ignore-volume-microversion", Kind: Bool, Default: "false", UsedBy: CSI,
				Meaning: "Use Cinder microversions only for backups. For very old clouds. Attached volumes then cannot be expanded.",
				field:   at(func(b *BlockStorage) any { return &b.IgnoreVolumeMicroversion })},
			{Name: "bs-version", UsedBy: CSI, Retired: cinderRetired},
			{Name: "trust-device-path", UsedBy: CSI, Retired: "a volume's device is always found by its serial number, never by the path that Nova reports"},
		},
	}
	s.holder, s.names = only(func(c *Config) *BlockStorage { return &c.BlockStorage })
	return s
}()
