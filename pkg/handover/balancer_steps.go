package handover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/internal/snapshot"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// handedOverAnnotation annotates a Service or a PersistentVolume of the old cluster with the UID of the new one.
const handedOverAnnotation = "underlay/handed-over-to"

var errChanged = errors.New("it has changed since it was read; run the command again")

func (c *Clients) balancer(ctx context.Context, id string) (*tree.Balancer, error) {
	found, err := c.Cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: id})
	if err != nil {
		return nil, err
	}
	if len(found) == 0 || found[0].Provisioning == tree.Deleted || found[0].Provisioning == tree.PendingDelete {
		return nil, fmt.Errorf("load balancer %s was deleted", id)
	}
	return &found[0], nil
}

// change writes to a load balancer as soon as Octavia takes a change, and waits until that is applied.
func (c *Clients) change(ctx context.Context, id string, write func(*tree.Balancer) error) error {
	written := false
	return await(ctx, func() (string, error) {
		b, err := c.balancer(ctx, id)
		switch {
		case err != nil:
			return "", err
		case b.Provisioning == tree.Failed:
			return "", fmt.Errorf("load balancer %s is in ERROR", id)
		case b.Provisioning.Pending():
		case written:
			return "", nil
		default:
			if err = write(b); err != nil && !errors.Is(err, cloud.ErrBusy) {
				return "", err
			}
			written = err == nil
		}
		return "Octavia is still changing the load balancer", nil
	})
}

// annotate sets an annotation of a Service.
func annotate(ctx context.Context, client kubernetes.Interface, s owner.Service, key, value string) error {
	var patch struct {
		Metadata struct {
			Annotations map[string]string `json:"annotations"`
		} `json:"metadata"`
	}
	patch.Metadata.Annotations = map[string]string{key: value}
	body, err := json.Marshal(patch)
	if err == nil {
		_, err = client.CoreV1().Services(s.Namespace).Patch(ctx, s.Name, types.MergePatchType, body, metav1.PatchOptions{})
	}
	return err
}

// tagPart gives a listener or a pool the tag by which the new cluster knows it.
type tagPart struct {
	balancerID, id string
	listener       bool
	tags           []string
}

func (p tagPart) String() string {
	if p.listener {
		return "tag listener " + p.id
	}
	return "tag pool " + p.id
}

func (p tagPart) apply(ctx context.Context, c *Clients) error {
	return c.change(ctx, p.balancerID, func(*tree.Balancer) error {
		if p.listener {
			return c.Cloud.UpdateListener(ctx, p.id, cloudapi.ListenerChange{Tags: p.tags})
		}
		return c.Cloud.UpdatePool(ctx, p.id, cloudapi.PoolChange{Tags: p.tags})
	})
}

// markAddress writes the description of a floating IP.
type markAddress struct {
	tree.FloatingIP
	description, how string
}

func (a markAddress) String() string { return "mark floating IP " + a.Address + " " + a.how }

func (a markAddress) apply(ctx context.Context, c *Clients) error {
	_, err := c.Cloud.UpdateFloatingIP(ctx, a.ID, nil, &a.description)
	return err
}

// markBalancer is the write with which a load balancer changes its cluster.
type markBalancer struct{ *transfer }

func (markBalancer) String() string { return "take the load balancer from the old cluster" }

func (m markBalancer) apply(ctx context.Context, c *Clients) error {
	return c.change(ctx, m.ID, func(b *tree.Balancer) error {
		if !slices.Equal(b.Tags, m.Tags) {
			return errChanged
		}
		return c.Cloud.UpdateLoadBalancer(ctx, m.ID, cloudapi.BalancerChange{Name: &m.name, Description: &m.description, Tags: m.tags})
	})
}

// tellOldService changes a Service of the old cluster, whose controller manager then reads the load balancer at once,
// and not only at its next check for drift.
type tellOldService struct {
	service owner.Service
	to      string
}

func (s tellOldService) String() string {
	return "annotate Service " + s.service.String() + " in the old cluster"
}

func (s tellOldService) apply(ctx context.Context, c *Clients) error {
	if err := annotate(ctx, c.Old, s.service, handedOverAnnotation, s.to); !apierrors.IsNotFound(err) {
		return err
	}
	return nil
}

// askForAddress lets a Service of the new cluster ask for a floating IP.
type askForAddress struct {
	service owner.Service
	address string
}

const addressKey = spec.Prefix + "load-balancer-ip"

func (a askForAddress) String() string {
	return fmt.Sprintf("annotate Service %s with load-balancer-ip: %s", a.service, a.address)
}

func (a askForAddress) apply(ctx context.Context, c *Clients) error {
	return annotate(ctx, c.New, a.service, addressKey, a.address)
}

// awaitServices waits until the new cluster serves its Services with the load balancer, and with no other.
type awaitServices struct {
	*transfer
	cluster owner.Cluster
}

func (awaitServices) String() string { return "wait until it serves this cluster" }

func (s awaitServices) apply(ctx context.Context, c *Clients) error {
	err := await(ctx, func() (string, error) {
		for _, service := range s.services {
			if waiting, err := s.checkService(ctx, c, service); waiting != "" || err != nil {
				return waiting, err
			}
		}
		return s.checkCloud(ctx, c)
	})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w; see the events of the Service, check that this cluster's controller manager runs and is as new as this tool, and run the command again", err)
	}
	return err
}

// checkService returns what a Service lacks, or "". Naming the load balancer makes the controller manager look at it
// now; one that has not seen the new mark yet puts the Service's previous one back.
func (s awaitServices) checkService(ctx context.Context, c *Clients, who owner.Service) (string, error) {
	service, err := c.New.CoreV1().Services(who.Namespace).Get(ctx, who.Name, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	waiting := fmt.Sprintf("Service %s does not show the address", who)
	if named := spec.BalancerID(service); named != s.ID && !slices.Contains(s.Origin().Predecessors(), named) {
		return waiting, annotate(ctx, c.New, who, spec.LoadBalancerID, s.ID)
	}
	addresses, err := c.Cloud.FloatingIPs(ctx, s.Public().PortID)
	shown := cmp.Or(spec.ShownAddress(service), service.Annotations[spec.LoadBalancerAddress])
	if len(service.Status.LoadBalancer.Ingress) > 0 && (s.HasVIP(shown) || slices.ContainsFunc(addresses, func(f tree.FloatingIP) bool { return f.Address == shown })) {
		return "", err
	}
	return waiting, err
}

// checkCloud returns what the load balancer lacks, or "".
func (s awaitServices) checkCloud(ctx context.Context, c *Clients) (string, error) {
	for _, who := range s.services {
		all, err := c.Cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{Tag: s.cluster.BalancerName(who)})
		if err != nil {
			return "", err
		}
		for _, b := range all {
			if b.ID != s.ID && b.Provisioning != tree.Deleted && s.cluster.Marked(b.Tags, b.Description) {
				return fmt.Sprintf("Service %s has not left load balancer %s", who, b.ID), nil
			}
		}
	}
	b, err := c.balancer(ctx, s.ID)
	if err == nil {
		b, err = inventory.New(c.Cloud).WithParts(ctx, b)
	}
	var nodes map[string]*v1.Node
	if err == nil {
		err = index(snapshot.New(snapshot.Options{Kubernetes: c.New, Paged: true}).Nodes(ctx), &nodes) // as they are now
	}
	if err != nil {
		return "", err
	}
	if b.Provisioning != tree.Active || len(b.Unsettled()) > 0 {
		return "the load balancer or a part of it is not ACTIVE", nil
	}
	for _, pool := range b.AllPools() {
		ofService := slices.ContainsFunc(owner.ServicesOfPart(pool.Tags, pool.Name), func(name string) bool { return strings.HasPrefix(name, owner.ServicePrefix) })
		if at := slices.IndexFunc(pool.Members, func(m tree.Member) bool { return !isOnNode(nodes, m.Address) }); at >= 0 && ofService {
			return fmt.Sprintf("member %s is not of this cluster", pool.Members[at].Target), nil
		}
	}
	return "", nil
}

// isOnNode reports whether an address is that of a node, or of a pod on one.
func isOnNode(nodes map[string]*v1.Node, address string) bool {
	for _, node := range nodes {
		if slices.ContainsFunc(node.Status.Addresses, func(a v1.NodeAddress) bool { return a.Address == address }) ||
			slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool { return (&tree.Subnet{CIDR: cidr}).Contains(address) }) {
			return true
		}
	}
	return false
}

// settleBalancer replaces the mark of arrival with the cluster's own.
type settleBalancer struct {
	*transfer
	cluster   owner.Cluster
	addresses []tree.FloatingIP
}

func (settleBalancer) String() string { return "mark the load balancer as this cluster's" }

func (s settleBalancer) apply(ctx context.Context, c *Clients) error {
	return c.change(ctx, s.ID, func(b *tree.Balancer) error {
		if !s.cluster.Marked(b.Tags, "") {
			return errChanged
		}
		as, byAlias := s.cluster, owner.Cluster{Name: s.cluster.Name, Alias: s.cluster.Alias}
		if slices.Contains(b.Tags, byAlias.Tag()) && !slices.Contains(b.Tags, as.Tag()) { // the controller manager may not read the UID
			as = byAlias
			for _, f := range s.addresses {
				if err := (markAddress{FloatingIP: f, description: describe(f, as, s.services[0])}).apply(ctx, c); err != nil {
					return err
				}
			}
		}
		tags := append(slices.DeleteFunc(b.Tags, func(tag string) bool { return owner.IdentityOfTag(tag) != "" }), as.Tag())
		if as != byAlias && as.Alias != "" {
			tags = append(tags, byAlias.Tag()) // tells the two clusters apart for a process that has lost the right to read its UID
		}
		return c.Cloud.UpdateLoadBalancer(ctx, s.ID, cloudapi.BalancerChange{Description: new(as.NextBalancerDescription(s.services[0], b.Description)), Tags: tags})
	})
}
