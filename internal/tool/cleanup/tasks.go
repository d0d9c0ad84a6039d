package cleanup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fatih/color"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/internal/tool/report"
)

// state is the progress of a task.
type state string

const (
	planned state = "planned"
	done    state = "done"
	failed  state = "failed"
	skipped state = "skipped" // a task that it depends on failed, it is optional and not allowed, or it returned errRecordStays
)

// task is one numbered step of a cleanup plan.
type task struct {
	number  int
	text    string
	details []string
	do      func(ctx context.Context) error
	// needs are tasks of earlier phases that must be done, or this one is skipped.
	needs []*task
	// optional: if the credentials do not allow the task, it is skipped and does not affect the exit code.
	optional bool

	state state
	err   error
}

// chain is a list of tasks of which each depends on the previous one.
type chain []*task

// retained is an object that is not removed, and why. Exit is the exit code for it: 0 if the
// cluster no longer has a part in it, or it is kept on request.
type retained struct {
	What, Why string
	Exit      int
	// Command, if any, completes the last sentence of Why.
	Command text.Command
}

// removal has all tasks. The chains of a phase are independent. A phase starts after the
// previous one, also if that failed.
type removal struct {
	phases   [][]chain
	retained []retained
	// stepTimeout bounds one step.
	stepTimeout time.Duration
	// unknownID is a --cluster-id that no object has, in a project where other clusters have some.
	unknownID string
	// orphans: the plan is only about those.
	orphans bool
	// onlyOthersRoutes: all routes inside --cluster-cidr belong to other clusters.
	onlyOthersRoutes bool
	// life has sentences on the age and the living servers of the cluster. They stand last, above the question.
	life []string
	// warning, if any, follows them.
	warning string
}

// addPhases adds a phase for each list of tasks. A task runs only if all tasks of the lists before it are done.
func (w *removal) addPhases(phases ...[]*task) {
	var earlier []*task
	for _, tasks := range phases {
		var phase []chain
		for _, t := range tasks {
			t.needs = earlier
			phase = append(phase, chain{t})
		}
		w.phases, earlier = append(w.phases, phase), slices.Concat(earlier, tasks)
	}
}

func (w *removal) all() []*task {
	var all []*task
	for _, phase := range w.phases {
		for _, c := range phase {
			all = append(all, c...)
		}
	}
	return all
}

// parallelChains is how many chains run at the same time. Octavia needs a while for each load
// balancer.
const parallelChains = 8

// run executes the plan and reports each task when it ends, one at a time.
func (w *removal) run(ctx context.Context, ended func(*task)) {
	var reporting sync.Mutex
	for _, phase := range w.phases {
		var running sync.WaitGroup
		slots := make(chan struct{}, parallelChains)
		for _, c := range phase {
			slots <- struct{}{}
			running.Go(func() {
				defer func() { <-slots }()
				c.run(ctx, w.stepTimeout, func(one *task) {
					reporting.Lock()
					defer reporting.Unlock()
					ended(one)
				})
			})
		}
		running.Wait()
	}
}

func (c chain) run(ctx context.Context, patience time.Duration, ended func(*task)) {
	broken := false
	for _, one := range c {
		if broken || slices.ContainsFunc(one.needs, func(t *task) bool { return t.state != done }) {
			one.state = skipped
		} else {
			one.run(ctx, patience)
		}
		broken = one.state != done && !errors.Is(one.err, errRecordStays)
		ended(one)
	}
}

func (c *task) run(ctx context.Context, patience time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	switch c.err = c.do(ctx); {
	case c.err == nil:
		c.state = done
	case c.optional && cloud.Forbidden(c.err), errors.Is(c.err, errRecordStays):
		c.state = skipped
	default:
		c.state = failed
	}
}

// count returns the number of tasks in a state.
func (w *removal) count(s state) int {
	n := 0
	for _, c := range w.all() {
		if c.state == s {
			n++
		}
	}
	return n
}

// exitError returns the exit code as an error.
func (w *removal) exitError() error {
	rest := w.retainedExitCode()
	switch {
	case w.count(failed) > 0:
		return &report.ExitError{Code: exitFailed}
	case len(w.all()) > w.count(done)+w.count(skipped): // only planned
		return &report.ExitError{Code: exitRemaining}
	case rest != 0:
		return &report.ExitError{Code: rest}
	default:
		return nil
	}
}

// retainedExitCode is the exit code if all tasks succeeded: a script must not overlook data that
// costs money.
func (w *removal) retainedExitCode() int {
	code := 0
	for _, k := range w.retained {
		if k.Exit != 0 && code != exitFailed {
			code = k.Exit
		}
	}
	return code
}

func (w *removal) summary() string {
	summary := fmt.Sprintf("%s done", step.Count(w.count(done), "step"))
	if n := w.count(failed); n > 0 {
		summary += fmt.Sprintf(", %d failed, %d skipped. Fix the cause and run the command again", n, w.count(skipped))
	}
	if w.retainedExitCode() != 0 {
		summary += ". Some resources remain: see \"Kept\" above"
	}
	return summary + "."
}

// list prints the plan.
func (w *removal) list(out io.Writer, p *report.Page) {
	all := w.all()
	switch {
	case len(all) > 0:
	case w.unknownID != "":
		p.Print(out, "No such cluster: no load balancer, floating IP or security group has the cluster ID %s. Either the cluster was already cleaned up, or the ID is wrong.", w.unknownID)
	case w.retainedExitCode() != 0:
		report.Line(out, "Nothing will be removed, but some resources remain.")
	case len(w.retained) > 0:
		report.Line(out, "Nothing will be removed.")
	case w.orphans:
		report.Line(out, "The cluster has no orphans.")
	default:
		report.Line(out, "Nothing is left.")
	}
	for _, c := range all {
		p.Hang(out, fmt.Sprintf("%3d. ", c.number), c.text)
		for _, detail := range c.details {
			p.Hang(out, "       ", detail)
		}
	}
	if len(w.retained) > 0 {
		report.Line(out, "\n%s", p.Paint("Kept", color.Bold))
	}
	for _, kept := range w.retained {
		if kept.Command == "" {
			p.Hang(out, "   - ", kept.What+": "+kept.Why)
		} else {
			p.Hang(out, "   - ", kept.What+": "+kept.Why+":")
			report.Line(out, "       %s", kept.Command) // on one line, so that it can be copied
		}
	}
	if len(all) > 0 && len(w.life) > 0 {
		report.Line(out, "")
		for _, sentence := range w.life {
			p.Hang(out, "", sentence, color.Bold)
		}
	}
	if w.warning != "" {
		report.Line(out, "")
		p.Hang(out, "", w.warning, color.Bold)
	}
}

// outcome returns the line with the result of a task.
func (c *task) outcome(p *report.Page) report.Styled {
	number := fmt.Sprintf("%3d. ", c.number)
	switch c.state {
	case failed:
		reason := report.Styled(p.Wrap("       ", strings.TrimPrefix(c.err.Error(), c.text+": ")))
		return p.Paint("✗", color.FgRed) + report.Styled(p.Wrap(number, c.text)) + "\n" + p.Tint(reason, color.FgRed)
	case skipped:
		reason := "skipped because an earlier step failed"
		if c.err != nil {
			reason = "skipped: " + c.err.Error()
		}
		return p.Paint("-", color.FgYellow) + report.Styled(p.Wrap(number, c.text+": "+reason))
	default:
		return p.Paint("✓", color.FgGreen) + report.Styled(p.Wrap(number, c.text))
	}
}

// writeJSON writes the plan as JSON. Its keys are stable.
func (w *removal) writeJSON(out io.Writer) error {
	type entry struct {
		Number  int      `json:"number"`
		Step    string   `json:"step"`
		Details []string `json:"details,omitempty"`
		State   state    `json:"state"`
		Error   string   `json:"error,omitempty"`
	}
	type kept struct {
		What string `json:"what"`
		Why  string `json:"why"`
		// Command is also the end of Why.
		Command text.Command `json:"command,omitempty"`
	}
	entries, left := []entry{}, []kept{}
	for _, c := range w.all() {
		e := entry{Number: c.number, Step: c.text, Details: c.details, State: c.state}
		if e.State == "" {
			e.State = planned
		}
		if c.err != nil {
			e.Error = c.err.Error()
		}
		entries = append(entries, e)
	}
	for _, k := range w.retained {
		if k.Command != "" {
			k.Why += ": " + string(k.Command)
		}
		left = append(left, kept{k.What, k.Why, k.Command})
	}
	return report.WriteJSON(out, struct {
		Steps []entry  `json:"steps"`
		Kept  []kept   `json:"kept"`
		Life  []string `json:"signsOfLife,omitempty"`
	}{entries, left, w.life})
}
