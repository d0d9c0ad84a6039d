package assign

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// useIncomingBalancer sets a.balancerID to the load balancer that another cluster is handing over to this Service, if
// there is one. Otherwise the Service would keep its current load balancer, and the incoming one would be deleted as a
// duplicate.
func (a *assigner) useIncomingBalancer() {
	for _, b := range a.balancersMatchingService() {
		forService := a.matchesServiceName(b.Name) || slices.Contains(b.Tags, a.generatedName)
		if forService && a.Cluster.Awaits(b.Tags) {
			a.balancerID = b.ID
		}
	}
}

// recordHandedOver handles a Service whose load balancer b was handed over to another cluster. b might still use the
// Service's security group and certificates. So the function protects b's certificates from deletion, and stops all
// changes for the Service with the role Retired. It does not set that role if the Service has another load balancer or
// is being cleaned up.
func (a *assigner) recordHandedOver(b *tree.Balancer) {
	g := &a.assigned
	for i := range b.Listeners {
		g.ServedElsewhere = append(g.ServedElsewhere, b.Listeners[i].Settings.Refs()...)
	}
	if !a.cleaningUp && g.Balancer == nil {
		g.Role = Retired
		g.Refused = fmt.Errorf("load balancer %s was handed over to another cluster; delete this Service, or remove the annotation %s to get a new one", b.ID, spec.LoadBalancerID)
	}
}

// mayBeHandedOver reports whether this cluster might have handed b over to another cluster: b has changed clusters, and
// its tags do not name this cluster. It is called while the cluster's UID is still unknown, so it looks in the tags for
// the cluster's alternative ID, the UID of the Service default/kubernetes.
func (a *assigner) mayBeHandedOver(b *tree.Balancer) bool {
	return owner.HandedOver(b.Tags) && !slices.ContainsFunc(a.services.find(key{byName, metav1.NamespaceDefault + "/kubernetes"}), func(s *v1.Service) bool {
		return slices.Contains(b.Tags, owner.Cluster{Alias: string(s.UID)}.Tag())
	})
}
