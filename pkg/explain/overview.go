package explain

import (
	"cmp"
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"

	"underlay/internal/tool/snapshot"
)

// Overview is all that is broken in a cluster.
type Overview struct {
	// Kind is KindCluster, Name the cluster's.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Checked counts the objects by kind: the nodes, the Services with a load balancer, and the claims of Cinder.
	Checked map[string]int `json:"checked"`
	// Findings has each cause once, the worst first.
	Findings []Finding `json:"findings"`
}

// Finding is one cause, with all that it affects.
type Finding struct {
	// State is the worst of the objects': Broken, Degraded, Unknown, Waiting, or None for what cannot be checked. Hop and
	// Evidence are those of the first object.
	State    State         `json:"state"`
	Hop      string        `json:"hop"`
	Evidence string        `json:"evidence"`
	Cause    string        `json:"cause"`
	Fix      []string      `json:"fix"`
	Objects  []ObjectState `json:"objects"`
}

// Object names one that has a path.
type Object struct {
	Kind string `json:"kind"`
	// Name is "namespace/name", or the name of an object without a namespace.
	Name string `json:"name"`
}

// ObjectState is the state of an object at a hop.
type ObjectState struct {
	Object
	Hop   string `json:"hop"`
	State State  `json:"state"`
}

// Has reports whether a finding has one of the states.
func (o *Overview) Has(states ...State) bool {
	return slices.ContainsFunc(o.Findings, func(f Finding) bool { return slices.Contains(states, f.State) })
}

// overviewWorkers is how many paths are followed at once.
const overviewWorkers = 16

// Cluster follows the paths of all nodes, Services with a load balancer, and claims of Cinder. It makes a fixed number
// of list calls, and one for each pool. It returns an error only if the nodes cannot be listed.
func (r *Reader) Cluster(ctx context.Context) (*Overview, error) {
	return r.Namespace(ctx, metav1.NamespaceAll)
}

// Namespace is Cluster with the Services and claims of one namespace, and without the paths of nodes.
func (r *Reader) Namespace(ctx context.Context, namespace string) (*Overview, error) {
	s := r.traceAll(namespace)
	var nodes result[[]v1.Node]
	var services result[[]v1.Service]
	var claims result[[]v1.PersistentVolumeClaim]
	snapshot.Together(func() { nodes = s.read.Nodes(ctx) }, func() { services = s.read.Services(ctx, namespace) }, func() { claims = s.read.Claims(ctx, namespace) })
	if nodes.Err != nil && namespace == metav1.NamespaceAll {
		return nil, nodes.Err
	}
	paths := []func() *Chain{func() *Chain {
		hops := []Hop{s.controllerHop(ctx)}
		if namespace == metav1.NamespaceAll {
			hops = append(hops, s.routePlanHop(ctx))
		}
		if services.Err != nil {
			hops = append(hops, unknown("Services", services.Err))
		}
		if claims.Err != nil {
			hops = append(hops, unread("claims", claims.Err))
		}
		return newChain(KindCluster, r.ClusterName, hops...)
	}}
	if namespace == metav1.NamespaceAll {
		for _, node := range Pointers(nodes.Value) {
			paths = append(paths, func() *Chain { return s.nodeChain(ctx, node) })
		}
		for _, pv := range Pointers(where(s.read.PersistentVolumes(ctx), unreclaimed).Value) {
			paths = append(paths, func() *Chain { return s.unclaimedChain(ctx, pv) })
		}
	}
	for _, service := range Pointers(where(services, hasBalancer).Value) {
		paths = append(paths, func() *Chain { return s.readService(ctx, service).chain() })
	}
	for _, claim := range Pointers(claims.Value) {
		paths = append(paths, func() *Chain {
			f := &claimFacts{namespace: claim.Namespace, name: claim.Name, claim: claim}
			if s.readClaim(ctx, f); f.foreign() {
				return nil
			}
			return f.chain()
		})
	}
	chains := make([]*Chain, len(paths))
	// After the end of ctx the paths are still followed: their hops say that they are unknown.
	workqueue.ParallelizeUntil(context.WithoutCancel(ctx), overviewWorkers, len(paths), func(i int) { chains[i] = paths[i]() })
	return summarize(r.ClusterName, slices.DeleteFunc(chains, func(c *Chain) bool { return c == nil })), nil
}

// unreclaimed reports whether a volume of Cinder has failed to go with its claim.
func unreclaimed(pv *v1.PersistentVolume) bool {
	return pv.Status.Phase == v1.VolumeFailed && VolumeID(pv) != ""
}

// summarize groups the hops of all paths by their causes. Nodes come before what depends on them.
func summarize(name string, chains []*Chain) *Overview {
	o := &Overview{Kind: KindCluster, Name: name, Checked: map[string]int{KindNode: 0, KindService: 0, KindClaim: 0}, Findings: []Finding{}}
	index, ofNode := map[string]int{}, map[string]*Hop{}
	for _, c := range chains {
		if _, counted := o.Checked[c.Kind]; counted {
			o.Checked[c.Kind]++
		}
		if c.Kind == KindNode {
			ofNode[c.Name] = c.BrokenHop()
		}
		for i := range c.Hops {
			h := &c.Hops[i]
			if !c.reports(h) {
				continue
			}
			source := cmp.Or(ofNode[h.node], h)
			if !h.Faulty() {
				source = h
			}
			key := cmp.Or(source.Cause, source.Evidence)
			if _, known := index[key]; !known {
				index[key], o.Findings = len(o.Findings), append(o.Findings, Finding{State: h.State, Hop: h.Hop, Evidence: h.Evidence, Cause: h.Cause, Fix: []string{}})
			}
			o.Findings[index[key]].add(ObjectState{Object{c.Kind, c.Name}, h.Hop, h.State}, source.Fix)
		}
	}
	slices.SortStableFunc(o.Findings, func(a, b Finding) int { return slices.Compare(b.rank(), a.rank()) })
	return o
}

// reports returns true if a hop of the chain belongs into the overview. That of the controller manager is in every chain.
func (c *Chain) reports(h *Hop) bool {
	if h.Hop == hopController && c.Kind != KindCluster {
		return false
	}
	return h.Faulty() || h.State == Unknown || h.doubt || h.State == Waiting && c.Kind == KindService && h == c.first(Waiting)
}

func (f *Finding) add(s ObjectState, fix []string) {
	if s.State == Broken {
		f.State = Broken
	}
	if !slices.ContainsFunc(f.Objects, func(known ObjectState) bool { return known.Object == s.Object }) {
		f.Objects = append(f.Objects, s)
	}
	f.Fix = appendNew(f.Fix, fix...)
}

// rank is greater for what is worse: by state, then by the Services that it stops, then by all that it affects.
func (f *Finding) rank() []int {
	stopped, affects := 0, len(f.Objects)
	for _, s := range f.Objects {
		if s.Kind == KindService && s.State == Broken {
			stopped++
		}
	}
	everything := 0
	if f.Hop == hopController {
		everything = 1
	}
	return []int{(&Hop{State: f.State}).severity(), stopped, everything, affects}
}
