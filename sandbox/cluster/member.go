package cluster

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	kube "underlay/sandbox/kubernetes"
)

// nodeLabel marks the Nodes that the sandbox has made.
const nodeLabel = "underlay/playground"

// Member is a machine: a server in Nova, with one port, and a Node.
type Member struct {
	Name string
	Machine
	Node *kube.HollowNode
	// left is true once the server is gone.
	left bool
}

// Join boots a server and has it register itself as a Node.
func (cl *Cluster) Join(ctx context.Context, name string) (*Member, error) {
	machine, err := cl.openstack.Boot(ctx, name)
	if err != nil {
		return nil, err
	}
	node, err := kube.JoinNode(ctx, cl.Client, kube.NodeSpec{
		Name: name, SystemUUID: machine.ServerID, Labels: map[string]string{nodeLabel: "true"}, Heartbeat: cl.opts.Heartbeat,
	})
	if err != nil {
		return nil, err
	}
	member := &Member{Name: name, Machine: machine, Node: node}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.members = append(cl.members, member)
	return member, nil
}

// Leave shuts a machine down and deletes its server, as a cluster autoscaler
// does. Its Node is the controllers' to remove.
func (cl *Cluster) Leave(ctx context.Context, name string) error {
	member := cl.Member(name)
	if member == nil {
		return fmt.Errorf("leave: no node %s", name)
	}
	if err := member.Node.Shutdown(ctx); err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	if err := cl.openstack.Delete(ctx, member.Machine); err != nil {
		return err
	}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	member.left = true
	return nil
}

// Member finds a machine that has not left; nil when there is none.
func (cl *Cluster) Member(name string) *Member {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for _, member := range cl.members {
		if member.Name == name && !member.left {
			return member
		}
	}
	return nil
}

// AddForeignRoute adds a route that does not belong to the cluster. From then on, Problems reports
// an error if the router does not have it.
func (cl *Cluster) AddForeignRoute(ctx context.Context, destination, nexthop string) error {
	cl.mu.Lock()
	cl.foreign = append(cl.foreign, Route{Destination: destination, NextHop: nexthop})
	cl.mu.Unlock()
	return cl.openstack.AddRoute(ctx, destination, nexthop)
}

// refuseForeignNodes protects a cluster of the user's own: the simulated cloud
// does not know its nodes, and the controllers would remove them. Nodes that an
// earlier sandbox left behind are removed.
func (cl *Cluster) refuseForeignNodes(ctx context.Context) error {
	nodes, err := cl.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list the cluster's nodes: %w", err)
	}
	var foreign []string
	for _, node := range nodes.Items {
		if node.Labels[nodeLabel] == "" {
			foreign = append(foreign, node.Name)
		}
	}
	if len(foreign) > 0 {
		return fmt.Errorf("the cluster already has nodes (%s) that do not exist in the simulated cloud; use a control plane without nodes",
			strings.Join(foreign[:min(len(foreign), 3)], ", "))
	}
	return deleteNodes(ctx, cl.Client)
}

func deleteNodes(ctx context.Context, client kubernetes.Interface) error {
	err := client.CoreV1().Nodes().DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: nodeLabel})
	if err != nil {
		return fmt.Errorf("delete the sandbox's nodes: %w", err)
	}
	return nil
}

// inClusterCIDRs reports whether a destination, or an address pair, is the
// business of this cluster's routes.
func (cl *Cluster) inClusterCIDRs(text string) bool {
	prefix, err := netip.ParsePrefix(text)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(cl.opts.ClusterCIDRs, func(cidr netip.Prefix) bool {
		return cidr.Contains(prefix.Addr()) && cidr.Bits() <= prefix.Bits()
	})
}
