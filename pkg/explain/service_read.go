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

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/snapshot"
	"underlay/internal/telemetry"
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
	cluster owner.Cluster
	project string
	config  *config.Config
	// off is why the flags of the controller manager turn load balancers off, or "".
	off        string
	controller program
	// running is the hop of the controller manager.
	running Hop
	// edit is the hop of an edit of cloud.conf that is not in effect, or empty.
	edit    []Hop
	service *v1.Service

	nodes result[[]v1.Node]
	// hosts has the facts of each node, by name.
	hosts     map[string]*nodeFacts
	endpoints result[[]*discovery.EndpointSlice]
	pods      result[[]v1.Pod]
	policies  result[[]networking.NetworkPolicy]
	warnings  result[[]v1.Event]
	proxy     *proxy
	// workloads are those that would make the pods. They are read only if there is no pod.
	workloads result[[]snapshot.Workload]
	// waiting are the pods that are ready except for the load balancer's readiness gate.
	waiting result[[]readiness.WaitingPod]

	holding   Holding
	balancer  result[*tree.Balancer]
	listeners result[[]tree.Listener]
	pools     result[[]tree.Pool]
	// members are by pool.
	members result[map[string][]tree.Member]
	// monitors are those of the pools.
	monitors []tree.Monitor
	// floating has the floating IPs that the Service shows, and those on its VIPs.
	floating result[[]tree.FloatingIP]
	// vipPortGone is true if the VIP port does not exist in Neutron.
	vipPortGone result[bool]
	// irreplaceable is why a load balancer without its VIP port must not be deleted, or nil.
	irreplaceable error
	// gateways are the routers on the subnets of the VIPs and the members, by subnet.
	gateways map[string]gateways
	// preview is the controller manager's dry run.
	preview result[loadbalancer.Preview]

	// quotas are read only if the dry run takes some of them.
	quotas result[map[string]openstack.Quota]
	// names has the addresses of the DNS names, certificates when those of the ports expire.
	names        map[string]result[[]netip.Addr]
	certificates map[int]result[certificate]
}

// gateways are the routers on a subnet.
type gateways struct {
	result[[]*neutron.RouterState]
	// hidden: there is none that these credentials see, and there may be another project's. spare is the ID of a router
	// that could serve a subnet without one, or "".
	hidden bool
	spare  string
}

// Service follows the path of a Service: from its address to its pods.
func (r *Reader) Service(ctx context.Context, namespace, name string) (*Chain, error) {
	s := r.tracePath()
	found := s.read.Service(ctx, namespace, name)
	if found.Err != nil {
		return nil, found.Err
	}
	service := found.Value
	if service == nil {
		return nil, fmt.Errorf("find Service %s/%s: %w", namespace, name, ErrNoObject)
	}
	return s.readService(ctx, service).chain(), nil
}

// hasBalancer reports whether the controller manager is to keep a load balancer for the Service, or to delete one.
func hasBalancer(s *v1.Service) bool {
	return s.Spec.LoadBalancerClass == nil && (s.Spec.Type == v1.ServiceTypeLoadBalancer || helpers.HasLBFinalizer(s))
}

func (s *tracer) readService(ctx context.Context, service *v1.Service) *serviceFacts {
	f := &serviceFacts{now: s.now, config: s.Config, off: s.ServicesOff, controller: s.controller(), service: service}
	reads := []func(){
		func() { f.network = s.network(ctx) },
		func() { s.readHosts(ctx, f) },
		func() { s.readPods(ctx, f) },
		func() { f.policies = s.read.Policies(ctx, service.Namespace) },
	}
	if hasBalancer(service) && f.enabled() {
		reads = append(reads, func() { f.preview = s.preview(ctx, service) }, func() { f.running = s.controllerHop(ctx) })
	}
	if hasBalancer(service) { // also if the edit turns load balancers off
		reads = append(reads, func() { f.edit = s.configHops(ctx) })
	}
	if f.served() {
		reads = append(reads,
			func() { s.readBalancer(ctx, f) },
			func() { f.names = awaitAll(ctx, s.lookUp(ctx, service)) },
			func() { f.warnings = s.read.Warnings(ctx, KindService, service) },
			func() { f.proxy = s.proxy(ctx) },
			func() { s.read.FloatingIPs(ctx) }, // these two do not wait for the load balancer
			func() { s.read.Monitors(ctx) },
			func() { f.project = s.read.Project(ctx).Value },
			func() { f.cluster = owner.Cluster{Name: s.ClusterName, UID: s.read.ClusterUID(ctx).Value} },
		)
	}
	snapshot.Together(reads...)
	if f.served() {
		f.floating = s.floatingIPsOf(ctx, f)
		f.monitors = s.monitorsOf(ctx, f.pools.Value)
	}
	if f.vipPortGone.Value {
		f.irreplaceable = s.whyNotDelete(ctx, service)
	}
	if len(f.demand()) > 0 {
		f.quotas = s.read.NetworkQuotas(ctx)
	}
	f.warnings = where(f.warnings, f.mayStillHold)
	// Timestamps have whole seconds, so a failure in the second of a recovery may still be the cause of a hop.
	f.warnings.Value = withoutEnded(f.warnings.Value, func(state telemetry.State, at time.Time) bool { return f.reached(state, at.Add(time.Second)) })
	return f
}

func (s *tracer) floatingIPsOf(ctx context.Context, f *serviceFacts) result[[]tree.FloatingIP] {
	own := result[[]tree.FloatingIP]{Err: s.read.FloatingIPs(ctx).Err}
	for _, vip := range f.vips() {
		if vip.PortID != "" {
			own.Value = append(own.Value, s.read.FloatingIPsOn(ctx, vip.PortID).Value...)
		}
	}
	for _, address := range f.shownAddresses() {
		if ip := s.read.FloatingIP(ctx, canonical(address)).Value; ip != nil {
			own.Value = append(own.Value, *ip)
		}
	}
	return own
}

func (s *tracer) monitorsOf(ctx context.Context, pools []tree.Pool) (all []tree.Monitor) {
	for _, pool := range Pointers(pools) {
		if monitor := s.read.Monitor(ctx, pool.MonitorID).Value; monitor != nil {
			all = append(all, *monitor)
		}
	}
	return all
}

func (s *tracer) readHosts(ctx context.Context, f *serviceFacts) {
	f.hosts = s.hosts.get(func() map[string]*nodeFacts {
		go s.read.Servers(ctx) // it does not wait for the ports
		hosts := map[string]*nodeFacts{}
		for _, node := range Pointers(s.read.Nodes(ctx).Value) {
			hosts[node.Name] = s.node(ctx, node, true)
		}
		return hosts
	})
	f.nodes = s.read.Nodes(ctx)
}

func (s *tracer) readPods(ctx context.Context, f *serviceFacts) {
	snapshot.Together(func() {
		if len(f.service.Spec.Selector) > 0 {
			f.pods = s.read.Pods(ctx, f.service.Namespace, f.service.Spec.Selector)
		}
		if f.selectsNoPod() {
			f.workloads = s.read.Workloads(ctx, f.service.Namespace, f.service.Spec.Selector)
		}
	}, func() {
		if f.endpoints = s.read.Endpoints(ctx, f.service); f.byPods() {
			f.waiting = snapshot.Begin(ctx, func(ctx context.Context) ([]readiness.WaitingPod, error) {
				return readiness.Waiting(ctx, s.Kubernetes, f.service, f.endpoints.Value)
			}).Await(ctx)
			if ctx.Err() == nil {
				snapshot.Record(ctx, snapshot.Kubernetes, f.waiting.Err)
			}
		}
	})
}

func (s *tracer) readBalancer(ctx context.Context, f *serviceFacts) {
	f.holding, f.balancer.Err = s.holding(ctx, f.service)
	if err := f.balancer.Err; err != nil {
		f.listeners.Err, f.pools.Err, f.members.Err = err, err, err
	}
	b := f.holding.Balancer
	if f.balancer.Value = b; b == nil {
		return
	}
	parts := s.read.Parts(ctx, b.ID)
	f.listeners, f.pools, f.members = parts.Listeners, parts.Pools, parts.Members
	f.gateways = map[string]gateways{}
	snapshot.Together(func() { f.vipPortGone = s.read.PortGone(ctx, b.VIP.PortID) }, func() { f.certificates = awaitAll(ctx, s.certificates(ctx, f)) }, func() {
		for _, vip := range b.VIPs() {
			f.gateways[vip.SubnetID] = s.gateways(ctx, vip.SubnetID)
		}
		for _, members := range f.members.Value {
			for i := range members {
				if id := members[i].SubnetID; id != nil {
					if _, read := f.gateways[*id]; !read {
						f.gateways[*id] = gateways{result: s.read.RoutersOn(ctx, *id)}
					}
				}
			}
		}
	})
}

func (s *tracer) gateways(ctx context.Context, subnetID string) (g gateways) {
	if subnetID == "" {
		return gateways{hidden: true}
	}
	if g.result = s.read.RoutersOn(ctx, subnetID); g.Err == nil && len(g.Value) == 0 {
		g.hidden = len(s.read.RouterIDs(ctx, subnetID).Value) > 0 || s.read.ForeignRouter(ctx, "", []string{subnetID}) != ""
		if g.spare = s.Config.Route.RouterID; g.spare == "" && !g.hidden {
			g.spare = s.read.OnlyRouter(ctx)
		}
	}
	return g
}

// externalDNS is the annotation by which external-dns gives a Service its names.
const externalDNS = "external-dns.alpha.kubernetes.io/hostname"

// dnsName is wider than the names of Kubernetes: DNS also has capitals, underscores, a final dot and other scripts.
var dnsName = regexp.MustCompile(`^[\pL\pN_][\pL\pM\pN_.-]{0,253}$`)

var errNoDNSName = errors.New("not a DNS name")

// lookUp resolves the names by which clients know the Service.
func (r *Reader) lookUp(ctx context.Context, service *v1.Service) map[string]*snapshot.Future[[]netip.Addr] {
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
