package explore

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"pgregory.net/rapid"

	simulator "underlay/sandbox/openstack"
)

// twins are one history, played on a load balancer that the product created and on one that it adopted.
type twins struct {
	own, adopted history
	// noted are the aspects in which the adopted one began differently.
	noted []string
}

const twin = "shop/web"

var twinHistories = rapid.Custom(func(t *rapid.T) twins {
	g := &generator{t: t, alive: []string{twin}, last: twin}
	provider := g.one("amphora", "amphora", "ovn")
	world := strings.Join([]string{provider, g.one("groups", ""), g.one("monitors", "", "")}, " ")
	style := g.one("", "", "ports=80,53", "monitor=true", "monitor=true policy=Local", "policy=Local", "internal=true", "keep=true")
	if provider == "amphora" {
		style += " " + g.one("", "", "ranges=a", "http=true ports=80")
	}
	tuned := g.one("", "", "header", "persistence")
	for range 3 + g.below(6) {
		g.twinMove()
		g.add("rest")
	}

	pair := twins{
		own:     slices.Concat(history{world, "secret shop renew", "create " + twin + " " + style, "rest"}, g.history),
		adopted: history{world + " occm", "secret shop renew", "inherit " + twin + " " + style},
	}
	if tuned != "" {
		pair.adopted = append(pair.adopted, "tune "+twin+" "+tuned)
		pair.noted = append(pair.noted, tuned)
	}
	if strings.HasPrefix(style, "policy=Local") {
		pair.noted = append(pair.noted, "monitor")
	}
	pair.adopted = slices.Concat(pair.adopted, history{"restart", "rest"}, g.history)
	return pair
})

// twinMove is an edit, an undo, a deletion, a drain or some damage.
func (g *generator) twinMove() {
	edit := func() {
		g.add("edit", twin)
		g.choose([]choice{
			{3, g.ports},
			g.word(2, "internal=true", "internal"),
			g.word(2, "ranges=a", "ranges=b", "ranges"),
			g.word(2, "policy=Local", "policy=Cluster"),
			g.word(1, "tls="+secretName+" ports=80,443", "tls"),
			g.word(1, "keep=true", "keep"),
			g.word(1, "members=pods", "members=nodes"),
			g.word(6, "timeout=9000", "timeout", "http=true", "http", "proxy=v2", "proxy", "monitor=true", "monitor", "affinity=ClientIP", "affinity=None", "tags=team", "tags"),
		})
	}
	g.choose([]choice{
		{6, edit},
		{4, func() { edit(); g.add("rest"); g.add("edit", twin, "undo") }},
		{2, func() { g.add("stop"); edit() }},
		{3, g.node},
		{3, func() {
			g.add("hand", twin, g.one("delete-balancer", "delete-listener", "delete-pool", "delete-members", "delete-monitor", "add-member", "open", "detach-ip"))
		}},
		{1, func() { g.add("configure", g.one("monitor=true", "monitor=false", "method=LEAST_CONNECTIONS")) }},
		{1, func() { g.add("delete", twin); g.add("rest"); g.add("create", twin, g.one("", "keep=true")) }},
	})
}

// TestAdoption_EndsAlike: after its adoption a load balancer is served like one that the product created.
func TestAdoption_EndsAlike(t *testing.T) {
	first, count, began := firstSeed(), shortRun/5, time.Now()
	if raceDetector() || testing.Short() {
		count /= 10
	}
	var played, failed int
	for ; failed < *findings && (time.Since(began) < *duration || *duration == 0 && played < count); played++ {
		if fault := twinHistories.Example(first + played).play(t); fault != "" {
			failed++
			t.Errorf("history %d: %s", first+played, fault)
		}
	}
	fmt.Printf("compared %d pairs of histories from seed %d: %s\n", played, first, time.Since(began).Round(time.Second))
}

// play returns what is wrong with the twins, or "".
func (pair twins) play(t *testing.T) string {
	own, adopted := play(t, pair.own), play(t, pair.adopted)
	switch diff := cmp.Diff(own.end.without(pair.noted), adopted.end.without(pair.noted)); {
	case own.breach != nil:
		return describe(pair.own, own)
	case adopted.breach != nil:
		return describe(pair.adopted, adopted)
	case diff != "":
		return "it ends in another way after an adoption (-own +adopted):\n" + diff + describe(pair.adopted, adopted)
	}
	return ""
}

// endState is what the Services have, without IDs and addresses. Each key ends with the aspect that it is about.
type endState map[string]string

func (end endState) without(aspects []string) endState {
	rest := maps.Clone(end)
	maps.DeleteFunc(rest, func(key, _ string) bool {
		return slices.ContainsFunc(aspects, func(aspect string) bool { return strings.HasSuffix(key, " "+aspect) })
	})
	return rest
}

func (w *world) endState() endState {
	n := w.network()
	end := endState{"objects": fmt.Sprint(len(n.Balancers), " load balancers, ", len(n.FloatingIPs), " floating IPs, ", len(n.Groups), " groups")}
	for _, s := range n.Services {
		if c := meta.FindStatusCondition(s.Status.Conditions, readyCondition); c != nil {
			end[key(&s)+" condition"] = c.Reason
		}
		for _, ingress := range s.Status.LoadBalancer.Ingress {
			end[key(&s)+" address"] = fmt.Sprint("public: ", public(ingress.IP), ", mode: ", *ingress.IPMode)
		}
		if b := n.balancerAt(shown(&s)); b != nil {
			end.addBalancer(&s, b)
		}
	}
	for _, f := range missing(n.flows(w.foreign), nil) {
		end[fmt.Sprint(f.service, " ", f.Protocol, "/", f.Port, " from ", f.From, " at a public address: ", public(f.To))] = "arrives"
	}
	return end
}

func (end endState) addBalancer(s *v1.Service, b *simulator.LoadBalancerState) {
	end[key(s)+" tags"] = fmt.Sprint(slices.Contains(b.Tags, "team"))
	end[key(s)+" pools"] = fmt.Sprint(len(b.Pools))
	for _, l := range b.Listeners {
		port := fmt.Sprint(key(s), " ", l.Protocol, "/", l.Port, " ")
		end[port+"clients"] = fmt.Sprint(l.AllowedCIDRs)
		end[port+"timeout"] = fmt.Sprint(l.Attributes["timeout_client_data"])
		end[port+"header"] = fmt.Sprint(l.InsertHeaders)
		pool := poolOf(b, &l)
		if pool == nil {
			continue
		}
		end[port+"pool"] = pool.Protocol
		end[port+"persistence"] = pool.Persistence + " by " + pool.Algorithm
		if m := pool.Monitor; m != nil {
			end[port+"monitor"] = fmt.Sprint(m.Type, " ", m.Path, " every ", m.Delay)
		}
		for _, m := range pool.Members {
			end[port+m.Name[:min(len(m.Name), len("node-0"))]+" weight"] = fmt.Sprint(m.Weight)
		}
	}
}
