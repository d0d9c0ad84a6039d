package explain

import (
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
	// None: there is nothing to check.
	None State = "none"
)

// Hop is one step of a path. Each of its texts is one line without control characters.
type Hop struct {
	Hop      string `json:"hop"`
	State    State  `json:"state"`
	Evidence string `json:"evidence"`
	// Cause and Fix are those of a hop that is broken or degraded. The lines of Fix are shell
	// commands, and comments that begin with "#".
	Cause string   `json:"cause"`
	Fix   []string `json:"fix"`
	// partial: a hop that takes the blame is degraded, not broken.
	partial bool
}

// Chain is a path from the outside to the inside.
type Chain struct {
	// Kind is Service, Node or PersistentVolumeClaim; Name is "namespace/name", or the name of a node.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Broken is the hop to repair: the first one that is broken, else the first one that is
	// degraded, or "".
	Broken string `json:"broken"`
	Hops   []Hop  `json:"hops"`
}

// newChain finds the hop to repair. Where everything that fails is affected by something else, and
// nothing else is broken, the first affected hop that has a cause of its own takes the blame.
func newChain(kind, name string, hops ...Hop) *Chain {
	c := &Chain{Kind: kind, Name: name, Hops: hops}
	if c.first(Broken, Degraded) == nil {
		for i := range hops {
			if h := &hops[i]; h.State == Affected && h.Cause != "" {
				h.State = Broken
				if h.partial {
					h.State = Degraded
				}
				break
			}
		}
	}
	if at := c.BrokenHop(); at != nil {
		c.Broken = at.Hop
	}
	for i := range hops {
		h := &hops[i]
		h.Evidence, h.Cause = text.Message(h.Evidence), text.Message(h.Cause)
		if h.State != Broken && h.State != Degraded {
			h.Cause, h.Fix = "", nil
		}
		if h.Fix == nil {
			h.Fix = []string{}
		}
	}
	return c
}

// BrokenHop returns the hop that Broken names, or nil.
func (c *Chain) BrokenHop() *Hop {
	if at := c.first(Broken); at != nil {
		return at
	}
	return c.first(Degraded)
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
	for i := range c.Hops {
		for _, state := range states {
			if c.Hops[i].State == state {
				return &c.Hops[i]
			}
		}
	}
	return nil
}

func ok(hop string, evidence ...string) Hop {
	return Hop{Hop: hop, State: OK, Evidence: strings.Join(nonEmpty(evidence), "; ")}
}

func none(hop, evidence string) Hop    { return Hop{Hop: hop, State: None, Evidence: evidence} }
func waiting(hop, evidence string) Hop { return Hop{Hop: hop, State: Waiting, Evidence: evidence} }
func unknown(hop string, err error) Hop {
	return Hop{Hop: hop, State: Unknown, Evidence: reason(err)}
}

func broken(hop, evidence, cause string, fix ...text.Command) Hop {
	h := Hop{Hop: hop, State: Broken, Evidence: evidence, Cause: cause}
	for _, command := range fix {
		if command != "" {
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

func nonEmpty(texts []string) []string {
	var all []string
	for _, s := range texts {
		if s != "" {
			all = append(all, s)
		}
	}
	return all
}
