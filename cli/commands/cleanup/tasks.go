package cleanup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fatih/color"
	"k8s.io/client-go/util/workqueue"

	"underlay/cli/connect"
	"underlay/cli/report"
	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/internal/text"
)

// state is the progress of a task.
type state string

const (
	planned state = "planned"
	done    state = "done"
	failed  state = "failed"
	skipped state = "skipped" // a dependency failed, an optional task was denied, or the task returned errRecordStays
)

// task is one numbered step of a cleanup plan.
type task struct {
	number  int
	text    string
	details []string
	do      func(ctx context.Context) error
	// needs are tasks of earlier phases that must be done, or this one is skipped.
	needs []*task
	// optional is true if the task is skipped, without affecting the exit code, when the credentials do not allow it.
	optional bool

	state state
	err   error
}

// chain is a list of tasks of which each depends on the previous one.
type chain []*task

// retained describes a resource that is not removed, and why. Exit is the exit code that it causes. That is 0 if the
// resource no longer belongs to the cluster, or is kept on request.
type retained struct {
	What, Why string
	Exit      int
	// Command, if any, completes the last sentence of Why.
	Command text.Command
}

// cleanupPlan has all tasks of a run, and the resources that are kept. The chains of a phase are independent of each
// other. A phase starts when the previous one has ended, even if it failed.
type cleanupPlan struct {
	phases   [][]chain
	retained []retained
	// stepTimeout is how long a step continues while no other step succeeds. A cloud that deletes few resources at a time
	// may keep a step waiting for much longer.
	stepTimeout time.Duration
	// unknownID is the --cluster-id if no resource has that ID but other clusters have resources in the project.
	unknownID string
	// orphans is true for a plan of --orphans.
	orphans bool
	// allRoutesOfOtherClusters is true if all routes inside --cluster-cidr belong to other clusters.
	allRoutesOfOtherClusters bool
	// statusLines describe the age and the existing servers of the cluster. They are printed after the plan, directly
	// above the confirmation prompt.
	statusLines []string
	// warning, if set, is printed after statusLines.
	warning string
}

// addPhases adds a phase for each list of tasks. A task runs only if all tasks of the lists before it are done.
func (w *cleanupPlan) addPhases(phases ...[]*task) {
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

func (w *cleanupPlan) all() []*task {
	var all []*task
	for _, phase := range w.phases {
		for _, c := range phase {
			all = append(all, c...)
		}
	}
	return all
}

const (
	// parallelChains is how many chains run at the same time. A chain mostly waits for a deletion, and one poll serves all
	// that wait.
	parallelChains = 200
	// requestsInFlight is the limit for each OpenStack service. More requests would time out in the queue of a slow API.
	requestsInFlight = 8
)

// run executes the plan and reports each task when it ends, one at a time. out is where the command prints its result.
func (w *cleanupPlan) run(ctx context.Context, watchdog *connect.Watchdog, out io.Writer, ended func(*task)) {
	watchdog.ShowSteps(out, len(w.all()))
	defer watchdog.Hide()
	stalled := fmt.Errorf("there was no progress for %s, a quarter of --timeout; run the command again to continue", w.stepTimeout)
	runTask := func(one *task) {
		ctx, cancel := watchdog.Limit(ctx, w.stepTimeout, stalled)
		defer cancel()
		one.run(ctx)
	}
	for _, phase := range w.phases {
		workqueue.ParallelizeUntil(context.WithoutCancel(ctx), parallelChains, len(phase), func(i int) {
			phase[i].run(runTask, func(one *task) { watchdog.EndStep(one.state == done, func() { ended(one) }) })
		})
	}
}

func (c chain) run(runTask, ended func(*task)) {
	broken := false
	for _, one := range c {
		if broken || slices.ContainsFunc(one.needs, func(t *task) bool { return t.state != done }) {
			one.state = skipped
		} else {
			runTask(one)
		}
		broken = one.state != done && !errors.Is(one.err, errRecordStays)
		ended(one)
	}
}

func (c *task) run(ctx context.Context) {
	if c.err = context.Cause(ctx); c.err == nil {
		c.err = connect.WithCause(ctx, c.do(ctx))
	}
	switch {
	case c.err == nil:
		c.state = done
	case c.optional && cloud.Forbidden(c.err), errors.Is(c.err, errRecordStays):
		c.state = skipped
	default:
		c.state = failed
	}
}

// count returns the number of tasks in a state.
func (w *cleanupPlan) count(s state) int {
	n := 0
	for _, c := range w.all() {
		if c.state == s {
			n++
		}
	}
	return n
}

// exitError returns the exit code as an error.
func (w *cleanupPlan) exitError() error {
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

// retainedExitCode returns the exit code for the resources that are kept. It applies even if all tasks succeeded, so
// that a script does not overlook resources that cost money.
func (w *cleanupPlan) retainedExitCode() int {
	code := 0
	for _, k := range w.retained {
		if k.Exit != 0 && code != exitFailed {
			code = k.Exit
		}
	}
	return code
}

func (w *cleanupPlan) summary() string {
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
func (w *cleanupPlan) list(out io.Writer, p *report.Page) {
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
	if len(all) > 0 && len(w.statusLines) > 0 {
		report.Line(out, "")
		for _, sentence := range w.statusLines {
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
func (w *cleanupPlan) writeJSON(out io.Writer) error {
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
	}{entries, left, w.statusLines})
}
