package explore

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tally counts the histories of a run.
type tally struct {
	played, failed, steps, writes int
	// kinds has the names of the histories that fail, by the kind of their breach.
	kinds map[string][]string
}

// add counts a history, and reports whether it is the first with its kind of breach.
func (t *tally) add(name string, o outcome) (isNew bool) {
	t.played, t.steps, t.writes = t.played+1, t.steps+o.steps, t.writes+o.writes
	if o.breach == nil {
		return false
	}
	if t.kinds == nil {
		t.kinds = map[string][]string{}
	}
	t.failed++
	t.kinds[o.breach.kind] = append(t.kinds[o.breach.kind], name)
	return len(t.kinds[o.breach.kind]) == 1
}

var formatVerb = regexp.MustCompile(`%[a-z]`)

// String returns the totals, and then a line for each kind of breach, the most frequent one first.
func (t *tally) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d of %d histories fail, in %d kinds; %d steps, %d writes judged\n", t.failed, t.played, len(t.kinds), t.steps, t.writes)
	kinds := sorted(t.kinds)
	slices.SortStableFunc(kinds, func(a, b string) int { return cmp.Compare(len(t.kinds[b]), len(t.kinds[a])) })
	for _, kind := range kinds {
		fmt.Fprintf(&b, "%6d  %s (first: %s)\n", len(t.kinds[kind]), formatVerb.ReplaceAllString(kind, "…"), t.kinds[kind][0])
	}
	return b.String()
}

// An accident is a failure, a mistake, or a change behind the product's back. Everything else is ordinary use.
var (
	accidentalSteps = regexp.MustCompile(`^(hand|router|break|fail|outage|crash|stop|silence|status|copy|recreate|operator|open-nodes)\b|` +
		`^restart .|^secret \S+ (spoil|weaken|delete)|^(node|zone) \S+ (hang|unready)`)
	accidentalEdits = regexp.MustCompile(`^(force|unfinalize|unannotate|misspell=.+|(share|pin)=neighbour|` +
		`ciphers=.+|\w+=(unknown|soon|yes|True|\*|\d+s|0.0.0.0/0))$`)
)

func accidentsIn(step string) (count int) {
	words := strings.Fields(step)
	if accidentalSteps.MatchString(step) || words[0] == "quota" && words[1] != "lift" {
		count++
	}
	for _, word := range words[1:] {
		if accidentalEdits.MatchString(word) && words[0] != "operator" {
			count++
		}
	}
	return count
}

func (h history) accidents() (count int) {
	for _, step := range h[1:] {
		count += accidentsIn(step)
	}
	return count
}

// withAtMost leaves out each step that would exceed a number of accidents. A negative number leaves out none.
func (h history) withAtMost(accidents int) history {
	if accidents < 0 {
		return h
	}
	kept := history{h[0]}
	for _, step := range h[1:] {
		if n := accidentsIn(step); n <= accidents {
			kept, accidents = append(kept, step), accidents-n
		}
	}
	return kept
}

func TestTally_CountsHistories(t *testing.T) {
	var result tally
	for i, b := range []*breach{
		newBreach("Address", "%s is lost", "a"), nil, newBreach("Quiet", "%s is written", "b"), newBreach("Quiet", "%s is written", "c"),
	} {
		result.add(fmt.Sprint(i), outcome{breach: b, steps: 2, writes: 1})
	}
	want := "3 of 4 histories fail, in 2 kinds; 8 steps, 4 writes judged\n" +
		"     2  Quiet: … is written (first: 2)\n" +
		"     1  Address: … is lost (first: 0)\n"
	if got := result.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestHistory_WithAtMost(t *testing.T) {
	h := history{"ovn", "create shop/web", "edit shop/web misspell=tls unannotate", "zone a hang", "zone a ready", "quota lift", "crash 1", "restart"}
	if got := h.accidents(); got != 4 {
		t.Errorf("got %d accidents, want 4", got)
	}
	want := history{"ovn", "create shop/web", "zone a hang", "zone a ready", "quota lift", "restart"}
	if got := h.withAtMost(1); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
