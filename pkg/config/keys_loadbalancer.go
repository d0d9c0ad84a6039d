package config

import (
	"maps"
	"slices"
)

// The key names that more than one rule refers to.
const (
	methodKey   = "lb-method"
	providerKey = "lb-provider"
)

var loadBalancerSection = func() Section {
	s := Section{
		Name:    "LoadBalancer",
		Meaning: "Octavia load balancers for Services of type LoadBalancer. Most keys have an annotation that overrides them for one Service.",
		Synonyms: map[string]string{
			"provider": providerKey, "method": methodKey, "lb-algorithm": methodKey,
			"floating-ip-network-id": "floating-network-id", "external-network-id": "floating-network-id",
			"internal": "internal-lb", "create-health-monitor": "create-monitor",
		},
		Keys: slices.Concat(balancerKeys, vipKeys, monitorKeys, serviceKeys, retiredBalancerKeys),
	}
	s.holder, s.names = only(func(c *Config) *LoadBalancer { return &c.LoadBalancer })
	return s
}()

var balancerKeys = []Key{
	{Name: "enabled", Kind: Bool, Default: "true", UsedBy: Controller,
		Meaning: "Manage Services of type LoadBalancer.",
		field:   at(func(l *LoadBalancer) any { return &l.Enabled })},
	{Name: "lb-version", Kind: Enum, Values: []string{"v2"}, Open: true, UsedBy: Controller,
		Meaning: "Version of the load balancer API. Only `v2` is supported.",
		field:   at(func(l *LoadBalancer) any { return &l.LBVersion })},
	{Name: providerKey, Kind: Enum, Default: "amphora", UsedBy: Controller,
		Values: []string{"amphora", "amphorav2", "octavia", "ovn", "f5"}, Open: true,
		Meaning: "Octavia provider driver. Any provider that the cloud lists is accepted. Only `amphora` and `ovn` are tested.",
		field:   at(func(l *LoadBalancer) any { return &l.LBProvider })},
	{Name: methodKey, Kind: Enum, Default: "ROUND_ROBIN", UsedBy: Controller,
		Values:  []string{"ROUND_ROBIN", "LEAST_CONNECTIONS", "SOURCE_IP", "SOURCE_IP_PORT"},
		Meaning: "The default [load balancing algorithm](annotations.md#loadbalanceropenstackorglb-method).",
		field:   at(func(l *LoadBalancer) any { return &l.LBMethod })},
	{Name: "flavor-id", Kind: UUID, UsedBy: Controller, Needs: "Octavia 2.6",
		Meaning: "Octavia flavor of new load balancers.",
		field:   at(func(l *LoadBalancer) any { return &l.FlavorID })},
	{Name: "availability-zone", Kind: Text, UsedBy: Controller, Needs: "Octavia 2.14",
		Meaning: "Octavia availability zone of new load balancers.",
		field:   at(func(l *LoadBalancer) any { return &l.AvailabilityZone })},
	{Name: "tags", Kind: Text, UsedBy: Controller, Needs: "Octavia 2.5",
		Meaning: "Tags of new load balancers, separated by commas, in addition to the ownership tags.",
		field:   at(func(l *LoadBalancer) any { return &l.Tags })},
	{Name: "provider-requires-serial-api-calls", Kind: Bool, Default: "false", UsedBy: Controller,
		Meaning: "Create listeners, pools and members one by one instead of with the load balancer, for providers that need it.",
		field:   at(func(l *LoadBalancer) any { return &l.ProviderRequiresSerialAPICalls })},
	{Name: "cascade-delete", Kind: Bool, Default: "true", UsedBy: Controller,
		Meaning: "Delete a load balancer and all its child objects in one call.",
		field:   at(func(l *LoadBalancer) any { return &l.CascadeDelete })},
	{Name: "disable-auto-replace", Kind: Bool, Default: "false", UsedBy: Controller,
		Meaning: "Do not fail over or replace a broken load balancer automatically; only report it. The annotation `replace` still works, and a load balancer that is missing or never started is still created again.",
		field:   at(func(l *LoadBalancer) any { return &l.DisableAutoReplace })},
}

var vipKeys = []Key{
	{Name: "subnet-id", Kind: UUID, UsedBy: Controller,
		Meaning: "Subnet of the VIP, and of the members unless `member-subnet-id` is set. If unset, the subnet of a node's port.",
		field:   at(func(l *LoadBalancer) any { return &l.SubnetID })},
	{Name: "member-subnet-id", Kind: UUID, UsedBy: Controller,
		Meaning: "Subnet of the members.",
		field:   at(func(l *LoadBalancer) any { return &l.MemberSubnetID })},
	{Name: "network-id", Kind: UUID, UsedBy: Controller,
		Meaning: "Network of the VIP, if any of its subnets is acceptable.",
		field:   at(func(l *LoadBalancer) any { return &l.NetworkID })},
	{Name: "floating-network-id", Kind: UUID, UsedBy: Controller,
		Meaning: "External network that floating IPs come from. If unset, the external network of the router on the load balancer's subnet.",
		field:   at(func(l *LoadBalancer) any { return &l.FloatingNetworkID })},
	{Name: "floating-subnet-id", Kind: UUID, UsedBy: Controller,
		Meaning: "Subnet that floating IPs come from. Takes precedence over the two keys below.",
		field:   at(func(l *LoadBalancer) any { return &l.FloatingSubnetID })},
	{Name: "floating-subnet", Kind: Pattern, UsedBy: Controller,
		Meaning: "Names of the subnets that floating IPs come from: a glob, or a regular expression after `~`; `!` in front negates.",
		field:   at(func(l *LoadBalancer) any { return &l.FloatingSubnet })},
	{Name: "floating-subnet-tags", Kind: Text, UsedBy: Controller,
		Meaning: "Tags of the subnets that floating IPs come from, separated by commas: any of them, all of them after `&`; `!` in front negates.",
		field:   at(func(l *LoadBalancer) any { return &l.FloatingSubnetTags })},
	{Name: "internal-lb", Kind: Bool, Default: "false", UsedBy: Controller,
		Meaning: "Do not assign floating IPs to load balancers.",
		field:   at(func(l *LoadBalancer) any { return &l.InternalLB })},
	{Name: "keep-floatingip", Kind: Bool, Default: "false", UsedBy: Controller,
		Meaning: "[Keep the floating IP](load-balancers.md#when-a-floating-ip-is-released) of each Service whose annotation `keep-floatingip` is not `false`. Kept addresses count against the quota until you delete them.",
		field:   at(func(l *LoadBalancer) any { return &l.KeepFloatingIP })},
}

var monitorKeys = []Key{
	{Name: "create-monitor", Kind: Bool, Default: "false", UsedBy: Controller,
		Meaning: "Let Octavia check the health of the members.",
		field:   at(func(l *LoadBalancer) any { return &l.CreateMonitor })},
	{Name: "monitor-delay", Kind: Duration, Default: "5s", WholeSeconds: true, UsedBy: Controller,
		Meaning: "Time between two checks of a member.",
		field:   at(func(l *LoadBalancer) any { return &l.MonitorDelay })},
	{Name: "monitor-timeout", Kind: Duration, Default: "3s", WholeSeconds: true, UsedBy: Controller,
		Meaning: "Time after which a check has failed. Not longer than `monitor-delay`.",
		field:   at(func(l *LoadBalancer) any { return &l.MonitorTimeout })},
	{Name: "monitor-max-retries", Kind: Int, Default: "1", Min: 1, Max: 10, ZeroUnset: true, UsedBy: Controller,
		Meaning: "Consecutive successful checks before a member is marked healthy.",
		field:   at(func(l *LoadBalancer) any { return &l.MonitorMaxRetries })},
	{Name: "monitor-max-retries-down", Kind: Int, Default: "3", Min: 1, Max: 10, ZeroUnset: true, UsedBy: Controller,
		Meaning: "Consecutive failed checks before a member is taken out of rotation.",
		field:   at(func(l *LoadBalancer) any { return &l.MonitorMaxRetriesDown })},
}

var serviceKeys = []Key{
	{Name: "manage-security-groups", Kind: Bool, Default: "false", UsedBy: Controller,
		Meaning: "Open the NodePorts on the nodes' ports with a security group for each Service.",
		field:   at(func(l *LoadBalancer) any { return &l.ManageSecurityGroups })},
	{Name: "allow-unenforced-ranges", Kind: Bool, Default: "false", UsedBy: Controller,
		Meaning: "Open a new port with a warning even if the cloud cannot enforce its source ranges or internal annotation.",
		field:   at(func(l *LoadBalancer) any { return &l.AllowUnenforcedRanges })},
	{Name: "node-selector", Kind: Labels, UsedBy: Controller,
		Meaning: "A node must have all of these labels to become a member.",
		field:   at(func(l *LoadBalancer) any { return &l.NodeSelector })},
	{Name: "max-member-nodes", Kind: Int, Default: "25", UsedBy: Controller,
		Meaning: "With `externalTrafficPolicy: Cluster`, the number of usable nodes at which a pool is full. A full pool takes only a sample of further nodes. 0 makes all usable nodes members.",
		field:   at(func(l *LoadBalancer) any { return &l.MaxMemberNodes })},
	{Name: "max-shared-lb", Kind: Int, Default: "2", Min: 1, UsedBy: Controller, Needs: "Octavia 2.5",
		Meaning: "How many Services may share one load balancer.",
		field:   at(func(l *LoadBalancer) any { return &l.MaxSharedLB })},
	{Name: "enable-ingress-hostname", Kind: Bool, Default: "false", UsedBy: Controller,
		Meaning: "With PROXY protocol, show a host name instead of the address in the Service's status, so that pods go through the load balancer too.",
		field:   at(func(l *LoadBalancer) any { return &l.EnableIngressHostname })},
	{Name: "ingress-hostname-suffix", Kind: Domain, Default: "nip.io", UsedBy: Controller,
		Meaning: "The suffix after the address in that host name.",
		field:   at(func(l *LoadBalancer) any { return &l.IngressHostnameSuffix })},
	{Name: "default-tls-container-ref", Kind: Text, UsedBy: Controller,
		Meaning: "The certificate that terminates TLS: the reference of a Barbican container or secret.",
		field:   at(func(l *LoadBalancer) any { return &l.DefaultTLSContainerRef })},
	{Name: "use-app-protocol", Kind: Bool, Default: "false", UsedBy: Controller,
		Meaning: "Let `appProtocol` of a Service's port choose the protocol of its listener, where no annotation does.",
		field:   at(func(l *LoadBalancer) any { return &l.UseAppProtocol })},
	{Name: "container-store", Kind: Enum, Default: "barbican", Values: []string{"barbican", "external"}, UsedBy: Controller,
		Meaning: "Where TLS containers are stored. With `external`, the reference is passed to Octavia without validation.",
		field:   at(func(l *LoadBalancer) any { return &l.ContainerStore })},
	{Name: "restrict", Kind: Words, Values: restrictValues, Adds: true, UsedBy: Controller,
		Meaning: "[Restrictions for multi-tenant clusters](../how-to/isolate-tenants.md). May be repeated.",
		field:   at(func(l *LoadBalancer) any { return &l.Restrict })},
}

var retiredBalancerKeys = []Key{
	{Name: "use-octavia", UsedBy: Controller, Retired: "Octavia is always used; Neutron's own load balancers are gone from OpenStack"},
	{Name: "node-security-group", UsedBy: Controller, Retired: "the groups are found automatically with manage-security-groups=true"},
}

var loadBalancerClassSection = Section{
	Name:   "LoadBalancerClass",
	Naming: MustName,
	Meaning: "`[LoadBalancerClass \"name\"]` defines networks and a type of load balancer that a Service selects with the annotation " +
		"`loadbalancer.openstack.org/class: name`. Unset values are inherited from `[LoadBalancer]`.",
	holder: func(c *Config, name string) any {
		if c.LoadBalancerClasses == nil {
			c.LoadBalancerClasses = map[string]*LoadBalancerClass{}
		}
		if c.LoadBalancerClasses[name] == nil {
			c.LoadBalancerClasses[name] = &LoadBalancerClass{}
		}
		return c.LoadBalancerClasses[name]
	},
	names: func(c *Config) []string { return slices.Sorted(maps.Keys(c.LoadBalancerClasses)) },
	Keys: []Key{
		{Name: "subnet-id", Kind: UUID, UsedBy: Controller, Meaning: "As in `[LoadBalancer]`.",
			field: at(func(l *LoadBalancerClass) any { return &l.SubnetID })},
		{Name: "member-subnet-id", Kind: UUID, UsedBy: Controller, Meaning: "As in `[LoadBalancer]`.",
			field: at(func(l *LoadBalancerClass) any { return &l.MemberSubnetID })},
		{Name: "network-id", Kind: UUID, UsedBy: Controller, Meaning: "As in `[LoadBalancer]`.",
			field: at(func(l *LoadBalancerClass) any { return &l.NetworkID })},
		{Name: "floating-network-id", Kind: UUID, UsedBy: Controller, Meaning: "As in `[LoadBalancer]`.",
			field: at(func(l *LoadBalancerClass) any { return &l.FloatingNetworkID })},
		{Name: "floating-subnet-id", Kind: UUID, UsedBy: Controller, Meaning: "As in `[LoadBalancer]`.",
			field: at(func(l *LoadBalancerClass) any { return &l.FloatingSubnetID })},
		{Name: "floating-subnet", Kind: Pattern, UsedBy: Controller, Meaning: "As in `[LoadBalancer]`.",
			field: at(func(l *LoadBalancerClass) any { return &l.FloatingSubnet })},
		{Name: "floating-subnet-tags", Kind: Text, UsedBy: Controller, Meaning: "As in `[LoadBalancer]`.",
			field: at(func(l *LoadBalancerClass) any { return &l.FloatingSubnetTags })},
		{Name: providerKey, Kind: Enum, UsedBy: Controller, Meaning: "As in `[LoadBalancer]`.",
			Values: []string{"amphora", "amphorav2", "octavia", "ovn", "f5"}, Open: true,
			field: at(func(l *LoadBalancerClass) any { return &l.LBProvider })},
		{Name: methodKey, Kind: Enum, UsedBy: Controller, Meaning: "As in `[LoadBalancer]`.",
			Values: []string{"ROUND_ROBIN", "LEAST_CONNECTIONS", "SOURCE_IP", "SOURCE_IP_PORT"},
			field:  at(func(l *LoadBalancerClass) any { return &l.LBMethod })},
		{Name: "flavor-id", Kind: UUID, UsedBy: Controller, Needs: "Octavia 2.6", Meaning: "As in `[LoadBalancer]`.",
			field: at(func(l *LoadBalancerClass) any { return &l.FlavorID })},
		{Name: "availability-zone", Kind: Text, UsedBy: Controller, Needs: "Octavia 2.14", Meaning: "As in `[LoadBalancer]`.",
			field: at(func(l *LoadBalancerClass) any { return &l.AvailabilityZone })},
		{Name: "tags", Kind: Text, UsedBy: Controller, Needs: "Octavia 2.5", Meaning: "As in `[LoadBalancer]`.",
			field: at(func(l *LoadBalancerClass) any { return &l.Tags })},
	},
}
