// Package tree defines plain value types for the desired and the actual state of a load balancer, its child resources,
// and related Neutron and Barbican resources. It depends on no API client and no Kubernetes object. The rest of
// pkg/loadbalancer uses its types.
//
// All types follow one convention. In a desired value, a nil pointer, slice or map means "unmanaged: leave it
// unchanged". In an actual value it means "the API did not report it". An empty slice that is not nil means "none".
package tree
