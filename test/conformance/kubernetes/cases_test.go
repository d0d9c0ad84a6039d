//go:build linux

package kubernetes

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// omission is why the cases that match a regular expression do not run.
type omission struct{ cases, reason string }

// runner runs cases as subtests and counts them.
type runner struct {
	*cluster
	// leftOut are not started. Any other case fails unless it passes, also by skipping itself.
	leftOut []omission
	// args returns the flags for a case. No two cases have the same lane at the same time. May be nil.
	args func(t *testing.T, name string, lane int) []string

	passed, failed, omitted atomic.Int32
}

// run runs the cases in lanes, which count from 0.
func (r *runner) run(names []string, lanes int) {
	queue := make(chan string)
	var running sync.WaitGroup
	for lane := range lanes {
		running.Go(func() {
			for name := range queue {
				r.t.Run(shortName(name), func(t *testing.T) { r.runCase(t, name, lane) })
			}
		})
	}
	for _, name := range names {
		if !r.Interrupted() {
			queue <- name
		}
	}
	close(queue)
	running.Wait()
	if r.Interrupted() {
		r.t.Fatal("interrupted")
	}
}

func (r *runner) runCase(t *testing.T, name string, lane int) {
	if at := slices.IndexFunc(r.leftOut, func(o omission) bool { return matches(o.cases, name) }); at >= 0 {
		r.omitted.Add(1)
		t.Skip("left out: " + r.leftOut[at].reason)
	}
	var args []string
	if r.args != nil {
		args = r.args(t, name, lane)
	}
	ctx, cancel := r.Interruptible(t.Context())
	defer cancel()
	began := time.Now()
	switch skipped, err := r.suite.Run(ctx, name, args...); {
	case err != nil:
		r.failed.Add(1)
		t.Error(err)
	case skipped != "":
		r.failed.Add(1)
		t.Errorf("the case skipped itself: %s", skipped)
	default:
		r.passed.Add(1)
		t.Logf("passed in %.0f s", time.Since(began).Seconds())
	}
}

// finish logs the counts, and fails a test in which no case passed.
func (r *runner) finish() {
	r.t.Logf("%d cases passed, %d failed, %d left out", r.passed.Load(), r.failed.Load(), r.omitted.Load())
	if r.passed.Load() == 0 {
		r.t.Error("no case passed")
	}
}

// decoration is what shortName drops.
var decoration = regexp.MustCompile(`External Storage|\[Testpattern:|\[[^]]*]|[]()/]`)

// shortName is the name of a case's subtest, which is easy to give to -run.
func shortName(name string) string {
	return strings.Join(strings.Fields(decoration.ReplaceAllString(name, " ")), "_")
}

func matches(pattern, name string) bool { return regexp.MustCompile(pattern).MatchString(name) }

// split returns the names that match a regular expression, and the others.
func split(names []string, pattern string) (matching, others []string) {
	for _, name := range names {
		if matches(pattern, name) {
			matching = append(matching, name)
		} else {
			others = append(others, name)
		}
	}
	return matching, others
}
