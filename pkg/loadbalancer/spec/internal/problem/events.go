package problem

import "underlay/internal/telemetry"

// Events lists the Kubernetes events that report on the settings of a Service.
var Events []telemetry.Event

// declareWarning adds a Warning event to Events, and returns its reason.
func declareWarning(e telemetry.Event) string {
	e.Type, e.Object = "Warning", "Service"
	Events = append(Events, e)
	return e.Reason
}

// NotAsAsked reports whether the warning means that the Service does not work as requested: clients are affected, or a
// required feature is missing. Informational warnings (n.Advice) never mean that, nor do warnings with one of the
// reasons listed below.
func (n Notice) NotAsAsked() bool {
	switch n.Reason {
	case UnknownAnnotation, UnwatchedTraffic, SubnetNotFound, SecurityGroupStays, AddressAdmitsNobody:
		return false
	default:
		return !n.Advice
	}
}

// These are the event reasons that a Notice can have.
var (
	UnknownAnnotation = declareWarning(telemetry.Event{Reason: "UnknownAnnotation", Harm: telemetry.NoLoss,
		Meaning: "An annotation is ignored because its name or prefix is wrong, because it is [for another provider](annotations.md#annotations-of-other-providers), or because it tunes a port that the Service does not have. " +
			"If its name resembles a security setting, [no new port is opened](load-balancer-access.md#when-a-port-is-not-opened).",
		Advice: "Use the suggested setting, add the port, or remove the annotation."})
	UnknownConfigKey = declareWarning(telemetry.Event{Reason: "UnknownConfigKey", Harm: telemetry.NoLoss,
		Meaning: "`cloud.conf` has a key without effect whose name resembles a security setting, so [no new public port is opened](load-balancer-access.md#when-a-port-is-not-opened).",
		Advice:  "Run `underlay config check FILE`, [correct the line](../how-to/change-cloud-conf.md) and restart the controller manager."})
	NodePortsExposed = declareWarning(telemetry.Event{Reason: "NodePortsExposed", Harm: telemetry.NoLoss,
		Meaning: "An internal Service uses `ovn`, a member node has a public address, and a security group rule lets all clients reach the NodePorts there.",
		Advice:  "If the rule is in the Service's managed group, set `spec.loadBalancerSourceRanges`. Otherwise, [narrow the rule](load-balancer-access.md#security-group-rules-for-nodeports)."})
	SettingNotSupported = declareWarning(telemetry.Event{Reason: "SettingNotSupported", Harm: telemetry.NoLoss,
		Meaning: "Octavia or the provider does not support a setting. The Service works without it.",
		Advice:  "Remove the setting, or choose another provider with `lb-provider`. An unsupported security setting is an error instead, and a Service that has no address yet gets none."})
	SettingIsFixed = declareWarning(telemetry.Event{Reason: "SettingIsFixed", Harm: telemetry.NoLoss,
		Meaning: "A setting cannot be changed on an existing load balancer, or an adopted Service requests a different address than it has.",
		Advice:  "Remove the setting, or apply it as the message says, for example by [a replacement](../how-to/update-a-load-balancer.md)."})
	UnwatchedTraffic = declareWarning(telemetry.Event{Reason: "UnwatchedTraffic", Harm: telemetry.PossibleLoss,
		Meaning: "With `externalTrafficPolicy: Local`, nodes without a pod drop traffic because the health monitor is missing or has only just started, " +
			"or, with `ovn`, because Underlay may not read EndpointSlices or no member node has a pod.",
		Advice: "If the monitor is new, wait. Otherwise, allow the load balancer to reach `healthCheckNodePort` and set `loadbalancer.openstack.org/enable-health-monitor: \"true\"`. " +
			"With `ovn`, [let the members follow the pods](load-balancers.md#local-traffic-policy-with-ovn), or do what the message says."})
	ManualSettingKept = declareWarning(telemetry.Event{Reason: "ManualSettingKept", Harm: telemetry.NoLoss,
		Meaning: "An adopted load balancer keeps allowed CIDRs or a PROXY protocol setting that the Service does not specify.",
		Advice:  "Set the value that you want in the Service."})
	NoFloatingNetwork = declareWarning(telemetry.Event{Reason: "NoFloatingNetwork", Harm: telemetry.NoLoss,
		Meaning: "No external IPv4 network is visible or connected to the load balancer's subnet, or `floating-network-id` is its own private network. " +
			"The Service publishes its internal address.",
		Advice: "Connect the subnet to a router with an external gateway, and wait up to 30 minutes. Alternatively, set `floating-network-id` or make the Service internal."})
	OnExternalNetwork = declareWarning(telemetry.Event{Reason: "OnExternalNetwork", Harm: telemetry.NoLoss,
		Meaning: "The Service is internal, but its load balancer is on an external network or a shared network with public addresses, and allows all clients there. " +
			"The Service stays ready if its source ranges allow all clients, or if the network is only shared and so may be private.",
		Advice: "Set `spec.loadBalancerSourceRanges`, or recreate the Service with the `subnet-id` of a private network. If the Service should be public, remove the internal annotation."})
	OpenAtGlobalAddress = declareWarning(telemetry.Event{Reason: "OpenAtGlobalAddress", Harm: telemetry.NoLoss,
		Meaning: "An internal Service has a global IPv6 address and no source ranges in effect, so it may be publicly reachable.",
		Advice:  "[Set source ranges](load-balancer-access.md#internal-ipv6-services) for both IP families."})
	IPv6ClientsRestricted = declareWarning(telemetry.Event{Reason: "IPv6ClientsRestricted", Harm: telemetry.NoLoss,
		Meaning: "This internal Service, or some of its ports, allows only IPv6 clients inside the project, even if the source ranges contain `::/0`. An upgrade has preserved this restriction.",
		Advice:  "Replace `::/0` in `spec.loadBalancerSourceRanges` with the ranges of the clients. To allow all IPv6 clients, use `2000::/3` and `fc00::/7`."})
	SourceRangesNotEnforced = declareWarning(telemetry.Event{Reason: "SourceRangesNotEnforced", Harm: telemetry.NoLoss,
		Meaning: "Clients outside the source ranges can reach a port that already serves, or that cannot be checked. The message names the cause.",
		Advice:  "With `ovn`, [narrow the rule or enable port security](load-balancer-access.md#source-ranges-with-ovn). Services of type `NodePort` then need their own rules."})
	AddressAdmitsNobody = declareWarning(telemetry.Event{Reason: "AddressAdmitsNobody", Harm: telemetry.NoLoss,
		Meaning: "The load balancer is dual-stack, but the source ranges cover only one IP family. No client can reach the other address.",
		Advice:  "Add a range for the other family. `::/0` or `0.0.0.0/0` allows everyone."})
	WrongMemberSubnet = declareWarning(telemetry.Event{Reason: "WrongMemberSubnet", Harm: telemetry.PossibleLoss,
		Meaning: "The load balancer may not reach its members. Their subnet is on an external network or, with `ovn` health monitors, on a different network than the node.",
		Advice:  "Set the annotation `loadbalancer.openstack.org/member-subnet-id` to the subnet of the nodes. The members are then replaced, which interrupts their connections."})
	SubnetNotFound = declareWarning(telemetry.Event{Reason: "SubnetNotFound", Harm: telemetry.NoLoss,
		Meaning: "An annotation refers to a subnet that is not visible to the project. The load balancer will probably fail.",
		Advice:  "Compare the ID with `openstack subnet list`."})
	SingleStack = declareWarning(telemetry.Event{Reason: "SingleStack", Harm: telemetry.NoLoss,
		Meaning: "The load balancer has no address of one of the Service's IP families.",
		Advice:  "Check the [dual-stack requirements](load-balancers.md#dual-stack)."})
	NodesShutOut = declareWarning(telemetry.Event{Reason: "NodesShutOut", Harm: telemetry.PossibleLoss,
		Meaning: "The Service's security group cannot be added to some nodes, so the load balancer may not reach them.",
		Advice:  "Do not mix stateful and stateless security groups, or allow the NodePorts in the nodes' own groups."})
	SecurityGroupStays = declareWarning(telemetry.Event{Reason: "SecurityGroupStays", Harm: telemetry.NoLoss,
		Meaning: "`manage-security-groups` was disabled. The Service's group is kept because traffic may depend on it, but it is no longer updated.",
		Advice: "Enable the setting again, or [add your own rules](load-balancer-access.md#security-group-rules-for-nodeports). " +
			"In that case, run `openstack port unset --security-group GROUP PORT` for each node and delete the group."})
	DefaultRulesKept = declareWarning(telemetry.Event{Reason: "DefaultRulesKept", Harm: telemetry.NoLoss,
		Meaning: "The Service's security group still has the rules that Neutron adds to a new group. " +
			"They usually allow all egress. The nodes' own groups do not allow this traffic, or are not visible, so the nodes may depend on these rules.",
		Advice: "Allow the traffic that the nodes need in their own security group, and then run `openstack security group rule delete RULE` for each rule in the message. " +
			"Traffic that only these rules allow is then dropped. " +
			"Allow the traffic before you delete the Service, because the rules are deleted with it."})
	CertificateNotUsed = declareWarning(telemetry.Event{Reason: "CertificateNotUsed", Harm: telemetry.NoLoss,
		Meaning: "A certificate from `tls-secrets` is inaccessible or invalid.",
		Advice:  "See [certificate errors](../how-to/troubleshoot-load-balancers.md#certificatenotused)."})
	EndpointsLeftOut = declareWarning(telemetry.Event{Reason: "EndpointsLeftOut", Harm: telemetry.NoLoss,
		Meaning: "Endpoints that are neither pods nor nodes get no traffic, because `restrict` in cloud.conf includes `members`.",
		Advice:  "Remove them from the EndpointSlices, and use a separate load balancer for external servers."})
	PodsOutsidePodCIDR = declareWarning(telemetry.Event{Reason: "PodsOutsidePodCIDR", Harm: telemetry.PossibleLoss,
		Meaning: "The load balancer sends directly to pods whose addresses are outside the pod CIDRs of their nodes, so pod routes do not lead to them. The pods stay members.",
		Advice: "[Make the network plugin use the nodes' pod CIDRs](../how-to/keep-your-cni-plugin.md), or enable `allocateLoadBalancerNodePorts`. " +
			"Ignore the warning if you route these addresses yourself."})
	TooManyMembers = declareWarning(telemetry.Event{Reason: "TooManyMembers", Harm: telemetry.NoLoss,
		Meaning: "An amphora could not report the status of all members, so some nodes or pods are left out. With `externalTrafficPolicy: Local`, the nodes with a pod come first.",
		Advice:  "[Reduce the members](../how-to/run-a-large-cluster.md#the-capacity-of-an-amphora) with `node-selector` or `max-member-nodes`, or split the ports over several load balancers."})
	TryingOtherNodes = declareWarning(telemetry.Event{Reason: "TryingOtherNodes", Harm: telemetry.PossibleLoss,
		Meaning: "No member passed a health check, although the Service has ready endpoints. The pools have more nodes than `max-member-nodes` until one passes.",
		Advice:  "Run `underlay explain service NAME`. If only some nodes are meant to serve the Service, select them with `node-selector`."})
	NoMembers = declareWarning(telemetry.Event{Reason: "NoMembers", Harm: telemetry.PossibleLoss,
		Meaning: "The Service or port has no backends. All nodes are excluded or lack an address of its IP family, or there is no NodePort and pod backends are unavailable.",
		Advice:  "Check `node-selector` and the nodes' labels and addresses. Enable `allocateLoadBalancerNodePorts` if you use `ovn` or have no pod routes."})
)

// SettingHeldBack is the event reason for a setting that is left unchanged because its annotation is invalid.
var SettingHeldBack = declareWarning(telemetry.Event{Reason: "SettingHeldBack", Harm: telemetry.NoLoss,
	Meaning: "An annotation has an invalid value, so its setting is not changed. A new port gets the value of the other ports, and a new load balancer gets the default. Other changes are applied, unless the annotation controls access.",
	Advice:  "Correct or remove the annotation. The new value takes effect immediately, so check that the pods expect it, especially for `proxy-protocol`."})
