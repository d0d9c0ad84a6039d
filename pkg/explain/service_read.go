package explain

import (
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
	"underlay/pkg/loadbalancer/readiness"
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

	holding   Holding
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
	search := &balancerSearch{Reader: r, service: service, uid: uid, nodes: nodes, floating: floating, ports: ports, groups: groups, subnets: subnets, parts: map[string]partReads{}}
	f.holding, f.balancer.err = search.find(ctx)
	f.balancer.value = f.holding.Balancer
	parts := search.partsOf(ctx, "")
	if b := f.balancer.value; b != nil {
		parts = search.partsOf(ctx, b.ID)
	}
	gone := begin(ctx, func(ctx context.Context) (bool, error) {
		return portGone(ctx, c, f.holding.Balancer, ports.await(ctx))
	})
	f.listeners = parts.listeners.await(ctx)
	certificates := r.certificates(ctx, f)
	f.nodes, f.endpoints, f.warnings, f.proxies = nodes.await(ctx), pods.await(ctx), warnings.await(ctx), proxies.await(ctx)
	f.waiting = waiting.await(ctx)
	f.pools, f.monitors, f.members = parts.pools.await(ctx), monitors.await(ctx), parts.members.await(ctx)
	if err := f.balancer.err; err != nil {
		f.listeners.err, f.pools.err, f.members.err = err, err, err
	}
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
