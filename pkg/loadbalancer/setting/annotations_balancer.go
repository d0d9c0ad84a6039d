package setting

// This file declares the annotations for addresses and networks, and for the load balancer as a whole. Each variable
// holds the name of its annotation.

// These annotations choose the addresses and networks.
var (
	InternalLB = addressGroup.declare(Annotation{Name: "service.beta.kubernetes.io/openstack-internal-load-balancer", FullKey: true, Kind: Bool, Default: "`internal-lb`", Upstream: true,
		Meaning: "Create an internal load balancer, which has no floating IP. If `internal-lb` is true, a Service cannot override it or select an external network for its VIP."})
	BalancerIP = addressGroup.declare(Annotation{Name: "load-balancer-ip", Kind: Addresses,
		Meaning: "The requested addresses, at most one per IP family. For an external Service, the IPv4 address is the floating IP; all others are VIPs. " +
			"Overrides the deprecated `spec.loadBalancerIP`."})
	SubnetID = addressGroup.declare(Annotation{Name: "subnet-id", Kind: UUID, Default: "class, `subnet-id`, else the subnet of a node", Upstream: true,
		Meaning: "Subnet of the VIP. For an external Service with a class, the subnet of the class takes precedence. Applies only when the load balancer is created."})
	NetworkID = addressGroup.declare(Annotation{Name: "network-id", Kind: UUID, Default: "class, `network-id`", Upstream: true,
		Meaning: "Network of the VIP; any of its subnets may be used. For an external Service with a class, the network of the class takes precedence. Applies only when the load balancer is created."})
	AdditionalSubnetID = addressGroup.declare(Annotation{Name: "additional-subnet-id", Kind: UUID, Default: "a subnet of the other IP family in the same network", Needs: "Octavia 2.26 (2.28 with `ovn`)",
		Meaning: "Subnet of the second VIP of a dual-stack Service, in the network of the first. Applies only when the load balancer is created."})
	PortID = addressGroup.declare(Annotation{Name: "port-id", Kind: UUID, Upstream: true,
		Meaning: "An existing Neutron port to use as the VIP port; subnet and network are then ignored. Applies only when the load balancer is created. The provider `ovn` ignores floating IPs on such a port, so none is attached."})
	MemberSubnetID = addressGroup.declare(Annotation{Name: "member-subnet-id", Kind: UUID, Default: "class, `member-subnet-id`, `subnet-id`, else the VIP's subnet", Upstream: true,
		Meaning: "Subnet in which the load balancer reaches the nodes. If it is not their primary subnet and kube-proxy runs in nftables mode, kube-proxy's `nodePortAddresses` must include it."})
	FloatNetworkID = addressGroup.declare(Annotation{Name: "floating-network-id", Kind: UUID, Default: "class, `floating-network-id`, else the external network of the router on the load balancer's subnet", Upstream: true,
		Meaning: "External network that the floating IP comes from. A class takes precedence."})
	FloatSubnetID = addressGroup.declare(Annotation{Name: "floating-subnet-id", Kind: UUID, Default: "class, `floating-subnet-id`", Upstream: true,
		Meaning: "Subnet that the floating IP comes from. Takes precedence over the next two annotations; the subnet settings of a class take precedence over all three."})
	FloatSubnet = addressGroup.declare(Annotation{Name: "floating-subnet", Kind: Pattern, Default: "class, `floating-subnet`", Upstream: true,
		Meaning: "Names of the subnets that the floating IP may come from, tried in turn until one has a free address: a glob, or a regular expression after `~`; a leading `!` negates."})
	FloatSubnetTags = addressGroup.declare(Annotation{Name: "floating-subnet-tags", Kind: List, Default: "class, `floating-subnet-tags`", Upstream: true,
		Meaning: "Tags of the subnets that the floating IP may come from: any of them, all of them after `&`; a leading `!` negates."})
	KeepFloatingIP = addressGroup.declare(Annotation{Name: "keep-floatingip", Kind: Bool, Default: "`keep-floatingip`", Upstream: true,
		Meaning: "Keep the floating IP when the Service is deleted or becomes internal. See the [release rules](load-balancers.md#when-a-floating-ip-is-released)."})
	PortDescription = addressGroup.declare(Annotation{Name: "port-description", Kind: Text, MaxLength: MaxTextLength,
		Meaning: "Description of the VIP port, to which the floating IP is attached. At most 255 characters."})
	PublishedHostname = addressGroup.declare(Annotation{Name: "hostname", Kind: Hostname, Upstream: true,
		Meaning: "Hostname to publish in the Service's status instead of the IP addresses."})
	IngressHostname = addressGroup.declare(Annotation{Name: "enable-ingress-hostname", Kind: Bool, Default: "`enable-ingress-hostname`", Upstream: true,
		Meaning: "With the PROXY protocol, publish the hostname `ADDRESS.SUFFIX` instead of the IP address. The suffix is `ingress-hostname-suffix` in cloud.conf. `hostname` and `ip-mode` take precedence."})
	IPMode = addressGroup.declare(Annotation{Name: "ip-mode", Kind: Enum, Values: []string{"vip", "proxy"}, Default: "`proxy` with the PROXY protocol and when the load balancer terminates TLS, else `vip`",
		Meaning: "How clients within the cluster reach the address. With `vip` kube-proxy sends them to the pods directly, bypassing the load balancer; `proxy` is for Services that " +
			"depend on the load balancer, for example for TLS termination."})
)

// These annotations apply to the load balancer as a whole.
var (
	Class = balancerGroup.declare(Annotation{Name: "class", Kind: Text, Upstream: true,
		Meaning: "A `[LoadBalancerClass \"name\"]` of cloud.conf."})
	BalancerID = balancerGroup.declare(Annotation{Name: "load-balancer-id", Kind: UUID, Upstream: true,
		Meaning: "The ID of the load balancer, set by Underlay. Set it on a new Service to [share a load balancer](../how-to/expose-a-service.md#share-a-load-balancer)."})
	_ = balancerGroup.declare(Annotation{Name: "load-balancer-address", Kind: Text, Upstream: true, Written: true,
		Meaning: "The address of the Service, written by the controller for other programs."})
	_ = balancerGroup.declare(Annotation{Name: "load-balancer-settings", Kind: Text, Written: true,
		Meaning: "The last applied settings and sharing state. Underlay records them so that it can reset removed settings to their defaults."})
	Provider = balancerGroup.declare(Annotation{Name: "lb-provider", Kind: Text, MaxLength: 64, Default: "class, `lb-provider`",
		Meaning: "Octavia provider driver. Applies only when the load balancer is created."})
	FlavorID = balancerGroup.declare(Annotation{Name: "flavor-id", Kind: UUID, Default: "class, `flavor-id`", Upstream: true, Needs: "Octavia 2.6, not `ovn`",
		Meaning: "Octavia flavor. Applies only when the load balancer is created."})
	Zone = balancerGroup.declare(Annotation{Name: "availability-zone", Kind: Text, MaxLength: MaxTextLength, Default: "class, `availability-zone`", Upstream: true, Needs: "Octavia 2.14, not `ovn`",
		Meaning: "Octavia availability zone. Applies only when the load balancer is created."})
	Replace = balancerGroup.declare(Annotation{Name: "replace", Kind: Text,
		Meaning: "Each new value, such as a date, requests one [replacement of the load balancer](../how-to/update-a-load-balancer.md) with the current provider, flavor and availability zone. " +
			"A Service with an internal or IPv6 address, or with `port-id`, is down while its load balancer is recreated."})
	Tags = balancerGroup.declare(Annotation{Name: "tags", Kind: List, Default: "class, `tags`", Needs: "Octavia 2.5",
		Meaning: "Tags of the load balancer, in addition to the ownership tags. The prefixes `kube_service_` and `underlay_` are reserved."})
	BalancerTags = balancerGroup.declare(Annotation{Name: "load-balancer-tags", Kind: List, Upstream: true, Needs: "Octavia 2.5",
		Meaning: "Additional tags for a load balancer that the Service owns, separated by commas or whitespace. Tags that you remove from the list are deleted."})
	ListenerTags = balancerGroup.declare(Annotation{Name: "listener-tags", Kind: List, Upstream: true, Needs: "Octavia 2.5",
		Meaning: "Tags for the Service's listeners, in the format of `load-balancer-tags`."})
	PoolTags = balancerGroup.declare(Annotation{Name: "pool-tags", Kind: List, Upstream: true, Needs: "Octavia 2.5",
		Meaning: "Tags for the Service's pools, in the format of `load-balancer-tags`."})
	SourceRanges = balancerGroup.declare(Annotation{Name: "service.beta.kubernetes.io/load-balancer-source-ranges", FullKey: true, Kind: CIDRs, Default: "everywhere", Upstream: true, Needs: "Octavia 2.12; with `ovn`: `manage-security-groups`",
		Meaning: "Source ranges from which clients may connect. Used only if `spec.loadBalancerSourceRanges` is empty."})
	VIPGroups = balancerGroup.declare(Annotation{Name: "vip-security-group-ids", Kind: UUIDs, Needs: "Octavia 2.29, not `ovn`",
		Meaning: "Your own security groups for the VIP port. They replace source ranges, which Octavia does not allow together with them. An empty value removes all groups; without the annotation, existing groups are kept."})
	PromPort = balancerGroup.declare(Annotation{Name: "prometheus-port", Kind: Int, Min: 1, Max: 65535, Needs: "Octavia 2.25, not `ovn`",
		Meaning: "Port at which the load balancer serves its own metrics to Prometheus, at `/metrics`. Needs `prometheus-source-ranges`."})
	PromRanges = balancerGroup.declare(Annotation{Name: "prometheus-source-ranges", Kind: CIDRs, Needs: "Octavia 2.25, not `ovn`",
		Meaning: "Source ranges that may read those metrics; `0.0.0.0/0` allows all. With `vip-security-group-ids` you must allow all sources here, and those groups restrict access."})
)
