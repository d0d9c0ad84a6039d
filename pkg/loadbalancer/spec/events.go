package spec

import "underlay/internal/telemetry"

// Events are those about the settings of a Service.
var Events []telemetry.Event

// warning declares an event, and returns its reason.
func warning(e telemetry.Event) string {
	e.Type, e.Object = "Warning", "Service"
	Events = append(Events, e)
	return e.Reason
}

// NotAsAsked reports whether clients feel what the notice says, or the Service lacks something that it demands. Advice,
// tuning without effect, preferences and later defaults of cloud.conf are neither.
func (n Notice) NotAsAsked() bool {
	switch n.Reason {
	case UnknownAnnotation, UnwatchedTraffic, SubnetNotFound, SecurityGroupStays, AddressAdmitsNobody:
		return false
	default:
		return !n.Advice
	}
}

// The reasons of notices.
var (
	UnknownAnnotation = warning(telemetry.Event{Reason: "UnknownAnnotation",
		Meaning: "The Service has an annotation that begins with `loadbalancer.openstack.org/` and is not known, or a known one whose prefix is missing or wrong. It has no effect.",
		Advice:  "Correct its spelling, or remove it. The message suggests the closest known annotation."})
	SettingNotSupported = warning(telemetry.Event{Reason: "SettingNotSupported",
		Meaning: "The Service asks for something that this cloud's Octavia, or the provider of the load balancer, cannot do. The Service works without it.",
		Advice:  "Remove the setting, or choose another provider with `lb-provider`. An unsupported security setting is an error instead, and a Service that has no address yet gets none."})
	SettingIsFixed = warning(telemetry.Event{Reason: "SettingIsFixed",
		Meaning: "An annotation differs from the load balancer in a setting that can only be chosen when a load balancer is created. Or a Service that was taken over keeps the address that it had, although it names another.",
		Advice:  "Remove the setting, or apply it as the message says, for example by [a replacement](../how-to/replace-a-load-balancer.md)."})
	UnwatchedTraffic = warning(telemetry.Event{Reason: "UnwatchedTraffic",
		Meaning: "The Service has `externalTrafficPolicy: Local`, but no health monitor asks the nodes whether they have a pod of it. Traffic to nodes without one is lost. Or its monitor is new: an amphora counts all nodes as healthy until their checks have failed.",
		Advice:  "With the provider `ovn`, set `loadbalancer.openstack.org/enable-health-monitor: \"true\"`, which checks the NodePort of TCP ports; for other ports, use `externalTrafficPolicy: Cluster`. Else remove the annotation that turns the monitor off. A load balancer that was adopted without a monitor, and one of a third-party provider, gets no monitor unasked: let it reach `healthCheckNodePort`, then set `loadbalancer.openstack.org/enable-health-monitor: \"true\"`. If the monitor is only new, wait: the warning ends by itself."})
	ManualSettingKept = warning(telemetry.Event{Reason: "ManualSettingKept",
		Meaning: "A port of an adopted load balancer has allowed CIDRs or the PROXY protocol that the Service does not name. Underlay keeps them, also on a replacement, but a reader of the Service does not see them.",
		Advice:  "Put the setting into the Service, as the message says. To get rid of it, name another value."})
	NoFloatingNetwork = warning(telemetry.Event{Reason: "NoFloatingNetwork",
		Meaning: "No external network with an IPv4 subnet is visible to the project, or no router connects the load balancer's subnet to one, or `floating-network-id` names the load balancer's own private network, so no floating IP can be created. A Service without a floating IP shows its internal address.",
		Advice:  "Connect the subnet that the message names to a router with an external gateway; the Service gets a floating IP within half an hour. If no network is visible, set `floating-network-id`. Otherwise make the Service internal."})
	OnExternalNetwork = warning(telemetry.Event{Reason: "OnExternalNetwork",
		Meaning: "The Service is internal, but the address of its load balancer is on an external network. Whoever reaches that network reaches the Service, without a floating IP.",
		Advice:  "Restrict the clients with `spec.loadBalancerSourceRanges`, or delete the Service and create it again with the `subnet-id` of a private network. If the network is meant, remove the annotation that makes the Service internal: it gets no floating IP there anyway."})
	OpenAtGlobalAddress = warning(telemetry.Event{Reason: "OpenAtGlobalAddress",
		Meaning: "The Service is internal, but its load balancer has a global IPv6 address, which needs no floating IP, and nothing limits the clients there. Where the subnet is routed, anybody can connect.",
		Advice:  "List the clients of both IP families in `spec.loadBalancerSourceRanges`; `::/0` admits everybody. With the provider `ovn` that needs `manage-security-groups=true`, and nodes whose own groups do not open the NodePorts."})
	IPv6ClientsRestricted = warning(telemetry.Event{Reason: "IPv6ClientsRestricted",
		Meaning: "Release 0.3.0 restricted this internal Service, or some of its ports, to IPv6 clients inside the project, even if the source ranges contain `::/0`. The restriction stays after an upgrade.",
		Advice:  "Replace `::/0` in `spec.loadBalancerSourceRanges` with the ranges of the clients. To allow all IPv6 clients, use `2000::/3` and `fc00::/7`."})
	SourceRangesNotEnforced = warning(telemetry.Event{Reason: "SourceRangesNotEnforced",
		Meaning: "With the provider `ovn` the security groups of the nodes enforce the source ranges, and groups add up. The rule or the port in the message lets other clients in, or cannot be checked.",
		Advice:  "Delete or narrow the rule, or turn port security on. The managed groups admit the clients of all Services of type `LoadBalancer`; Services of type `NodePort` need rules for their own ports. A new Service that would be open to the public is refused, unless `allow-unenforced-ranges` in `cloud.conf` is true."})
	AddressAdmitsNobody = warning(telemetry.Event{Reason: "AddressAdmitsNobody",
		Meaning: "The load balancer has addresses of both IP families, and the Service has source ranges of one. No client can connect to the other address.",
		Advice:  "Add a range of the other family: `::/0` or `0.0.0.0/0` admits all its clients."})
	WrongMemberSubnet = warning(telemetry.Event{Reason: "WrongMemberSubnet",
		Meaning: "Members are declared in a subnet from which the load balancer may not reach or check them: on an external network or, with the provider `ovn` and a health monitor, on another network than the node's port.",
		Advice:  "Set the annotation `loadbalancer.openstack.org/member-subnet-id` to the subnet of the nodes. The members are then replaced, which interrupts their connections."})
	SubnetNotFound = warning(telemetry.Event{Reason: "SubnetNotFound",
		Meaning: "The annotation in the message names a subnet that the project does not see. Octavia usually refuses the load balancer or its members then, or the load balancer ends in `ERROR`.",
		Advice:  "Compare the ID with `openstack subnet list`."})
	SingleStack = warning(telemetry.Event{Reason: "SingleStack",
		Meaning: "The load balancer has no address of one of the Service's IP families.",
		Advice:  "The message says why. A second address needs Octavia 2.26 (2.28 with the provider `ovn`) and a subnet of the other family in the same network, and can only be chosen when the load balancer is created."})
	NodesShutOut = warning(telemetry.Event{Reason: "NodesShutOut",
		Meaning: "Security groups are managed, but the Service's group cannot be added to some nodes. Their own groups decide whether the load balancer reaches them.",
		Advice:  "Give the ports of all nodes groups of one kind, stateful or stateless, or allow the load balancer's subnet to reach the NodePorts in the nodes' own groups."})
	SecurityGroupStays = warning(telemetry.Event{Reason: "SecurityGroupStays",
		Meaning: "`manage-security-groups` was turned off. The Service's security group stays on the nodes that have it, because the load balancer may depend on it to reach them. It is no longer updated for new nodes or changed ports, and is deleted with the Service.",
		Advice: "Allow the load balancer's subnet to reach the NodePorts in the nodes' own groups. Then remove the group from the nodes' ports with `openstack port unset --security-group GROUP PORT`, and delete it with `openstack security group delete GROUP`. " +
			"Or turn `manage-security-groups` on again."})
	CertificateNotUsed = warning(telemetry.Event{Reason: "CertificateNotUsed",
		Meaning: "The certificate in a Secret that `tls-secrets` names is not used, for the reason in the message: the controller may not read the Secret, it does not exist, its certificate has expired, does not match its key or is one that Octavia or HAProxy refuses, or the cloud has no Barbican. The load balancer keeps its current certificate.",
		Advice:  "Run the commands in the message, which grant the right to read this one Secret, or correct the Secret. The load balancer is then updated automatically."})
	EndpointsLeftOut = warning(telemetry.Event{Reason: "EndpointsLeftOut",
		Meaning: "`restrict` in cloud.conf has `members`, and the Service has endpoints that are neither in `--cluster-cidr` nor addresses of nodes. They get no traffic from the load balancer.",
		Advice:  "Remove them from the Service's EndpointSlices. To publish a server outside the cluster, give it a load balancer of its own."})
	NoMembers = warning(telemetry.Event{Reason: "NoMembers",
		Meaning: "No node can serve the Service, or the port that the message names: there are no nodes, all have the label `node.kubernetes.io/exclude-from-external-load-balancers`, none has the labels of `node-selector`, none has an address of the IP family, or the port has no NodePort and no load balancer reaches its pods.",
		Advice:  "Check the selector and `kubectl get nodes -o wide`, and leave `allocateLoadBalancerNodePorts` at `true` where pod routes are off or the provider is `ovn`."})
)
