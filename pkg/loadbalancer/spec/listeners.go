package spec

import (
	"slices"

	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/kept"
	"underlay/pkg/loadbalancer/spec/internal/listener"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// resolveListeners sets the desired listener, pool, members and monitor of each port.
func (r *resolver) resolveListeners() {
	builder := r.newListenerBuilder()
	r.followsPods = builder.mayFollowPods()
	builder.setAdoptedDescription()
	builder.skipNewNodesIfSelectorInvalid()
	builder.chooseMemberNodes()
	all := builder.merger.MetricsListeners(r.annotations.Invalid)
	for i := range r.ports {
		if l := builder.buildListener(&r.ports[i]); l != nil {
			all = append(all, *l)
		}
	}
	all = append(all, builder.buildMetricsListeners()...)
	slices.SortFunc(all, func(a, b tree.Listener) int { return a.Key().Compare(b.Key()) })
	for i := 1; i < len(all); i++ {
		if all[i].Key() == all[i-1].Key() {
			r.report.Reject("spec.ports", all[i].Key().String(), "is listed twice", "Octavia allows one listener per port and transport (TCP, UDP, SCTP); use another port")
		}
	}
	builder.fitMembersIntoHeartbeat(all)
	r.desired.Balancer.Listeners = all
	if !r.oversized {
		r.addTags()
	}
}

// listenerBuilder combines the desired listeners with their members and allowed CIDRs.
type listenerBuilder struct {
	*resolver
	existing  existing.Resources
	merger    *kept.Merger
	listeners *listener.Input
}

func (r *resolver) newListenerBuilder() *listenerBuilder {
	builder := &listenerBuilder{resolver: r, existing: existing.Find(r.owner(), r.facts, &r.lastApplied)}
	builder.merger = kept.NewMerger(kept.Input{
		Ports: r.ports, Manual: r.manualSettings, Existing: &builder.existing, Capabilities: r.caps,
		LastApplied: &r.lastApplied, SerialAPICalls: r.config.ProviderRequiresSerialAPICalls,
	})
	builder.listeners = r.listenerInput(r.caps, r.facts, &builder.existing)
	return builder
}

// listenerInput returns what package listener needs. own holds the Service's resources in f.
func (intent *Intent) listenerInput(caps tree.Capabilities, f facts.Facts, own *existing.Resources) *listener.Input {
	return &listener.Input{
		Capabilities: caps, Balancer: f.Balancer, Existing: own,
		Service: intent.service, BalancerName: intent.cluster.BalancerName(intent.service), PoolKeys: intent.poolKeys,
		ConfiguredProvider: intent.config.LBProvider, ClassMethod: intent.class.LBMethod,
		Certificates: f.Certificates, StoredCertificates: f.StoredCertificates,
	}
}

func (builder *listenerBuilder) existingPool(p *port.Port) *tree.Pool {
	return p.ExistingPool(&builder.existing)
}

// setAdoptedDescription notes in the load balancer's description that another controller created it, if Octavia lacks
// tags. Without tags, this controller identifies its cluster in the description, and so overwrites the text that showed
// who created the load balancer.
func (builder *listenerBuilder) setAdoptedDescription() {
	if builder.existing.Adopted && !builder.caps.Has(tree.Tags) {
		builder.desired.Balancer.Description = builder.cluster.AdoptedBalancerDescription(builder.service)
	}
}

// buildListener returns the desired listener of a port, with its pool. It returns nil if the listener cannot be created
// yet, because its certificate is missing or the Service is too large. Of a Service that is too large, only the members
// are updated.
func (builder *listenerBuilder) buildListener(requested *port.Port) *tree.Listener {
	if builder.oversized && builder.existing.ByKey[requested.Key] == nil {
		return nil
	}
	effective, problems := builder.merger.Merge(requested)
	build := listener.Build
	if builder.oversized {
		build, problems = listener.Unchanged, nil
	}
	l, report := build(builder.listeners, effective)
	builder.report.Add(problem.Report{Problems: problems})
	if builder.report.Add(report); l == nil {
		return nil
	}
	p, pool := &effective.Port, l.Pool
	p.ListenerProtocol, p.PoolProtocol = l.Protocol, pool.Protocol

	pool.Members = builder.desiredMembers(p, pool.Monitor)
	if !builder.caps.Has(tree.Weights) {
		pool.Members = slices.DeleteFunc(pool.Members, func(m tree.Member) bool { return *m.Weight == 0 })
	}
	pool.Members = builder.trimToQuota(p, pool.Members)
	builder.followPods(p, pool)
	builder.preserveMemberSettings(p, pool.Members, effective.MonitorPort)
	builder.report.Add(listener.CheckMonitor(builder.caps, &effective, pool))
	if builder.oversized {
		return l
	}
	if builder.allowedCIDRs == nil {
		builder.allowedCIDRs = builder.desiredAllowedCIDRs()
	}
	l.Settings.AllowedCIDRs = builder.allowedCIDRs
	builder.preserveAllowedCIDRs(p, l)
	builder.tagPoolIfFollowingPods(p, pool)
	return l
}

// actualListener returns the existing listener with the given transport protocol and port, or nil.
func (r *resolver) actualListener(key tree.Key) *tree.Listener {
	if r.facts.Balancer == nil {
		return nil
	}
	return r.facts.Balancer.Listener(key)
}
