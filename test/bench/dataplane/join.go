//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/test/internal/lab"
)

// join boots one more node and returns the time from the creation of its Node until its pod
// accepts a connection from a pod of another node. The node is removed again.
func (c *cluster) join(ctx context.Context, p plane, from pod) (took time.Duration, err error) {
	c.joined++
	spec := lab.MachineSpec{Name: fmt.Sprintf("new-%d", c.joined)}
	if p.daemon != "" {
		spec.OtherNetwork, spec.Images = true, []string{c.flannelImage}
	}
	m, err := c.Add(ctx, spec)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, c.removeNode(ctx, m)) }()
	if p.boot != nil {
		// The step fails until the machine has its address.
		err := c.until(ctx, m.Name+" is configured", func(ctx context.Context) (bool, error) { return true, p.boot(m, ctx) })
		if err != nil {
			return 0, err
		}
	}

	var created time.Time // creationTimestamp has whole seconds only
	var podCIDR netip.Prefix
	err = c.until(ctx, m.Name+" has a pod CIDR", func(ctx context.Context) (bool, error) {
		node, err := c.Client.CoreV1().Nodes().Get(ctx, m.Name, metav1.GetOptions{})
		if err != nil {
			return false, err
		}
		if created.IsZero() {
			created = time.Now()
		}
		podCIDR, err = netip.ParsePrefix(node.Spec.PodCIDR)
		return true, err
	})
	if err != nil {
		return 0, err
	}

	// host-local gives the first address to the gateway and the second to the first pod.
	// The pod's status would show it a second or two later.
	connect := fmt.Sprintf(": </dev/tcp/%s/8080", podCIDR.Addr().Next().Next())
	err = c.until(ctx, "the pod on "+m.Name+" answers", func(ctx context.Context) (bool, error) {
		_, err := from.node.Exec(ctx, "ip", "netns", "exec", from.namespace, "timeout", "0.2", "bash", "-c", connect)
		return true, err
	})
	return time.Since(created), err
}

// removeNode deletes a machine with its Node and its pods, so that no later step waits for them.
func (c *cluster) removeNode(ctx context.Context, m *lab.Machine) error {
	if err := c.Remove(ctx, m); err != nil {
		return err
	}
	if _, err := c.Kubectl(ctx, "delete", "node", m.Name, "--ignore-not-found"); err != nil {
		return err
	}
	_, err := c.Kubectl(ctx, "delete", "pods", "--all-namespaces", "--field-selector=spec.nodeName="+m.Name, "--force", "--ignore-not-found")
	return err
}
