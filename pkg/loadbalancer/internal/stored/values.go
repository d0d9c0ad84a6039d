package stored

import (
	"strconv"
	"strings"

	"underlay/internal/lists"
)

// Format is a version of the annotation's format, as a decimal number.
type Format string

// CurrentFormat is the format that this release writes. A release that adds an entry increases it.
const CurrentFormat Format = "11"

// AccessControl is the mechanism that restricts which clients can connect through a load balancer.
type AccessControl string

// The values of Settings.LimitedBy.
const (
	// ByListeners means that the listeners' allowed CIDRs restrict access.
	ByListeners AccessControl = "listeners"
	// ByNodes means that access control is left to the nodes' security groups, because the provider does not support
	// allowed CIDRs.
	ByNodes AccessControl = "nodes"
	// ByNodesInternal is ByNodes for an internal Service.
	ByNodesInternal AccessControl = "nodes, internal"
)

// InternalSetting is the setting that makes a Service internal.
type InternalSetting string

// The values of Settings.InternalBy.
const (
	// ByAnnotation means that the Service has the internal annotation.
	ByAnnotation InternalSetting = "annotation"
	// ByConfig means that only internal-lb in cloud.conf makes it internal.
	ByConfig InternalSetting = "cloud.conf"
)

// IPv6State records whether a Service's global IPv6 address is public or restricted to internal clients.
type IPv6State string

// The values of Settings.GlobalIPv6.
const (
	// Public means that the Service is not internal.
	Public IPv6State = "public"
	// Confined means that the controller allows only clients inside the project to connect.
	Confined IPv6State = "confined"
)

// IPv6Clients records why outside clients might be able to reach the global IPv6 address of an internal Service.
type IPv6Clients string

// The values of Settings.IPv6Clients.
const (
	// Open means that the address stays open to all clients. It was already open under an Underlay release that did not
	// restrict access to the global IPv6 addresses of internal Services.
	Open IPv6Clients = "open"
	// AsRequested means that the Service's own source ranges or security groups determine who can connect.
	AsRequested IPv6Clients = "as asked"
)

// FloatingIPRequest is the network ID from the floating-network-id annotation, or NoFloatingIP or AnyNetwork.
type FloatingIPRequest string

// The values of Settings.FloatingIPRequest that are not network IDs.
const (
	// NoFloatingIP means that the Service is internal.
	NoFloatingIP FloatingIPRequest = "none"
	// AnyNetwork means that the Service is external and has no floating-network-id annotation.
	AnyNetwork FloatingIPRequest = "any"
)

// SettingOrigin says where the value of a setting comes from.
type SettingOrigin string

// Named means that the Service or cloud.conf specifies the setting explicitly.
const Named SettingOrigin = "named"

// BoolSetting is a boolean setting. Its entry is absent while the setting is off.
type BoolSetting string

// On is the only value of a BoolSetting.
const On BoolSetting = "true"

// Number is a decimal integer.
type Number string

// NumberOf returns the stored form of a number.
func NumberOf(n int) Number { return Number(strconv.Itoa(n)) }

// List is a comma-separated list.
type List string

// EveryPort is the item of Settings.ConfinedPorts that stands for the whole Service.
const EveryPort = "all"

// The values of Settings.OpenIPv4Ports and Settings.AdmittedPorts that are not ports.
const (
	// NoPort stands for the empty list.
	NoPort List = "none"
	// Unrestricted means that the Service is external or has source ranges, so that the default does not apply.
	Unrestricted List = "not applicable"
)

// ListOf returns the stored form of the items.
func ListOf(items []string) List { return List(strings.Join(items, ",")) }

// Items returns the items that are not empty, without white space around them.
func (l List) Items() []string {
	return lists.Filter(lists.Map(strings.Split(string(l), ","), strings.TrimSpace), func(item string) bool { return item != "" })
}

// NodePorts lists the ports of a Service with their NodePorts, as in "TCP/80=30080,UDP/53=30053".
type NodePorts string

// NodePort is an item of NodePorts.
type NodePort struct {
	// Port has the format of tree.Key.String, such as "TCP/80".
	Port string
	// Number is 0 if the port has no NodePort.
	Number int
}

// NodePortsOf returns the stored form of the ports, in their order.
func NodePortsOf(ports []NodePort) NodePorts {
	return NodePorts(ListOf(lists.Map(ports, func(p NodePort) string { return p.Port + "=" + strconv.Itoa(p.Number) })))
}

// ByPort returns the NodePort of each port. The result is never nil.
func (n NodePorts) ByPort() map[string]int {
	all := map[string]int{}
	for _, pair := range List(n).Items() {
		port, number, _ := strings.Cut(pair, "=")
		// A malformed number is treated as no NodePort.
		all[port], _ = strconv.Atoi(number)
	}
	return all
}
