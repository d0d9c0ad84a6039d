package spec

import (
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/request"
	"underlay/pkg/loadbalancer/tree"
)

// This file has what callers ask about the members. Package members has the rules.

// MaxRejoinDelay is the longest time for which a usable node gets no connections because it has failed before.
const MaxRejoinDelay = members.MaxRejoinDelay

// Selects reports whether the Service's node selector matches the node.
func Selects(service *v1.Service, conf config.LoadBalancer, n *v1.Node) bool {
	r := &annotation.Reader{Values: service.Annotations}
	return nodes.Matches(n, r.Scope().Labels(setting.NodeSelector, conf.NodeSelector).Value)
}

// LimitsNodes reports whether there are more nodes than the Service's limit.
func (intent Intent) LimitsNodes() bool {
	return len(intent.request.Nodes.Selected) > intent.request.Members.Limit
}

// NeedsLocalEndpoints reports whether the caller must set Facts.LocalEndpoints before it calls Resolve.
func (intent Intent) NeedsLocalEndpoints(f Facts) bool {
	return members.NeedsLocalEndpoints(intent.inputs(f).members(nil))
}

// MonitoredPools returns the pools whose health checks decide Facts.Search. There are none if all nodes get connections
// anyway. onTrial is true if the pools have members that the search has added.
func (intent Intent) MonitoredPools(f Facts) (pools []*tree.Pool, onTrial bool) {
	return members.MonitoredPools(intent.inputs(f).members(nil))
}

// FollowsPods reports whether only the nodes with a pod are meant to be members of an existing pool of the Service.
func FollowsPods(service *v1.Service, provider string, pool *tree.Pool) bool {
	return members.FollowsPods(service, provider, pool)
}

// PodPort is a port of a Service whose members are pods.
type PodPort struct {
	// Targets maps each pod name to the pod's address and port, one per IP family. A pod is in the pool if at least one
	// of its targets is a member. Terminating pods are omitted, unless all pods of the port are terminating.
	Targets map[string][]tree.Target
	// NeedsSecret is true if the port cannot get a listener or pool before one of its TLS Secrets has a certificate.
	NeedsSecret bool
	// Detection is how long the port's health monitor takes to mark a member that never answers as unhealthy.
	Detection time.Duration
}

// PodPorts returns the Service's ports whose members are pods. It uses the input's Service, Config and Endpoints.
func PodPorts(in Input) []PodPort {
	intent, _ := Read(in) // the error is ignored, because an invalid Service still gets member updates
	var all []PodPort
	for _, p := range lists.Pointers(intent.request.Ports) {
		if !p.UsesPodMembers {
			continue
		}
		result := PodPort{Targets: map[string][]tree.Target{}, NeedsSecret: len(p.Secrets) > 0, Detection: p.Detection()}
		for _, pod := range intent.request.Members.Pods[p.Spec.Name] {
			if pod.Weight > 0 {
				result.Targets[pod.Name] = append(result.Targets[pod.Name], pod.Target)
			}
		}
		all = append(all, result)
	}
	return all
}

// WithoutStoppedPods updates the planned members of a port from newer EndpointSlices. It omits or drains the pods that no
// longer serve, and adds none. The members are returned unchanged if they are nodes.
func (intent Intent) WithoutStoppedPods(key tree.Key, planned []tree.Member, endpoints []*discovery.EndpointSlice, caps tree.Capabilities) []tree.Member {
	p := lists.First(intent.request.Ports, func(p port.Port) bool { return p.Key == key && p.UsesPodMembers })
	if p == nil {
		return planned
	}
	return members.WithoutStoppedPods(p.Spec.Name, planned, endpoints, caps)
}

// UsesPodMembers reports whether the Service is of type LoadBalancer and has a port without a NodePort, whose members are
// pods.
func UsesPodMembers(service *v1.Service) bool { return request.UsesPodMembers(service) }
