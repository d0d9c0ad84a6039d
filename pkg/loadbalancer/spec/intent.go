package spec

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/adoption"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/clients"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/restriction"
	"underlay/pkg/loadbalancer/tree"
)

// Input is everything that Read depends on. It is not modified.
type Input struct {
	Service *v1.Service
	// Nodes lists all nodes of the cluster in any order, including nodes that are excluded from load balancers.
	Nodes        []*v1.Node
	Config       config.LoadBalancer
	Classes      map[string]*config.LoadBalancerClass
	Cluster      owner.Cluster
	ClusterCIDRs []netip.Prefix
	// Endpoints are the Service's EndpointSlices. They are required if UsesPodMembers is true. With
	// externalTrafficPolicy=Local they are optional, and show which draining nodes have no pod left.
	Endpoints []*discovery.EndpointSlice
	// Settings is the value that the controller last wrote to the load-balancer-settings annotation, or "". Its entries
	// take precedence over the annotation on Service, because a user might have removed or reverted that annotation.
	Settings string
	// PodRoutes is true if pod addresses are routable from outside the cluster.
	PodRoutes bool

	// actual holds the Service's existing cloud resources. It is set by Input.Using.
	actual tree.Actual
}

// AsNewService returns a copy of the input in which the Service has just been created from its manifest. shared is true
// if the Service uses the load balancer of another Service, so that its manifest has the load-balancer-id annotation.
func (in Input) AsNewService(shared bool) Input {
	in.Service, in.Settings, in.actual = in.Service.DeepCopy(), "", tree.Actual{}
	in.Service.Status = v1.ServiceStatus{}
	delete(in.Service.Annotations, setting.LoadBalancerAddress)
	delete(in.Service.Annotations, setting.LoadBalancerSettings)
	if !shared {
		delete(in.Service.Annotations, setting.LoadBalancerID)
	}
	return in
}

// Intent holds the parsed settings of a Service, as far as they can be determined without reading the cloud.
type Intent struct {
	cluster owner.Cluster
	service owner.Service
	config  config.LoadBalancer

	// address, members and clients are what the parts of the same name need from the Service, and nodes are its nodes.
	address address.Request
	members members.Request
	clients clients.Request
	nodes   nodes.List

	keepFloatingIP bool
	// staysInternal is true if the Service is internal only because of an unknown key. See Input.wasInternal.
	staysInternal bool
	// mayBeMeantInternal is true if an unknown key may mean that the Service is internal.
	mayBeMeantInternal bool
	// lastAddress is the address that the Service published last, preferably for IPv4, even if it has lost it since.
	lastAddress string
	// pinnedAddress is the requested IPv4 address, which must not be released. See PinnedAddress.
	pinnedAddress string
	hostname      string
	// hasIngress is true if the Service has a load balancer ingress in its status.
	hasIngress bool
	// publishedAddresses holds the address that the Service's status publishes for each IP family.
	publishedAddresses map[v1.IPFamily]string
	ipMode             string
	// publishedIngress is the first load balancer ingress in the Service's status, if there is one.
	publishedIngress v1.LoadBalancerIngress
	// annotations looks up the Service-wide annotations.
	annotations annotation.Scope
	// class is the Service's load balancer class from cloud.conf. It is never nil.
	class *config.LoadBalancerClass

	creation   creationIntent
	addedTags  tagsByAnnotation
	ports      []port.Port
	prometheus prometheusIntent
	// poolKeys maps the generated pool name of each Service port to that port.
	poolKeys map[string]tree.Key
	// lastApplied and applied are the load-balancer-settings annotation before and after this reconcile.
	lastApplied, applied stored.Settings
	// manualSettings are values that an operator set directly in Octavia, and that the controller must preserve.
	manualSettings stored.ManualSettings
	// adopting is true while the load balancer is being taken over from another controller: manualSettings has been
	// read from Octavia, but not yet saved on the Service.
	adopting bool
	// manualSettingsCurrent is true once manualSettings has been updated from Octavia.
	manualSettingsCurrent bool
	// whitespaceIgnoredKeys lists the annotations that are ignored because of white space. See isIgnoredForWhitespace.
	whitespaceIgnoredKeys []string
	// exemptions are values that would be rejected for a new Service, but that this Service is allowed to keep because
	// it already uses them.
	exemptions restriction.Exemptions
	// oversized is true if the Service exceeds a size limit. See checkSize.
	oversized bool

	// report has the notices of Read.
	report problem.Report
}

// reservedTagPrefix is the prefix of the tags that the controller itself writes. A user's tag with this prefix is kept
// if the load balancer already has it, but is never added.
const reservedTagPrefix = "underlay_"

// creationIntent holds a load balancer's tags, and the settings that are fixed when it is created.
type creationIntent struct {
	address.Creation
	tags      []string // sorted
	vipGroups setting.Value[[]string]
	// reservedTags are the tags in the tags annotation that begin with reservedTagPrefix.
	reservedTags []string
}

// Read parses a Service into an Intent. Most invalid values only cause a warning, and their setting keeps its current
// value. A more serious invalid value, such as one that controls access, is treated as unset and returned as a Problem
// in the error. After an error, the caller must do no more than restrict access and update members (see
// plan.Essentials).
func Read(in Input) (Intent, error) {
	invalid, exempt := annotation.Invalid{}, restriction.FindExemptions(in.Service, existing.Owner{Cluster: in.Cluster, Service: ServiceOf(in.Service)}, in.actual)
	whitespaceIgnoredKeys := lists.Filter(whitespaceSensitiveKeys, func(key string) bool { return isIgnoredForWhitespace(in, key) })
	for { // parse again after removing invalid values, because other settings may depend on them
		r := &reader{exemptions: exempt, Reader: &annotation.Reader{
			Values: in.Service.Annotations, Invalid: invalid, LastApplied: in.lastApplied(), HasIngress: len(in.Service.Status.LoadBalancer.Ingress) > 0,
		}}
		intent := r.parseIntent(in)
		deferrable := lists.Filter(r.Problems, func(p problem.Problem) bool { return !invalid.Has(p.Key) && r.canSkipInvalidValue(in, p.Key) })
		if len(deferrable) == 0 {
			intent.whitespaceIgnoredKeys = whitespaceIgnoredKeys
			intent.manualSettings = adoption.Load(intent.adoptionRequest())
			intent.keepValuesOfInvalidAnnotations(invalid)
			if !r.HasIngress && len(r.Problems) > 0 { // a rejected new Service gets no warnings, so report everything in the error
				r.Problems = slices.AppendSeq(r.Problems, maps.Values(invalid))
			}
			return intent, r.Join()
		}
		for _, p := range deferrable {
			invalid[p.Key] = cmp.Or(invalid[p.Key], p)
		}
		in.Service = serviceWithoutInvalidValues(in.Service, invalid)
	}
}

// parseIntent makes one parsing pass over the Service, and collects the problems in r.
func (r *reader) parseIntent(in Input) Intent {
	r.sanitizeAnnotations(in)
	r.checkSize(&in)
	s, unknown := r.Scope(), findUnknownAnnotations(in.Service)
	intent := Intent{
		cluster: in.Cluster, service: ServiceOf(in.Service), lastApplied: r.LastApplied, config: in.Config,
		keepFloatingIP: s.Bool(setting.KeepFloatingIP, in.Config.KeepFloatingIP).Value || mayAskToKeepFloatingIP(in.Service, unknown),
		pinnedAddress:  PinnedAddress(in.Service),
		hasIngress:     r.HasIngress, annotations: s,
		publishedAddresses: publishedAddresses(in.Service), hostname: s.Hostname(setting.PublishedHostname).Value, ipMode: s.Enum(setting.IPMode, "").Value,
	}
	if intent.hasIngress {
		intent.publishedIngress = in.Service.Status.LoadBalancer.Ingress[0]
	}
	intent.lastAddress = cmp.Or(append(ShownAddresses(in.Service), ips.Canonical(in.Service.Annotations[setting.LoadBalancerAddress]))...)
	intent.mayBeMeantInternal = in.mayBeMeantInternal(unknown)
	intent.staysInternal = intent.mayBeMeantInternal && in.wasInternal()
	if internal := s.Bool(setting.InternalLB, in.Config.InternalLB); in.Config.InternalLB && !internal.Value {
		intent.report.Advise(problem.SettingNotSupported, "%s has no effect: internal-lb in cloud.conf makes all Services internal", internal.Key)
	}
	s.UUID(setting.BalancerID, "")
	class := r.readClass(in)
	intent.class = class
	intent.creation = readCreationIntent(s, in.Config, class, intent.hasIngress)
	intent.addedTags = readAddedTags(s)
	intent.address = readAddress(s, in, class, in.requestsInternal() || intent.staysInternal)
	intent.clients = readClients(s, in)
	intent.ports = port.Read(r.Reader, port.Input{Service: in.Service, Config: &in.Config, Class: class, BalancerName: in.Cluster.BalancerName(intent.service)})
	intent.poolKeys = make(map[string]tree.Key, len(intent.ports))
	for _, p := range lists.Pointers(intent.ports) {
		intent.poolKeys[p.PoolName] = p.Key
	}
	intent.prometheus = readPrometheusIntent(s, in.Service)
	var ofMembers problem.Report
	intent.members, intent.nodes, ofMembers = readMembers(s, in, class)
	intent.report.Add(ofMembers)
	r.checkNodeMemberCount(&intent)
	intent.exemptions, intent.oversized = r.exemptions, r.oversized
	intent.report.Add(problem.Report{Notices: port.CheckKeys(r.Reader, in.Service)})
	r.checkUnknownAnnotations(in.Service, &intent, unknown)
	r.checkIgnoredConfigKeys(in, &intent)
	intent.applied = intent.settingsToRecord(r.Values)
	intent.warnAboutLeftoverSecurityGroup()
	return intent
}

// requestsInternal reports whether the internal annotation or internal-lb in cloud.conf makes the Service internal.
func (in Input) requestsInternal() bool {
	annotated := strings.TrimSpace(in.Service.Annotations[setting.InternalLB]) == "true" && !isIgnoredForWhitespace(in, setting.InternalLB)
	return annotated || in.Config.InternalLB
}

// ServiceOf returns the fields of a Service from which the names, tags and descriptions of its resources are built.
func ServiceOf(service *v1.Service) owner.Service {
	return owner.Service{Namespace: service.Namespace, Name: service.Name, UID: string(service.UID)}
}

// publishedAddresses returns the first address of each IP family in the Service's status. If the status has a hostname
// instead, the address comes from the LoadBalancerAddress annotation. The annotation is ignored if the status is empty,
// because it might have been copied from another Service.
func publishedAddresses(service *v1.Service) map[v1.IPFamily]string {
	all := map[v1.IPFamily]string{}
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		address := cmp.Or(ips.Canonical(ingress.IP), ips.Canonical(service.Annotations[setting.LoadBalancerAddress]))
		if family := ips.FamilyOf(address); family != "" && all[family] == "" {
			all[family] = address
		}
	}
	return all
}

// readClass returns the load balancer class that the Service specifies, or an empty class. It never returns nil.
func (r *reader) readClass(in Input) *config.LoadBalancerClass {
	name := r.Scope().Text(setting.Class, "")
	if name.Value == "" {
		return &config.LoadBalancerClass{}
	}
	if found := in.Classes[name.Value]; found != nil {
		return found
	}
	advice := fmt.Sprintf("cloud.conf has no class; add [LoadBalancerClass %q] to it", text.Short(name.Value))
	if known := slices.Sorted(maps.Keys(in.Classes)); len(known) > 0 {
		advice = "use " + config.Alternatives(known) + ", or add it to cloud.conf"
	}
	r.Reject(name.Key, name.Value, "is not a class in cloud.conf", advice)
	return &config.LoadBalancerClass{}
}

func readCreationIntent(s annotation.Scope, conf config.LoadBalancer, class *config.LoadBalancerClass, hasIngress bool) creationIntent {
	result := creationIntent{
		Creation: address.Creation{
			Provider: s.Text(setting.Provider, ""),
			Flavor:   s.UUID(setting.FlavorID, cmp.Or(class.FlavorID, conf.FlavorID)),
			Zone:     s.Text(setting.Zone, cmp.Or(class.AvailabilityZone, conf.AvailabilityZone)),
		},
		tags:      setting.SplitCommas(cmp.Or(class.Tags, conf.Tags)),
		vipGroups: s.UUIDs(setting.VIPGroups),
	}
	result.Provider.Value = cmp.Or(result.Provider.Value, class.LBProvider, conf.LBProvider)
	if f := s.Text(setting.FlavorID, ""); f.Key != "" && f.Value == "" {
		result.Flavor.Value = "" // an empty annotation overrides the flavor in cloud.conf
	}
	if result.vipGroups.Key == "" && s.WasApplied(setting.VIPGroups) {
		result.vipGroups = setting.Value[[]string]{Value: []string{}, Key: setting.Prefix + setting.VIPGroups}
	}
	if annotated := s.List(setting.Tags); annotated.Key != "" {
		result.tags = annotated.Value
		result.reservedTags = lists.Filter(annotated.Value, func(tag string) bool { return strings.HasPrefix(tag, reservedTagPrefix) })
	}
	for _, tag := range result.tags {
		if isOwnershipTag(tag) || !hasIngress && slices.Contains(result.reservedTags, tag) {
			s.RejectConflictingValue(setting.Prefix+setting.Tags, tag, "has a prefix that is reserved for ownership tags", "choose another prefix")
		}
		if len(tag) > owner.MaxName {
			s.Reject(setting.Prefix+setting.Tags, tag, "is too long", fmt.Sprintf("a tag has at most %d characters", owner.MaxName))
		}
	}
	result.tags = lists.Unique(result.tags)
	return result
}

// isOwnershipTag reports whether a tag identifies a Service or a cluster.
func isOwnershipTag(tag string) bool {
	return strings.HasPrefix(tag, owner.ServicePrefix) || owner.TaggedCluster([]string{tag}) != ""
}
