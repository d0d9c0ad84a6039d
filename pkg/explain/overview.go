package explain

import (
	"cmp"
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/finding"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// Overview is all that is broken in a cluster.
type Overview struct {
	// Kind is KindCluster, Name the cluster's.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Checked counts the objects by kind: the nodes, the Services with a load balancer, and the claims of Cinder.
	Checked map[string]int `json:"checked"`
	// Findings has each cause once: first why a program of Underlay cannot start, then the worst first.
	Findings []Finding `json:"findings"`
	// Warnings are those that are not the cause of a finding, the latest first.
	Warnings []Warning `json:"warnings,omitempty"`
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

// Cluster follows the paths of all nodes, Services with a load balancer, and claims of Cinder. It makes a fixed number
// of list calls, and one for each pool. It returns an error only if the nodes cannot be listed.
func (r *Reader) Cluster(ctx context.Context) (*Overview, error) {
	return r.Namespace(ctx, metav1.NamespaceAll)
}

// Namespace is Cluster with the Services and claims of one namespace, and without the paths of nodes.
func (r *Reader) Namespace(ctx context.Context, namespace string) (*Overview, error) {
	s, all := r.traceAll(namespace), namespace == metav1.NamespaceAll
	paths, err := s.paths(ctx, all)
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
	o.Findings, o.Warnings = summarize(chains, (*Chain).reports), warningsOf(chains)
	return o, nil
}

// summarize groups the chosen hops of all paths by their causes. Nodes come before what depends on them.
func summarize(chains []*Chain, chosen func(*Chain, *Hop) bool) []Finding {
	var causes finding.Set
	objects, ofNode := map[int][]ObjectState{}, map[string]*Hop{}
	cannotStart := sets.New[int]()
	for _, c := range chains {
		if c.Kind == KindNode {
			ofNode[c.Name] = c.BrokenHop()
		}
		for _, h := range Pointers(c.Hops) {
			if c.repeats(h) || !chosen(c, h) {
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

// newFinding returns the released view of a finding. The states of one object follow each other; its first counts.
func newFinding(found finding.Finding, objects []ObjectState) Finding {
	f := Finding{State: State(found.State), Hop: found.Check, Evidence: found.Evidence[0], Cause: found.Cause}
	if slices.ContainsFunc(objects, func(s ObjectState) bool { return s.State == Broken }) {
		f.State = Broken
	}
	f.Fix = lists.Map(found.Fix, func(line text.Command) string { return string(line) })
	f.Objects = slices.CompactFunc(objects, func(a, b ObjectState) bool { return a.Object == b.Object })
	return f
}

// repeats reports whether a hop only repeats that of the cluster: some are in many chains.
func (c *Chain) repeats(h *Hop) bool {
	return c.Kind != KindCluster && slices.Contains([]string{hopController, hopConfig, hopDriverConfig}, h.Hop)
}

// reports returns true if a hop of the chain belongs into the overview.
func (c *Chain) reports(h *Hop) bool {
	firstWait := c.Kind == KindService && h == c.first(Waiting)
	noVerdict := h.State == Unknown || h.doubt
	return h.Faulty() || noVerdict || firstWait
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
