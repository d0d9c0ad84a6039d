package spec

import (
	"cmp"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// describeBalancer returns the desired state without the addresses, the listeners and the access rules. An existing load
// balancer keeps the settings that cannot change, such as its provider and flavor.
func (in *inputs) describeBalancer() (desired tree.Desired, report problem.Report) {
	intent := in.intent
	name := intent.cluster.BalancerName(intent.service)
	desired = tree.Desired{
		Cluster: intent.cluster, Service: intent.service, BalancerName: name, Capabilities: in.caps,
		KeepFloatingIP: intent.request.KeepFloatingIP, PinnedAddress: intent.pinnedAddress, CascadeDelete: intent.request.Config.CascadeDelete,
		Serial: intent.request.Config.ProviderRequiresSerialAPICalls, KnownAddress: intent.publishedAddresses[v1.IPv4Protocol],
		ObsoleteTags: intent.request.Tags.Obsolete(), PortDescription: intent.request.Address.Floating.PortDescription,
	}
	b := &desired.Balancer
	b.Name, b.Description = name, in.balancerDescription()
	b.Tags, report = intent.request.Tags.OfBalancer(in.caps, in.facts.Balancer, intent.cluster.Tag(), name)
	if actual := in.facts.Balancer; actual != nil {
		if actual.Name == owner.LegacyBalancerName(intent.service) {
			b.Name = actual.Name
		}
		b.Provider, b.FlavorID, b.AvailabilityZone = actual.Provider, actual.FlavorID, actual.AvailabilityZone
		return desired, report
	}
	creation := intent.request.Creation
	b.Provider = creation.Provider.Value
	if b.FlavorID = creation.Flavor.Value; b.FlavorID != "" && !in.caps.Has(tree.Flavors) {
		b.FlavorID = ""
		report.WarnUnsupported(in.caps, setting.FlavorID, creation.Flavor.Key)
	}
	if b.AvailabilityZone = creation.Zone.Value; b.AvailabilityZone != "" && !in.caps.Has(tree.AvailabilityZones) {
		b.AvailabilityZone = ""
		report.WarnUnsupported(in.caps, setting.Zone, cmp.Or(creation.Zone.Key, "[LoadBalancer] "+setting.Zone))
	}
	return desired, report
}

// balancerDescription returns the description of the load balancer. It says that another controller created the load
// balancer in two cases:
//   - Octavia lacks tags. This controller then identifies its cluster in the description, and so overwrites the text that
//     showed who created the load balancer.
//   - A new load balancer inherits the values that an operator set on an adopted one. They can then be read from Octavia
//     again if the load-balancer-settings annotation is lost.
func (in *inputs) balancerDescription() string {
	intent, actual := in.intent, in.facts.Balancer
	inherits := actual == nil && intent.manualSettings != nil && intent.lastApplied.Adopted.HasValue()
	switch hasTags := in.caps.Has(tree.Tags); {
	case inherits, in.existing.Adopted && !hasTags:
		return intent.cluster.AdoptedBalancerDescription(intent.service)
	case hasTags && actual != nil && actual.Description != "":
		return actual.Description // the tags identify the owner, so the description can stay as it is
	default:
		return intent.cluster.BalancerDescription(intent.service)
	}
}
