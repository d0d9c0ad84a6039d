package explore

import "fmt"

// mostNodes is the number of node names in a history with a small limit of members.
const mostNodes = 6

// chooseLimit adds more nodes to the first step, and mostly a limit that leaves some of them out.
func (g *generator) chooseLimit() {
	g.more(fmt.Sprint("nodes=", 3+g.below(3)), g.one("limit=1", "limit=2", "limit=2", "limit=3", ""))
}

// stressLimits adds the moves and edits that change which nodes a limited pool should have.
func (g *generator) stressLimits() {
	g.style = g.one(g.style, "", "ports=80,443", "ports=80,53")
	if !g.has("limit=1") && !g.has("limit=2") && !g.has("limit=3") {
		g.style += g.one(" limit=1", " limit=2")
	}
	limit := func() string { return g.one("limit=1", "limit=2", "limit=3", "limit=0", "limit") }
	g.edits = append(g.edits, choice{3, func() { g.more(limit()) }}, choice{2, g.ports}, g.word(1, "policy=Local", "policy=Cluster"))
	g.moves = append(g.moves, choice{1, func() { g.add("configure", limit()) }}, choice{14, g.changeAnyNode})
}

func (g *generator) changeAnyNode() {
	what := g.one("join", "leave", "vanish", "replace", "drain", "scale-down", "exclude", "restore", "unready", "unready", "ready")
	node := fmt.Sprint("node-", g.below(mostNodes))
	g.add("node", node, what)
	if what == "unready" && g.below(2) == 0 {
		g.add(g.one("wait 3s", "wait 30s", "rest"))
		g.add("node", node, "ready")
	}
}
