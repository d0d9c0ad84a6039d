package leftovers

import (
	"cmp"
	"strings"

	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// Keep computes Project.Keep: the floating IPs to keep instead of deleting, as a map from ID to reason. A floating IP
// is kept if a Service of another cluster requests it. If reasonForAll is not empty, all other floating IPs are kept
// with that reason. Keep makes no API calls.
func Keep(p Project, owners Owners, reasonForAll string) map[string]string {
	reasons := map[string]string{}
	for _, address := range p.FloatingIPs {
		if why := owners.requestedByOtherClusterMessage(address.Address); why != "" {
			reasons[address.ID] = why
		} else if reasonForAll != "" {
			reasons[address.ID] = reasonForAll
		}
	}
	return reasons
}

// planMarkAsKept adds a job that marks the floating IP as kept if it is in Project.Keep, and reports whether it added a
// job. A floating IP without a known cluster UID might belong to another cluster, so its description is changed only if
// that is necessary to save it from deletion.
func (f *cleanupPlanner) planMarkAsKept(address *tree.FloatingIP) bool {
	info := ownerOfFloatingIP(address)
	identified := len(f.uidsByService.withClusterUID(info).uids) > 0
	deletable := f.Spared[address.ID] == "" && (address.PortID == "" || f.deletedVIPPorts[address.PortID])
	if f.Keep[address.ID] == "" || !identified && !deletable {
		return false
	}
	description := owner.AsKept(address.Description)
	if !owner.HasClusterMark(description) && f.selector.UID != "" {
		description = owner.Cluster{Name: info.clusterName, UID: f.selector.UID}.KeptFloatingIPDescription(parseServiceName(info.service))
	}
	mark := plan.DescribeFloatingIP{ID: address.ID, Address: address.Address, Description: description}
	f.found.Shared = append(f.found.Shared, Job{Steps: []step.Step{mark}})
	f.found.Kept = append(f.found.Kept, Kept{What: "floating IP " + address.Address, FloatingIP: true, Why: "kept on request: " + f.Keep[address.ID]})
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
		switch needed := cmp.Or(f.Keep[address.ID], f.Spared[address.ID]); {
		case address.PortID != "":
		case needed != "":
			why += ", and " + needed
		case f.selector.UID != "" && owner.DescribedCluster(address.Description) == f.selector.UID:
			why += ". If you no longer need it, run: openstack floating ip delete " + address.Address
		default: // Do not suggest deletion, because the floating IP may belong to another cluster with the same name.
			why += ". To look up its owner, run: openstack floating ip show " + address.Address
		}
		f.found.Kept = append(f.found.Kept, Kept{What: "floating IP " + address.Address, FloatingIP: true, Why: why})
	}
}
