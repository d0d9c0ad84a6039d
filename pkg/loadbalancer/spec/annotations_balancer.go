package spec

// The annotations on addresses and networks, and on the load balancer as a whole.

// The names of annotations that are read in more than one place, or that
// messages refer to.
const (
	subnetID        = "subnet-id"
	networkID       = "network-id"
	memberSubnetID  = "member-subnet-id"
	portID          = "port-id"
	additionalID    = "additional-subnet-id"
	balancerIP      = "load-balancer-ip"
	internalLB      = "service.beta.kubernetes.io/openstack-internal-load-balancer"
	sourceRanges    = "service.beta.kubernetes.io/load-balancer-source-ranges"
	floatNetworkID  = "floating-network-id"
	floatSubnetID   = "floating-subnet-id"
	floatSubnet     = "floating-subnet"
	floatSubnetTags = "floating-subnet-tags"
	keepFloatingIP  = "keep-floatingip"
	portDescription = "port-description"
	hostname        = "hostname"
	ipMode          = "ip-mode"
	class           = "class"
	provider        = "lb-provider"
	flavorID        = "flavor-id"
	zone            = "availability-zone"
	tags            = "tags"
	vipGroups       = "vip-security-group-ids"
	balancerID      = "load-balancer-id"
	promPort        = "prometheus-port"
	promRanges      = "prometheus-source-ranges"
)

var addressAnnotations = []Annotation{
	{Name: internalLB, FullKey: true, Kind: Bool, Default: "`internal-lb`", Upstream: true,
		Meaning: "Give the Service no floating IP. Where `internal-lb` is true, no Service can have one, or choose an external network for its VIP by an annotation or a class."},
	{Name: balancerIP, Kind: Addresses,
		Meaning: "The addresses that the Service wants, at most one for each IP family. The IPv4 address of an external Service is a floating IP, every other address is the VIP itself. " +
			"Takes precedence over `spec.loadBalancerIP`, which Kubernetes has deprecated and which means the same for one address."},
	{Name: subnetID, Kind: UUID, Default: "class, `subnet-id`, else the subnet of a node", Upstream: true,
		Meaning: "Subnet of the VIP. For an external Service with a class, the subnet of the class takes precedence. Applies only when the load balancer is created."},
	{Name: networkID, Kind: UUID, Default: "class, `network-id`", Upstream: true,
		Meaning: "Network of the VIP; any of its subnets may be used. For an external Service with a class, the network of the class takes precedence. Applies only when the load balancer is created."},
	{Name: additionalID, Kind: UUID, Default: "a subnet of the other IP family in the same network", Needs: "Octavia 2.26 (2.28 with `ovn`)",
		Meaning: "Subnet of the second VIP of a dual-stack Service, in the network of the first. Applies only when the load balancer is created."},
	{Name: portID, Kind: UUID, Upstream: true,
		Meaning: "An existing Neutron port to use as the VIP port; subnet and network are then ignored. Applies only when the load balancer is created. The provider `ovn` ignores floating IPs on such a port, so none is attached."},
	{Name: memberSubnetID, Kind: UUID, Default: "class, `member-subnet-id`, `subnet-id`, else the VIP's subnet", Upstream: true,
		Meaning: "Subnet in which the load balancer reaches the nodes."},
	{Name: floatNetworkID, Kind: UUID, Default: "class, `floating-network-id`, else the external network of the router on the load balancer's subnet", Upstream: true,
		Meaning: "External network that the floating IP comes from. A class takes precedence."},
	{Name: floatSubnetID, Kind: UUID, Default: "class, `floating-subnet-id`", Upstream: true,
		Meaning: "Subnet that the floating IP comes from. Takes precedence over the next two annotations; the subnet settings of a class take precedence over all three."},
	{Name: floatSubnet, Kind: Pattern, Default: "class, `floating-subnet`", Upstream: true,
		Meaning: "Names of the subnets that the floating IP may come from, tried in turn until one has a free address: a glob, or a regular expression after `~`; a leading `!` negates."},
	{Name: floatSubnetTags, Kind: List, Default: "class, `floating-subnet-tags`", Upstream: true,
		Meaning: "Tags of the subnets that the floating IP may come from: any of them, all of them after `&`; a leading `!` negates."},
	{Name: keepFloatingIP, Kind: Bool, Default: "`false`", Upstream: true,
		Meaning: "Leave the floating IP in the project, detached, when the Service is deleted or becomes internal. The next Service with the same name reuses it; it is never deleted automatically."},
	{Name: portDescription, Kind: Text, MaxLength: maxText,
		Meaning: "Description of the VIP port, to which the floating IP is attached. At most 255 characters."},
	{Name: hostname, Kind: Hostname, Upstream: true,
		Meaning: "Host name that the Service's status shows instead of the addresses."},
	{Name: ipMode, Kind: Enum, Values: []string{"vip", "proxy"}, Default: "`proxy` with the PROXY protocol and when the load balancer terminates TLS, else `vip`",
		Meaning: "How clients within the cluster reach the address. With `vip` kube-proxy sends them to the pods directly, bypassing the load balancer; `proxy` is for Services that " +
			"depend on the load balancer, for example for TLS termination."},
}

var sharingAnnotations = []Annotation{
	{Name: class, Kind: Text, Upstream: true,
		Meaning: "A `[LoadBalancerClass \"name\"]` of cloud.conf."},
	{Name: balancerID, Kind: UUID, Upstream: true,
		Meaning: "The load balancer that serves the Service. The controller writes it. Set it on a new Service to share an existing load balancer, among at most `max-shared-lb` Services. Only the Service that it was created for attaches a floating IP; the others show its existing address."},
	{Name: "load-balancer-address", Kind: Text, Upstream: true, Written: true,
		Meaning: "The address of the Service, written by the controller for other programs."},
	{Name: "load-balancer-settings", Kind: Text, Written: true,
		Meaning: "The settings last applied to the load balancer. The controller writes it so that it can reset a removed setting to its default."},
	{Name: provider, Kind: Text, MaxLength: 64, Default: "class, `lb-provider`",
		Meaning: "Octavia provider driver. Applies only when the load balancer is created."},
	{Name: flavorID, Kind: UUID, Default: "class, `flavor-id`", Upstream: true, Needs: "Octavia 2.6, not `ovn`",
		Meaning: "Octavia flavor. Applies only when the load balancer is created."},
	{Name: zone, Kind: Text, MaxLength: maxText, Default: "class, `availability-zone`", Upstream: true, Needs: "Octavia 2.14, not `ovn`",
		Meaning: "Octavia availability zone. Applies only when the load balancer is created."},
	{Name: tags, Kind: List, Default: "class, `tags`", Upstream: true, Needs: "Octavia 2.5",
		Meaning: "Tags of the load balancer, in addition to the ownership tags. The prefixes `kube_service_` and `underlay_` are reserved."},
	{Name: sourceRanges, FullKey: true, Kind: CIDRs, Default: "everywhere", Upstream: true, Needs: "Octavia 2.12; with `ovn`: `manage-security-groups`",
		Meaning: "Source ranges from which clients may connect. Used only if `spec.loadBalancerSourceRanges` is empty."},
	{Name: vipGroups, Kind: UUIDs, Needs: "Octavia 2.29, not `ovn`",
		Meaning: "Your own security groups for the VIP port. They replace source ranges, which Octavia does not allow together with them. An empty value removes all groups; without the annotation, existing groups are kept."},
	{Name: promPort, Kind: Int, Min: 1, Max: 65535, Needs: "Octavia 2.25, not `ovn`",
		Meaning: "Port at which the load balancer serves its own metrics to Prometheus, at `/metrics`. Needs `prometheus-source-ranges`."},
	{Name: promRanges, Kind: CIDRs, Needs: "Octavia 2.25, not `ovn`",
		Meaning: "Source ranges that may read those metrics; `0.0.0.0/0` allows all. With `vip-security-group-ids` you must allow all sources here, and those groups restrict access."},
}
