package observe

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/spec"
)

// objectKind is a kind of cloud object that an annotation can refer to.
type objectKind struct {
	noun string
	// listCommand is the command that shows the valid values.
	listCommand text.Command
	// notFoundMessage is Octavia's error text for an unknown object. It is set only if that text omits the ID.
	notFoundMessage string
}

var (
	externalNetworkKind = objectKind{noun: "an external network", listCommand: "openstack network list --external"}
	networkKind         = objectKind{noun: "a network", listCommand: "openstack network list"}
	subnetKind          = objectKind{noun: "a subnet", listCommand: "openstack subnet list"}
	portKind            = objectKind{noun: "a port", listCommand: "openstack port list"}
	certificateKind     = objectKind{noun: "a certificate", listCommand: "openstack secret list"}
)

// referenceKinds maps each annotation to the kind of cloud object that it refers to. The load-balancer-id annotation is
// omitted, because its value is checked before any write that the cloud could reject.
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
	"pool-ca-tls-container-ref": certificateKind,
	"pool-tls-container-ref":    certificateKind,
	"vip-security-group-ids":    {noun: "a security group", listCommand: "openstack security group list"},
	"flavor-id":                 {noun: "a load balancer flavor", listCommand: "openstack loadbalancer flavor list", notFoundMessage: "Invalid flavor_id"},
	"availability-zone":         {noun: "a load balancer availability zone", listCommand: "openstack loadbalancer availabilityzone list", notFoundMessage: "Invalid availability zone"},
}

// referenceChecker finds the annotation that caused the cloud to reject a request. The cloud's error names only the
// object, such as a subnet ID, and not the annotation that refers to it. The IDs in annotations are not validated in
// advance, because some clouds let a project use objects that it cannot list.
type referenceChecker struct {
	annotations map[string]string
	// facts holds the networks, subnets and ports that were listed for the Service. Not all three lists are always
	// read.
	facts spec.Facts
}

// addAnnotationAdvice returns failure, extended with the annotations that caused it and with advice on how to fix them.
func (r referenceChecker) addAnnotationAdvice(failure error) error {
	var causes []error
	for _, rejection := range cloud.Refusals(failure) {
		for _, key := range slices.Sorted(maps.Keys(r.annotations)) {
			if cause := r.checkAnnotation(key, rejection); cause != nil && !slices.Contains(causes, cause) {
				causes = append(causes, cause)
			}
		}
	}
	return cloud.Join(append(causes, failure)...)
}

// checkAnnotation returns an error that describes the mistake in the annotation named key. It returns nil if that
// annotation did not cause the rejection.
func (r referenceChecker) checkAnnotation(key string, rejection *cloud.Error) error {
	name, ours := strings.CutPrefix(key, spec.Prefix)
	kind, refers := referenceKinds[name[strings.LastIndex(name, ".")+1:]] // strip the prefix of per-port annotations (port.PORT.NAME)
	if !ours || !refers {
		return nil
	}
	for value := range strings.SplitSeq(r.annotations[key], ",") {
		if value = strings.TrimSpace(value); value == "" || !kind.isMentionedIn(rejection, value) {
			continue
		}
		if message, advice := r.diagnoseID(kind, strings.ToLower(value), rejection); message != "" {
			return spec.Problem{Key: key, Value: value, Message: message, Advice: advice}
		}
	}
	return nil
}

func (k objectKind) isMentionedIn(rejection *cloud.Error, value string) bool {
	if k.notFoundMessage != "" {
		return strings.Contains(rejection.Message, k.notFoundMessage)
	}
	return strings.Contains(strings.ToLower(rejection.Message), strings.ToLower(value))
}

// diagnoseID describes what is wrong with an ID and how to fix it. Both results are empty if the object exists and is of
// the right kind, which means that the request was rejected for another reason.
func (r referenceChecker) diagnoseID(kind objectKind, id string, rejection *cloud.Error) (message, advice string) {
	advice = fmt.Sprintf("choose one from `%s`", kind.listCommand)
	parent, external := r.networkOfSubnet(id), r.isExternalNetwork(id)
	isNetwork := r.isNetwork(id)
	switch {
	case kind == externalNetworkKind && external && r.hasOnlyIPv6Subnets(id):
		return "has no IPv4 subnet for floating IPs", advice
	case kind == externalNetworkKind && errors.Is(rejection, cloudapi.ErrNoGateway):
		return "is not connected to the load balancer's subnet by a router", "use the external network of that subnet's router, or remove the annotation"
	case r.exists(kind, id):
		return "", ""
	case parent != "":
		if kind == networkKind || kind == externalNetworkKind && r.isExternalNetwork(parent) {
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
func (r referenceChecker) exists(kind objectKind, id string) bool {
	switch kind {
	case externalNetworkKind:
		return r.isExternalNetwork(id)
	case networkKind:
		return r.isNetwork(id)
	case subnetKind:
		return r.networkOfSubnet(id) != ""
	case portKind:
		return slices.ContainsFunc(r.facts.Ports, func(p neutron.Port) bool { return p.ID == id })
	default:
		return false
	}
}

func (r referenceChecker) isNetwork(id string) bool {
	return r.isExternalNetwork(id) || slices.ContainsFunc(r.facts.Subnets, func(s neutron.Subnet) bool { return s.NetworkID == id })
}

// networkOfSubnet returns the ID of a subnet's network, or "" if the subnet is unknown. It also searches the external
// networks, because a cloud may hide their subnets from the subnet list.
func (r referenceChecker) networkOfSubnet(id string) string {
	if s := lists.First(r.facts.Subnets, func(s neutron.Subnet) bool { return s.ID == id }); s != nil {
		return s.NetworkID
	}
	if n := lists.First(r.facts.ExternalNetworks, func(n neutron.Network) bool { return slices.Contains(n.SubnetIDs, id) }); n != nil {
		return n.ID
	}
	return ""
}

func (r referenceChecker) isExternalNetwork(networkID string) bool {
	return slices.ContainsFunc(r.facts.ExternalNetworks, func(n neutron.Network) bool { return n.External && n.ID == networkID })
}

func (r referenceChecker) hasOnlyIPv6Subnets(networkID string) bool {
	subnets := lists.Filter(r.facts.Subnets, func(s neutron.Subnet) bool { return s.NetworkID == networkID })
	return len(subnets) > 0 && !slices.ContainsFunc(subnets, func(s neutron.Subnet) bool { return !s.IPv6 })
}

// AddAnnotationAdvice returns failure, extended with the Service's annotations that caused it and how to fix them.
func (observed *Observation) AddAnnotationAdvice(failure error) error {
	return observed.references.addAnnotationAdvice(failure)
}
