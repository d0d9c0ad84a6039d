package request

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/unknown"
	"underlay/pkg/loadbalancer/tree"
)

// Input is everything that Read depends on. It is not modified.
type Input struct {
	Service *v1.Service
	// Nodes lists all nodes of the cluster in any order, including nodes that are excluded from load balancers.
	Nodes        []*v1.Node
	Config       config.LoadBalancer
	Classes      map[string]*config.LoadBalancerClass
	Cluster      owner.Cluster
	ClusterCIDRs []netip.Prefix
	// Endpoints are the Service's EndpointSlices. They are required if UsesPodMembers is true. With
	// externalTrafficPolicy=Local they are optional, and show which draining nodes have no pod left.
	Endpoints []*discovery.EndpointSlice
	// Settings is the value that the controller last wrote to the load-balancer-settings annotation, or "". Its entries
	// take precedence over the annotation on Service, because a user might have removed or reverted that annotation.
	Settings string
	// PodRoutes is true if pod addresses are routable from outside the cluster.
	PodRoutes bool

	// actual holds the Service's existing cloud resources. It is set by Input.Using.
	actual tree.Actual
}

// AsNewService returns a copy of the input in which the Service has just been created from its manifest. shared is true
// if the Service uses the load balancer of another Service, so that its manifest has the load-balancer-id annotation.
func (in Input) AsNewService(shared bool) Input {
	in.Service, in.Settings, in.actual = in.Service.DeepCopy(), "", tree.Actual{}
	in.Service.Status = v1.ServiceStatus{}
	delete(in.Service.Annotations, setting.LoadBalancerAddress)
	delete(in.Service.Annotations, setting.LoadBalancerSettings)
	if !shared {
		delete(in.Service.Annotations, setting.LoadBalancerID)
	}
	return in
}

// Using returns a copy of the input that includes actual, the Service's existing cloud resources. Read then accepts the
// values that these resources already use, even if the restrict option of cloud.conf forbids the values.
func (in Input) Using(actual tree.Actual) Input {
	in.actual = actual
	return in
}

// LastApplied parses the load-balancer-settings annotation. The entries that the controller last wrote take precedence,
// because a user might since have applied a manifest with a missing or outdated annotation.
func LastApplied(in Input) stored.Settings {
	annotated := in.Service.Annotations[setting.LoadBalancerSettings]
	if in.Settings == "" || in.Settings == annotated {
		return stored.Parse(annotated)
	}
	return stored.Parse(annotated).Merge(stored.Parse(in.Settings))
}

// Request returns a digest of the replace annotation's value, or "" if it is unset. Each new value is a new request to
// replace the load balancer.
func (in Input) Request() string {
	return Digest(in.Service.Annotations[setting.Prefix+setting.Replace])
}

// DigestBytes is the length of a digest before it is encoded.
const DigestBytes = 8

// Digest returns the digest of a value of the replace annotation, or "" if the value is empty.
func Digest(value string) string {
	if value = strings.TrimSpace(value); value == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(value))
	return hex.EncodeToString(sum[:DigestBytes])
}

// requestsInternal reports whether the internal annotation or internal-lb in cloud.conf makes the Service internal.
func (in Input) requestsInternal() bool {
	annotated := strings.TrimSpace(in.Service.Annotations[setting.InternalLB]) == "true" && !isIgnoredForWhitespace(in, setting.InternalLB)
	return annotated || in.Config.InternalLB
}

// ServiceOf returns the fields of a Service from which the names, tags and descriptions of its resources are built.
func ServiceOf(service *v1.Service) owner.Service {
	return owner.Service{Namespace: service.Namespace, Name: service.Name, UID: string(service.UID)}
}

// PublishedAddresses returns the first address of each IP family in the Service's status. If the status has a hostname
// instead, the address comes from the LoadBalancerAddress annotation. The annotation is ignored if the status is empty,
// because it might have been copied from another Service.
func PublishedAddresses(service *v1.Service) map[v1.IPFamily]string {
	all := map[v1.IPFamily]string{}
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		address := cmp.Or(ips.Canonical(ingress.IP), ips.Canonical(service.Annotations[setting.LoadBalancerAddress]))
		if family := ips.FamilyOf(address); family != "" && all[family] == "" {
			all[family] = address
		}
	}
	return all
}

// UsesPodMembers reports whether the Service has a port without a NodePort, as with allocateLoadBalancerNodePorts:
// false. The members of such a port are pods instead of nodes.
// Source: https://kubernetes.io/docs/concepts/services-networking/service/#load-balancer-nodeport-allocation
func UsesPodMembers(service *v1.Service) bool {
	return service.Spec.Type == v1.ServiceTypeLoadBalancer &&
		slices.ContainsFunc(service.Spec.Ports, func(p v1.ServicePort) bool { return !hasNodePort(p) })
}

func hasNodePort(port v1.ServicePort) bool { return port.NodePort != 0 }

// Internal reports whether the Service must not be reachable from outside. An invalid annotation counts as unset.
func Internal(in Input) bool {
	if in.requestsInternal() {
		return true
	}
	return unknown.StaysInternal(in.forUnknownKeys(new(LastApplied(in))))
}

func (in Input) forUnknownKeys(last *stored.Settings) unknown.Input {
	return unknown.Input{Service: in.Service, Config: &in.Config, LastApplied: last, InternalInCloud: in.actual.Claims.StaysInternal}
}
