package explain

import (
	"net/netip"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// requiredClients returns the clients that must be able to reach a port: those of the source ranges that the dry run admits.
// If the dry run does not say which those are, an internal Service without source ranges requires only the subnets of its VIPs.
func (f *serviceFacts) requiredClients(key tree.Key) access.Clients {
	requested := access.Listed(access.SourceRanges(f.service)).At(f.balancer.Value)
	switch intended := f.preview.Value.Clients[key]; {
	case intended.Complete:
		return requested.Intersect(intended.Clients)
	case f.internal() && len(f.sourceRanges()) == 0:
		return access.Union(lists.Filter(lists.Map(f.vips(), func(vip tree.VIP) netip.Prefix { return f.cidr(vip.SubnetID) }), netip.Prefix.IsValid)...)
	}
	return requested
}

// knowsClients reports whether the dry run says which clients the Service is meant to admit.
func (f *serviceFacts) knowsClients() bool { return f.preview.Value.Clients != nil }

// exposureHop reports whether clients that the Service does not allow can connect, and the controller manager cannot
// prevent it. planHop reports what the controller manager will correct. hop is the one that restricts the clients.
func (f *serviceFacts) exposureHop(hop string) Hop {
	found := first(f.preview.Value.Warnings, func(n *spec.Notice) bool { return n.Exposed })
	switch {
	case found != nil:
		return broken(hop, "clients that the Service does not allow can connect", "The Service is not protected: "+oneLine(found.Message)+".",
			f.describeCommand(), seeManual(manualAccess)).asWarning()
	case !f.knowsClients() && len(f.sourceRanges()) > 0:
		return f.notPlannedHop(hop, "it is not known whether the source ranges are enforced")
	}
	return ok(hop)
}
