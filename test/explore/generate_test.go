package explore

import (
	"fmt"
	"slices"
	"strings"

	"pgregory.net/rapid"
)

var names = []string{"shop/web", "shop/api", "staging/web", "staging/db"}

// numberedHistory returns the random history of a seed. Every third one stresses the protections that Services request.
// Two of five have a small limit of members, or all with -limits.
func numberedHistory(seed int) history {
	limits := *allLimited || seed%5 == 2 || seed%5 == 3
	return rapid.Custom(func(t *rapid.T) history {
		return (&generator{t: t, protects: seed%3 == 0, limits: limits}).generate()
	}).Example(seed)
}

func (g *generator) generate() history {
	g.setUp()
	for range 6 + g.below(14) {
		g.choose(g.moves)
		if pause := g.one("", "", "", "wait 100ms", "wait 3s", "wait 12s", "writes 1", "writes 2", "writes 3", "wait 30s", "wait 30s", "wait 30s", "rest", "rest"); pause != "" {
			g.add(pause)
		}
	}
	if g.below(8) == 0 {
		g.add("idle")
	}
	if g.protects && g.below(3) == 0 {
		g.replaceProtection()
	}
	return g.history
}

// generator writes one history. It knows only which Services should exist, so that most moves are possible.
type generator struct {
	t       *rapid.T
	history history
	// moves and edits have the weights of this history.
	moves, edits []choice
	alive, dead  []string
	// style is an edit that every new Service has.
	style string
	// families is the part of the style that sets the IP families.
	families string
	// protects adds the worlds, moves and edits in which a protection may be impossible to give.
	protects bool
	// limits adds nodes, and a limit of members that is smaller than their number.
	limits bool
	// upkeep adds zones, and the moves with which nodes join, reboot, fail and are replaced.
	upkeep bool
	// last is the Service of the last move.
	last string
}

type choice struct {
	weight int
	do     func()
}

// below draws evenly: rapid's own integers prefer small and extreme values, which would distort the weights.
func (g *generator) below(n int) int {
	bits := 0
	for range 12 {
		if bits *= 2; rapid.Bool().Draw(g.t, "bit") {
			bits++
		}
	}
	return bits % n
}

func (g *generator) one(words ...string) string { return words[g.below(len(words))] }

func (g *generator) choose(choices []choice) {
	total := 0
	for _, c := range choices {
		total += c.weight
	}
	n := g.below(total)
	for _, c := range choices {
		if n -= c.weight; n < 0 {
			c.do()
			return
		}
	}
}

func (g *generator) add(words ...string) {
	g.history = append(g.history, strings.Join(strings.Fields(strings.Join(words, " ")), " "))
}

// more adds words to the last step.
func (g *generator) more(words ...string) {
	last := g.history[len(g.history)-1]
	g.history = g.history[:len(g.history)-1]
	g.add(append([]string{last}, words...)...)
}

// setUp chooses the world and the weights. Each history leaves many kinds of moves out and stresses others, so that
// the few that remain meet each other.
func (g *generator) setUp() {
	g.dead = slices.Clone(names)
	g.add(g.one("amphora", "amphora", "ovn"), g.one("groups", ""), g.one("monitors", "", ""), g.one("neighbour", "", "", ""), g.one("gates", ""), g.one("lag", "", ""))
	g.chooseCloud()
	if g.limits {
		g.chooseLimit()
	}
	if g.upkeep {
		g.chooseZones()
	}
	g.moves, g.edits = g.stress(g.allMoves()), g.stress(g.allEdits())
	g.moves = append(g.moves, choice{5, g.create}, choice{9, g.edit}, choice{3, g.delete}, choice{2, g.node}, choice{2, g.loseBalancer})
	g.edits = append(g.edits, choice{1, g.ports})
	if g.below(3) > 0 {
		g.add("secret shop renew")
	}
	g.style = g.one("", "", "", "policy=Local", "policy=Local", "members=pods", "ranges=a")
	if g.protects {
		g.stressProtections()
	}
	if g.limits {
		g.stressLimits()
	}
	g.useCloud()
	if g.upkeep {
		g.stressUpkeep()
	}
	if g.has("occm") {
		g.takeOver()
		return
	}
	g.create()
	if g.below(5) < 2 && g.born() { // a guest from the start
		g.add("wait 30s")
		g.add("create", g.last, g.style, "share="+g.other(), g.freePort())
	}
	g.add(g.one("wait 30s", "wait 30s", "wait 30s", "writes 1"))
}

// chooseCloud adds what other people's worlds have to the first step.
func (g *generator) chooseCloud() {
	sometimes := func(oneIn int, words ...string) {
		if g.below(oneIn) == 0 {
			g.more(g.one(words...))
		}
	}
	sometimes(4, "dual")
	sometimes(6, "second", "split")
	sometimes(5, "open", "unsecured")
	sometimes(10, "no-octavia", "no-barbican", "no-groups", "no-groups", "no-floating-ips", "no-floating-ips")
	if !g.has("no-octavia") {
		sometimes(4, "occm")
	}
	if g.protects {
		sometimes(2, "exposed")
		if g.has("ovn") && !g.has("groups") {
			sometimes(2, "groups")
		}
	}
}

// has reports whether the first step has the word.
func (g *generator) has(word string) bool { return slices.Contains(strings.Fields(g.history[0]), word) }

// useCloud adds the moves and edits that only this world has a use for.
func (g *generator) useCloud() {
	if g.has("dual") {
		g.families = g.one("families=4,6", "families=4,6", "families=6,4", "families=6")
		g.style = strings.Replace(g.style, "ranges=a", "ranges=a,a6", 1) + " " + g.families
		g.edits = append(g.edits,
			g.word(3, "families=4", "families=6", "families=4,6", "families=6,4"),
			g.word(3, "ranges=a,a6", "ranges=b6,inside6", "ranges=all", "ranges=a,all6"),
			g.word(3, "internal=true"),
			g.word(1, "subnet=nodes", "subnet=nodes6"))
	}
	if g.has("second") || g.has("split") {
		g.style += g.one("", " subnet=second")
		g.edits = append(g.edits, g.word(3, "subnet=second", "subnet=nodes", "subnet"))
	}
	if g.has("ovn") && g.has("groups") {
		g.moves = append(g.moves, choice{1, func() { g.add("open-nodes") }})
	}
}

// stressProtections adds the ways in which a Service can be more open than it asks.
func (g *generator) stressProtections() {
	g.style = g.one("", g.style, "ranges=a", "internal=true", "internal=true ranges=inside")
	g.edits = append(g.edits, choice{4, g.ports})
	g.edits = append(g.edits, g.stress([]choice{
		g.word(8, "misspell=internal", "misspell=internal-lb", "misspell=ranges", "misspell=tls", "misspell", "misspell"),
		g.word(6, "ports=1025", "ports=1026", "ports=80,1025", "ports=80,1026", "ports=443,1027"),
		g.word(6, "ranges=a", "ranges=vpn", "ranges=inside", "ranges"),
		g.word(4, "internal=true", "internal"),
		g.word(3, "reencrypt=true tls="+secretName+" ports=80,443", "reencrypt=true proxy=v2 tls="+secretName+" ports=80,443", "proxy=v2", "reencrypt"),
	})...)
}

// replaceProtection protects a Service, and later replaces that setting with a misspelled annotation.
func (g *generator) replaceProtection() {
	name := g.service()
	protection := g.one("ranges=a", "internal=true", "tls="+secretName+" ports=443")
	word, _, _ := strings.Cut(protection, "=")
	g.add("edit", name, protection)
	g.add(g.one("wait 3s", "wait 30s", "rest"))
	g.add(g.one("edit", "edit", "recreate"), name, g.one("misspell="+word, "misspell="+word, word+" misspell=internal"), g.one("", "", "unannotate"))
}

// takeOver writes what a cluster has lived through with openstack-cloud-controller-manager, and the product's start.
func (g *generator) takeOver() {
	for i := range 1 + g.below(3) {
		g.born()
		g.add("inherit", g.last, g.families, g.one("", "", "policy=Local", "ranges=a,a6", "ports=80,53", "monitor=true"))
		g.more(g.one("", "", g.one("proxy=True", "proxy=*", "keep=yes", "timeout=600s", "delay=10s")))
		if g.has("amphora") {
			g.more(g.one("", "", "http=true ports=80"))
		}
		if i == 1 && g.below(2) == 0 {
			g.more("share="+g.other(), g.freePort())
		} else {
			g.more(g.one("", "", "", "", "internal=true", g.one("", "internal=True", "internal=0.0.0.0/0")))
		}
		if g.below(2) == 0 {
			g.add("tune", g.last, g.one("header", "persistence", "tag", "disable-member"))
		}
		if g.below(4) == 0 {
			g.add("edit", g.last, g.one("pin=spare", "pin=spare", "affinity=ClientIP"))
		}
	}
	g.add("restart", g.one("", "", "green"))
	g.add(g.one("rest", "wait 30s", "wait 30s", "writes 1"))
}

func (g *generator) configure() {
	g.add("configure", g.one(
		"groups=true", "groups=false", "monitor=true", "monitor=false", "internal=true", "internal=false",
		"subnet=nodes", "subnet=second", "method=LEAST_CONNECTIONS", g.one("provider=ovn", "provider=amphora")))
}

// word is the choice of one of several edits.
func (g *generator) word(weight int, words ...string) choice {
	return choice{weight, func() { g.more(g.one(words...)) }}
}

func (g *generator) stress(choices []choice) []choice {
	for i := range choices {
		choices[i].weight *= []int{0, 0, 1, 1, 4}[g.below(5)]
	}
	return choices
}

func (g *generator) allMoves() []choice {
	node := func() string { return g.one("node-0", "node-0", "node-1", "node-1", "node-2") }
	nth := func() string { return fmt.Sprint(1 + g.below(4)) }
	return []choice{
		{4, g.copy},
		{2, func() { g.add("operator", g.service(), g.one("unannotate", "reapply")) }},
		{3, func() { g.add("recreate", g.service()); g.maybeEdit() }},
		{1, func() { g.add("edit", g.service(), "type="+g.one("ClusterIP", "class", "class")) }},
		{1, func() { g.add("edit", g.service(), "type=LoadBalancer") }},
		{1, func() { g.add("status", g.service(), g.one("", g.other())) }},
		{2, func() {
			g.add("secret", g.one("shop", "shop", "staging"), g.one("renew", "renew", "spoil", "weaken", "delete"))
		}},
		{3, func() { g.add("pod", g.service(), g.one("add", "replace", "remove"), node()) }},
		{4, g.node},
		{3, func() { g.add("hand", g.service(), g.one(sorted(handChanges)...)) }},
		{1, func() { g.add("router", node(), g.one("delete-route", "misroute", "delete-pairs", "add-pair")) }},
		{1, func() {
			g.add("break", g.service(), g.one("balancer", "listener", "pool", "member", "amphora", "next-change", "next-change", "next-create"))
		}},
		{2, g.quota},
		{2, g.configure},
		{3, func() {
			g.add("fail", g.one("write", "write", "read", "kubernetes"), nth(), g.one(sorted(faultKinds)...))
			g.edit()
		}},
		{1, func() {
			g.add("outage", g.one("network", "load-balancer", "key-manager", "kubernetes"), g.one("10s", "90s"))
		}},
		{2, func() { g.add("crash", nth()); g.choose([]choice{{2, g.edit}, {1, g.create}, {1, g.delete}}) }},
		{3, func() { g.add(g.one("restart", "restart", "stop", "stop", "restart green", "restart blue")) }},
	}
}

func (g *generator) allEdits() []choice {
	return []choice{
		{3, g.ports},
		{5, g.share},
		{4, g.pin},
		g.word(4, "internal=true", "internal=true", "internal"),
		g.word(3, "ranges=a", "ranges=b", "ranges=a,inside", "ranges=a,b", "ranges"),
		g.word(2, "policy=Local", "policy=Local", "policy=Cluster"),
		g.word(2, "members=pods", "members=pods", "members=nodes"),
		g.word(2, "tls="+secretName+" ports=80,443", "tls="+secretName+" ports=443", "tls"),
		g.word(1, "ciphers=NONE-KNOWN tls="+secretName+" ports=80,443", "ciphers=NONE-KNOWN", "ciphers"),
		g.word(2, "class=unknown", "class=unknown", "class", "timeout=soon", "timeout=9000", "timeout"),
		g.word(3, "replace=1", "replace=2", "replace"),
		g.word(1, "keep=true", "keep=true", "keep=yes", "keep"),
		g.word(1, "port=reserved", "port=reserved", "port"),
		g.word(1, "selector=pool=even", "selector=pool=odd", "selector"),
		g.word(2, "http=true", "http", "proxy=v2", "proxy", "monitor=true", "monitor=false", "affinity=ClientIP", "affinity=None", "tags=team", "renumber"),
		g.word(1, "unannotate", "unfinalize"),
	}
}

func (g *generator) node() {
	what := g.one("join", "leave", "vanish", "replace", "drain", "drain", "scale-down", "exclude", "exclude", "restore")
	g.add("node", g.one("node-0", "node-0", "node-0", "node-1", "node-2"), what) // new pods are on node-0
}

// loseBalancer takes away what several Services may depend on.
func (g *generator) loseBalancer() {
	g.add("hand", g.service(), g.one("delete-balancer", "delete-balancer", "detach-ip", "attach-ip"))
	g.add(g.one("rest", "wait 1m", "wait 100ms")) // drift is found within a minute
}

// service picks a Service that should exist, and often the last one.
func (g *generator) service() string {
	if len(g.alive) > 0 && (!slices.Contains(g.alive, g.last) || g.below(3) > 0) {
		g.last = g.one(g.alive...)
	}
	return g.last
}

// other picks another Service than the last one, if there is one.
func (g *generator) other() string {
	rest := slices.DeleteFunc(slices.Clone(g.alive), func(name string) bool { return name == g.last })
	if len(rest) == 0 {
		return g.one(names...)
	}
	return g.one(rest[0], g.one(rest...))
}

// born takes a name that is free, and prefers the one that became free last. It returns false if there is none.
func (g *generator) born() bool {
	if len(g.dead) == 0 {
		return false
	}
	g.last = g.one(g.dead[0], g.one(g.dead...))
	g.dead = slices.DeleteFunc(g.dead, func(name string) bool { return name == g.last })
	g.alive = append(g.alive, g.last)
	return true
}

func (g *generator) create() {
	if !g.born() {
		g.delete()
		return
	}
	step := "create"
	if g.protects && g.below(4) == 0 {
		step = "metallb"
	}
	g.add(step, g.last, g.style)
	if len(g.alive) > 1 {
		g.choose([]choice{{4, g.share}, {1, g.pin}, {3, func() {}}})
	}
	g.maybeEdit()
}

func (g *generator) copy() {
	from := g.one(g.service(), g.service(), g.service(), g.service(), "neighbour")
	if g.born() {
		g.add("copy", g.last, from)
		g.maybeEdit()
	}
}

func (g *generator) edit() {
	g.add("edit", g.service())
	g.choose(g.edits)
	if g.below(4) == 0 {
		g.choose(g.edits)
	}
}

func (g *generator) maybeEdit() {
	if g.below(2) == 0 {
		g.choose(g.edits)
	}
}

func (g *generator) delete() {
	name := g.service()
	g.add("delete", name, g.one("", "", "force"))
	if slices.Contains(g.alive, name) {
		g.alive = slices.DeleteFunc(g.alive, func(other string) bool { return other == name })
		g.dead = append([]string{name}, g.dead...)
	}
}

func (g *generator) ports() {
	g.more("ports=" + g.one("80", "443", "8080", "53", "80,443", "80,53", "443,8080"))
}

// share mostly takes a port that no other Service has.
func (g *generator) share() {
	g.more("share=" + g.one(g.other(), g.other(), g.other(), g.other(), g.other(), g.other(), g.one("hand", "hand", "neighbour", "")))
	if g.below(4) > 0 {
		g.more(g.freePort())
	}
}

func (g *generator) freePort() string { return fmt.Sprint("ports=", 8001+slices.Index(names, g.last)) }

func (g *generator) pin() {
	g.more("pin=" + g.one(g.last, g.last, g.other(), g.one(names...), "spare", "spare", g.one("private", "neighbour", ""), ""))
}

// quota fills one, and mostly changes a Service then.
func (g *generator) quota() {
	resource := g.one("lift", "security_group_rule", g.one(neutronQuotas...), g.one(octaviaQuotas...))
	g.add("quota", resource)
	if resource == "security_group_rule" {
		g.add("edit", g.service(), g.one("ranges=a", "ranges=b"))
	}
}
