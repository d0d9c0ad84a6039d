// Package probetest stands in for the kubelets that run the probes of `underlay verify`, on a fake or a real API server.
// No packet is sent: a function says what becomes of each.
package probetest

import (
	"context"
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/pkg/probe"
)

// Network reports whether a request from a pod arrives, and whether its reply does too.
type Network func(from netip.Addr, to netip.AddrPort, protocol v1.Protocol) (arrives, answered bool)

// Lossless is a network that delivers everything.
func Lossless(netip.Addr, netip.AddrPort, v1.Protocol) (arrives, answered bool) { return true, true }

// Address returns the address that all probes on the pod network of a node have: the second of its pod CIDR.
func Address(node *v1.Node) netip.Addr {
	return netip.MustParsePrefix(node.Spec.PodCIDR).Addr().Next().Next()
}

// addressOf returns the address of a probe, which on the host network is the node's first InternalIP.
func addressOf(pod *v1.Pod, node *v1.Node) netip.Addr {
	for _, address := range node.Status.Addresses {
		if pod.Spec.HostNetwork && address.Type == v1.NodeInternalIP {
			return netip.MustParseAddr(address.Address)
		}
	}
	return Address(node)
}

const (
	mtu    = 1500
	period = 301 * time.Millisecond
)

type kubelets struct {
	t       testing.TB
	client  kubernetes.Interface
	network Network
	// arrivals are the datagrams that each server has got.
	arrivals map[server][]probe.Arrival
}

// server is that of one run on one node.
type server struct {
	run     string
	address netip.Addr
}

// Run starts and ends the probes on all nodes until the test ends.
func Run(t testing.TB, client kubernetes.Interface, network Network) {
	k := &kubelets{t: t, client: client, network: network, arrivals: map[server][]probe.Arrival{}}
	ctx, ended := t.Context(), make(chan struct{})
	t.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			k.sync(ctx)
			select {
			case <-ctx.Done():
			case <-time.After(period):
			}
		}
	}()
}

// sync leaves a call that fails to the next turn.
func (k *kubelets) sync(ctx context.Context) {
	list, err := k.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/managed-by=underlay-verify"})
	if err != nil {
		return
	}
	for i := range list.Items {
		pod := &list.Items[i]
		pods := k.client.CoreV1().Pods(pod.Namespace)
		if pod.DeletionTimestamp != nil {
			_ = pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0))
			continue
		}
		if len(pod.Status.ContainerStatuses) > 0 || pod.Spec.NodeName == "" {
			continue
		}
		if node, err := k.client.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{}); err == nil {
			k.start(pod, addressOf(pod, node))
			_, _ = pods.UpdateStatus(ctx, pod, metav1.UpdateOptions{})
		}
	}
}

// start sets the status of a server that is ready, or of any other probe that has ended.
func (k *kubelets) start(pod *v1.Pod, own netip.Addr) {
	container := &pod.Spec.Containers[0]
	var task probe.Task
	if err := json.Unmarshal([]byte(container.Command[2]), &task); err != nil {
		k.t.Errorf("read the task of %s: %v", pod.Name, err)
	}
	status := v1.ContainerStatus{Name: container.Name, Image: container.Image}
	if task.Serve != 0 {
		pod.Status.Phase = v1.PodRunning
		status.Ready = true
		status.State.Running = &v1.ContainerStateRunning{}
	} else {
		message, _ := json.Marshal(k.do(&task, own)) // a Result has nothing that fails
		pod.Status.Phase = v1.PodSucceeded
		status.State.Terminated = &v1.ContainerStateTerminated{Message: string(message)}
	}
	pod.Status.PodIP = own.String()
	pod.Status.PodIPs = []v1.PodIP{{IP: own.String()}}
	pod.Status.ContainerStatuses = []v1.ContainerStatus{status}
}

func (k *kubelets) do(task *probe.Task, own netip.Addr) probe.Result {
	var result probe.Result
	for _, to := range task.Pods {
		result.Pods = append(result.Pods, k.toPod(task, own, to))
	}
	for _, to := range task.Nodes {
		var path probe.Path
		if _, answered := k.network(own, to, v1.ProtocolTCP); !answered {
			path.TCP = probe.Timeout
		}
		result.Nodes = append(result.Nodes, path)
	}
	if task.Service != "" { // the Network has neither name servers nor an outside
		result.Outward = &probe.Outward{}
	}
	if task.Ask.IsValid() {
		result.Answered = true
		result.Arrivals = k.arrivals[server{task.Run, task.Ask.Addr()}]
	}
	return result
}

func (k *kubelets) toPod(task *probe.Task, own netip.Addr, to netip.AddrPort) probe.Path {
	path := probe.Path{Local: own, Seen: own, MTU: mtu, Largest: mtu}
	if _, answered := k.network(own, to, v1.ProtocolTCP); !answered {
		path = probe.Path{TCP: probe.Timeout, MTU: mtu, Largest: mtu}
	}
	arrives, answered := k.network(own, to, v1.ProtocolUDP)
	if !answered {
		path.UDP = probe.Timeout
		path.Largest = 0
	}
	if arrives {
		at := server{task.Run, to.Addr()}
		k.arrivals[at] = append(k.arrivals[at], probe.Arrival{Node: task.Node, IPv6: own.Is6()})
	}
	return path
}
