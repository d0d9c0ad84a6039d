package spec

import (
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
)

// Draining reports whether a node is being removed: it stays a member until it is deleted, and gets new connections
// only for its own pods of a Service with externalTrafficPolicy=Local.
func Draining(n *v1.Node) bool { return newNode(n).leaving }

// OutOfService reports whether a node is declared dead: it is Draining, and its own pods get no connections either.
func OutOfService(n *v1.Node) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t v1.Taint) bool { return t.Key == v1.TaintNodeOutOfService })
}

// Excluded reports whether a label keeps the node out of all load balancers, as
// the framework reads it (cloud-provider, controllers/service,
// nodeIncludedPredicate): "false" does not.
func Excluded(n *v1.Node) bool {
	value, labelled := n.Labels[v1.LabelNodeExcludeBalancers]
	if !labelled {
		return false
	}
	no, err := strconv.ParseBool(value)
	return err != nil || no
}

// BalancerID is the id of the load balancer that the Service names, as the APIs write ids; a value that is not an id is
// returned unchanged, and "" where there is none.
func BalancerID(service *v1.Service) string {
	text := strings.TrimSpace(service.Annotations[LoadBalancerID])
	if id, ok := config.ParseUUID(text); ok {
		return id
	}
	return text
}

// Internal reports whether the Service must not be reachable from outside: its annotation or internal-lb says so. An
// invalid annotation counts as unset, as in Read.
func Internal(service *v1.Service, conf config.LoadBalancer) bool {
	return conf.InternalLB || strings.TrimSpace(service.Annotations[internalLB]) == "true"
}
