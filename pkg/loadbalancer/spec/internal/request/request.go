// Package request answers what a Service's spec and annotations request, together with cloud.conf. It does not look at the
// cloud, except to accept forbidden values that are already in use.
//
// Most invalid values only cause a warning, and their setting keeps its current value. A more serious invalid value, such
// as one that controls access, is treated as unset and is a problem.
package request

import (
	"cmp"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/clients"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/restriction"
	"underlay/pkg/loadbalancer/spec/internal/tags"
	"underlay/pkg/loadbalancer/spec/internal/unknown"
)

// Request holds the parsed settings of a Service.
type Request struct {
	Config config.LoadBalancer
	// Class is the Service's load balancer class from cloud.conf. It is never nil.
	Class *config.LoadBalancerClass
	// ValidService is the Service without the invalid values that are skipped.
	ValidService *v1.Service
	// Annotations looks up the Service-wide annotations, and has the invalid ones.
	Annotations annotation.Scope

	// Address, Members, Clients and Tags are what the packages of the same name need from the Service.
	Address address.Request
	Members members.Request
	Clients clients.Request
	Tags    tags.Request

	Nodes     nodes.List
	Ports     []port.Port
	Creation  address.Creation
	VIPGroups setting.Value[[]string]
	Metrics   Metrics

	KeepFloatingIP   bool
	Hostname, IPMode string
	// IngressHostname is true if an address with the PROXY protocol is published as a hostname.
	IngressHostname bool
	// MayBeMeantInternal is true if an unknown key may mean that the Service is internal.
	MayBeMeantInternal bool
	// WhitespaceIgnoredKeys lists the annotations that are ignored because of white space. See isIgnoredForWhitespace.
	WhitespaceIgnoredKeys []string
	// Exemptions are values that would be rejected for a new Service, but that this Service is allowed to keep because
	// it already uses them.
	Exemptions restriction.Exemptions
	// Oversized is true if the Service exceeds a size limit. See checkSize.
	Oversized bool

	// HasIngress is true if the Service has a load balancer ingress in its status, and PublishedIngress is the first.
	HasIngress       bool
	PublishedIngress v1.LoadBalancerIngress
	// Record has the entries of the next load-balancer-settings annotation that do not depend on the cloud's state.
	Record stored.Settings
}

// Read parses a Service, and reports all invalid values at once.
func Read(in Input) (Request, problem.Report) {
	invalid := annotation.Invalid{}
	exempt := restriction.FindExemptions(in.Service, existing.Owner{Cluster: in.Cluster, Service: ServiceOf(in.Service)}, in.actual)
	whitespaceIgnoredKeys := lists.Filter(whitespaceSensitiveKeys, func(key string) bool { return isIgnoredForWhitespace(in, key) })
	for { // parse again after removing invalid values, because other settings may depend on them
		r := &reader{exemptions: exempt, Reader: &annotation.Reader{
			Values: in.Service.Annotations, Invalid: invalid, LastApplied: LastApplied(in), HasIngress: len(in.Service.Status.LoadBalancer.Ingress) > 0,
		}}
		request, report := r.parse(in)
		skippable := lists.Filter(r.Problems, func(p problem.Problem) bool { return !invalid.Has(p.Key) && r.canSkipInvalidValue(in, p.Key) })
		if len(skippable) == 0 {
			request.WhitespaceIgnoredKeys = whitespaceIgnoredKeys
			report.Add(request.keepValuesOfInvalidAnnotations())
			if !r.HasIngress && len(r.Problems) > 0 { // a rejected new Service gets no warnings, so report everything as a problem
				r.Problems = slices.AppendSeq(r.Problems, maps.Values(invalid))
			}
			report.Problems = r.Problems
			return request, report
		}
		for _, p := range skippable {
			invalid[p.Key] = cmp.Or(invalid[p.Key], p)
		}
		in.Service = serviceWithoutInvalidValues(in.Service, invalid)
	}
}

// parse makes one pass over the Service. It collects the problems in r, and returns only the warnings.
func (r *reader) parse(in Input) (Request, problem.Report) {
	r.sanitizeAnnotations(in)
	r.checkSize(&in)
	s, class, keys := r.Scope(), r.readClass(in), unknown.Find(in.forUnknownKeys(&r.LastApplied))
	s.UUID(setting.BalancerID, "")
	request := Request{
		Config: in.Config, Class: class, ValidService: in.Service, Annotations: s, Exemptions: r.exemptions, HasIngress: r.HasIngress,
		Address: readAddress(s, in, class, in.requestsInternal() || keys.StaysInternal), Clients: readClients(s, in),
		Creation: readCreation(s, &in.Config, class), VIPGroups: readVIPGroups(s), Metrics: readMetrics(s, in.Service),
		Tags:  tags.Read(s, cmp.Or(class.Tags, in.Config.Tags)),
		Ports: port.Read(r.Reader, port.Input{Service: in.Service, Config: &in.Config, Class: class, BalancerName: in.Cluster.BalancerName(ServiceOf(in.Service))}),

		KeepFloatingIP: s.Bool(setting.KeepFloatingIP, in.Config.KeepFloatingIP).Value || keys.MayAskToKeepFloatingIP(),
		Hostname:       s.Hostname(setting.PublishedHostname).Value, IPMode: s.Enum(setting.IPMode, "").Value, MayBeMeantInternal: keys.MayMeanInternal,
		IngressHostname: s.Bool(setting.IngressHostname, in.Config.EnableIngressHostname).Value,
	}
	if r.HasIngress {
		request.PublishedIngress = in.Service.Status.LoadBalancer.Ingress[0]
	}
	var report problem.Report
	request.Members, request.Nodes, report = readMembers(s, in, class)
	r.checkNodeMemberCount(&request)
	request.Oversized = r.oversized
	internal := s.Bool(setting.InternalLB, in.Config.InternalLB)
	if in.Config.InternalLB && !internal.Value {
		report.Advise(problem.SettingNotSupported, "%s has no effect: internal-lb in cloud.conf makes all Services internal", internal.Key)
	}
	report.Notices = append(report.Notices, port.CheckKeys(r.Reader, in.Service)...)

	ofKeys, found := keys.Check(unknown.Known{
		Internal: in.requestsInternal(), AnnotatedInternal: s.Text(setting.InternalLB, "").Value == "true", Ranges: request.Clients.Ranges,
		Families: request.Address.Families, HasVIPGroups: len(request.VIPGroups.Value) > 0, Ports: request.Ports,
	})
	request.Clients.UnknownKeys, request.Clients.UnknownInternalKey = ofKeys.Missing, ofKeys.Internal
	for _, p := range found.Problems {
		r.Problems = append(r.Problems, p)
		r.Block(p.Key)
	}
	report.Notices = append(report.Notices, found.Notices...)

	request.Record = request.record()
	request.Record.Protections, request.Record.InternalBy = ofKeys.Protections, ofKeys.InternalBy
	if r.LastApplied.ManageSecurityGroups.Is(stored.On) && !in.Config.ManageSecurityGroups {
		report.Warn(problem.SecurityGroupStays, "manage-security-groups was turned off: security group %s stays on the nodes that have it until the Service is deleted, and new nodes do not get it; "+
			"to remove it earlier, see docs/reference/events.md#securitygroupstays", owner.SecurityGroupName(ServiceOf(in.Service)))
	}
	return request, report
}

// record returns the entries of the load-balancer-settings annotation by which a later reconcile notices that a setting was
// removed or changed.
func (r *Request) record() stored.Settings {
	entries, resettable := r.Tags.Record(), map[stored.AnnotationKey]string{}
	for key, text := range r.Annotations.Values {
		if setting.NeedsResetOnRemoval(setting.NameOf(key)) && text != "" {
			resettable[annotation.StoredKey(key)] = text
		}
	}
	entries.AddAnnotations(resettable)
	if r.Members.SubnetSetting.Value != "" {
		entries.MemberSubnetID.Set(r.Members.SubnetSetting.Value)
	}
	if r.Config.ManageSecurityGroups {
		entries.ManageSecurityGroups.Set(stored.On)
	}
	return entries
}
