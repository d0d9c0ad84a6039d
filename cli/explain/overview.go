package explain

import (
	"cmp"
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/finding"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// Overview is the result of checking a whole cluster or namespace.
type Overview struct {
	// Kind is KindCluster, and Name is the name of the cluster.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Checked counts the checked objects by kind. These are the nodes, the Services with a load balancer, and the claims
	// of Cinder volumes.
	Checked map[string]int `json:"checked"`
	// Findings has one entry for each cause. The reasons why the controller manager or the CSI driver cannot start come
	// first, and the rest is sorted by severity.
	Findings []Finding `json:"findings"`
	// Warnings are the Warning events that no finding reports as its cause, with the latest first.
	Warnings []Warning `json:"warnings,omitempty"`
}

// Finding is one cause of a problem, with all objects that it affects.
type Finding struct {
	// State is the worst state among the objects. It is Broken, Degraded, Unknown, Waiting, or None for a hop that cannot
	// be checked. Hop and Evidence are taken from the first object.
	State    State         `json:"state"`
	Hop      string        `json:"hop"`
	Evidence string        `json:"evidence"`
	Cause    string        `json:"cause"`
	Fix      []string      `json:"fix"`
	Objects  []ObjectState `json:"objects"`
}

// Object identifies a Kubernetes object that this package can check.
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

// Cluster checks all nodes, all Services with a load balancer, and all claims of Cinder volumes. It makes a fixed
// number of list calls, plus one for each pool. It returns an error only if the nodes cannot be listed.
func (r *Reader) Cluster(ctx context.Context) (*Overview, error) {
	return r.Namespace(ctx, metav1.NamespaceAll)
}

// Namespace is like Cluster, but checks only the Services and claims of one namespace, and no nodes.
func (r *Reader) Namespace(ctx context.Context, namespace string) (*Overview, error) {
	s, all := r.checkerForAll(namespace), namespace == metav1.NamespaceAll
	paths, err := s.checkAll(ctx, all)
	if err != nil {
		return nil, err
	}
	chains := chainsOf(paths)
	o := &Overview{Kind: KindCluster, Name: r.ClusterName, Checked: map[string]int{KindNode: 0, KindService: 0, KindClaim: 0}}
	for _, c := range chains {
		if _, counted := o.Checked[c.Kind]; counted {
			o.Checked[c.Kind]++
		}
	}
	o.Findings, o.Warnings = summarize(chains, (*Chain).showsInOverview), warningsOf(chains)
	return o, nil
}

// summarize groups the hops for which chosen is true into findings, by their cause. The chains of nodes must come
// first, so that a fault of a Service or claim can be merged into the finding for its node.
func summarize(chains []*Chain, chosen func(*Chain, *Hop) bool) []Finding {
	var causes finding.Set
	objects, ofNode := map[int][]ObjectState{}, map[string]*Hop{}
	cannotStart := sets.New[int]()
	for _, c := range chains {
		if c.Kind == KindNode {
			ofNode[c.Name] = c.BrokenHop()
		}
		for _, h := range lists.Pointers(c.Hops) {
			if c.repeatsClusterHop(h) || !chosen(c, h) {
				continue
			}
			source := h
			if h.Faulty() {
				source = cmp.Or(ofNode[h.node], h)
			}
			at := causes.Add(cmp.Or(source.Cause, source.Evidence), finding.Finding{
				Check: h.Hop, State: string(h.State), Evidence: []string{h.Evidence}, Cause: h.Cause, Fix: commands(source.Fix),
			})
			objects[at] = append(objects[at], ObjectState{Object{c.Kind, c.Name}, h.Hop, h.State})
			if h.cannotStart {
				cannotStart.Insert(at)
			}
		}
	}
	leading, others := []Finding{}, []Finding{}
	for at, found := range causes.All() {
		if f := newFinding(found, objects[at]); cannotStart.Has(at) {
			leading = append(leading, f)
		} else {
			others = append(others, f)
		}
	}
	slices.SortStableFunc(others, func(a, b Finding) int { return slices.Compare(b.rank(), a.rank()) })
	return append(leading, others...)
}

func commands(lines []string) []text.Command {
	return lists.Map(lines, func(line string) text.Command { return text.Command(line) })
}

// newFinding converts a finding to the form that is printed as JSON. If an object has several entries in objects, they
// must be adjacent, and only the first is kept.
func newFinding(found finding.Finding, objects []ObjectState) Finding {
	f := Finding{State: State(found.State), Hop: found.Check, Evidence: found.Evidence[0], Cause: found.Cause}
	if slices.ContainsFunc(objects, func(s ObjectState) bool { return s.State == Broken }) {
		f.State = Broken
	}
	f.Fix = lists.Map(found.Fix, func(line text.Command) string { return string(line) })
	f.Objects = slices.CompactFunc(objects, func(a, b ObjectState) bool { return a.Object == b.Object })
	return f
}

// repeatsClusterHop reports whether the hop is a copy of a cluster-wide check, which the cluster's own chain already reports.
func (c *Chain) repeatsClusterHop(h *Hop) bool {
	return c.Kind != KindCluster && slices.Contains([]string{hopController, hopConfig, hopDriverConfig}, h.Hop)
}

// showsInOverview reports whether an Overview shows the hop. It shows faults, hops that could not be checked, and the first
// waiting hop of a Service.
func (c *Chain) showsInOverview(h *Hop) bool {
	firstWait := c.Kind == KindService && h == c.firstInState(Waiting)
	noVerdict := h.State == Unknown || h.unchecked
	return h.Faulty() || noVerdict || firstWait
}

// rank returns a sort key that is greater for a worse finding. It compares the state, the number of broken Services,
// whether the controller manager is at fault, and the number of affected objects, in that order.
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
