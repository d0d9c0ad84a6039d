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
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// handedOverAnnotation is set on a Service or a PersistentVolume of the old cluster when its load balancer or volume is
// handed over. Its value is the new cluster's UID.
const handedOverAnnotation = "underlay/handed-over-to"

var errChanged = errors.New("it has changed since it was read; run the command again")

func (c *applier) getBalancer(ctx context.Context, id string) (*tree.Balancer, error) {
	found, err := c.Cloud.LoadBalancers(yielding(ctx), cloudapi.BalancerQuery{ID: id})
	if err != nil {
		return nil, err
	}
	if len(found) == 0 || found[0].Provisioning == tree.Deleted || found[0].Provisioning == tree.PendingDelete {
		return nil, fmt.Errorf("load balancer %s was deleted", id)
	}
	return &found[0], nil
}

// updateBalancer waits until Octavia accepts changes to the load balancer, calls write with its current state, and
// waits until Octavia has applied the change. It calls write again if Octavia reports that the load balancer is busy.
func (c *applier) updateBalancer(ctx context.Context, id string, write func(*tree.Balancer) error) error {
	written := false
	return pollUntilDone(ctx, func() (string, error) {
		b, err := c.getBalancer(ctx, id)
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
		if c.awaitIdle(ctx, id) == tree.Active && written {
			return "", nil
		}
		return "Octavia is still changing the load balancer", nil
	})
}

// awaitIdle waits until a load balancer is not in a PENDING state, and returns its status. It returns "" if the wait
// fails. The caller's next read then reports the cause.
func (c *applier) awaitIdle(ctx context.Context, id string) tree.Provisioning {
	status, err := c.balancers.Await(ctx, id, inventory.Unknown)
	if err != nil {
		return ""
	}
	return status
}

// annotateService sets one annotation of a Service.
func annotateService(ctx context.Context, client kubernetes.Interface, s owner.Service, key, value string) error {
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

// tagListenerOrPool is the step that adds a tag to a listener or a pool, so that the new cluster's controller manager
// knows which Service the listener or pool belongs to.
type tagListenerOrPool struct {
	balancerID, id string
	isListener     bool
	tags           []string
}

func (p tagListenerOrPool) String() string {
	if p.isListener {
		return "tag listener " + p.id
	}
	return "tag pool " + p.id
}

func (p tagListenerOrPool) apply(ctx context.Context, c *applier) error {
	return c.updateBalancer(ctx, p.balancerID, func(*tree.Balancer) error {
		if p.isListener {
			return c.Cloud.UpdateListener(ctx, p.id, cloudapi.ListenerChange{Tags: p.tags})
		}
		return c.Cloud.UpdatePool(ctx, p.id, cloudapi.PoolChange{Tags: p.tags})
	})
}

// setFloatingIPOwner is the step that writes the description of a floating IP, because the description records which
// cluster and Service own the floating IP. purpose only appears in the result of String.
type setFloatingIPOwner struct {
	tree.FloatingIP
	description, purpose string
}

func (a setFloatingIPOwner) String() string { return "mark floating IP " + a.Address + " " + a.purpose }

func (a setFloatingIPOwner) apply(ctx context.Context, c *applier) error {
	_, err := c.Cloud.UpdateFloatingIP(ctx, a.ID, nil, &a.description)
	return err
}

// markBalancerArriving is the step that transfers the ownership of a load balancer. In one write, it replaces the old
// cluster's tag with a temporary tag that says that the load balancer is moving to the new cluster. The step fails if
// the tags have changed since the plan.
type markBalancerArriving struct{ *balancerTransfer }

func (markBalancerArriving) String() string { return "take the load balancer from the old cluster" }

func (m markBalancerArriving) apply(ctx context.Context, c *applier) error {
	return c.updateBalancer(ctx, m.ID, func(b *tree.Balancer) error {
		if !slices.Equal(b.Tags, m.Tags) {
			return errChanged
		}
		return c.Cloud.UpdateLoadBalancer(ctx, m.ID, cloudapi.BalancerChange{Name: &m.newName, Description: &m.newDescription, Tags: m.newTags})
	})
}

// annotateOldService is the step that annotates a Service of the old cluster. The update makes that cluster's
// controller manager notice the handover at once, and not only at its next periodic check.
type annotateOldService struct {
	service       owner.Service
	newClusterUID string
}

func (s annotateOldService) String() string {
	return "annotate Service " + s.service.String() + " in the old cluster"
}

func (s annotateOldService) apply(ctx context.Context, c *applier) error {
	if err := annotateService(ctx, c.Old, s.service, handedOverAnnotation, s.newClusterUID); !apierrors.IsNotFound(err) {
		return err
	}
	return nil
}

// requestAddress is the step that sets the annotation load-balancer-ip on a Service of the new cluster, so that the
// Service requests the floating IP.
type requestAddress struct {
	service owner.Service
	address string
}

const loadBalancerIPAnnotation = spec.Prefix + "load-balancer-ip"

func (a requestAddress) String() string {
	return fmt.Sprintf("annotate Service %s with load-balancer-ip: %s", a.service, a.address)
}

func (a requestAddress) apply(ctx context.Context, c *applier) error {
	return annotateService(ctx, c.New, a.service, loadBalancerIPAnnotation, a.address)
}

// awaitServices is the step that waits until the Services in the new cluster use the moved load balancer, and have
// stopped using any other.
type awaitServices struct {
	*balancerTransfer
	cluster owner.Cluster
}

func (awaitServices) String() string { return "wait until it serves this cluster" }

func (s awaitServices) apply(ctx context.Context, c *applier) error {
	ctx = yielding(ctx)
	err := pollUntilDone(ctx, func() (string, error) {
		for _, service := range s.services {
			if waiting, err := s.pendingOnService(ctx, c, service); waiting != "" || err != nil {
				return waiting, err
			}
		}
		return s.pendingInCloud(ctx, c)
	})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w. See the events of the Service, and check that this cluster's controller manager runs and is as new as this tool", err)
	}
	return err
}

// pendingOnService returns a description of what the step is still waiting for on a Service. It returns "" once the
// Service has the load balancer's address in its status.
//
// If the Service's annotation names another load balancer, pendingOnService writes the ID of the moved one there, which
// makes the controller manager reconcile the Service at once. The write may have to be repeated, because a controller
// manager that has not yet seen the load balancer's new tags restores the previous ID.
func (s awaitServices) pendingOnService(ctx context.Context, c *applier, key owner.Service) (string, error) {
	service, err := c.New.CoreV1().Services(key.Namespace).Get(ctx, key.Name, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	waiting := fmt.Sprintf("Service %s does not show the address", key)
	if named := spec.BalancerID(service); named != s.ID && !slices.Contains(s.Origin().Predecessors(), named) {
		return waiting, annotateService(ctx, c.New, key, spec.LoadBalancerID, s.ID)
	}
	if len(service.Status.LoadBalancer.Ingress) == 0 {
		return waiting, nil
	}
	shown := cmp.Or(spec.ShownAddress(service), service.Annotations[spec.LoadBalancerAddress])
	if s.HasVIP(shown) {
		return "", nil
	}
	if attached, err := c.isFloatingIPOn(ctx, shown, s.Public().PortID); !attached {
		return waiting, err
	}
	return "", nil
}

// isFloatingIPOn reports whether an address is a floating IP that is attached to a port. All moves share one list of the
// project's floating IPs. That list lacks any that an administrator has attached from another project.
func (c *applier) isFloatingIPOn(ctx context.Context, address, portID string) (bool, error) {
	hasAddress := func(f tree.FloatingIP) bool { return f.Address == address }
	all, err := c.floatingIPs.Get(ctx, maxPollDelay)
	if err != nil {
		return false, err
	}
	if f := lists.First(all, hasAddress); f != nil {
		return f.PortID == portID, nil
	}
	onPort, err := c.Cloud.FloatingIPs(ctx, portID)
	return slices.ContainsFunc(onPort, hasAddress), err
}

// pendingInCloud returns a description of what the step is still waiting for in Octavia. It returns "" once the
// Services have left their other load balancers, the moved load balancer is ACTIVE, and all its members are in the new
// cluster.
func (s awaitServices) pendingInCloud(ctx context.Context, c *applier) (string, error) {
	for _, key := range s.services {
		all, err := c.Cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{Tag: s.cluster.BalancerName(key)})
		if err != nil {
			return "", err
		}
		for _, b := range all {
			if b.ID != s.ID && b.Provisioning != tree.Deleted && s.cluster.Marked(b.Tags, b.Description) {
				c.awaitIdle(ctx, b.ID)
				return fmt.Sprintf("Service %s has not left load balancer %s", key, b.ID), nil
			}
		}
	}
	b, err := c.getBalancer(ctx, s.ID)
	if err == nil && b.Provisioning.Pending() {
		c.awaitIdle(ctx, b.ID)
		return "Octavia is still changing the load balancer", nil
	}
	if err == nil {
		b, err = inventory.New(c.Cloud).WithParts(ctx, b)
	}
	var nodes map[string]*v1.Node
	if err == nil {
		nodes, err = c.nodes.Get(ctx, maxPollDelay) // nodes may have joined since the plan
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

// isOnNode reports whether an address belongs to one of the nodes, or is in the pod CIDR of one of them.
func isOnNode(nodes map[string]*v1.Node, address string) bool {
	for _, node := range nodes {
		if slices.ContainsFunc(node.Status.Addresses, func(a v1.NodeAddress) bool { return a.Address == address }) ||
			slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool { return (&neutron.Subnet{CIDR: cidr}).Contains(address) }) {
			return true
		}
	}
	return false
}

// finalizeBalancerMark is the last step of a load balancer's move. It replaces the temporary tag of a moving load
// balancer with the tag that the new cluster puts on all its load balancers.
type finalizeBalancerMark struct {
	*balancerTransfer
	cluster   owner.Cluster
	addresses []tree.FloatingIP
}

func (finalizeBalancerMark) String() string { return "mark the load balancer as this cluster's" }

func (s finalizeBalancerMark) apply(ctx context.Context, c *applier) error {
	return c.updateBalancer(ctx, s.ID, func(b *tree.Balancer) error {
		if !s.cluster.Marked(b.Tags, "") {
			return errChanged
		}
		identity, byAlias := s.cluster, owner.Cluster{Name: s.cluster.Name, Alias: s.cluster.Alias}
		// A controller manager that is not allowed to read its cluster's UID identifies the cluster by its alias, which is
		// the UID of the Service default/kubernetes. If it has tagged this load balancer with the alias, the final tags and
		// descriptions must use the alias too.
		if slices.Contains(b.Tags, byAlias.Tag()) && !slices.Contains(b.Tags, identity.Tag()) {
			identity = byAlias
			for _, f := range s.addresses {
				if err := (setFloatingIPOwner{FloatingIP: f, description: floatingIPDescription(f, identity, s.services[0])}).apply(ctx, c); err != nil {
					return err
				}
			}
		}
		tags := append(slices.DeleteFunc(b.Tags, func(tag string) bool { return owner.IdentityOfTag(tag) != "" }), identity.Tag())
		if identity != byAlias && identity.Alias != "" {
			// Add the tag with the cluster's alias too. If the controller manager later loses the permission to read its
			// cluster's UID, it can still tell the two clusters apart by this tag.
			tags = append(tags, byAlias.Tag())
		}
		return c.Cloud.UpdateLoadBalancer(ctx, s.ID, cloudapi.BalancerChange{Description: new(identity.NextBalancerDescription(s.services[0], b.Description)), Tags: tags})
	})
}
