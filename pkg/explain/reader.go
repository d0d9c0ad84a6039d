package explain

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/pkg/config"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/routes"
	"underlay/pkg/volumes/block"
)

// Cloud is the read-only OpenStack API that this package needs.
type Cloud interface {
	cloudapi.Balancers
	routes.OwnerAPI
	FloatingIPs(ctx context.Context, portID string) ([]tree.FloatingIP, error)
	SecurityGroups(ctx context.Context, name string) ([]tree.SecurityGroup, error)
	Subnets(ctx context.Context) ([]tree.Subnet, error)
	Ports(ctx context.Context, maxAge time.Duration) ([]routes.Port, error)
	Port(ctx context.Context, id string) (routes.Port, error)
	Router(ctx context.Context, id string) (routes.Router, error)
	RoutersOn(ctx context.Context, subnetIDs []string) ([]string, error)
	Servers(ctx context.Context, maxAge time.Duration) ([]instances.Server, error)
	Server(ctx context.Context, id string) (instances.Server, error)
}

// Volumes is the read-only Cinder API that this package needs.
type Volumes interface {
	Volume(ctx context.Context, id string) (block.Volume, error)
}

// Reader reads the hops of a path. Every method makes all its reads at once, ends with the context,
// and returns an error only if the object itself could not be read (ErrNoObject: it does not exist).
type Reader struct {
	Kubernetes  kubernetes.Interface
	Cloud       Cloud
	Volumes     Volumes
	Config      *config.Config
	ClusterName string
	// Resolve looks up a DNS name, and Dial connects to a load balancer to read its certificate. If nil, the system
	// defaults apply.
	Resolve func(ctx context.Context, host string) ([]netip.Addr, error)
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
}

// ErrNoObject means that there is no such Service, node or claim.
var ErrNoObject = errors.New("not found")

const (
	// listCacheTTL is the maximum age of a shared list. The process runs for only one command.
	listCacheTTL = time.Minute
	// clientTimeout is how long the names and the certificates of a Service may take together.
	clientTimeout = time.Second
)

func (r *Reader) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	if r.Resolve != nil {
		return r.Resolve(ctx, host)
	}
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}

// named returns options that select one object by name in a list call. Listing instead of getting needs no permissions
// beyond those of status.
func named(name string) metav1.ListOptions {
	return metav1.ListOptions{FieldSelector: "metadata.name=" + name}
}

func (r *Reader) nodes(ctx context.Context) ([]v1.Node, error) {
	found, err := r.Kubernetes.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	return found.Items, nil
}

// warnings returns the warnings about an object, the latest first.
func (r *Reader) warnings(ctx context.Context, namespace, kind, name string) ([]v1.Event, error) {
	selector := "type=Warning,involvedObject.kind=" + kind
	if name != "" {
		selector += ",involvedObject.name=" + name
	}
	found, err := r.Kubernetes.CoreV1().Events(namespace).List(ctx, metav1.ListOptions{FieldSelector: selector})
	if err != nil {
		return nil, fmt.Errorf("list events: %w", err)
	}
	return latestWarnings(found.Items, kind, name), nil
}

// clusterUID is the UID of the kube-system namespace.
func (r *Reader) clusterUID(ctx context.Context) (string, error) {
	found, err := r.Kubernetes.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
	if err != nil {
		return "", fmt.Errorf("read namespace %s: %w", metav1.NamespaceSystem, err)
	}
	return string(found.UID), nil
}
