package explain

import (
	"context"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"

	"underlay/internal/lists"
	"underlay/internal/snapshot"
	"underlay/pkg/loadbalancer/spec"
)

// path is a chain with the facts behind it. The chain of a claim of another driver is nil.
type path struct {
	chain *Chain
	// One of these is set for a node or a Service.
	node    *nodeFacts
	service *serviceFacts
}

func chainsOf(paths []path) (chains []*Chain) {
	for _, p := range paths {
		if p.chain != nil {
			chains = append(chains, p.chain)
		}
	}
	return chains
}

// workers is how many paths are followed at once, and how many load balancers are read.
const workers = 16

// paths follows those of the cluster itself, of the nodes if wanted, and of the Services and claims in the tracer's
// namespace, in this order. It returns an error only if it cannot list the nodes that are wanted.
func (s *tracer) paths(ctx context.Context, withNodes bool) ([]path, error) {
	var nodes result[[]v1.Node]
	var services result[[]v1.Service]
	var claims result[[]v1.PersistentVolumeClaim]
	snapshot.Together(
		func() { nodes = s.read.Nodes(ctx) },
		func() { services = s.read.Services(ctx, s.namespace) },
		func() { claims = s.read.Claims(ctx, s.namespace) },
	)
	if nodes.Err != nil && withNodes {
		return nil, nodes.Err
	}
	follow := []func() path{func() path { return path{chain: s.clusterChain(ctx, services.Err, claims.Err)} }}
	if withNodes {
		for _, node := range Pointers(nodes.Value) {
			follow = append(follow, func() path { return path{chain: s.nodeChain(ctx, node), node: s.node(ctx, node, false)} })
		}
	}
	if s.namespace == metav1.NamespaceAll {
		for _, pv := range lists.Filter(Pointers(s.read.PersistentVolumes(ctx).Value), unreclaimed) {
			follow = append(follow, func() path { return path{chain: s.unclaimedChain(ctx, pv)} })
		}
	}
	balanced := lists.Filter(Pointers(services.Value), hasBalancer)
	for _, service := range balanced {
		follow = append(follow, func() path {
			f := s.readService(ctx, service)
			return path{chain: f.chain(), service: f}
		})
	}
	for _, claim := range Pointers(claims.Value) {
		follow = append(follow, func() path { return path{chain: s.cinderClaimChain(ctx, claim)} })
	}
	return s.run(ctx, follow, balanced), nil
}

// run follows paths, and reads the members of the Services beside them: that takes longest, and must not wait for a
// path that waits for another API.
func (s *tracer) run(ctx context.Context, follow []func() path, services []*v1.Service) []path {
	if !s.Config.LoadBalancer.Enabled {
		services = nil
	}
	advance := s.progress(len(follow) + len(services))
	paths := make([]path, len(follow))
	snapshot.Together(func() {
		inParallelFor(ctx, len(services), func(i int) {
			s.read.Parts(ctx, spec.BalancerID(services[i]))
			advance()
		})
	}, func() {
		inParallelFor(ctx, len(follow), func(i int) {
			paths[i] = follow[i]()
			advance()
		})
	})
	return paths
}

// inParallelFor does all pieces of work, also after the end of ctx: their hops then say that they are unknown.
func inParallelFor(ctx context.Context, pieces int, do func(int)) {
	workqueue.ParallelizeUntil(context.WithoutCancel(ctx), workers, pieces, do)
}

// progress returns a function that reports one more of the pieces of work as done.
func (r *Reader) progress(total int) func() {
	var mu sync.Mutex
	done := 0
	return func() {
		mu.Lock()
		defer mu.Unlock()
		done++
		if r.Progress != nil {
			r.Progress(done, total)
		}
	}
}

// clusterChain checks what concerns no single object. The errors are those of the lists of Services and claims.
func (s *tracer) clusterChain(ctx context.Context, noServices, noClaims error) *Chain {
	var warnings []Warning
	var noWarnings error
	snapshot.Together( // the hops below find their reads done
		func() { warnings, noWarnings = s.otherWarnings(ctx) },
		func() { s.controllerHop(ctx) },
		func() { s.configHops(ctx) },
		func() { s.driverConfigHops(ctx) },
	)
	hops := slices.Concat([]Hop{s.controllerHop(ctx)}, s.configHops(ctx), s.driverConfigHops(ctx))
	if s.wantsDriver() {
		hops = append(hops, s.driverHop(ctx, ""))
	}
	if s.namespace == metav1.NamespaceAll {
		hops = append(hops, s.routePlanHop(ctx))
	}
	if noServices != nil {
		hops = append(hops, unknown("Services", noServices))
	}
	if noClaims != nil {
		hops = append(hops, unread("claims", noClaims))
	}
	return newChain(KindCluster, s.ClusterName, hops...).warn(warnings, noWarnings)
}

// cinderClaimChain returns nil for a claim of another driver.
func (s *tracer) cinderClaimChain(ctx context.Context, claim *v1.PersistentVolumeClaim) *Chain {
	f := &claimFacts{namespace: claim.Namespace, name: claim.Name, claim: claim}
	s.readClaim(ctx, f)
	if f.foreign() {
		return nil
	}
	return f.chain()
}

// unreclaimed reports whether a volume of Cinder has failed to go with its claim.
func unreclaimed(pv *v1.PersistentVolume) bool {
	return pv.Status.Phase == v1.VolumeFailed && VolumeID(pv) != ""
}
