package explore

import (
	"flag"
	"fmt"
	"iter"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/klog/v2"

	"underlay/internal/testing/skip"
)

var (
	seed       = flag.Int("seed", 1, "the number of the first history; 0 takes one from the clock")
	duration   = flag.Duration("time", 0, "how long to explore; without it, a fixed number of histories")
	findings   = flag.Int("findings", 1, "how many different breaches end the run")
	shrinkTime = flag.Duration("shrink", time.Minute, "how long to shrink each history that breaks a promise")
	allLimited = flag.Bool("limits", false, "give every history a small limit of members")
	onlyUpkeep = flag.Bool("upkeep", false, "play only the histories of node upkeep, one for every seed")
	accidents  = flag.Int("accidents", -1, "leave out the steps that would give a history more accidents than this")
	file       = flag.String("history", "", "a file with one history, which is played and shown instead")
)

// shortRun is how many seeds a plain go test plays.
const shortRun = 250

// skippedSeeds are the histories that are known to fail, each with the reason. Only a run without -time skips them.
var skippedSeeds = map[int]string{
	9:   "documented limit: a Service becomes a guest on its own load balancer after its tags are removed",
	156: "an invalid Service whose annotations were removed gets another message for the same cause after a restart",
}

// logTo is the journal of the history that is played. Histories run one after the other.
var logTo atomic.Pointer[journal]

func TestMain(m *testing.M) {
	klog.SetLogger(funcr.New(func(_, line string) { logTo.Load().add("log", "%s", line) }, funcr.Options{LogInfoLevel: new("")}))
	// The fake API server panics where more objects change than this before anybody looks.
	watch.DefaultChanSize = 500
	// Its error handler sleeps by a clock that the bubbles do not share.
	utilruntime.ErrorHandlers = nil
	// Virtual time needs one processor, and a small heap would be collected all the time.
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

// TestExplore plays random histories, and shrinks each one that breaks a promise.
func TestExplore(t *testing.T) {
	if *file != "" {
		h := parse(string(must(os.ReadFile(*file))))
		o := play(t, h)
		if t.Log(describe(h, o)); o.breach != nil {
			t.Fail()
		}
		return
	}
	first, count, began := firstSeed(), shortRun, time.Now()
	if raceDetector() || testing.Short() {
		count /= 15
	}
	var result tally
	goesOn := func(seeds int) bool {
		return len(result.kinds) < *findings && (time.Since(began) < *duration || *duration == 0 && seeds < count)
	}
	seeds := 0
	for ; goesOn(seeds); seeds++ {
		if *duration == 0 && skippedSeeds[first+seeds] != "" {
			continue
		}
		for name, h := range historiesOf(first + seeds) {
			h = h.withAtMost(*accidents)
			o := play(t, h)
			if isNew := result.add(name, o); isNew {
				h, o = shrink(t, h, o)
				t.Errorf("history %s breaks a promise (accidents: %d)\n%s", name, h.accidents(), describe(h, o))
			} else if o.breach != nil {
				t.Errorf("history %s, too: %s: %s", name, o.breach.promise, brief(o.breach.text))
			}
		}
	}
	fmt.Printf("explored %d seeds from %d in %s: %s", seeds, first, time.Since(began).Round(time.Second), &result)
}

// historiesOf yields the histories of a seed, with their names. Every third seed also has one of node upkeep.
func historiesOf(seed int) iter.Seq2[string, history] {
	return func(yield func(string, history) bool) {
		if !*onlyUpkeep && !yield(fmt.Sprint(seed), numberedHistory(seed)) {
			return
		}
		if *onlyUpkeep || seed%3 == 1 {
			yield(fmt.Sprint(seed, "/upkeep"), upkeepHistory(seed))
		}
	}
}

func firstSeed() int {
	if *seed == 0 {
		return int(time.Now().Unix()%1e6) * 1e6
	}
	return *seed
}

// TestReplay plays the histories that once broke a promise.
func TestReplay(t *testing.T) {
	skip.Slow(t)
	for _, one := range strings.Split(string(must(os.ReadFile("testdata/found.txt"))), "\n== ")[1:] {
		name, text, _ := strings.Cut(one, "\n")
		t.Run(name, func(t *testing.T) { replay(t, text) })
	}
}

// replay plays one history.
func replay(t *testing.T, text string) {
	t.Helper()
	h := parse(text)
	if o := play(t, h); o.breach != nil {
		t.Error(describe(h, o))
	}
}

// shrink removes steps and words from a history, and turns its pauses into rests, while it breaks the same promise in
// the same way. It works on the history and not on rapid's random bits, whose shrinker needs every run to end alike:
// here the order of goroutines can differ.
func shrink(t *testing.T, h history, o outcome) (history, outcome) {
	deadline := time.Now().Add(*shrinkTime)
	try := func(candidate history) bool {
		if time.Now().After(deadline) {
			return false
		}
		got := play(t, candidate)
		if got.breach == nil || got.breach.kind != o.breach.kind {
			return false
		}
		h, o = candidate[:min(len(candidate), got.steps+1)], got
		return true
	}
	h = h[:min(len(h), o.steps+1)]
	for before := ""; before != fmt.Sprint(h); {
		before = fmt.Sprint(h)
		for _, size := range []int{8, 4, 2, 1} {
			for i := len(h) - size; i > 0; i -= size {
				if i+size <= len(h) {
					try(slices.Delete(slices.Clone(h), i, i+size))
				}
			}
		}
		for i := 0; i < len(h); i++ {
			for j := len(strings.Fields(h[i])) - 1; i < len(h) && j >= optional(i, h[i]); j-- {
				try(slices.Replace(slices.Clone(h), i, i+1, strings.Join(slices.Delete(strings.Fields(h[i]), j, j+1), " ")))
			}
		}
	}
	return h, o
}

// optional is the index of the first word that a step can do without.
func optional(index int, step string) int {
	words := strings.Fields(step)
	switch {
	case index == 0, words[0] == "restart":
		return 1
	case slices.Contains([]string{"create", "metallb", "inherit", "edit", "recreate", "delete", "status"}, words[0]):
		return 2
	case words[0] == "copy", words[0] == "node":
		return 3
	}
	return len(words)
}

// describe writes a history as a test, with its journal. The log is shown only for -history.
func describe(h history, o outcome) string {
	var b strings.Builder
	if o.breach != nil {
		fmt.Fprintf(&b, "%s: %s\n\n", o.breach.promise, brief(o.breach.text))
	}
	fmt.Fprintf(&b, "func TestReplay_Found(t *testing.T) {\n\treplay(t, `\n\t\t%s`)\n}\n\n", strings.Join(h, "\n\t\t"))
	lines := slices.DeleteFunc(o.journal, func(line string) bool { return *file == "" && strings.Contains(line, "s log ") })
	const most = 150
	if len(lines) > most && *file == "" {
		lines = slices.Concat(lines[:most-30], []string{"…"}, lines[len(lines)-30:])
	}
	for _, line := range lines {
		fmt.Fprintln(&b, brief(line))
	}
	return b.String()
}
