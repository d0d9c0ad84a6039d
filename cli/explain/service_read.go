package explain

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	networking "k8s.io/api/networking/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/telemetry"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
)

// serviceFacts holds the data used to check the path of a Service.
type serviceFacts struct {
	*network
	now     time.Time
	project string
	config  *config.Config
	// disabledByFlags is the reason why the controller manager's flags disable load balancers, or "".
	disabledByFlags string
	controller      program
	// controllerHop reports whether the controller manager is running.
	controllerHop Hop
	// configHops has one hop if the controller manager has not applied a change of cloud.conf, and is otherwise empty.
	configHops []Hop
	service    *v1.Service

	nodes result[[]v1.Node]
	// hosts has the facts of each node, by name. The servers of nodes without a member or a pod may be unread.
	hosts     map[string]*nodeFacts
	endpoints result[[]*discovery.EndpointSlice]
	pods      result[[]v1.Pod]
	policies  result[[]networking.NetworkPolicy]
	warnings  result[[]v1.Event]
	proxy     *proxy
	// workloads are the workloads whose pods the Service would select. They are read only if there is no such pod.
	workloads result[[]snapshot.Workload]
	// gatedPods are the pods that are ready except for the load balancer's readiness gate.
	gatedPods result[[]readiness.WaitingPod]

	assignment Assignment
	balancer   result[*tree.Balancer]
	listeners  result[[]tree.Listener]
	pools      result[[]tree.Pool]
	// members is keyed by pool ID.
	members result[map[string][]tree.Member]
	// monitors are the health monitors of the pools.
	monitors []tree.Monitor
	// floatingIPs has the floating IPs in the Service's status, and those on the ports of its VIPs.
	floatingIPs result[[]tree.FloatingIP]
	// vipPortGone is true if the VIP port does not exist in Neutron.
	vipPortGone result[bool]
	// whyNotDelete is why a load balancer without its VIP port must not be deleted, or nil.
	whyNotDelete error
	// gateways are the routers on the subnets of the VIPs and the members, by subnet.
	gateways map[string]gateways
	// preview is the result of a dry run of the controller manager for the Service.
	preview result[loadbalancer.Preview]

	// quotas are read only if the pending changes create resources that count against them.
	quotas result[map[string]openstack.Quota]
	// names has the resolved addresses of each DNS name, and certificates has the TLS certificate of each port.
	names        map[string]result[[]netip.Addr]
	certificates map[int]result[certificate]

	// These results depend on all members, and are needed for each member or port.
	noMemberReachable lazy[bool]
	healthCheckSteps  lazy[[]text.Command]
}

// gateways are the routers on a subnet.
type gateways struct {
	result[[]*neutron.RouterState]
	// hidden is true if these credentials see no router on the subnet, but another project may have one there. spare is
	// the ID of a router to suggest for a subnet that has none, or "".
	hidden            bool
	suggestedRouterID string
}

// Service checks the path of a Service, from its address to its pods.
func (r *Reader) Service(ctx context.Context, namespace, name string) (*Chain, error) {
	s := r.checkerForOne()
	found := s.snapshot.Service(ctx, namespace, name)
	if found.Err != nil {
		return nil, found.Err
	}
	service := found.Value
	if service == nil {
		return nil, fmt.Errorf("find Service %s/%s: %w", namespace, name, ErrNoObject)
	}
	return s.readService(ctx, service).chain(), nil
}

// hasBalancer reports whether the controller manager must maintain a load balancer for the Service, or still has to
// delete one.
func hasBalancer(s *v1.Service) bool {
	return s.Spec.LoadBalancerClass == nil && (s.Spec.Type == v1.ServiceTypeLoadBalancer || helpers.HasLBFinalizer(s))
}

func (s *checker) readService(ctx context.Context, service *v1.Service) *serviceFacts {
	f := &serviceFacts{now: s.now, config: s.Config, disabledByFlags: s.ServicesOff, controller: s.controller(), service: service}
	reads := []func(){
		func() { s.readPath(ctx, f) },
		func() { f.policies = s.snapshot.Policies(ctx, service.Namespace) },
	}
	if hasBalancer(service) && f.balancersEnabled() {
		reads = append(reads, func() { f.preview = s.preview(ctx, service) }, func() { f.controllerHop = s.controllerHop(ctx) })
	}
	if hasBalancer(service) { // even if the changed cloud.conf disables load balancers
		reads = append(reads, func() { f.configHops = s.configHops(ctx) })
	}
	if f.managesBalancer() {
		reads = append(reads,
			func() { f.names = awaitAll(ctx, s.resolveHostnames(ctx, service)) },
			func() { f.warnings = s.snapshot.Warnings(ctx, KindService, service) },
			func() { f.proxy = s.proxy(ctx) },
			func() { s.snapshot.FloatingIPs(ctx) }, // prefetch the list while the load balancer is read
			func() { f.project = s.snapshot.Project(ctx).Value },
		)
	}
	snapshot.Together(reads...)
	if f.managesBalancer() {
		f.floatingIPs = s.floatingIPsOf(ctx, f)
	}
	if f.vipPortGone.Value {
		f.whyNotDelete = s.whyNotDelete(ctx, service)
	}
	if len(f.pendingQuotaUse()) > 0 {
		f.quotas = s.snapshot.NetworkQuotas(ctx)
	}
	f.warnings = filterResult(f.warnings, f.mayBeCurrentCause)
	// Timestamps have a resolution of one second. A failure in the same second as a recovery may have come after it, so
	// it is kept as a possible cause.
	f.warnings.Value = withoutResolved(f.warnings.Value, func(state telemetry.State, at time.Time) bool { return f.reachedState(state, at.Add(time.Second)) })
	return f
}

func (s *checker) floatingIPsOf(ctx context.Context, f *serviceFacts) result[[]tree.FloatingIP] {
	own := result[[]tree.FloatingIP]{Err: s.snapshot.FloatingIPs(ctx).Err}
	for _, vip := range f.vips() {
		if vip.PortID != "" {
			own.Value = append(own.Value, s.snapshot.FloatingIPsOn(ctx, vip.PortID).Value...)
		}
	}
	for _, address := range f.statusAddresses() {
		if ip := s.snapshot.FloatingIP(ctx, canonicalAddress(address)).Value; ip != nil {
			own.Value = append(own.Value, *ip)
		}
	}
	return own
}

func (s *checker) monitorsOf(ctx context.Context, pools []tree.Pool) []tree.Monitor {
	found := make([]*tree.Monitor, len(pools))
	var reads []func()
	for i := range pools {
		if id := pools[i].MonitorID; id != "" {
			reads = append(reads, func() { found[i] = readMonitor(ctx, s.Cloud, s.snapshot, id).Value })
		}
	}
	snapshot.Together(reads...)
	return lists.Values(lists.Filter(found, func(m *tree.Monitor) bool { return m != nil }))
}

// readMonitor returns a health monitor, or nil if it does not exist. Only a whole snapshot lists those of the project.
func readMonitor(ctx context.Context, client Cloud, read *snapshot.Snapshot, id string) result[*tree.Monitor] {
	if read.Whole {
		return read.Monitor(ctx, id)
	}
	found := snapshot.Once(ctx, read, "health monitor "+id, func(ctx context.Context) (*tree.Monitor, error) {
		monitor, err := client.Monitor(ctx, id)
		if err != nil {
			return nil, cloud.IgnoreNotFound(err)
		}
		return &monitor, nil
	})
	if ctx.Err() == nil {
		snapshot.Record(ctx, snapshot.Octavia, found.Err)
	}
	return found
}

// readPath reads the load balancer, the nodes and the pods, and then the servers that their traffic passes.
func (s *checker) readPath(ctx context.Context, f *serviceFacts) {
	snapshot.Together(
		func() { f.network = s.network(ctx) },
		func() { s.readHosts(ctx, f) },
		func() { s.readPods(ctx, f) },
		func() {
			if f.managesBalancer() {
				s.readBalancer(ctx, f)
			}
		},
	)
	s.readServersOnPath(ctx, f)
}

func (s *checker) readPods(ctx context.Context, f *serviceFacts) {
	snapshot.Together(func() {
		if len(f.service.Spec.Selector) > 0 {
			f.pods = s.snapshot.Pods(ctx, f.service.Namespace, f.service.Spec.Selector)
		}
		if f.selectsNoPod() {
			f.workloads = s.snapshot.Workloads(ctx, f.service.Namespace, f.service.Spec.Selector)
		}
	}, func() {
		if f.endpoints = s.snapshot.Endpoints(ctx, f.service); f.usesPodMembers() {
			f.gatedPods = snapshot.Begin(ctx, func(ctx context.Context) ([]readiness.WaitingPod, error) {
				return readiness.Waiting(ctx, s.Kubernetes, f.service, f.endpoints.Value)
			}).Await(ctx)
			if ctx.Err() == nil {
				snapshot.Record(ctx, snapshot.Kubernetes, f.gatedPods.Err)
			}
		}
	})
}

func (s *checker) readBalancer(ctx context.Context, f *serviceFacts) {
	f.assignment, f.balancer.Err = s.findBalancer(ctx, f.service)
	if err := f.balancer.Err; err != nil {
		f.listeners.Err, f.pools.Err, f.members.Err = err, err, err
	}
	b := f.assignment.Balancer
	if f.balancer.Value = b; b == nil {
		return
	}
	parts := s.snapshot.Parts(ctx, b.ID)
	f.listeners, f.pools, f.members = parts.Listeners, parts.Pools, parts.Members
	f.gateways = map[string]gateways{}
	readMonitors := func() { f.monitors = s.monitorsOf(ctx, f.pools.Value) }
	snapshot.Together(readMonitors, func() { f.vipPortGone = s.snapshot.PortGone(ctx, b.VIP.PortID) }, func() { f.certificates = awaitAll(ctx, s.readCertificates(ctx, f)) }, func() {
		for _, vip := range b.VIPs() {
			f.gateways[vip.SubnetID] = s.gateways(ctx, vip.SubnetID)
		}
		for _, members := range f.members.Value {
			for i := range members {
				if id := members[i].SubnetID; id != nil {
					if _, read := f.gateways[*id]; !read {
						f.gateways[*id] = gateways{result: s.snapshot.RoutersOn(ctx, *id)}
					}
				}
			}
		}
	})
}

func (s *checker) gateways(ctx context.Context, subnetID string) (g gateways) {
	if subnetID == "" {
		return gateways{hidden: true}
	}
	if g.result = s.snapshot.RoutersOn(ctx, subnetID); g.Err == nil && len(g.Value) == 0 {
		g.hidden = len(s.snapshot.RouterIDs(ctx, subnetID).Value) > 0 || s.snapshot.ForeignRouter(ctx, "", []string{subnetID}) != ""
		if g.suggestedRouterID = s.Config.Route.RouterID; g.suggestedRouterID == "" && !g.hidden {
			g.suggestedRouterID = s.snapshot.OnlyRouter(ctx)
		}
	}
	return g
}

// externalDNS is the annotation by which external-dns gives a Service its names.
const externalDNS = "external-dns.alpha.kubernetes.io/hostname"

// dnsName matches more names than Kubernetes allows, because DNS names can also have uppercase letters, underscores, a
// trailing dot and non-ASCII letters.
var dnsName = regexp.MustCompile(`^[\pL\pN_][\pL\pM\pN_.-]{0,253}$`)

var errNoDNSName = errors.New("not a DNS name")

// resolveHostnames starts to resolve the Service's DNS names, from its status and from the annotation for external-dns.
func (r *Reader) resolveHostnames(ctx context.Context, service *v1.Service) map[string]*snapshot.Future[[]netip.Addr] {
	if r.OnlyAPIs {
		return nil
	}
	names := strings.Split(service.Annotations[externalDNS], ",")
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		names = append(names, ingress.Hostname)
	}
	all := map[string]*snapshot.Future[[]netip.Addr]{}
	for _, name := range names {
		if name = strings.TrimSpace(name); name != "" && all[name] == nil && !strings.Contains(name, "*") {
			all[name] = snapshot.Begin(ctx, func(ctx context.Context) ([]netip.Addr, error) {
				if !dnsName.MatchString(name) {
					return nil, errNoDNSName
				}
				return r.resolve(ctx, name)
			})
		}
	}
	return all
}
