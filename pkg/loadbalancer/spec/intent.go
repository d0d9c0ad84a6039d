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
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// Input is everything that Read depends on. It is not modified.
type Input struct {
	Service *v1.Service
	// Nodes are the cluster's, in any order, those that are Excluded too.
	Nodes        []*v1.Node
	Config       config.LoadBalancer
	Classes      map[string]*config.LoadBalancerClass
	Cluster      owner.Cluster
	ClusterCIDRs []netip.Prefix
	// Endpoints are the Service's, needed where UsesPodMembers. With externalTrafficPolicy=Local they are optional, and
	// show which of the nodes that are Draining have no pod left.
	Endpoints []*discovery.EndpointSlice
	// Settings is what Intent.Settings gave last, for a Service that has lost the annotation, or got an older one.
	Settings string
	// PodRoutes: pods are reached from outside the cluster by their own addresses.
	PodRoutes bool

	// actual is what Using was given.
	actual tree.Actual
}

// Intent is a parsed Service: everything that can be known without the cloud.
type Intent struct {
	cluster      owner.Cluster
	service      owner.Service
	config       config.LoadBalancer
	clusterCIDRs []netip.Prefix
	podRoutes    bool

	internal, keepFloatingIP bool
	// pinnedAddress is the result of PinnedAddress.
	pinnedAddress string
	// families are the Service's, the preferred one first; never empty.
	families []v1.IPFamily
	// prefersFamilies: the second family is welcome, and not required.
	prefersFamilies bool
	// hasRanges: the Service names source ranges. exposed: ranges are those of Confined.
	hasRanges, exposed bool
	// internetRanges are the Service's source ranges for which IPv6Internet is true, separated by commas.
	internetRanges string
	hostname       string
	// served: the Service shows an address already. knownAddresses are those in its status, by family.
	served         bool
	knownAddresses map[v1.IPFamily]string
	// ipMode is the configured mode, or "".
	ipMode string
	// shownIngress is the first entry of the Service's status, if it has one.
	shownIngress v1.LoadBalancerIngress
	// annotations are those of the whole Service, as they were read. class is never nil.
	annotations scope
	class       *config.LoadBalancerClass

	creation   creationIntent
	addedTags  addedTags
	vip        vipIntent
	floating   floatingIntent
	ranges     rangesIntent
	ports      []portIntent
	prometheus prometheusIntent
	// poolKeys are the ports by the generated names of their pools.
	poolKeys map[string]tree.Key
	// nodes are the future members; allNodes are used to locate the cluster's subnets.
	nodes, allNodes []node
	// If nodes is empty, whyNoNodes is the cause, and anyNodeInitialized counts the excluded nodes too.
	whyNoNodes         string
	anyNodeInitialized bool
	// unroutedPods include those that restrict leaves out.
	unroutedPods []unroutedPod
	// affinitySeconds is 0 without session affinity.
	affinitySeconds int
	// lastApplied is what the last reconcile has stored, and applied what this one is going to store.
	lastApplied, applied stored.Settings
	notes                stored.Notes
	// adopting: the notes were just taken, and lastApplied lacks them.
	adopting bool
	// notesCurrent: the notes have been compared with the load balancer.
	notesCurrent bool
	// padded are the keys with ignoredPadding.
	padded []string
	// exemptions and oversized are those of the reader.
	exemptions exemptions
	oversized  bool

	notices []Notice
}

// reservedPrefix begins the tags that the controller itself writes. A Service that is served keeps such a tag of its
// own if its load balancer has it, and gets no new one.
const reservedPrefix = "underlay_"

// creationIntent has the settings that are fixed when a load balancer is created, and its tags.
type creationIntent struct {
	provider, flavor, zone setting[string]
	tags                   []string // sorted
	vipGroups              setting[[]string]
	// reservedTags are those of the annotation that begin with reservedPrefix.
	reservedTags []string
}

// Read parses a Service. Most invalid values are held back, with a notice. The error joins a Problem for each of the
// others, which the Intent treats as unset. After an error only the steps of plan.Essentials may be applied.
func Read(in Input) (Intent, error) {
	held, exempt := heldBack{}, in.exemptions()
	padded := lists.Filter(paddingMatters, func(key string) bool { return ignoredPadding(in, key) })
	for { // each round removes a value, on which others may depend
		r := &reader{texts: in.Service.Annotations, lastApplied: in.lastApplied(), held: held, served: len(in.Service.Status.LoadBalancer.Ingress) > 0}
		r.exemptions = exempt
		intent := r.intent(in)
		more := lists.Filter(r.problems, func(p Problem) bool { return !held.has(p.Key) && r.mayHold(in, p.Key) })
		if len(more) == 0 {
			intent.padded = padded
			intent.readNotes()
			intent.holdBack(held)
			if !r.served && len(r.problems) > 0 { // a new Service that is refused gets no notices
				r.problems = slices.AppendSeq(r.problems, maps.Values(held))
			}
			return intent, r.join()
		}
		for _, p := range more {
			held[p.Key] = cmp.Or(held[p.Key], p)
		}
		in.Service = held.removeFrom(in.Service)
	}
}

// intent reads the Service once.
func (r *reader) intent(in Input) Intent {
	r.screen(in)
	r.checkSize(&in)
	s := r.service()
	w := Intent{
		cluster: in.Cluster, service: ServiceOf(in.Service), lastApplied: r.lastApplied, config: in.Config, clusterCIDRs: in.ClusterCIDRs, podRoutes: in.PodRoutes,
		keepFloatingIP: s.boolean(keepFloatingIP, false).value,
		pinnedAddress:  PinnedAddress(in.Service),
		served:         r.served, annotations: s,
		families: families(in.Service), knownAddresses: knownAddresses(in.Service), hostname: s.hostname(hostname).value, ipMode: s.enum(ipMode, "").value,
	}
	if w.served {
		w.shownIngress = in.Service.Status.LoadBalancer.Ingress[0]
	}
	w.internal = in.internal()
	if internal := s.boolean(internalLB, in.Config.InternalLB); w.internal && !internal.value {
		w.advise(SettingNotSupported, "%s has no effect: internal-lb in cloud.conf makes all Services internal", internal.key)
	}
	s.uuid(balancerID, "")
	class := r.class(in)
	w.class = class
	w.creation = s.creation(in.Config, class, w.served)
	w.addedTags = s.addedTags()
	w.vip = s.vip(in.Config, class, !w.internal)
	w.floating = s.floating(in.Config, class)
	r.addresses(in.Service, &w)
	w.ranges = s.ranges(in.Service)
	w.hasRanges = len(w.ranges.value) > 0
	w.internetRanges = strings.Join(lists.Map(lists.Filter(w.ranges.value, IPv6Internet), netip.Prefix.String), ",")
	w.prefersFamilies = ptr.Deref(in.Service.Spec.IPFamilyPolicy, "") == v1.IPFamilyPolicyPreferDualStack
	w.unroutedPods = findUnroutedPods(in)
	in.Endpoints = w.endpoints(in)
	w.readPorts(r, in, class)
	w.prometheus = s.prometheus(in.Service)
	w.readNodes(s, in)
	r.checkNodeCount(&w)
	w.exemptions, w.oversized = r.exemptions, r.oversized
	w.affinitySeconds = affinitySeconds(in.Service)
	r.unknown(in.Service, &w)
	w.applied = w.asked(r.texts)
	w.noticeUnmanagedGroup()
	return w
}

// internal reports whether the annotation or internal-lb makes the Service internal.
func (in Input) internal() bool {
	annotated := strings.TrimSpace(in.Service.Annotations[internalLB]) == "true" && !ignoredPadding(in, internalLB)
	return annotated || in.Config.InternalLB
}

// ServiceOf returns the fields of a Service that names and marks are built from.
func ServiceOf(service *v1.Service) owner.Service {
	return owner.Service{Namespace: service.Namespace, Name: service.Name, UID: string(service.UID)}
}

// families are the Service's IP families; the API server fills them in.
func families(service *v1.Service) []v1.IPFamily {
	if len(service.Spec.IPFamilies) == 0 {
		return []v1.IPFamily{v1.IPv4Protocol}
	}
	return service.Spec.IPFamilies
}

// knownAddresses are the addresses by which the Service is known, the first of each family. Where the status shows a
// host name, the annotation has the address; the annotation alone proves nothing, since a copy of the Service has it
// too.
func knownAddresses(service *v1.Service) map[v1.IPFamily]string {
	all := map[v1.IPFamily]string{}
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		address := cmp.Or(canonicalIP(ingress.IP), canonicalIP(service.Annotations[LoadBalancerAddress]))
		if family := familyOfText(address); family != "" && all[family] == "" {
			all[family] = address
		}
	}
	return all
}

// class finds the class that the Service names; never nil.
func (r *reader) class(in Input) *config.LoadBalancerClass {
	name := r.service().text(class, "")
	if name.value == "" {
		return &config.LoadBalancerClass{}
	}
	if found := in.Classes[name.value]; found != nil {
		return found
	}
	advice := fmt.Sprintf("cloud.conf has no class; add [LoadBalancerClass %q] to it", text.Short(name.value))
	if known := slices.Sorted(maps.Keys(in.Classes)); len(known) > 0 {
		advice = "use " + config.Alternatives(known) + ", or add it to cloud.conf"
	}
	r.reject(name.key, name.value, "is not a class in cloud.conf", advice)
	return &config.LoadBalancerClass{}
}

func (s scope) creation(conf config.LoadBalancer, class *config.LoadBalancerClass, served bool) creationIntent {
	k := creationIntent{
		provider:  s.text(provider, ""),
		flavor:    s.uuid(flavorID, cmp.Or(class.FlavorID, conf.FlavorID)),
		zone:      s.text(zone, cmp.Or(class.AvailabilityZone, conf.AvailabilityZone)),
		tags:      split(cmp.Or(class.Tags, conf.Tags)),
		vipGroups: s.uuids(vipGroups),
	}
	k.provider.value = cmp.Or(k.provider.value, class.LBProvider, conf.LBProvider)
	if f := s.text(flavorID, ""); f.key != "" && f.value == "" {
		k.flavor.value = "" // none, whatever cloud.conf says
	}
	if k.vipGroups.key == "" && s.wasApplied(vipGroups) {
		k.vipGroups = setting[[]string]{value: []string{}, key: Prefix + vipGroups}
	}
	if own := s.list(tags); own.key != "" {
		k.tags = own.value
		k.reservedTags = lists.Filter(own.value, func(tag string) bool { return strings.HasPrefix(tag, reservedPrefix) })
	}
	for _, tag := range k.tags {
		if isOwnershipTag(tag) || !served && slices.Contains(k.reservedTags, tag) {
			s.rejectMismatch(Prefix+tags, tag, "has a prefix that is reserved for ownership tags", "choose another prefix")
		}
		if len(tag) > owner.MaxName {
			s.reject(Prefix+tags, tag, "is too long", fmt.Sprintf("a tag has at most %d characters", owner.MaxName))
		}
	}
	k.tags = lists.Unique(k.tags)
	return k
}

// isOwnershipTag reports whether a tag names a Service or a cluster.
func isOwnershipTag(tag string) bool {
	return strings.HasPrefix(tag, owner.ServicePrefix) || owner.TaggedCluster([]string{tag}) != ""
}

// unknown reports unknown keys with our prefix, and our names without it: they would otherwise go unnoticed. For a whole
// Service that is a notice, since other programs may use the prefix; for a port it is a problem.
func (r *reader) unknown(service *v1.Service, w *Intent) {
	var names, perPort []string
	for _, a := range Annotations {
		if !a.FullKey && !a.OnlyPort {
			names = append(names, a.Name)
		}
		if a.PerPort {
			perPort = append(perPort, a.Name)
		}
	}
	for key, value := range service.Annotations {
		if token, name, ok := splitPort(key); ok {
			r.checkToken(w, key, token)
			if !declared[name].PerPort {
				r.refuse(key, value, "is not a per-port annotation", suggest(name, perPort))
			}
		} else if name, ok := strings.CutPrefix(key, Prefix); ok && !slices.Contains(names, name) {
			w.notice(UnknownAnnotation, "annotation %s is unknown and has no effect; %s", key, suggest(name, names))
		} else if meant := meantKey(key); meant != "" && service.Annotations[meant] == "" {
			w.notice(UnknownAnnotation, "annotation %s has the wrong prefix and has no effect; use %s", key, meant)
		}
	}
}

func suggest(name string, names []string) string {
	if near := config.Nearest(name, names); near != "" {
		return "did you mean " + near + "?"
	}
	return "remove it, or see the annotation reference"
}

// notice adds a notice about something that clients feel, or that the Service demands and lacks.
func (intent *Intent) notice(reason, format string, args ...any) {
	intent.noticeOrAdvise(true, reason, format, args...)
}

// advise adds a notice that is only advice.
func (intent *Intent) advise(reason, format string, args ...any) {
	intent.noticeOrAdvise(false, reason, format, args...)
}

func (intent *Intent) noticeOrAdvise(lacks bool, reason, format string, args ...any) {
	intent.notices = append(intent.notices, Notice{Reason: reason, Message: fmt.Sprintf(format, args...), Advice: !lacks})
}

// noticeSingleStack adds the notice that the load balancer has no address of the Service's second family.
func (intent *Intent) noticeSingleStack(missing v1.IPFamily, format string, args ...any) {
	asksForAddress := intent.vip.addresses[missing].value != "" || missing == v1.IPv4Protocol && intent.floating.address.value != ""
	intent.noticeOrAdvise(!intent.prefersFamilies || asksForAddress, SingleStack, format, args...)
}
