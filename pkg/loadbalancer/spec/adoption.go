package spec

import (
	"math"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/adoption"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/request"
	"underlay/pkg/loadbalancer/tree"
)

// Adopted reports whether another controller created the Service's resources on load balancer b, which may be nil. If
// so, values that were set directly in Octavia are saved, and existing members keep their names and addresses. shared
// is true if the Service does not own b.
func (intent *Intent) Adopted(b *tree.Balancer, shared bool) bool {
	return intent.owner().Adopted(b, shared, &intent.lastApplied)
}

func (intent *Intent) owner() existing.Owner {
	o := existing.Owner{Cluster: intent.cluster, Service: intent.service, NodePorts: make([]int, len(intent.request.Ports))}
	for i := range intent.request.Ports {
		o.NodePorts[i] = int(intent.request.Ports[i].Spec.NodePort)
	}
	return o
}

func (intent *Intent) adoptionRequest() *adoption.Request {
	return &adoption.Request{
		Service: intent.service, Ports: intent.request.Ports, Config: &intent.request.Config, Class: intent.request.Class,
		Internal: intent.request.Address.Internal, HasSourceRanges: intent.request.Clients.HasSourceRanges, IPMode: intent.request.IPMode,
		WhitespaceIgnoredKeys: intent.request.WhitespaceIgnoredKeys, LastApplied: &intent.lastApplied,
	}
}

// withUpdatedManualSettings returns a copy of the intent whose manualSettings, the values that an operator set directly
// in Octavia, are up to date with f.Balancer. It reads only f.Version, f.Balancer, f.Shared and f.Exposed.
func (intent Intent) withUpdatedManualSettings(f facts.Facts) Intent {
	adopts := intent.needsAdoption(f.Balancer, f.Shared)
	if upToDate := !adopts && intent.manualSettingsCurrent; upToDate || intent.request.Oversized {
		return intent
	}
	if !adopts && intent.manualSettings == nil {
		return intent.withOperatorValues(f)
	}
	b := intent.inputs(facts.Facts{Version: f.Version, Balancer: f.Balancer, Shared: f.Shared, Exposed: f.Exposed}).adoption()
	if adopts {
		b.PublishedIPMode = intent.request.PublishedIPMode()
		b.LacksFloatingIP = intent.request.Address.Families[0] == v1.IPv6Protocol && f.Balancer.HasVIP(intent.publishedAddresses[v1.IPv4Protocol])
		intent.manualSettings = adoption.Capture(intent.adoptionRequest(), b)
	} else {
		intent.manualSettings = adoption.Refresh(intent.adoptionRequest(), b, intent.manualSettings)
	}
	intent.manualSettingsCurrent = true
	if setsRanges := intent.request.Clients.HasSourceRanges || f.Exposed; setsRanges {
		intent.applied.SourceRanges.Set(stored.Named)
	}
	intent.adopting = intent.adopting || adopts
	return intent
}

// withOperatorValues returns a copy of an intent without manual settings. It has some if an operator has set a value on
// f.Balancer that the controller leaves to the operator.
func (intent Intent) withOperatorValues(f facts.Facts) Intent {
	own, saved := existing.Find(intent.owner(), f, &intent.lastApplied), stored.ManualSettings{}
	if adoption.SaveOperatorValues(intent.adoptionRequest(), &own, saved); len(saved) > 0 {
		intent.manualSettings = saved
	}
	return intent
}

// withManualSettingsFromActual calls withUpdatedManualSettings for callers that do not know the Octavia API version. It
// assumes the newest version.
func (intent Intent) withManualSettingsFromActual(actual tree.Actual) Intent {
	return intent.withUpdatedManualSettings(facts.Facts{Version: tree.Version{Major: 2, Minor: math.MaxInt}, Balancer: actual.Balancer, Shared: !actual.Owned})
}

// needsAdoption reports whether another controller created b, and the values that were set on it directly in Octavia
// have yet to be saved. shared is true if the Service does not own b.
func (intent *Intent) needsAdoption(b *tree.Balancer, shared bool) bool {
	switch {
	case intent.adopting, len(intent.request.Ports) == 0, !intent.Adopted(b, shared):
		return false
	case intent.manualSettings == nil:
		return true
	}
	// Values are already saved. They count for b if they were read from b, or if this cluster created b as a
	// replacement. A load balancer that another cluster is handing over is not a replacement, even if it has this
	// cluster's mark.
	replacement := intent.cluster.Marked(b.Tags, b.Description) && !intent.cluster.Awaits(b.Tags)
	return !intent.lastApplied.Adopted.Is(b.ID) && !replacement
}

// ManualSettings returns a summary of the port settings that an operator made directly in Octavia and that the
// controller preserves, for example "connection-limit=77 (TCP/80)". It returns "" if there are none.
func (intent Intent) ManualSettings() string { return adoption.Describe(intent.manualSettings) }

// NotedClients returns the allowed CIDRs that were set directly in Octavia on the port's listener, or nil. It reads the
// copy in the Service's load-balancer-settings annotation.
func NotedClients(service *v1.Service, port tree.Key) []string {
	last := request.LastApplied(Input{Service: service})
	if allowed, found := last.ManualSettingsFor(service.Namespace+"/"+service.Name).ValueForPort(port, stored.SourceRanges); found {
		return setting.SplitCommas(allowed)
	}
	return nil
}

// ListenersOfOthers returns the listeners of b that do not belong to the Service.
func (intent Intent) ListenersOfOthers(b *tree.Balancer) []tree.Listener {
	o := intent.owner()
	return lists.Filter(b.Listeners, func(l tree.Listener) bool { return !o.Owns(l.Tags, l.Name, l.Pool) })
}
