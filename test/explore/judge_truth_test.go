package explore

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	"underlay/test/explore/packet"
)

// warning is a Warning event, as "reason: message".
type warning struct {
	text string
	at   time.Time
}

// eventLifetime is how long the API server keeps an event, and the product may then take to repeat it.
const eventLifetime = time.Hour + 6*time.Minute

// failureReasons are those of a reconcile that has failed. Their message has each cause.
var failureReasons = []string{"SyncLoadBalancerFailed", "UpdateLoadBalancerFailed", "DeleteLoadBalancerFailed"}

// noteEvent remembers a Warning. A reported success outdates the failures before it.
func (m *memory) noteEvent(uid types.UID, kind, reason, message string) {
	if reason == "EnsuredLoadBalancer" {
		m.warnings[uid] = slices.DeleteFunc(m.warnings[uid], func(w warning) bool { return slices.Contains(failureReasons, reasonOf(w.text)) })
	}
	if kind == v1.EventTypeWarning && !strings.Contains(message, injected) {
		m.warnings[uid] = append(m.warnings[uid], warning{reason + ": " + message, time.Now()})
	}
}

func reasonOf(warning string) string {
	reason, _, _ := strings.Cut(warning, ": ")
	return reason
}

// currentWarnings returns the Warnings of a Service that have neither expired nor been outdated.
func (m *memory) currentWarnings(s *v1.Service) []string {
	var texts []string
	for _, w := range m.warnings[s.UID] {
		if time.Since(w.at) < eventLifetime {
			texts = append(texts, w.text)
		}
	}
	return texts
}

// namedIn reports whether one Warning has both a right reason and, in its message, one of the obstacle's words.
func (o obstacle) namedIn(warnings []string) bool {
	return slices.ContainsFunc(warnings, func(warning string) bool {
		reason, message, _ := strings.Cut(warning, ": ")
		fits := slices.Contains(failureReasons, reason) || slices.Contains(o.reasons, reason)
		return fits && slices.ContainsFunc(o.words, func(word string) bool { return hasWord(message, word) })
	})
}

// hasWord reports whether the text has the whole word. A word with capitals has to match in case.
func hasWord(text, word string) bool {
	if word == strings.ToLower(word) {
		text = strings.ToLower(text)
	}
	return strings.Contains(text, word) && regexp.MustCompile(`(^|\W)`+regexp.QuoteMeta(word)+`($|\W)`).MatchString(text)
}

// unnamed is the breach for obstacles of which no Warning names any.
func unnamed(s *v1.Service, causes ...obstacle) *breach {
	b := newBreach("Truth", "no Warning of %s names the cause: %v", key(s), causes)
	b.kind += strings.Trim(causes[0].words[0], ".0123456789")
	return b
}

const readyCondition = "LoadBalancerReady"

func ready(s *v1.Service) bool {
	return s != nil && meta.IsStatusConditionTrue(s.Status.Conditions, readyCondition)
}

// waitsForNodes reports whether the condition says so. That needs no Warning.
func waitsForNodes(s *v1.Service) bool {
	c := meta.FindStatusCondition(s.Status.Conditions, readyCondition)
	return c != nil && c.Reason == "WaitingForNodes"
}

// judgeReady: a write to a Service does not declare it ready while its load balancer boots.
func (w *world) judgeReady(before packet.Cluster, after network) *breach {
	for _, s := range after.Services {
		if !ready(&s) || ready(network{&packet.Network{Cluster: before}}.service(key(&s))) {
			continue
		}
		if b := after.balancerAt(shown(&s)); b != nil && packet.Booting(b) && !w.record(key(&s)).forged {
			return newBreach("Truth", "%s is declared ready while its load balancer boots", key(&s))
		}
	}
	return nil
}

// judgeConditions: at rest, the condition of each Service tells how it is.
func (w *world) judgeConditions(n network) *breach {
	for _, s := range n.Services {
		if b := w.judgeCondition(n, &s); b != nil {
			return b
		}
	}
	for _, f := range missing(n.flows(w.foreign), nil) {
		s := n.service(f.service)
		demanded := !w.staysOpen(f.service, w.wish(s)) && !w.wish(s).admitsInternet()
		if wishOf(s).served && ready(s) && w.unwanted(n, f) && demanded && !atHiddenPeerPort(n, f) {
			return newBreach("Truth", "the Service is ready, although %s is open", f)
		}
	}
	return nil
}

// atHiddenPeerPort reports whether a flow gets in at a peer port that the number of listeners does not reveal. The API
// does not show such a port, so a Warning is all that can be expected.
func atHiddenPeerPort(n network, f flow) bool {
	b := n.balancerAt(f.To)
	return packet.IsPeerPort(b, f.Protocol, f.Port) && f.Port >= firstPeerPort+len(b.Listeners)
}

func (w *world) judgeCondition(n network, s *v1.Service) *breach {
	name, c := key(s), meta.FindStatusCondition(s.Status.Conditions, readyCondition)
	switch {
	case !n.wants(name) && ready(s) && !w.unwatched[name]:
		return newBreach("Truth", "%s is ready, and wants no load balancer", name)
	case !wishOf(s).served:
		return nil
	case c == nil:
		return newBreach("Truth", "%s has no condition "+readyCondition, name)
	case ready(s) != (c.Reason == "Served") || c.Message == "":
		return newBreach("Truth", "the condition of %s is %s with the reason %q and the message %q", name, c.Status, c.Reason, c.Message)
	case ready(s) && len(unreadable(s)) > 0:
		return newBreach("Truth", "%s is ready, although %v cannot be read", name, unreadable(s))
	case ready(s):
		if fault := w.judgeServed(n, s, w.advice(n, s)); fault != nil {
			return &breach{"Truth", "ready " + fault.kind, "the Service is ready, although " + fault.text}
		}
		return nil
	}
	if c.Reason == "SingleStack" && len(w.obstacles(n, s)) == len(w.advice(n, s)) {
		return newBreach("Truth", "%s is not ready because of a preference: %s", name, c.Message)
	}
	// A Warning may be about a setting that no packet shows.
	warned := slices.ContainsFunc(w.currentWarnings(s), func(warning string) bool { return reasonOf(warning) == c.Reason })
	stuck := w.stuck(w.home(n, s)) || w.cannotLeave(n, name)
	hindered := warned || stuck || len(w.obstacles(n, s)) > 0
	outdated := c.Reason == "Provisioning" || strings.Contains(c.Message, injected)
	if !hindered || outdated {
		return newBreach("Truth", "at rest, the condition of %s is still "+c.Reason+": %s", name, c.Message)
	}
	return nil
}

// advice returns the obstacles with which a Service has all that it demands: it has no monitor, or lacks an IP family
// that it only prefers.
func (w *world) advice(n network, s *v1.Service) obstacles {
	return slices.DeleteFunc(w.obstacles(n, s), func(o obstacle) bool {
		preferred := o.scope == oneFamily && len(s.Spec.IPFamilies) > 1
		return !preferred && o.scope != nothing && !slices.Contains(o.reasons, "UnwatchedTraffic")
	})
}

func TestWarning_NamesCause(t *testing.T) {
	for _, c := range []struct {
		word, warning string
		want          bool
	}{
		{"ERROR", "SyncLoadBalancerFailed: Error syncing load balancer: ", false},
		{"ERROR", "SyncLoadBalancerFailed: Error syncing load balancer: it is in ERROR", true},
		{"ERROR", "LoadBalancerUnhealthy: The operating status is ERROR", false},
		{"port", "SettingNotSupported: ", false},
		{"port", "SettingNotSupported: it is not supported", false},
		{"port", "SettingNotSupported: Port 80 has no monitor", true},
		{"80", "SyncLoadBalancerFailed: port 8001 is taken", false},
	} {
		o := obstacle{words: []string{c.word}, reasons: []string{"SettingNotSupported"}}
		if got := o.namedIn([]string{c.warning}); got != c.want {
			t.Errorf("%q names %q: got %v, want %v", c.warning, c.word, got, c.want)
		}
	}
}

func TestWarning_Ends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, s := newMemory(), newService("shop/web")
		m.noteEvent(s.UID, v1.EventTypeWarning, "SyncLoadBalancerFailed", "quota")
		m.noteEvent(s.UID, v1.EventTypeWarning, "NoMembers", "no node")
		m.noteEvent(s.UID, v1.EventTypeNormal, "EnsuredLoadBalancer", "")
		if got, want := m.currentWarnings(s), []string{"NoMembers: no node"}; !slices.Equal(got, want) {
			t.Errorf("after a success: got %q, want %q", got, want)
		}
		time.Sleep(eventLifetime)
		if got := m.currentWarnings(s); len(got) > 0 {
			t.Errorf("after their lifetime: got %q", got)
		}
	})
}
