package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/nodestate"
	"underlay/internal/step"
	"underlay/pkg/probe"
)

// node is a Node under test, with the state of its server pod.
type node struct {
	*v1.Node
	// imageIndex is the index in Options.Images of the image that the node's probes use.
	imageIndex int
	// serverIPs are the addresses of the node's server pod. They are set once the pod is ready.
	serverIPs []netip.Addr
	// problem says why the node has no server pod, or why its sender pod has no result. imageAtFault is true if the
	// reason is that no image could be pulled or started.
	problem      string
	imageAtFault bool
	// imageTooOld is true if the problem is errImageTooOld.
	imageTooOld bool
	// refusal is set if the problem is that the API server has not admitted a probe.
	refusal *refusal
}

// fail records why a probe has not run on the node.
func (n *node) fail(err error) {
	n.problem = err.Error()
	n.refusal = refusalOf(err)
	n.imageTooOld = errors.Is(err, errImageTooOld)
}

func (n *node) ready() bool { return nodestate.Ready(n.Node) }

// internalIPs returns the node's own addresses.
func (n *node) internalIPs() []netip.Addr {
	var all []netip.Addr
	for _, a := range n.Status.Addresses {
		if address, err := netip.ParseAddr(a.Address); err == nil && a.Type == v1.NodeInternalIP {
			all = append(all, address)
		}
	}
	return all
}

// podCIDR returns the node's pod CIDR that contains the address. The result is invalid if there is none, as when the
// network plugin assigns its own addresses.
func (n *node) podCIDR(address netip.Addr) netip.Prefix {
	for _, cidr := range append([]string{n.Spec.PodCIDR}, n.Spec.PodCIDRs...) {
		if prefix, err := netip.ParsePrefix(cidr); err == nil && prefix.Contains(address) {
			return prefix
		}
	}
	return netip.Prefix{}
}

// firstInFamily returns the first address of the family, or an invalid address if there is none.
func firstInFamily(all []netip.Addr, ipv6 bool) netip.Addr {
	for _, address := range all {
		if address.Is6() == ipv6 {
			return address
		}
	}
	return netip.Addr{}
}

// pullFailureTimeout is how long pulls of the last image may fail before the run stops waiting for the node's server
// pod. The kubelet retries a pull after ten seconds.
const pullFailureTimeout = 20 * time.Second

// pendingServer is a server pod that is not ready yet.
type pendingServer struct {
	*node
	index int
	pod   *v1.Pod
	// firstFailure says why the first image failed. If all images fail, this failure is reported, because the first image
	// was the most likely to work.
	firstFailure string
}

// startServers starts a server pod on each node and waits for them. Afterwards each node has either serverIPs or a
// problem, unless ctx has ended.
func (r *run) startServers(ctx context.Context) {
	total := step.Count(len(r.observed.nodes), "node")
	r.setState(CheckProbes, Running, "starting on %s", total)
	var pending []*pendingServer
	err := r.createPodPrerequisites(ctx)
	for i, n := range r.observed.nodes {
		switch {
		case err != nil:
			n.fail(err)
		case !n.ready():
			n.problem = "the node is not Ready"
		default:
			pending = append(pending, &pendingServer{node: n, index: i})
		}
	}
	forEachParallel(pending, func(s *pendingServer) { r.createServer(ctx, s) })
	began := time.Now()
	r.pollUntil(ctx, r.PodTimeout, func(ctx context.Context) bool {
		pods := r.listPods(ctx, roleServer)
		forEachParallel(pending, func(s *pendingServer) {
			s.pod = cmp.Or(pods[s.pod.Name], s.pod)
			r.advanceServer(ctx, s, time.Since(began) > pullFailureTimeout)
		})
		pending = slices.DeleteFunc(pending, func(s *pendingServer) bool { return s.serverIPs != nil || s.problem != "" })
		r.setState(CheckProbes, Running, "started on %d of %s", len(r.observed.nodesWithServer()), total)
		return len(pending) == 0
	})
	if ctx.Err() != nil {
		return
	}
	if len(pending) > 0 {
		warnings := r.latestWarnings(ctx)
		for _, s := range pending {
			s.problem = fmt.Sprintf("not ready after %s: %s", r.PodTimeout, cmp.Or(warnings[s.pod.Name], describePodState(s.pod)))
			s.imageAtFault = pullFailed(s.pod)
		}
	}
	r.setCheck(r.observed.probesCheck())
}

func (r *run) createServer(ctx context.Context, s *pendingServer) {
	s.pod = r.newPod(roleServer, fmt.Sprintf("-%d-%d", s.index, s.imageIndex), s.node, probe.Task{Serve: serverPort, Timeout: r.podLifetime()})
	c := &s.pod.Spec.Containers[0]
	c.Ports = []v1.ContainerPort{{ContainerPort: serverPort}}
	c.ReadinessProbe = &v1.Probe{
		ProbeHandler:  v1.ProbeHandler{TCPSocket: &v1.TCPSocketAction{Port: intstr.FromInt32(serverPort)}},
		PeriodSeconds: 1, TimeoutSeconds: 3,
	}
	if err := r.createPod(ctx, s.pod); err != nil {
		s.fail(err)
	}
}

// advanceServer checks a pending server pod. It records the pod's addresses if it is ready, replaces it if its image is
// unusable and there is another image to try, and otherwise records any failure.
func (r *run) advanceServer(ctx context.Context, s *pendingServer, pullTimedOut bool) {
	status := probeContainerStatus(s.pod)
	// An image is also unusable if its container has terminated. That happens if the image lacks the program, or if the
	// program has no probe and rejects probe.Flag.
	unusable := pullFailed(s.pod) || status.State.Terminated != nil && s.pod.Status.Message == ""
	failure, next := r.Images[s.imageIndex].Name+": "+describePodState(s.pod), s.imageIndex+1
	for pullFailed(s.pod) && next < len(r.Images) && r.Images[next].Name == r.Images[s.imageIndex].Name {
		next++
	}
	switch {
	case s.problem != "":
	case status.Ready:
		for _, ip := range s.pod.Status.PodIPs {
			if address, err := netip.ParseAddr(ip.IP); err == nil {
				s.serverIPs = append(s.serverIPs, address)
			}
		}
	case unusable && next < len(r.Images):
		s.firstFailure = cmp.Or(s.firstFailure, failure)
		_ = r.Kubernetes.CoreV1().Pods(r.scope.namespace).Delete(ctx, s.pod.Name, metav1.DeleteOptions{}) // after an error, the cleanup deletes the pod
		s.imageIndex = next
		r.createServer(ctx, s)
	case probeEnded(s.pod) || unusable && pullTimedOut:
		if s.problem, s.imageAtFault = failure, unusable; unusable {
			s.problem = cmp.Or(s.firstFailure, failure)
		}
	}
}

func pullFailed(pod *v1.Pod) bool {
	waiting := probeContainerStatus(pod).State.Waiting
	return waiting != nil && slices.Contains([]string{"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"}, waiting.Reason)
}

func (r *run) setCheck(c Check) { r.setState(c.Name, c.State, "%s", c.Detail) }
