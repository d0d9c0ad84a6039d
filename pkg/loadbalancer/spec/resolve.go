package spec

import (
	"cmp"
	"slices"
	"strings"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/adoption"
	"underlay/pkg/loadbalancer/spec/internal/clients"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/request"
	"underlay/pkg/loadbalancer/tree"
)

// Resolve returns the Service's desired state in this cloud, and the Warning events to emit. The error contains a
// Problem for each setting that cannot be applied and must not be ignored. After an error, the caller must only
// restrict access and update members (see plan.Essentials).
//
// Resolve does not set Desired.Shared; the caller must do that.
func (intent Intent) Resolve(f Facts) (tree.Desired, []Notice, error) {
	intent = intent.withUpdatedManualSettings(f).withoutIPv6IfExposed(f)
	var ofManual problem.Report
	intent.manualSettings, ofManual = adoption.Validate(&intent.request.Config, intent.manualSettings, intent.request.Exemptions)
	if f.TLSProhibited {
		intent.manualSettings = adoption.WithoutCloudDefaults(intent.manualSettings)
	}
	in := intent.inputs(f)

	// These parts look at all ports of the Service, and decide which of them can be opened.
	desired, ofBalancer := in.describeBalancer()
	placement, ofPlacement := address.Place(in.address())
	backends, ofBackends := members.Find(in.members(&placement))
	report := problem.Merge(intent.report, ofManual, adoption.Advise(intent.manualSettings), ofBalancer, ofPlacement, ofBackends)
	policy, ofPolicy := clients.Decide(in.clients(&placement, backends), len(report.Problems) > 0)

	// These parts look only at the ports that are opened.
	in = in.withoutPorts(policy.Omitted)
	listeners, ofListeners := in.buildListeners()
	assigned, ofMembers := members.Assign(in.members(&placement), backends, listeners.pending)
	enforced, ofEnforcement := clients.Enforce(in.clients(&placement, nil), policy, assigned)
	floating, ofFloating := address.FloatingIP(in.floating(&placement))

	b := &desired.Balancer
	b.VIP, b.AdditionalVIPs, b.VIPSecurityGroupIDs, b.Listeners = placement.VIP, placement.AdditionalVIPs, policy.VIPGroupIDs, enforced.Listeners
	desired.FloatingIP, desired.ReservedAddress = floating.IP, floating.ReservedAddress
	desired.Selection = assigned.Selection
	desired.AdmittedPorts, desired.Refusal = policy.AdmittedPorts, policy.Refusal
	desired.SecurityGroup, desired.ClientLimit = enforced.SecurityGroup, enforced.ClientLimit
	var ofTags problem.Report
	if !intent.request.Oversized {
		desired, ofTags = intent.request.Tags.Add(desired)
	}
	report = problem.Merge(report, ofPolicy, ofListeners, ofMembers, ofEnforcement, ofFloating, ofTags,
		listeners.checkMonitors(in.caps, enforced.Listeners), address.CheckImmutable(in.immutable(&placement)), in.checkInvalidPlacement())
	if slices.Contains(report.Problems, address.NoNodes) {
		report.Notices = nil // the warnings are unreliable while the VIP's subnet is unknown
	}
	return desired, report.SortedNotices(), report.Join()
}

// Needs returns which Neutron resources the caller must list before calling Resolve.
func (intent Intent) Needs() Needs {
	forMembers := intent.request.Members.Needs(intent.request.Nodes, intent.request.Address.Families[0], intent.request.Address.VIP.Subnet.Value != "")
	forSecurityGroup := Needs{Subnets: intent.request.Config.ManageSecurityGroups, Ports: intent.request.Config.ManageSecurityGroups}
	return intent.request.Address.Needs().And(forMembers).And(forSecurityGroup)
}

// Checks returns which optional cloud state the caller should read for this Service. f must already contain the
// required state (see Needs), and the subnets if they can be read.
func (intent Intent) Checks(f Facts) Checks {
	in := intent.inputs(f)
	placement := in.place()
	checks := clients.Checks(in.clients(placement, nil))
	checks.Ports = checks.Ports || members.NeedsPorts(in.members(placement))
	return checks
}

// DesiredForDeletion returns the desired state of a Service that is deleted or no longer of type LoadBalancer. The
// state has no resources, except for a VIP port that the user created. The function never fails, because invalid
// annotations must not block the deletion. If keep-floatingip is invalid, the floating IP is kept, because a released
// address may be lost forever.
func DesiredForDeletion(in Input) tree.Desired {
	service := ServiceOf(in.Service)
	port, _ := config.ParseUUID(cmp.Or(request.LastApplied(in).PortID.Value(), strings.TrimSpace(in.Service.Annotations[PortID])))
	return tree.Desired{
		Balancer: tree.Balancer{VIP: tree.VIP{PortID: port}},
		Cluster:  in.Cluster, Service: service, BalancerName: in.Cluster.BalancerName(service), Gone: true,
		CascadeDelete:  in.Config.CascadeDelete,
		KeepFloatingIP: KeepsFloatingIP(in.Service, in.Config),
		PinnedAddress:  PinnedAddress(in.Service),
		Serial:         in.Config.ProviderRequiresSerialAPICalls,
		KnownAddress:   ShownAddress(in.Service),
	}
}
