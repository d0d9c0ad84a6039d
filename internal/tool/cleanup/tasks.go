package cleanup

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/fatih/color"

	"underlay/internal/step"
	"underlay/internal/tool/report"
)

// state is the progress of a task.
type state string

const (
	planned state = "planned"
	done    state = "done"
	failed  state = "failed"
	skipped state = "skipped" // an earlier task in its chain failed
)

// task is one numbered step of a cleanup plan.
type task struct {
	number  int
	text    string
	details []string
	do      func(ctx context.Context) error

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
	// life has sentences on the age and the living servers of the cluster. They stand last, above the question.
	life []string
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
		if broken {
			one.state = skipped
		} else if one.err = one.within(ctx, patience); one.err != nil {
			one.state, broken = failed, true
		} else {
			one.state = done
		}
		ended(one)
	}
}

func (c *task) within(ctx context.Context, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return c.do(ctx)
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
	case len(w.all()) > w.count(done):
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
	text := fmt.Sprintf("%s done", step.Count(w.count(done), "step"))
	if n := w.count(failed); n > 0 {
		text += fmt.Sprintf(", %d failed, %d skipped as a result. Run it again when the cause is fixed", n, w.count(skipped))
	}
	if w.retainedExitCode() != 0 {
		text += ". Some objects remain: see what was left alone"
	}
	return text + "."
}

// list prints the plan.
func (w *removal) list(out io.Writer, p *report.Page) {
	all := w.all()
	switch {
	case len(all) > 0:
	case w.unknownID != "":
		p.Print(out, "No such cluster: no load balancer, floating IP or security group has the ID %s. It is cleaned up already, or the ID is wrong.", w.unknownID)
	case w.retainedExitCode() != 0:
		report.Line(out, "Nothing will be removed, but some objects remain.")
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
		report.Line(out, "\n%s", p.Paint("Left alone", color.Bold))
	}
	for _, kept := range w.retained {
		p.Hang(out, "   - ", kept.What+": "+kept.Why)
	}
	if len(all) > 0 && len(w.life) > 0 {
		report.Line(out, "")
		for _, sentence := range w.life {
			p.Hang(out, "", sentence, color.Bold)
		}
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
		return p.Paint("-", color.FgYellow) + report.Styled(p.Wrap(number, c.text+": skipped because an earlier step failed"))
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
		left = append(left, kept{k.What, k.Why})
	}
	return report.WriteJSON(out, struct {
		Steps []entry  `json:"steps"`
		Kept  []kept   `json:"kept"`
		Life  []string `json:"signsOfLife,omitempty"`
	}{entries, left, w.life})
}
