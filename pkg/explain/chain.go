package explain

import (
	"slices"
	"strings"

	"underlay/internal/text"
)

// State is the state of one hop.
type State string

// The states of a hop.
const (
	// OK: no problem was found.
	OK State = "ok"
	// Waiting: an operation is in progress, or the hop waits for something that is not a fault.
	Waiting State = "waiting"
	// Degraded: part of the hop is broken, and the rest works.
	Degraded State = "degraded"
	// Broken: nothing gets past it.
	Broken State = "broken"
	// Affected: it fails because another hop does.
	Affected State = "affected"
	// Unknown: it could not be read.
	Unknown State = "unknown"
	// None: there is nothing to check, or nothing that can be checked.
	None State = "none"
)

// Hop is one step of a path. Each of its texts is one line without control characters.
type Hop struct {
	Hop      string `json:"hop"`
	State    State  `json:"state"`
	Evidence string `json:"evidence"`
	// Cause and Fix are those of a hop that is broken or degraded, and of some that are unknown. The
	// lines of Fix are shell commands, and comments that begin with "#".
	Cause string   `json:"cause"`
	Fix   []string `json:"fix"`
	// partial: a hop that takes the blame is degraded, not broken.
	partial bool
	// aside: its fault is not why another hop fails.
	aside bool
	// lossless: its fault loses no packet.
	lossless bool
	// cannotStart: it says why a program of Underlay cannot start. An overview lists it first.
	cannotStart bool
	// doubt: no API shows these credentials whether packets pass.
	doubt bool
	// unread: the doubt comes from a read that has failed or was refused.
	unread bool
	// node names the node whose own fault this hop repeats, or is "".
	node string
}

// Faulty reports whether the hop is broken or degraded.
func (h Hop) Faulty() bool { return h.State == Broken || h.State == Degraded }

// Chain is a path from the outside to the inside.
type Chain struct {
	// Kind is one of the constants; Name is "namespace/name", or the name of an object without a namespace.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Broken is the hop to repair: the first one that is broken, else the first one that is
	// degraded, or "".
	Broken string `json:"broken"`
	// Unchecked are the hops at which packets may be lost for a reason that cannot be seen.
	Unchecked []string `json:"unchecked"`
	Hops      []Hop    `json:"hops"`
	// Warnings are those that are not the cause of a hop.
	Warnings []Warning `json:"warnings,omitempty"`
}

// newChain finds the hop to repair.
func newChain(kind, name string, hops ...Hop) *Chain {
	c := &Chain{Kind: kind, Name: name, Hops: hops, Unchecked: []string{}}
	c.blame()
	if at := c.BrokenHop(); at != nil {
		c.Broken = at.Hop
	}
	for i := range hops {
		h := &hops[i]
		h.Evidence, h.Cause = text.Message(h.Evidence), text.Message(h.Cause)
		if !h.Faulty() && h.State != Unknown {
			h.Cause, h.Fix = "", nil
		}
		h.Fix = append([]string{}, h.Fix...)
		if h.doubt {
			c.Unchecked = append(c.Unchecked, h.Hop)
		}
	}
	return c
}

// blame finds a hop to repair where everything that fails is affected by something else: the first one with a cause of
// its own, else the first one.
func (c *Chain) blame() {
	if first(c.Hops, func(h *Hop) bool { return h.Faulty() && !h.aside }) != nil {
		return
	}
	at := first(c.Hops, func(h *Hop) bool { return h.State == Affected && h.Cause != "" })
	if at == nil && c.first(Degraded, Waiting, Unknown) == nil {
		if at = c.first(Affected); at != nil {
			at.Cause, at.Fix = "The APIs do not show why this check fails.", []string{verifyCommand}
		}
	}
	if at != nil {
		at.State = Broken
		*at = at.degradedIf(at.partial)
	}
}

// verifyCommand tests with packets what no API shows.
const verifyCommand = "underlay verify"

// BrokenHop returns the hop that Broken names, or nil.
func (c *Chain) BrokenHop() *Hop {
	if at := c.first(Broken); at != nil {
		return at
	}
	return c.first(Degraded)
}

// Healthy reports whether every hop was checked, and none fails or waits.
func (c *Chain) Healthy() bool {
	return len(c.Unchecked) == 0 && c.first(Broken, Degraded, Affected, Waiting, Unknown) == nil
}

// Unread returns the names of the hops that could not be read.
func (c *Chain) Unread() []string {
	var all []string
	for i := range c.Hops {
		if c.Hops[i].State == Unknown {
			all = append(all, c.Hops[i].Hop)
		}
	}
	return all
}

func (c *Chain) first(states ...State) *Hop {
	return first(c.Hops, func(h *Hop) bool { return slices.Contains(states, h.State) })
}

func ok(hop string, evidence ...string) Hop {
	return Hop{Hop: hop, State: OK, Evidence: strings.Join(nonEmpty(evidence), "; ")}
}

func none(hop, evidence string) Hop    { return Hop{Hop: hop, State: None, Evidence: evidence} }
func waiting(hop, evidence string) Hop { return Hop{Hop: hop, State: Waiting, Evidence: evidence} }

// unchecked is a hop of which it cannot be known whether packets pass.
func unchecked(hop, why string) Hop {
	return Hop{Hop: hop, State: None, Evidence: "not checked: " + why, doubt: true}
}

func broken(hop, evidence, cause string, fix ...text.Command) Hop {
	h := Hop{Hop: hop, State: Broken, Evidence: evidence, Cause: cause}
	for _, command := range fix {
		if command != "" && !slices.Contains(h.Fix, string(command)) {
			h.Fix = append(h.Fix, string(command))
		}
	}
	return h
}

// affected is a hop that fails because another one does. With a cause, it takes the blame where no
// other hop does.
func affected(hop, evidence, cause string, fix ...text.Command) Hop {
	h := broken(hop, evidence, cause, fix...)
	h.State = Affected
	return h
}

// degradedIf downgrades a broken hop to degraded if part of it still works.
func (h Hop) degradedIf(serves bool) Hop {
	h.partial = serves
	if serves && h.State == Broken {
		h.State = Degraded
	}
	return h
}

// asAside returns a degraded hop that is not why another one fails.
func (h Hop) asAside() Hop {
	h.aside = true
	return h.degradedIf(true)
}

// asWarning is asAside for a fault that loses no packet.
func (h Hop) asWarning() Hop {
	h.lossless = true
	return h.asAside()
}

// losslessIf marks a degraded hop whose fault loses no packet.
func (h Hop) losslessIf(all bool) Hop {
	h.lossless = all
	return h
}

// loses reports whether the hop has a fault at which some or all packets are lost.
func (h *Hop) loses() bool { return h.State == Broken || h.State == Degraded && !h.lossless }

// severity orders hops, the worst last.
func (h *Hop) severity() int {
	if h.doubt {
		return 1
	}
	return severities[h.State]
}

var severities = map[State]int{Waiting: 2, Unknown: 3, Affected: 4, Degraded: 5, Broken: 6}

// worst returns the first of the worst hops, with the evidence and the fixes of all that have its cause.
func worst(hops ...Hop) Hop {
	h := slices.MaxFunc(hops, func(a, b Hop) int { return a.severity() - b.severity() })
	var evidence, fix []string
	for i := range hops {
		if other := &hops[i]; other.severity() == h.severity() && other.Cause == h.Cause {
			evidence = append(evidence, other.Evidence)
			fix = append(fix, other.Fix...)
		}
		h.lossless = h.lossless && !hops[i].loses()
	}
	evidence, fix = withoutRepeats(evidence), withoutRepeats(fix)
	const most = 3
	if h.severity() > 0 && len(evidence) > most {
		evidence = append(evidence[:most], "…")
	}
	h.Evidence, h.Fix = strings.Join(nonEmpty(evidence), "; "), fix
	return h
}

// inParallel is worst for the hops of several ports, nodes or pods: it is broken only if all of them are.
func inParallel(hops []Hop) Hop {
	h := worst(hops...)
	return h.degradedIf(h.partial || slices.ContainsFunc(hops, func(other Hop) bool { return other.State != h.State }))
}

// withoutRepeats keeps the first of equal texts, in place.
func withoutRepeats(texts []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(texts, func(one string) bool {
		repeated := seen[one]
		seen[one] = true
		return repeated
	})
}

// distinct returns the texts sorted, each once.
func distinct(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }

func nonEmpty(texts []string) []string {
	return slices.DeleteFunc(slices.Clone(texts), func(s string) bool { return s == "" })
}
