package loadbalancer

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// objectKind is a kind of cloud object that an annotation can refer to.
type objectKind struct {
	noun string
	// list is the command that shows the valid values.
	list text.Command
	// refusal is Octavia's message for an unknown object, if that does not quote the value.
	refusal string
}

var (
	externalNetworkKind = objectKind{noun: "an external network", list: "openstack network list --external"}
	networkKind         = objectKind{noun: "a network", list: "openstack network list"}
	subnetKind          = objectKind{noun: "a subnet", list: "openstack subnet list"}
	portKind            = objectKind{noun: "a port", list: "openstack port list"}
	certificateKind     = objectKind{noun: "a certificate", list: "openstack secret list"}
)

// referenceKinds has the annotations that refer to cloud objects, by name. load-balancer-id is checked before any request.
var referenceKinds = map[string]objectKind{
	"floating-network-id":       externalNetworkKind,
	"network-id":                networkKind,
	"subnet-id":                 subnetKind,
	"additional-subnet-id":      subnetKind,
	"member-subnet-id":          subnetKind,
	"floating-subnet-id":        subnetKind,
	"port-id":                   portKind,
	"default-tls-container-ref": certificateKind,
	"sni-container-refs":        certificateKind,
	"vip-security-group-ids":    {noun: "a security group", list: "openstack security group list"},
	"flavor-id":                 {noun: "a load balancer flavor", list: "openstack loadbalancer flavor list", refusal: "Invalid flavor_id"},
	"availability-zone":         {noun: "a load balancer availability zone", list: "openstack loadbalancer availabilityzone list", refusal: "Invalid availability zone"},
}

// references finds the annotation that made the cloud refuse a request. The cloud's own message names only the object.
// Nothing is rejected in advance, because some clouds let a project use objects that it cannot list.
type references struct {
	annotations map[string]string
	// facts are the lists that were read to resolve the Service. Any of them may be missing.
	facts spec.Facts
}

// explain puts the annotations that caused a failure, and their fixes, in front of it.
func (r references) explain(failure error) error {
	var causes []error
	for _, refusal := range cloud.Refusals(failure) {
		for _, key := range slices.Sorted(maps.Keys(r.annotations)) {
			if cause := r.check(key, refusal); cause != nil && !slices.Contains(causes, cause) {
				causes = append(causes, cause)
			}
		}
	}
	return cloud.Join(append(causes, failure)...)
}

// check returns the problem with an annotation that a refusal is about, or nil.
func (r references) check(key string, refusal *cloud.Error) error {
	name, ours := strings.CutPrefix(key, spec.Prefix)
	kind, refers := referenceKinds[name[strings.LastIndex(name, ".")+1:]] // also port.PORT.NAME
	if !ours || !refers {
		return nil
	}
	for value := range strings.SplitSeq(r.annotations[key], ",") {
		if value = strings.TrimSpace(value); value == "" || !kind.isNamedIn(refusal, value) {
			continue
		}
		if message, advice := r.mistake(kind, strings.ToLower(value), refusal); message != "" {
			return spec.Problem{Key: key, Value: value, Message: message, Advice: advice}
		}
	}
	return nil
}

func (k objectKind) isNamedIn(refusal *cloud.Error, value string) bool {
	if k.refusal != "" {
		return strings.Contains(refusal.Message, k.refusal)
	}
	return strings.Contains(strings.ToLower(refusal.Message), strings.ToLower(value))
}

// mistake says what is wrong with an ID, and what to do. Both are "" if the object exists and is of the right kind: the
// request was then refused for another reason.
func (r references) mistake(kind objectKind, id string, refusal *cloud.Error) (message, advice string) {
	advice = fmt.Sprintf("choose one from `%s`", kind.list)
	parent, external := r.networkOfSubnet(id), r.isExternal(id)
	isNetwork := r.isNetwork(id)
	switch {
	case kind == externalNetworkKind && external && r.hasOnlyIPv6(id):
		return "has no IPv4 subnet for floating IPs", advice
	case kind == externalNetworkKind && errors.Is(refusal, cloudapi.ErrNoGateway):
		return "is not connected to the load balancer's subnet by a router", "use the external network of that subnet's router, or remove the annotation"
	case r.exists(kind, id):
		return "", ""
	case parent != "":
		if kind == networkKind || kind == externalNetworkKind && r.isExternal(parent) {
			advice = "use the ID of its network, " + parent
		}
		return "is a subnet, not " + kind.noun, advice
	case isNetwork && kind == externalNetworkKind:
		return "is not an external network", advice
	case isNetwork:
		return "is a network, not " + kind.noun, advice
	default:
		return "is not " + kind.noun + " that this project can use", advice
	}
}

// exists reports whether the lists have an object of that kind with the ID. They cover only Neutron's networks, subnets and ports.
func (r references) exists(kind objectKind, id string) bool {
	switch kind {
	case externalNetworkKind:
		return r.isExternal(id)
	case networkKind:
		return r.isNetwork(id)
	case subnetKind:
		return r.networkOfSubnet(id) != ""
	case portKind:
		return slices.ContainsFunc(r.facts.Ports, func(p tree.Port) bool { return p.ID == id })
	default:
		return false
	}
}

func (r references) isNetwork(id string) bool {
	return r.isExternal(id) || slices.ContainsFunc(r.facts.Subnets, func(s tree.Subnet) bool { return s.NetworkID == id })
}

// networkOfSubnet returns "" for an ID that is not a known subnet. A cloud may hide the subnets of external networks.
func (r references) networkOfSubnet(id string) string {
	if s := lists.First(r.facts.Subnets, func(s tree.Subnet) bool { return s.ID == id }); s != nil {
		return s.NetworkID
	}
	if n := lists.First(r.facts.ExternalNetworks, func(n tree.Network) bool { return slices.Contains(n.SubnetIDs, id) }); n != nil {
		return n.ID
	}
	return ""
}

func (r references) isExternal(networkID string) bool {
	return slices.ContainsFunc(r.facts.ExternalNetworks, func(n tree.Network) bool { return n.External && n.ID == networkID })
}

func (r references) hasOnlyIPv6(networkID string) bool {
	subnets := lists.Filter(r.facts.Subnets, func(s tree.Subnet) bool { return s.NetworkID == networkID })
	return len(subnets) > 0 && !slices.ContainsFunc(subnets, func(s tree.Subnet) bool { return !s.IPv6 })
}
