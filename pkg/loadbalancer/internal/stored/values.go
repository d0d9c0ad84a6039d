package stored

import (
	"strconv"
	"strings"

	"underlay/internal/lists"
)

// Limiter is what keeps unwanted clients away from a load balancer.
type Limiter string

// The values of Settings.LimitedBy.
const (
	// ByListeners means the allowed CIDRs of the listeners.
	ByListeners Limiter = "listeners"
	// ByNodes means the security groups of the nodes, because the provider has no allowed CIDRs.
	ByNodes Limiter = "nodes"
	// ByNodesInternal is ByNodes for an internal Service.
	ByNodesInternal Limiter = "nodes, internal"
)

// IPv6State is the state of a global IPv6 address.
type IPv6State string

// The values of Settings.GlobalIPv6.
const (
	// Public means that the Service is not internal.
	Public IPv6State = "public"
	// Confined means that the controller admits only clients inside the project.
	Confined IPv6State = "confined"
)

// IPv6Clients says who can connect to the global IPv6 address of an internal Service that is not Confined.
type IPv6Clients string

// The values of Settings.IPv6Clients.
const (
	// Open means everybody, as before the controller confined such Services.
	Open IPv6Clients = "open"
	// AsAsked means that the Service's source ranges or security groups decide.
	AsAsked IPv6Clients = "as asked"
)

// FloatingIPRequest is the ID in the annotation floating-network-id, or one of the following values.
type FloatingIPRequest string

// The other values of Settings.FloatingIPRequest.
const (
	// NoFloatingIP means that the Service is internal.
	NoFloatingIP FloatingIPRequest = "none"
	// AnyNetwork means that the Service is external, and has no such annotation.
	AnyNetwork FloatingIPRequest = "any"
)

// Origin says where the value of a setting comes from.
type Origin string

// Named means that the Service or cloud.conf names the setting.
const Named Origin = "named"

// Switch is a setting whose entry is absent while it is off.
type Switch string

// On is the only value of a Switch.
const On Switch = "true"

// Number is a decimal integer.
type Number string

// NumberOf returns the stored form of a number.
func NumberOf(n int) Number { return Number(strconv.Itoa(n)) }

// List has items that are separated by commas.
type List string

// EveryPort is the item of Settings.ConfinedPorts that stands for the whole Service.
const EveryPort = "all"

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
	// Port is as tree.Key prints it.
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
		all[port], _ = strconv.Atoi(number) // a damaged number counts as no NodePort
	}
	return all
}
