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

// followHandover makes the Service refer to a load balancer that another cluster is handing over to it, in place of the
// load balancer in its annotation. Otherwise the incoming load balancer would be deleted as a duplicate.
func (a *assigner) followHandover() {
	for _, b := range a.matchingBalancers() {
		forService := a.matchesServiceName(b.Name) || slices.Contains(b.Tags, a.generatedName)
		if forService && a.Cluster.Awaits(b.Tags) {
			a.balancerID = b.ID
		}
	}
}

// recordHandedOver handles a Service whose load balancer was handed over to another cluster. Nothing is changed for the
// Service until it is deleted, because the load balancer uses its security group and certificates until the other cluster
// has replaced them.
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

// mayBeHandedAway reports whether a load balancer was handed over, and its tags do not identify this cluster as the
// recipient. The cluster UID is unknown here, so the UID of the Service default/kubernetes identifies the cluster.
func (a *assigner) mayBeHandedAway(b *tree.Balancer) bool {
	return owner.HandedOver(b.Tags) && !slices.ContainsFunc(a.services.find(key{byName, metav1.NamespaceDefault + "/kubernetes"}), func(s *v1.Service) bool {
		return slices.Contains(b.Tags, owner.Cluster{Alias: string(s.UID)}.Tag())
	})
}
