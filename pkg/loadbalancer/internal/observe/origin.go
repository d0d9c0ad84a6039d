package observe

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// AnnotatedBalancerID returns the ID in the load-balancer-id annotation, or "" if there is no valid ID.
func AnnotatedBalancerID(service *v1.Service) string {
	id, _ := config.ParseUUID(strings.TrimSpace(service.Annotations[spec.LoadBalancerID]))
	return id
}

// ReplacementOrigin returns the owner.Origin to store on a new load balancer. origin and id describe the load balancer
// that it replaces. The result lists a limited number of earlier load balancer IDs, but never drops an ID that is still
// in the load-balancer-id annotation of this Service or a related one.
func (observed *Observation) ReplacementOrigin(origin owner.Origin, id string) owner.Origin {
	inUse := append(lists.Map(observed.RelatedServices(), AnnotatedBalancerID), AnnotatedBalancerID(observed.Kube.Service))
	return origin.Successor(id, inUse...)
}

// originForRecreation returns the owner.Origin to store on a load balancer that is recreated at the same address. It
// lists the IDs of the earlier load balancers, so that a Service that still has an old ID can find the new one.
//
// The result is empty if the Service has no address in its status. The IDs cannot be trusted then, because the
// annotations might have been copied from another Service's manifest.
func (observed *Observation) originForRecreation() (origin owner.Origin) {
	lost, claim := observed.Actual.MissingID, spec.ClaimOf(observed.Kube.Input)
	switch {
	case claim.Shown == "", len(observed.Assigned.Lost) > 0:
		return origin
	case lost == "", !claim.Recorded: // the Service's annotations were removed
		// Leave Origin.Replaces empty. These IDs come from other Services, and the controller is allowed to delete the
		// load balancer that Replaces names.
		return owner.Origin{FormerIDs: owner.NewHistory(observed.danglingIDsOfSharingServices())}
	}
	if ids := stored.BalancerIDsOf(observed.Kube.Service); ids.Current == lost {
		origin.FormerIDs = owner.NewHistory(ids.Former)
	}
	return observed.ReplacementOrigin(origin, lost)
}

// danglingIDsOfSharingServices returns the IDs of deleted load balancers that other Services shared with this Service,
// and still have in their load-balancer-id annotation. It omits an ID if an existing load balancer has replaced that
// one.
func (observed *Observation) danglingIDsOfSharingServices() (ids []string) {
	self := spec.ServiceOf(observed.Kube.Service)
	for _, s := range observed.Kube.Services {
		id := AnnotatedBalancerID(s)
		if id == "" || !self.MatchesBalancerName(spec.MentionsOf(s).SharedWith) {
			continue
		}
		if observed.IsDanglingID(id) {
			ids = append(ids, id)
		}
	}
	return lists.Unique(ids)
}

// IsDanglingID reports whether no load balancer has this ID, or lists it as a predecessor.
func (observed *Observation) IsDanglingID(id string) bool {
	return !slices.ContainsFunc(observed.ProjectBalancers, func(b *tree.Balancer) bool {
		return b.ID == id || slices.Contains(b.Origin().Predecessors(), id)
	})
}

// SetOrigin writes origin into the tags or the description of the desired load balancer.
func SetOrigin(desired *tree.Desired, origin owner.Origin) {
	b := &desired.Balancer
	b.Tags, b.Description = origin.Write(desired.Cluster, b.Tags, b.Description)
}

// FindTrialBalancer returns the temporary test load balancer of a Service whose own load balancer is deleted and not yet
// recreated, or nil. The test load balancer is created before that deletion, to prove that Octavia can create one. It
// also records the deleted load balancer's settings and address, so that they survive a restart of the controller.
func (observed *Observation) FindTrialBalancer() *tree.Balancer {
	if observed.Actual.Balancer != nil {
		return nil
	}
	return lists.Find(observed.Assigned.Standby, func(b *tree.Balancer) bool { return owner.IsTrialName(b.Name) && b.Provisioning == tree.Active })
}

// inheritFromDeletedBalancer adds the Service's history to the desired state of a load balancer that is about to be
// created: the IDs of earlier load balancers, and a mark that the replace annotation is handled.
//
// If a temporary test load balancer exists (see FindTrialBalancer), the history is copied from it, along with the private
// VIP and the QoS policy that it has recorded.
func (observed *Observation) inheritFromDeletedBalancer() {
	origin := observed.originForRecreation().Fulfilling(observed.Kube.Request(), observed.Intent.FulfilledRequests(&tree.Balancer{}))
	if trial := observed.FindTrialBalancer(); trial != nil {
		origin = trial.Origin()
		deleted := tree.Balancer{VIP: trial.Public()}
		deleted.VIP.Address, origin.Restores = origin.Restores, ""
		deleted.AdditionalVIPs = []tree.VIP{deleted.VIP}
		observed.Desired.Balancer = plan.AtAddressesOf(observed.Desired.Balancer, &deleted)
		observed.Desired.Balancer.VIPQoSPolicyID = trial.VIPQoSPolicyID
	}
	SetOrigin(&observed.Desired, origin)
}
