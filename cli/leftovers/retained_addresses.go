package leftovers

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// KeepReason says why a floating IP is kept instead of deleted.
type KeepReason struct {
	Why string
	// Needed is true if another cluster needs the floating IP, so its deletion must not be suggested.
	Needed bool
}

// Keep computes Project.Keep from a project whose Spared is set. A floating IP is kept if a Service of another cluster
// requests it, or if its own Service requested that. If reasonForAll is not empty, all other floating IPs are kept with
// that reason. Keep makes no API calls.
func Keep(p Project, owners Owners, reasonForAll string) map[string]KeepReason {
	reasons := map[string]KeepReason{}
	for _, address := range p.FloatingIPs {
		// A protected floating IP stays anyway, and its cluster may be running and withdraw the request.
		requested := p.Spared[address.ID] == "" && (owner.HasKeepRequest(address.Description) || owners.isRetainedByService(address.Address))
		switch why := owners.requestedByOtherClusterMessage(address.Address); {
		case why != "":
			reasons[address.ID] = KeepReason{Why: why, Needed: true}
		case reasonForAll != "":
			reasons[address.ID] = KeepReason{Why: reasonForAll}
		case requested:
			reasons[address.ID] = KeepReason{Why: "its Service had keep-floatingip, or requested this address"}
		}
	}
	return reasons
}

// isRetainedByService reports whether one of Witness.Services has the address and protects it from deletion. The floating
// IP may lack the record of that, for example if cloud-provider-openstack served the Service.
func (o Owners) isRetainedByService(address string) bool {
	return slices.ContainsFunc(o.fromKubernetes.Services, func(s *v1.Service) bool {
		has := spec.ShownAddress(s) == address || s.Annotations[spec.LoadBalancerAddress] == address
		return has && spec.AsksToKeep(s) || spec.PinnedAddress(s) == address
	})
}

// isUnusedAfterCleanup reports whether a floating IP is unattached once the planned jobs are done.
func (f *cleanupPlanner) isUnusedAfterCleanup(address *tree.FloatingIP) bool {
	return address.PortID == "" || f.deletedVIPPorts[address.PortID]
}

// reportKept adds a floating IP to Found.Kept, with the command that deletes it unless something still needs it. owned
// is false if the floating IP may belong to another cluster with the same name.
func (f *cleanupPlanner) reportKept(address *tree.FloatingIP, why string, owned bool) {
	kept := Kept{What: "floating IP " + address.Address, FloatingIP: true, Why: why}
	switch {
	case !f.isUnusedAfterCleanup(address):
		kept.Why += ". It is attached to " + f.describePort(address.PortID)
	case f.Keep[address.ID].Needed:
	case f.Spared[address.ID] != "":
		kept.Why += ", and " + f.Spared[address.ID]
	case owned:
		kept.Why += ". If you no longer need it, run"
		kept.Command = text.Commandf("openstack floating ip delete %s", address.Address)
	default:
		kept.Why += ". To look up its owner, run"
		kept.Command = text.Commandf("openstack floating ip show %s", address.Address)
	}
	f.found.Kept = append(f.found.Kept, kept)
}

// planMarkAsKept adds a job that marks the floating IP as kept if it is in Project.Keep, and reports whether it added a
// job. A floating IP without a known cluster UID might belong to another cluster, so its description is changed only if
// that is necessary to save it from deletion.
func (f *cleanupPlanner) planMarkAsKept(address *tree.FloatingIP) bool {
	info := ownerOfFloatingIP(address)
	identified := len(f.uidsByService.withClusterUID(info).uids) > 0
	deletable := f.Spared[address.ID] == "" && f.isUnusedAfterCleanup(address)
	if f.Keep[address.ID].Why == "" || !identified && !deletable {
		return false
	}
	description := owner.AsKept(address.Description)
	if !owner.HasClusterMark(description) && f.selector.UID != "" {
		description = owner.Cluster{Name: info.clusterName, UID: f.selector.UID}.KeptFloatingIPDescription(parseServiceName(info.service))
	}
	mark := plan.DescribeFloatingIP{ID: address.ID, Address: address.Address, Description: description}
	f.found.Shared = append(f.found.Shared, Job{Steps: []step.Step{mark}})
	f.reportKept(address, "kept on request: "+f.Keep[address.ID].Why, true)
	return true
}

// reportKeptFloatingIPs adds an entry to Found.Kept for each of the cluster's floating IPs that is already marked
// as kept in its description.
func (f *cleanupPlanner) reportKeptFloatingIPs() {
	for _, address := range f.FloatingIPs {
		if !strings.HasPrefix(address.Description, owner.KeptPrefix) || !ownerFromDescription(owner.AsCreated(address.Description)).belongsTo(f.selector) {
			continue
		}
		// The description says for which Service the floating IP was kept, but not why, so the message gives no cause.
		why := "it is marked as kept for Service " + owner.ServiceOfDescription(address.Description)
		if owner.WasReplaced(address.Description) {
			why = "kept by the handover that replaced it"
		}
		if reason := f.Keep[address.ID]; reason.Needed {
			why += ", and " + reason.Why
		}
		f.reportKept(&address, why, f.selector.UID != "" && owner.DescribedCluster(address.Description) == f.selector.UID)
	}
}
