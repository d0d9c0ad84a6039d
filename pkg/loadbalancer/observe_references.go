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
	// notFoundMessage is Octavia's error text for an unknown object. It is set only if that text omits the ID.
	refusal string
}

var (
	externalNetworkKind = objectKind{noun: "an external network", list: "openstack network list --external"}
	networkKind         = objectKind{noun: "a network", list: "openstack network list"}
	subnetKind          = objectKind{noun: "a subnet", list: "openstack subnet list"}
	portKind            = objectKind{noun: "a port", list: "openstack port list"}
	certificateKind     = objectKind{noun: "a certificate", list: "openstack secret list"}
)

// referenceKinds maps the name of an annotation to the kind of cloud object that it refers to. load-balancer-id is
// omitted, because it is validated before any request.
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

// referenceChecker finds the annotation that caused the cloud to reject a request; the cloud's error mentions only the
// object. References are not validated in advance, because some clouds let a project use objects that it cannot list.
type references struct {
	annotations map[string]string
	// facts holds the networks, subnets and ports that were listed for the Service. Any list may be missing.
	facts spec.Facts
}

// explain prepends to failure an error for each annotation that caused it, with advice on how to fix the annotation.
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

// check returns an error that describes the mistake in the annotation key, or nil if it did not cause the rejection.
func (r references) check(key string, refusal *cloud.Error) error {
	name, ours := strings.CutPrefix(key, spec.Prefix)
	kind, refers := referenceKinds[name[strings.LastIndex(name, ".")+1:]] // strip the prefix of per-port annotations (port.PORT.NAME)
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

// diagnose describes what is wrong with an ID and how to fix it. Both results are empty if the object exists and is of
// the right kind, which means that the request was rejected for another reason.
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

// exists reports whether r.facts has an object with this kind and ID. It finds only networks, subnets and ports.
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

// networkOfSubnet returns the ID of a subnet's network, or "" if the subnet is unknown. It also searches the external
// networks, because a cloud may hide their subnets from the subnet list.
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
