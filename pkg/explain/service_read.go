package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/cloud"
	"underlay/internal/endpoints"
	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// serviceFacts holds the data used to check the path of a Service.
type serviceFacts struct {
	now     time.Time
	cluster owner.Cluster
	config  *config.Config
	service *v1.Service

	nodes     result[[]v1.Node]
	endpoints result[[]*discovery.EndpointSlice]
	warnings  result[[]v1.Event]
	proxies   result[[]v1.Pod]
	// waiting are the pods that are ready except for the load balancer's readiness gate.
	waiting result[[]readiness.WaitingPod]

	balancer  result[*tree.Balancer]
	listeners result[[]tree.Listener]
	pools     result[[]tree.Pool]
	monitors  result[[]tree.Monitor]
	// members are by pool.
	members  result[map[string][]tree.Member]
	floating result[[]tree.FloatingIP]
	ports    result[[]tree.Port]
	// vipPortGone is true if the VIP port does not exist in Neutron.
	vipPortGone result[bool]
	groups      result[[]tree.SecurityGroup]
	subnets     result[[]tree.Subnet]

	// names has the addresses of the DNS names, certificates when those of the ports expire.
	names        map[string]result[[]netip.Addr]
	certificates map[int]result[certificate]
}

// Service follows the path of a Service: from its address to its pods.
func (r *Reader) Service(ctx context.Context, namespace, name string) (*Chain, error) {
	found, err := r.Kubernetes.CoreV1().Services(namespace).List(ctx, named(name))
	if err != nil {
		return nil, fmt.Errorf("list Services: %w", err)
	}
	at := slices.IndexFunc(found.Items, func(s v1.Service) bool { return s.Name == name })
	if at < 0 {
		return nil, fmt.Errorf("find Service %s/%s: %w", namespace, name, ErrNoObject)
	}
	return r.readService(ctx, &found.Items[at]).chain(), nil
}

func (r *Reader) readService(ctx context.Context, service *v1.Service) *serviceFacts {
	f := &serviceFacts{now: time.Now(), config: r.Config, service: service, cluster: owner.Cluster{Name: r.ClusterName}}
	nodes := begin(ctx, r.nodes)
	pods := begin(ctx, func(ctx context.Context) ([]*discovery.EndpointSlice, error) {
		return endpoints.List(ctx, r.Kubernetes, service)
	})
	if !f.served() {
		f.nodes, f.endpoints = nodes.await(ctx), pods.await(ctx)
		return f
	}
	warnings := begin(ctx, func(ctx context.Context) ([]v1.Event, error) {
		return r.warnings(ctx, service.Namespace, "Service", service.Name)
	})
	proxies := begin(ctx, r.kubeProxies)
	waiting := begin(ctx, func(ctx context.Context) ([]readiness.WaitingPod, error) {
		if !f.byPods() {
			return nil, nil
		}
		return readiness.Waiting(ctx, r.Kubernetes, service, pods.await(ctx).value)
	})
	names := r.lookUp(ctx, service)
	c := r.Cloud
	ports := begin(ctx, func(ctx context.Context) ([]tree.Port, error) { return c.Ports(ctx, listCacheTTL) })
	floating := begin(ctx, func(ctx context.Context) ([]tree.FloatingIP, error) { return c.FloatingIPs(ctx, "") })
	groups := begin(ctx, func(ctx context.Context) ([]tree.SecurityGroup, error) { return c.SecurityGroups(ctx, "") })
	subnets := begin(ctx, c.Subnets)
	monitors := begin(ctx, c.Monitors)
	uid := begin(ctx, r.clusterUID)
	balancer := begin(ctx, func(ctx context.Context) (*tree.Balancer, error) {
		return r.findBalancer(ctx, service, func() owner.Cluster { return owner.Cluster{Name: r.ClusterName, UID: uid.await(ctx).value} })
	})
	// The Service usually says which load balancer it has, so that its parts are read along with it.
	id := func(ctx context.Context) (string, error) {
		if id := spec.BalancerID(service); id != "" {
			return id, nil
		}
		found := balancer.await(ctx)
		if found.value == nil {
			return "", found.err
		}
		return found.value.ID, nil
	}
	listeners := begin(ctx, partsOf(id, c.Listeners))
	pools := begin(ctx, partsOf(id, c.Pools))
	members := begin(ctx, partsOf(id, c.StatusMembers))
	gone := begin(ctx, func(ctx context.Context) (bool, error) {
		return portGone(ctx, c, balancer.await(ctx).value, ports.await(ctx))
	})
	f.balancer, f.listeners = balancer.await(ctx), listeners.await(ctx)
	certificates := r.certificates(ctx, f)
	f.nodes, f.endpoints, f.warnings, f.proxies = nodes.await(ctx), pods.await(ctx), warnings.await(ctx), proxies.await(ctx)
	f.waiting = waiting.await(ctx)
	f.pools, f.monitors, f.members = pools.await(ctx), monitors.await(ctx), members.await(ctx)
	f.floating, f.ports, f.groups, f.subnets = floating.await(ctx), ports.await(ctx), groups.await(ctx), subnets.await(ctx)
	f.vipPortGone, f.cluster.UID = gone.await(ctx), uid.await(ctx).value
	f.names = map[string]result[[]netip.Addr]{}
	for name, found := range names {
		f.names[name] = found.await(ctx)
	}
	f.certificates = map[int]result[certificate]{}
	for port, found := range certificates {
		f.certificates[port] = found.await(ctx)
	}
	return f
}

// partsOf reads the parts of a load balancer, as soon as its ID is known.
func partsOf[T any](id func(context.Context) (string, error), read func(context.Context, string) (T, error)) func(context.Context) (T, error) {
	return func(ctx context.Context) (none T, err error) {
		of, err := id(ctx)
		if err != nil || of == "" {
			return none, err
		}
		found, err := read(ctx, of)
		if errors.Is(err, cloud.ErrNotFound) {
			return none, nil
		}
		return found, err
	}
}

// findBalancer reads the load balancer that the Service names, or looks for its own among all.
func (r *Reader) findBalancer(ctx context.Context, service *v1.Service, cluster func() owner.Cluster) (*tree.Balancer, error) {
	all, err := r.Cloud.LoadBalancers(ctx, loadbalancer.BalancerQuery{ID: spec.BalancerID(service)})
	if errors.Is(err, cloud.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list load balancers: %w", err)
	}
	return FindBalancer(all, service, cluster()), nil
}

// FindBalancer returns the load balancer of a Service, or nil: the one in its annotation, else the
// one with its name as a tag, else the one with that name. One that is another cluster's is found
// only by the annotation.
func FindBalancer(all []tree.Balancer, service *v1.Service, c owner.Cluster) *tree.Balancer {
	who := owner.Service{Namespace: service.Namespace, Name: service.Name, UID: string(service.UID)}
	id, name := spec.BalancerID(service), c.BalancerName(who)
	ours := func(b *tree.Balancer) bool {
		uid := cmp.Or(owner.TaggedCluster(b.Tags), owner.DescribedCluster(b.Description))
		return uid == "" || uid == c.UID
	}
	for _, fits := range []func(*tree.Balancer) bool{
		func(b *tree.Balancer) bool { return id != "" && b.ID == id },
		func(b *tree.Balancer) bool { return slices.Contains(b.Tags, name) && ours(b) },
		func(b *tree.Balancer) bool {
			return (b.Name == name || b.Name == owner.LegacyBalancerName(who)) && ours(b)
		},
	} {
		for i := range all {
			if fits(&all[i]) {
				return &all[i]
			}
		}
	}
	return nil
}

// portGone reports whether the VIP port does not exist. The list has only the project's ports, so a port that is
// missing from it is read by ID.
func portGone(ctx context.Context, c Cloud, b *tree.Balancer, ports result[[]tree.Port]) (bool, error) {
	if b == nil || b.VIP.PortID == "" || slices.ContainsFunc(ports.value, func(p tree.Port) bool { return p.ID == b.VIP.PortID }) {
		return false, nil
	}
	_, err := c.Port(ctx, b.VIP.PortID)
	if errors.Is(err, cloud.ErrNotFound) {
		return true, nil
	}
	return false, err
}

// kubeProxies are the pods of kube-proxy, by the label that kubeadm and most distributions give.
func (r *Reader) kubeProxies(ctx context.Context) ([]v1.Pod, error) {
	found, err := r.Kubernetes.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "k8s-app=kube-proxy"})
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	return found.Items, nil
}

// externalDNS is the annotation by which external-dns gives a Service its names.
const externalDNS = "external-dns.alpha.kubernetes.io/hostname"

// dnsName is wider than the names of Kubernetes: DNS also has capitals, underscores, a final dot and other scripts.
var dnsName = regexp.MustCompile(`^[\pL\pN_][\pL\pM\pN_.-]{0,253}$`)

var errNoDNSName = errors.New("not a DNS name")

// lookUp resolves the names by which clients know the Service.
func (r *Reader) lookUp(ctx context.Context, service *v1.Service) map[string]*future[[]netip.Addr] {
	names := strings.Split(service.Annotations[externalDNS], ",")
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		names = append(names, ingress.Hostname)
	}
	all := map[string]*future[[]netip.Addr]{}
	for _, name := range names {
		if name = strings.TrimSpace(name); name != "" && all[name] == nil && !strings.Contains(name, "*") {
			all[name] = begin(ctx, func(ctx context.Context) ([]netip.Addr, error) {
				if !dnsName.MatchString(name) {
					return nil, errNoDNSName
				}
				return r.resolve(ctx, name)
			})
		}
	}
	return all
}
