package explore

import (
	"fmt"

	"pgregory.net/rapid"
)

// upkeepNodes is the number of node names in a history of node upkeep.
const upkeepNodes = 9

// upkeepHistory returns a random history in which most moves are about nodes. Two of three have a small limit of members,
// or all with -limits.
func upkeepHistory(seed int) history {
	return rapid.Custom(func(t *rapid.T) history {
		g := &generator{t: t, upkeep: true}
		g.limits = g.below(3) > 0 || *allLimited
		return g.generate()
	}).Example(-seed) // so that it does not begin like the seed's other history
}

// chooseZones adds zones to the first step. Nodes can join the other zones later.
func (g *generator) chooseZones() {
	if !g.limits {
		g.more(fmt.Sprint("nodes=", 2+g.below(5)))
	}
	g.more(g.one("", "zones=2", "zones=3"))
}

// stressUpkeep adds moves on nodes and zones, so that they outweigh all others.
func (g *generator) stressUpkeep() {
	others := 0
	for _, c := range g.moves {
		others += c.weight
	}
	upkeep := g.stress([]choice{
		{3, g.joinSlowly}, {2, g.reboot}, {2, g.hang}, {2, g.addZone}, {2, g.failZone}, {1, g.swapGroup}, {1, g.flap},
		{1, func() { g.add("silence", g.one("20s", "3m")) }},
	})
	upkeep = append(upkeep, choice{4, func() {
		g.add("node", g.anyNode(), g.one("cordon", "cordon", "cordon", "uncordon", "boot", "ready", "hang", "vanish"))
	}})
	g.moves = append(g.moves, choice{2 * others, func() { g.choose(upkeep) }})
}

// anyNode picks a name, and more often that of a node which exists from the start.
func (g *generator) anyNode() string {
	return fmt.Sprint("node-", min(g.below(upkeepNodes), g.below(upkeepNodes)))
}

// lateNode picks a name that is mostly free.
func (g *generator) lateNode() string { return fmt.Sprint("node-", 4+g.below(upkeepNodes-4)) }

func (g *generator) pause() { g.add(g.one("wait 3s", "wait 30s", "wait 2m", "writes 1", "rest")) }

// mostly adds a step after a pause, three times in four.
func (g *generator) mostly(words ...string) {
	if g.below(4) > 0 {
		g.pause()
		g.add(words...)
	}
}

func (g *generator) joinSlowly() {
	node := g.lateNode()
	g.add("node", node, "boot", g.one("", g.one(zones...)))
	g.mostly("node", node, "ready")
}

func (g *generator) hang() {
	node := g.anyNode()
	g.add("node", node, "hang")
	g.mostly("node", node, g.one("ready", "vanish", "replace"))
}

func (g *generator) reboot() {
	node := g.anyNode()
	g.add("node", node, "cordon")
	g.pause()
	g.add("node", node, "reboot")
	g.mostly("node", node, "uncordon")
}

func (g *generator) flap() {
	node := g.anyNode()
	for range 3 {
		g.add("node", node, "unready")
		g.add(g.one("wait 3s", "wait 40s"))
		g.add("node", node, "ready")
		g.add(g.one("wait 3s", "wait 40s"))
	}
}

func (g *generator) addZone() {
	zone := g.one(zones[1:]...)
	for range 1 + g.below(2) {
		g.add("node", g.lateNode(), "join", zone)
	}
}

func (g *generator) failZone() {
	zone := g.one(zones...)
	g.add("zone", zone, "hang")
	g.mostly("zone", zone, g.one("ready", "ready", "vanish"))
}

// swapGroup replaces the nodes of the first zone with new ones in the last.
func (g *generator) swapGroup() {
	first, last := zones[0], zones[len(zones)-1]
	for range 1 + g.below(3) {
		g.add("node", g.lateNode(), "boot", last)
	}
	g.mostly("zone", last, "ready")
	g.add("zone", first, "cordon")
	g.mostly("zone", first, g.one("vanish", "vanish", "uncordon"))
}
