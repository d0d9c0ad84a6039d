package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/adoption"
	"underlay/pkg/loadbalancer/spec/internal/clients"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/spec/internal/kept"
	"underlay/pkg/loadbalancer/spec/internal/listener"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/request"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// inputs builds the input of each part from an Intent and the cloud's state. It holds no results, and no part changes it.
type inputs struct {
	intent   *Intent
	facts    Facts
	caps     tree.Capabilities
	existing existing.Resources
}

func (intent *Intent) inputs(f Facts) *inputs {
	if f.PortIndex == nil {
		f.PortIndex = neutron.IndexPorts(f.Ports)
	}
	caps := tree.Capabilities{Version: f.Version, Provider: intent.request.Creation.Provider.Value}
	if f.Balancer != nil && f.Balancer.Provider != "" {
		caps.Provider = f.Balancer.Provider
	}
	return &inputs{intent: intent, facts: f, caps: caps, existing: existing.Find(intent.owner(), f, &intent.lastApplied)}
}

// withoutPorts returns the inputs for a Service that does not have the omitted ports.
func (in *inputs) withoutPorts(omitted map[tree.Key]bool) *inputs {
	if len(omitted) == 0 {
		return in
	}
	intent := *in.intent
	intent.request.Ports = lists.Filter(intent.request.Ports, func(p port.Port) bool { return !omitted[p.Key] })
	return intent.inputs(in.facts)
}

// place returns the placement for callers that leave it to Resolve to report the problems.
func (in *inputs) place() *address.Placement {
	placement, _ := address.Place(in.address())
	return &placement
}

func (in *inputs) address() address.Input {
	intent := in.intent
	result := address.Input{
		Request: intent.request.Address, Facts: in.facts, Caps: in.caps, Nodes: intent.request.Nodes,
		Ranges: intent.request.Clients.Ranges, HasSourceRanges: intent.request.Clients.HasSourceRanges, Published: intent.publishedAddresses,
		OnlyTCPToNodes: !slices.ContainsFunc(intent.request.Ports, func(p port.Port) bool { return p.Key.Transport != tree.TCP || p.UsesPodMembers }),
		HasListeners:   len(in.existing.Listeners) > 0, WasGuest: intent.lastApplied.SharedWith.HasValue(),
	}
	if previous := intent.lastApplied.SubnetID.Value(); intent.request.Exemptions.Allow(&intent.request.Config, setting.SubnetID, previous) {
		result.PreviousSubnetID = previous
	}
	return result
}

func (in *inputs) immutable(placement *address.Placement) address.ImmutableInput {
	intent := in.intent
	result := address.ImmutableInput{
		Input: in.address(), Placement: placement, Creation: intent.request.Creation, Last: &intent.lastApplied,
		IsInvalid: intent.request.Annotations.Invalid.Has,
	}
	if b := in.facts.Balancer; b != nil {
		ownAfterRename := !in.facts.Shared && intent.service.MatchesBalancerName(b.Name)
		result.CreatedForService = b.Name == intent.cluster.BalancerName(intent.service) || ownAfterRename
		result.ReplacementRequested = intent.HasOpenRequest(b)
	}
	return result
}

func (in *inputs) floating(placement *address.Placement) address.FloatingInput {
	intent := in.intent
	result := address.FloatingInput{
		Request: intent.request.Address, Placement: placement, Facts: in.facts, Caps: in.caps,
		Description: owner.WithKeepRequest(intent.cluster.FloatingIPDescription(intent.service), intent.request.KeepFloatingIP || intent.pinnedAddress != ""),
		HasIngress:  intent.request.HasIngress, Published: intent.publishedAddresses, LastAddress: intent.lastAddress,
		LastRequest: intent.lastApplied.FloatingIPRequest, Attached: intent.request.Exemptions.HasFloatingIP,
		MayBeMeantInternal: intent.request.MayBeMeantInternal, ForbiddenSubnet: in.forbiddenFloatingSubnet(),
	}
	if invalid := intent.request.Annotations.Invalid.ProblemsFor(request.AddressSettings); len(invalid) > 0 {
		result.InvalidSetting = &invalid[0]
	}
	return result
}

func (in *inputs) members(placement *address.Placement) members.Input {
	intent := in.intent
	return members.Input{
		Request: intent.request.Members, Service: intent.service.String(), Families: intent.request.Address.Families, Nodes: intent.request.Nodes,
		Ports: lists.Map(lists.Pointers(intent.request.Ports), in.memberPort), Placement: placement,
		Existing: in.existing, HasIngress: intent.request.HasIngress, Last: &intent.lastApplied, Facts: in.facts, Caps: in.caps,
	}
}

func (in *inputs) memberPort(p *port.Port) members.Port {
	_, tuned := in.intent.manualSettings.ValueForPort(p.Key, stored.KeepMemberSettings)
	return members.Port{
		Key: p.Key, Name: p.Spec.Name, NodePort: int(p.Spec.NodePort), TargetPort: p.Spec.TargetPort.IntValue(),
		UsesPods: p.UsesPodMembers, HealthCheckNodePort: p.HealthCheckNodePort, PoolProtocol: p.PoolProtocol, Tuned: tuned,
	}
}

func (in *inputs) clients(placement *address.Placement, backends []members.Backend) clients.Input {
	intent, conf := in.intent, &in.intent.request.Config
	result := clients.Input{
		Request: intent.request.Clients, Cluster: intent.cluster, Service: intent.service,
		Config:   clients.Config{InternalLB: conf.InternalLB, ManageSecurityGroups: conf.ManageSecurityGroups, AllowUnenforcedRanges: conf.AllowUnenforcedRanges},
		Internal: intent.request.Address.Internal, AnnotatedInternal: intent.request.Annotations.Text(setting.InternalLB, "").Value == "true",
		Families: intent.request.Address.Families, VIPGroups: intent.request.VIPGroups,
		HasMetrics: intent.request.Metrics.Port.Value != 0, MetricsRanges: source.Ranges(intent.request.Metrics.Ranges),
		NoImplicitSources: intent.manualSettings.HasServiceWideValue(stored.NoImplicitSources), Oversized: intent.request.Oversized,
		Nodes: intent.request.Nodes, PodRoutes: intent.request.Members.PodRoutes, MemberSubnetID: intent.request.Members.SubnetID,
		Placement: placement, Backends: backends,
		HasIngress: intent.request.HasIngress, PublishesHostname: intent.request.PublishedIngress.Hostname != "", Published: intent.publishedAddresses,
		HasFloatingIP: intent.request.Exemptions.HasFloatingIP, Last: &intent.lastApplied, Existing: in.existing, Facts: in.facts, Caps: in.caps,
	}
	ofMembers, conflicts := in.members(placement), in.findTLSConflicts()
	for i, p := range lists.Pointers(intent.request.Ports) {
		result.Ports = append(result.Ports, in.clientPort(p, ofMembers.PortNumbers(&ofMembers.Ports[i])))
		result.Ports[i].TLSConflict = conflicts[p.Key]
	}
	return result
}

func (in *inputs) clientPort(p *port.Port, memberPorts []int) clients.Port {
	_, manualTLS := in.intent.manualSettings.ValueForPort(p.Key, setting.TLSContainer)
	result := clients.Port{
		Key: p.Key, MemberPorts: memberPorts, HealthCheckNodePort: p.HealthCheckNodePort,
		Exists:        in.existing.ByKey[p.Key] != nil || p.ExistingPool(&in.existing) != nil,
		TerminatesTLS: p.ListenerProtocol == tree.TerminatedHTTPS || manualTLS,
	}
	result.ManualCIDRs, result.HasManualCIDRs = in.intent.manualSettings.ValueForPort(p.Key, stored.SourceRanges)
	return result
}

func (in *inputs) merger() *kept.Merger {
	intent := in.intent
	return kept.NewMerger(kept.Input{
		Ports: intent.request.Ports, Manual: intent.manualSettings, Existing: &in.existing, Capabilities: in.caps,
		LastApplied: &intent.lastApplied, SerialAPICalls: intent.request.Config.ProviderRequiresSerialAPICalls,
	})
}

func (in *inputs) listener() *listener.Input {
	intent := in.intent
	return &listener.Input{
		Capabilities: in.caps, Balancer: in.facts.Balancer, Existing: &in.existing,
		Service: intent.service, BalancerName: intent.cluster.BalancerName(intent.service), PoolKeys: intent.poolKeys,
		ConfiguredProvider: intent.request.Config.LBProvider, ClassMethod: intent.request.Class.LBMethod,
		Certificates: in.facts.Certificates, StoredCertificates: in.facts.StoredCertificates,
	}
}

func (in *inputs) adoption() *adoption.Balancer {
	var families []v1.IPFamily
	if b := in.facts.Balancer; b != nil {
		families = address.FamiliesOf(b, in.intent.request.Address.Families)
	}
	means := clients.FindMeans(in.facts, in.caps, families, in.intent.request.VIPGroups, in.intent.request.Config.ManageSecurityGroups)
	return &adoption.Balancer{
		Listeners: in.listener(), VIPFamilies: families, Exposed: in.facts.Exposed,
		ListenersCanRestrictClients: means.Listeners, ManagedGroupEnforcesRanges: means.ManagedGroup,
	}
}
