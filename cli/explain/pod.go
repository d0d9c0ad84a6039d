package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/finding"
	"underlay/cli/snapshot"
	"underlay/internal/text"
)

// These are the hops of a pod. It also has one hopClaim for each of its claims.
const (
	hopNode = "node"
	hopPod  = "pod"
)

// Pod checks a pod's node, its claims and its status. The node and each claim are summarized as one hop.
func (r *Reader) Pod(ctx context.Context, namespace, name string) (*Chain, error) {
	s := r.checkerForOne()
	found := s.snapshot.Pod(ctx, namespace, name)
	pod := found.Value
	if pod == nil {
		return nil, cmp.Or(found.Err, fmt.Errorf("find pod %s/%s: %w", namespace, name, ErrNoObject))
	}
	claims := snapshot.ClaimsOf(pod)
	hops, chains := make([]Hop, 1+len(claims)), make([]*Chain, 1+len(claims))
	reads := []func(){func() { hops[0], chains[0] = s.nodeOfPod(ctx, pod) }}
	for i, claim := range claims {
		reads = append(reads, func() { hops[1+i], chains[1+i] = s.claimOfPod(ctx, pod, claim) })
	}
	snapshot.Together(reads...)
	chain := newChain(KindPod, namespace+"/"+name, append(hops, podHop(pod, hops, s.now))...)
	return chain.addWarnings(warningsOf(slices.DeleteFunc(chains, func(c *Chain) bool { return c == nil })), nil), nil
}

func (s *checker) nodeOfPod(ctx context.Context, pod *v1.Pod) (Hop, *Chain) {
	name := pod.Spec.NodeName
	if name == "" {
		return none(hopNode, "the pod is not scheduled"), nil
	}
	switch node := s.snapshot.Node(ctx, name); {
	case node.Err != nil:
		return unknownUnlessDenied(hopNode, node.Err), nil
	case node.Value == nil:
		return broken(hopNode, name+" does not exist", "The node was removed. Kubernetes deletes its pods within a minute.", "kubectl get nodes"), nil
	default:
		chain := s.nodeChain(ctx, node.Value)
		return chain.asHop(hopNode, name, text.Commandf("underlay explain node %s", name)), chain
	}
}

func (s *checker) claimOfPod(ctx context.Context, pod *v1.Pod, name string) (Hop, *Chain) {
	switch chain, err := s.claimChain(ctx, pod.Namespace, name); {
	case errors.Is(err, ErrNoObject):
		return broken(hopClaim, name+" does not exist", "The pod refers to a PVC that does not exist.", text.Commandf("kubectl -n %s get pvc", pod.Namespace)), nil
	case err != nil:
		return unknownUnlessDenied(hopClaim, err), nil
	default:
		return chain.asHop(hopClaim, name, text.Commandf("underlay explain pvc/%s -n %s", name, pod.Namespace)), chain
	}
}

// asHop summarizes the chain as a single hop, for use in another chain. show is the command that prints the whole
// chain.
func (c *Chain) asHop(hop, name string, show text.Command) Hop {
	at := cmp.Or(c.BrokenHop(), c.firstInState(Unknown), c.firstInState(Waiting))
	switch {
	case at == nil && len(c.Unchecked) > 0:
		return unchecked(hop, finding.Labels(c.Unchecked)+" of "+name)
	case at == nil:
		return ok(hop, name)
	}
	h := *at
	h.Hop, h.Evidence = hop, name+" ("+finding.Label(at.Hop)+"): "+at.Evidence
	if h.Faulty() {
		h.Fix = append(slices.Clone(at.Fix), "# to see all checks:", string(show))
	}
	return h
}

// podHop checks the status of a pod. path has the hops of the pod's node and claims.
func podHop(p *v1.Pod, path []Hop, now time.Time) Hop {
	switch {
	case p.Status.Phase == v1.PodSucceeded:
		return none(hopPod, "the pod has completed")
	case p.DeletionTimestamp != nil:
		return waiting(hopPod, "the pod is being deleted")
	case podReady(p):
		return ok(hopPod, "ready", p.Status.PodIP)
	}
	trouble := podProblemOf(p)
	evidence := "the pod " + trouble.evidence
	switch {
	case trouble.inPod:
		return broken(hopPod, evidence, trouble.cause, trouble.fix...)
	case first(path, (*Hop).losesPackets) == nil && now.Sub(p.CreationTimestamp.Time) < startupGracePeriod:
		return waiting(hopPod, evidence)
	}
	return affected(hopPod, evidence, trouble.cause, trouble.fix...)
}
