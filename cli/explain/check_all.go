package explain

import (
	"context"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec"
)

// objectResult is the result for one object, with the data that it was computed from. chain is nil for a claim of another
// driver.
type objectResult struct {
	chain *Chain
	// node is set only for a node, and service only for a Service.
	node    *nodeFacts
	service *serviceFacts
}

func chainsOf(paths []objectResult) (chains []*Chain) {
	for _, p := range paths {
		if p.chain != nil {
			chains = append(chains, p.chain)
		}
	}
	return chains
}

// workers is the number of objects that are checked concurrently, and also the number of load balancers that are read
// concurrently.
const workers = 16

// checkAll checks the cluster itself, the nodes if withNodes is true, and the Services and claims in the namespace, and
// returns the results in that order. It returns an error only if withNodes is true and the nodes cannot be listed.
func (s *checker) checkAll(ctx context.Context, withNodes bool) ([]objectResult, error) {
	var nodes result[[]v1.Node]
	var services result[[]v1.Service]
	var claims result[[]v1.PersistentVolumeClaim]
	snapshot.Together(
		func() { nodes = s.snapshot.Nodes(ctx) },
		func() { services = s.snapshot.Services(ctx, s.namespace) },
		func() { claims = s.snapshot.Claims(ctx, s.namespace) },
	)
	if nodes.Err != nil && withNodes {
		return nil, nodes.Err
	}
	follow := []func() objectResult{func() objectResult { return objectResult{chain: s.clusterChain(ctx, services.Err, claims.Err)} }}
	if withNodes {
		for _, node := range lists.Pointers(nodes.Value) {
			follow = append(follow, func() objectResult {
				return objectResult{chain: s.nodeChain(ctx, node), node: s.node(ctx, node, false)}
			})
		}
	}
	if s.namespace == metav1.NamespaceAll {
		for _, pv := range lists.Filter(lists.Pointers(s.snapshot.PersistentVolumes(ctx).Value), reclaimFailed) {
			follow = append(follow, func() objectResult { return objectResult{chain: s.unclaimedChain(ctx, pv)} })
		}
	}
	balanced := lists.Filter(lists.Pointers(services.Value), hasBalancer)
	for _, service := range balanced {
		follow = append(follow, func() objectResult {
			f := s.readService(ctx, service)
			return objectResult{chain: f.chain(), service: f}
		})
	}
	for _, claim := range lists.Pointers(claims.Value) {
		follow = append(follow, func() objectResult { return objectResult{chain: s.cinderClaimChain(ctx, claim)} })
	}
	paths := s.runChecks(ctx, follow, balanced)
	if withNodes {
		s.addPodNetworkHop(ctx, paths)
	}
	return paths, nil
}

// runChecks calls the functions in follow concurrently, and meanwhile prefetches the Services' pool members. Reading the
// members takes longest, so it has its own workers and is not held up by checks that wait for another API.
func (s *checker) runChecks(ctx context.Context, follow []func() objectResult, services []*v1.Service) []objectResult {
	if !s.Config.LoadBalancer.Enabled {
		services = nil
	}
	advance := s.progress(len(follow) + len(services))
	paths := make([]objectResult, len(follow))
	snapshot.Together(func() {
		forEachParallel(ctx, len(services), func(i int) {
			s.snapshot.Parts(ctx, spec.BalancerID(services[i]))
			advance()
		})
	}, func() {
		forEachParallel(ctx, len(follow), func(i int) {
			paths[i] = follow[i]()
			advance()
		})
	})
	return paths
}

// forEachParallel calls do for every index, several at a time. It continues after ctx has ended, so that the remaining
// hops are reported as unknown rather than left out.
func forEachParallel(ctx context.Context, pieces int, do func(int)) {
	workqueue.ParallelizeUntil(context.WithoutCancel(ctx), workers, pieces, do)
}

// progress returns a function to call after each of total work items. It passes the count to r.Progress.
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

// clusterChain runs the cluster-wide checks. noServices and noClaims are the errors from listing Services and claims.
func (s *checker) clusterChain(ctx context.Context, noServices, noClaims error) *Chain {
	var warnings []Warning
	var noWarnings error
	// Run the reads concurrently. The calls below then use the cached results.
	snapshot.Together(
		func() { warnings, noWarnings = s.otherWarnings(ctx) },
		func() { s.controllerHop(ctx) },
		func() { s.configHops(ctx) },
		func() { s.driverConfigHops(ctx) },
	)
	hops := slices.Concat([]Hop{s.controllerHop(ctx)}, s.configHops(ctx), s.driverConfigHops(ctx))
	if s.expectsDriverPods() {
		hops = append(hops, s.driverHop(ctx, ""))
	}
	if s.namespace == metav1.NamespaceAll {
		hops = append(hops, s.routePlanHop(ctx))
	}
	if noServices != nil {
		hops = append(hops, unknown("Services", noServices))
	}
	if noClaims != nil {
		hops = append(hops, unknownUnlessDenied("claims", noClaims))
	}
	return newChain(KindCluster, s.ClusterName, hops...).addWarnings(warnings, noWarnings)
}

// cinderClaimChain returns nil for a claim of another driver.
func (s *checker) cinderClaimChain(ctx context.Context, claim *v1.PersistentVolumeClaim) *Chain {
	f := &claimFacts{namespace: claim.Namespace, name: claim.Name, claim: claim}
	s.readClaim(ctx, f)
	if f.usesOtherDriver() {
		return nil
	}
	return f.chain()
}

// reclaimFailed reports whether Kubernetes has failed to reclaim a Cinder volume after its claim was deleted.
func reclaimFailed(pv *v1.PersistentVolume) bool {
	return pv.Status.Phase == v1.VolumeFailed && VolumeID(pv) != ""
}
