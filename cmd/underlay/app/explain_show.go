package app

import (
	"fmt"
	"io"
	"strings"

	"github.com/fatih/color"

	"underlay/pkg/explain"
)

// stateInk is the color of a state on a terminal.
var stateInk = map[explain.State][]color.Attribute{
	explain.OK: inkOK, explain.Broken: {color.FgRed, color.Bold}, explain.Affected: inkError,
	explain.Degraded: inkWarning, explain.Waiting: inkWarning, explain.Unknown: inkWarning,
}

// showChain prints a line for each hop, marks the one to repair, and prints its cause and fix.
func showChain(out io.Writer, p *page, c *explain.Chain) {
	p.print(out, "%s", headline(c))
	line(out, "")
	states, hops := 0, 0
	for _, hop := range c.Hops {
		states, hops = max(states, len(hop.State)), max(hops, len(hop.Hop))
	}
	at := c.BrokenHop()
	for i := range c.Hops {
		hop, mark := &c.Hops[i], " "
		if hop == at {
			mark = ">"
		}
		lead := fmt.Sprintf("%s %-*s  %-*s  ", mark, states, hop.State, hops, hop.Hop)
		text := strings.TrimRight(p.wrap(lead, hop.Evidence), " ")
		line(out, "%s", styled(strings.Replace(text, string(hop.State), string(p.paint(string(hop.State), stateInk[hop.State]...)), 1)))
	}
	if at == nil {
		return
	}
	line(out, "")
	p.hang(out, "Cause: ", at.Cause)
	if len(at.Fix) > 0 {
		line(out, "Fix:")
	}
	for _, command := range at.Fix {
		line(out, "  %s", command)
	}
}

// headline returns the first line of the output, which summarizes the result.
func headline(c *explain.Chain) string {
	name := c.Kind + " " + c.Name
	unread := c.Unread()
	switch at := c.BrokenHop(); {
	case at != nil && at.State == explain.Degraded:
		return name + " is degraded at: " + at.Hop
	case at != nil:
		return name + " is broken at: " + at.Hop
	case len(unread) > 0:
		return name + ": no readable hop is broken. Could not read: " + strings.Join(unread, ", ")
	}
	for _, hop := range c.Hops {
		if hop.State == explain.Waiting {
			return name + ": nothing is broken. Waiting for: " + hop.Hop
		}
	}
	return name + ": nothing is broken"
}
