package verify

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/nodestate"
	"underlay/internal/step"
	"underlay/pkg/verify/probe"
)

// node is a node, and its server.
type node struct {
	*v1.Node
	// image is the index of the image that its probes run.
	image int
	// server has the addresses of the server, once that is ready.
	server []netip.Addr
	// problem is why the node has no server, or why its sender has no result. imageAtFault: no image would start.
	problem      string
	imageAtFault bool
	// refusal is set if the problem is that the API server has not admitted a probe.
	refusal *refusal
}

// fail records why a probe has not run on the node.
func (n *node) fail(err error) {
	n.problem = err.Error()
	n.refusal = refusalOf(err)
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

// podCIDR returns the pod CIDR that has the address; an invalid one if the network plugin has its own.
func (n *node) podCIDR(address netip.Addr) netip.Prefix {
	for _, cidr := range append([]string{n.Spec.PodCIDR}, n.Spec.PodCIDRs...) {
		if prefix, err := netip.ParsePrefix(cidr); err == nil && prefix.Contains(address) {
			return prefix
		}
	}
	return netip.Prefix{}
}

// inFamily returns the first address of a family, or an invalid one.
func inFamily(all []netip.Addr, ipv6 bool) netip.Addr {
	for _, address := range all {
		if address.Is6() == ipv6 {
			return address
		}
	}
	return netip.Addr{}
}

// pullPatience is how long the last image may fail to be pulled. The kubelet tries again after ten seconds.
const pullPatience = 20 * time.Second

// starting is a server that is not ready yet.
type starting struct {
	*node
	index int
	pod   *v1.Pod
	// firstFailure is that of the likeliest image.
	firstFailure string
}

// startServers gives each node a server or a problem.
func (r *run) startServers(ctx context.Context) {
	total := step.Count(len(r.seen.nodes), "node")
	r.set(CheckProbes, Running, "starting on %s", total)
	var pending []*starting
	err := r.createPodPrerequisites(ctx)
	for i, n := range r.seen.nodes {
		switch {
		case err != nil:
			n.fail(err)
		case !n.ready():
			n.problem = "the node is not Ready"
		default:
			pending = append(pending, &starting{node: n, index: i})
		}
	}
	each(pending, func(s *starting) { r.createServer(ctx, s) })
	began := time.Now()
	r.until(ctx, r.PodTimeout, func(ctx context.Context) bool {
		pods := r.listPods(ctx, roleServer)
		each(pending, func(s *starting) {
			s.pod = cmp.Or(pods[s.pod.Name], s.pod)
			r.advanceServer(ctx, s, time.Since(began) > pullPatience)
		})
		pending = slices.DeleteFunc(pending, func(s *starting) bool { return s.server != nil || s.problem != "" })
		r.set(CheckProbes, Running, "started on %d of %s", len(r.seen.serving()), total)
		return len(pending) == 0
	})
	if ctx.Err() != nil {
		return
	}
	if len(pending) > 0 {
		warnings := r.warnings(ctx)
		for _, s := range pending {
			s.problem = fmt.Sprintf("not ready after %s: %s", r.PodTimeout, cmp.Or(warnings[s.pod.Name], describe(s.pod)))
			s.imageAtFault = pullFailed(s.pod)
		}
	}
	r.setCheck(r.seen.probesCheck())
}

func (r *run) createServer(ctx context.Context, s *starting) {
	s.pod = r.newPod(roleServer, fmt.Sprintf("-%d-%d", s.index, s.image), s.node, probe.Task{Serve: serverPort, Timeout: r.lifetime()})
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

// advanceServer takes note of a server that is ready or has failed, or replaces it by one of the next image.
func (r *run) advanceServer(ctx context.Context, s *starting, impatient bool) {
	status := containerOf(s.pod)
	// A program without the probe refuses its flag, and one that is not in the image does not start.
	unusable := pullFailed(s.pod) || status.State.Terminated != nil && s.pod.Status.Message == ""
	failure, next := r.Images[s.image].Name+": "+describe(s.pod), s.image+1
	for pullFailed(s.pod) && next < len(r.Images) && r.Images[next].Name == r.Images[s.image].Name {
		next++
	}
	switch {
	case s.problem != "":
	case status.Ready:
		for _, ip := range s.pod.Status.PodIPs {
			if address, err := netip.ParseAddr(ip.IP); err == nil {
				s.server = append(s.server, address)
			}
		}
	case unusable && next < len(r.Images):
		s.firstFailure = cmp.Or(s.firstFailure, failure)
		_ = r.Kubernetes.CoreV1().Pods(r.scope.namespace).Delete(ctx, s.pod.Name, metav1.DeleteOptions{}) // else the cleanup does
		s.image = next
		r.createServer(ctx, s)
	case ended(s.pod) || unusable && impatient:
		if s.problem, s.imageAtFault = failure, unusable; unusable {
			s.problem = cmp.Or(s.firstFailure, failure)
		}
	}
}

func pullFailed(pod *v1.Pod) bool {
	waiting := containerOf(pod).State.Waiting
	return waiting != nil && slices.Contains([]string{"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"}, waiting.Reason)
}

func (r *run) setCheck(c Check) { r.set(c.Name, c.State, "%s", c.Detail) }
