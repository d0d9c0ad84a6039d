package explain

import (
	"slices"
	"strings"

	"underlay/cli/finding"
	"underlay/internal/text"
)

// State is the state of one hop.
type State string

// The states of a hop.
const (
	// OK means that no problem was found.
	OK State = "ok"
	// Waiting means that an operation is in progress, or that the hop waits for something that is not a fault.
	Waiting State = "waiting"
	// Degraded means that part of the hop is broken, and the rest works.
	Degraded State = "degraded"
	// Broken means that the hop does not work at all.
	Broken State = "broken"
	// Affected means that the hop fails because another hop does.
	Affected State = "affected"
	// Unknown means that the data for the check could not be read.
	Unknown State = "unknown"
	// None means that there is nothing to check, or nothing that can be checked.
	None State = "none"
)

// Hop is the result of checking one component on a path, such as a router or a listener. Each of its texts is one line
// without control characters.
type Hop struct {
	Hop      string `json:"hop"`
	State    State  `json:"state"`
	Evidence string `json:"evidence"`
	// Cause and Fix are set for a hop that is broken or degraded, and for some that are unknown or not checked. The lines of Fix are
	// shell commands, and comments that begin with "#".
	Cause string   `json:"cause"`
	Fix   []string `json:"fix"`
	// partial is true if part of the hop still works. If such a hop is Affected and is chosen as the root cause, it
	// becomes Degraded rather than Broken.
	partial bool
	// independent is true if the hop's fault cannot be the reason why another hop fails.
	independent bool
	// lossless is true if the hop's fault is not known to cause packet loss.
	lossless bool
	// unconfirmed is true if packets may be lost at the hop, but the APIs do not show that they are.
	unconfirmed bool
	// cannotStart is true if the hop says why the controller manager or the CSI driver cannot start. An Overview lists
	// such hops first.
	cannotStart bool
	// unchecked is true if the APIs do not show, with these credentials, whether packets pass the hop.
	unchecked bool
	// readFailed is true if the hop is unchecked because a read has failed or was denied.
	readFailed bool
	// node is the name of the node whose fault this hop reports, or "". An Overview merges such a hop into the finding
	// for that node.
	node string
}

// Faulty reports whether the hop is broken or degraded.
func (h Hop) Faulty() bool { return h.State == Broken || h.State == Degraded }

// Chain is the result for one object. It has the hops of the object's path in order, such as from a Service's address
// to its pods.
type Chain struct {
	// Kind is one of the Kind constants. Name is "namespace/name", or the name of an object without a namespace.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Broken names the hop to repair. That is the first broken hop, or else the first degraded one. It is "" if there is
	// neither.
	Broken string `json:"broken"`
	// Unchecked names the hops for which the APIs do not show whether packets pass.
	Unchecked []string `json:"unchecked"`
	Hops      []Hop    `json:"hops"`
	// Warnings are the object's Warning events, except for those that a hop already reports as its cause.
	Warnings []Warning `json:"warnings,omitempty"`
}

// newChain returns a Chain of the hops. It chooses the hop to repair, and makes the texts safe to print.
func newChain(kind, name string, hops ...Hop) *Chain {
	c := &Chain{Kind: kind, Name: name, Hops: hops, Unchecked: []string{}}
	c.chooseRootCause()
	if at := c.BrokenHop(); at != nil {
		c.Broken = at.Hop
	}
	for i := range hops {
		h := &hops[i]
		h.Evidence, h.Cause = text.Message(h.Evidence), text.Message(h.Cause)
		if !h.Faulty() && h.State != Unknown && !h.unchecked {
			h.Cause, h.Fix = "", nil
		}
		h.Fix = append([]string{}, h.Fix...)
		if h.unchecked {
			c.Unchecked = append(c.Unchecked, h.Hop)
		}
	}
	return c
}

// chooseRootCause marks an Affected hop as faulty if no faulty hop explains the failure. It prefers the first Affected hop that
// has a cause. Otherwise it takes the first Affected hop, unless some hop is degraded, waiting or unknown.
func (c *Chain) chooseRootCause() {
	at := first(c.Hops, func(h *Hop) bool { return h.State == Affected && h.Cause != "" && !c.explains(h) })
	if at == nil && c.firstInState(Broken, Degraded, Waiting, Unknown) == nil {
		if at = c.firstInState(Affected); at != nil {
			at.Cause, at.Fix = "The APIs do not show why this check fails.", []string{verifyCommand}
		}
	}
	if at != nil {
		at.State = Broken
		*at = at.degradedIf(at.partial)
	}
}

// explains reports whether a faulty hop can be the reason why an Affected hop fails. A fault that loses no packets does not
// explain a failure that does.
func (c *Chain) explains(failure *Hop) bool {
	return slices.ContainsFunc(c.Hops, func(h Hop) bool {
		severeEnough := !h.lossless || failure.lossless
		return h.Faulty() && !h.independent && severeEnough
	})
}

// verifyCommand is suggested when the APIs show no cause, because it tests with real traffic.
const verifyCommand = "underlay verify"

// BrokenHop returns the hop that Broken names, or nil.
func (c *Chain) BrokenHop() *Hop {
	if at := c.firstInState(Broken); at != nil {
		return at
	}
	return c.firstInState(Degraded)
}

// Healthy reports whether every hop was checked, and none fails or waits.
func (c *Chain) Healthy() bool {
	return len(c.Unchecked) == 0 && c.firstInState(Broken, Degraded, Affected, Waiting, Unknown) == nil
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

func (c *Chain) firstInState(states ...State) *Hop {
	return first(c.Hops, func(h *Hop) bool { return slices.Contains(states, h.State) })
}

func ok(hop string, evidence ...string) Hop {
	return Hop{Hop: hop, State: OK, Evidence: strings.Join(nonEmpty(evidence), "; ")}
}

func none(hop, evidence string) Hop    { return Hop{Hop: hop, State: None, Evidence: evidence} }
func waiting(hop, evidence string) Hop { return Hop{Hop: hop, State: Waiting, Evidence: evidence} }

// unchecked returns a hop for which the APIs do not show whether packets pass.
func unchecked(hop, why string) Hop {
	return Hop{Hop: hop, State: None, Evidence: "not checked: " + why, unchecked: true}
}

// uncertain returns an unchecked hop at which packets may be lost. cause says which, and fix how to settle it.
func uncertain(hop, why, cause string, fix ...text.Command) Hop {
	h := broken(hop, "not checked: "+why, cause, fix...)
	h.State, h.unchecked, h.unconfirmed = None, true, true
	return h
}

// mayLosePackets reports whether the hop is a result of uncertain.
func (h *Hop) mayLosePackets() bool { return h.unchecked && h.unconfirmed }

func broken(hop, evidence, cause string, fix ...text.Command) Hop {
	var merged finding.MergedFix
	merged.Add(fix)
	return Hop{Hop: hop, State: Broken, Evidence: evidence, Cause: cause, Fix: fixLines(&merged)}
}

// fixLines returns a fix in the form of Hop.Fix.
func fixLines(fix *finding.MergedFix) (lines []string) {
	for _, line := range fix.Lines() {
		lines = append(lines, string(line))
	}
	return lines
}

// affected returns a hop that fails because another one does. If it has a cause, it is reported as the root cause when
// no other hop explains the failure.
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

// asIndependentFault marks the hop as degraded, and as not being the reason why any other hop fails.
func (h Hop) asIndependentFault() Hop {
	h.independent = true
	return h.degradedIf(true)
}

// asWarning is like asIndependentFault, and also records that the fault causes no packet loss.
func (h Hop) asWarning() Hop {
	h.lossless = true
	return h.asIndependentFault()
}

// asUnconfirmed marks the hop as a fault that is not known to lose packets, but probably does.
func (h Hop) asUnconfirmed() Hop {
	h.State, h.lossless, h.unconfirmed = Degraded, true, true
	return h
}

// MayBlockAll reports whether the hop is broken, or would be if its unconfirmed fault is real.
func (h Hop) MayBlockAll() bool { return h.State == Broken || h.unconfirmed && !h.partial }

// losslessIf records whether a faulty hop is not known to lose any packet.
func (h Hop) losslessIf(all bool) Hop {
	h.lossless = all
	return h
}

// losesPackets reports whether the hop has a fault at which some or all packets are lost.
func (h *Hop) losesPackets() bool { return h.Faulty() && !h.lossless }

// severity returns a number for sorting hops, which is greater for a worse state.
func (h *Hop) severity() int {
	switch {
	case h.mayLosePackets():
		return 2
	case h.unchecked:
		return 1
	}
	return severities[h.State]
}

var severities = map[State]int{Waiting: 3, Unknown: 4, Affected: 5, Degraded: 6, Broken: 7}

// mergeWorst returns the first hop with the highest severity. It merges in the evidence and the fixes of the other hops that
// have the same severity and cause.
func mergeWorst(hops ...Hop) Hop {
	h := slices.MaxFunc(hops, func(a, b Hop) int { return a.severity() - b.severity() })
	var evidence []string
	var fix finding.MergedFix
	for i := range hops {
		if other := &hops[i]; other.severity() == h.severity() && other.Cause == h.Cause {
			evidence = append(evidence, other.Evidence)
			fix.Add(commands(other.Fix))
		}
		h.lossless = h.lossless && !hops[i].losesPackets()
	}
	evidence = withoutDuplicates(evidence)
	const most = 3
	if h.severity() > 0 && len(evidence) > most {
		evidence = append(evidence[:most], "…")
	}
	h.Evidence, h.Fix = strings.Join(nonEmpty(evidence), "; "), fixLines(&fix)
	return h
}

// mergeParallel merges the results of the same check for several ports, nodes or pods. It is like mergeWorst, but the result is
// Broken only if all of the hops are.
func mergeParallel(hops []Hop) Hop {
	h := mergeWorst(hops...)
	return h.degradedIf(h.partial || slices.ContainsFunc(hops, func(other Hop) bool { return other.State != h.State }))
}

// withoutDuplicates removes duplicates and keeps the order. It modifies texts.
func withoutDuplicates(texts []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(texts, func(one string) bool {
		repeated := seen[one]
		seen[one] = true
		return repeated
	})
}

// sortedUnique returns the texts sorted, each once.
func sortedUnique(texts []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(texts)))
}

func nonEmpty(texts []string) []string {
	return slices.DeleteFunc(slices.Clone(texts), func(s string) bool { return s == "" })
}
