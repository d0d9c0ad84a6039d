package handover

import (
	"fmt"
	"io"
	"strings"

	"github.com/fatih/color"

	"underlay/cli/connect"
	"underlay/cli/handover"
	"underlay/cli/report"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// display prints a plan, its progress and its result.
type display struct {
	handover.Moves
	unread []error
	// failures has an entry for each move once they are applied.
	failures []error

	// target completes the commands that are suggested.
	target connect.Options
	out    io.Writer
	page   *report.Page
	// silent: only the result is printed, as JSON.
	silent, begun bool
}

// state is how far a move is.
type state string

const (
	planned state = "planned"
	done    state = "done"
	failed  state = "failed"
	refused state = "refused"
)

func (r *display) state(i int) state {
	switch m := &r.All[i]; {
	case m.Refused != "":
		return refused
	case r.failures != nil && r.failures[i] != nil:
		return failed
	case r.failures == nil && len(m.Steps) > 0:
		return planned
	}
	return done
}

func recipients(m *handover.Move) []string {
	names := make([]string, len(m.To))
	for i, o := range m.To {
		names[i] = o.String()
	}
	return names
}

// remarks are about the plan as a whole.
func (r *display) remarks() []string {
	all := append([]string{}, r.Notes...)
	for _, o := range r.Missing {
		all = append(all, fmt.Sprintf("The old cluster has nothing for %s.", o))
	}
	for _, err := range r.unread {
		all = append(all, fmt.Sprintf("Left out: %s. Use other credentials with --os-cloud.", err))
	}
	return all
}

func (r *display) showPlan() {
	if r.silent {
		return
	}
	for _, remark := range r.remarks() {
		r.page.Hang(r.out, "", remark, color.FgYellow)
		report.Line(r.out, "")
	}
	pending := map[string]handover.Object{}
	for _, m := range r.All {
		if len(m.Steps) > 0 {
			pending[m.ID] = m.To[0]
		}
	}
	for i := range r.All {
		m := &r.All[i]
		r.page.Hang(r.out, "", strings.Join(recipients(m), ", "), color.Bold)
		r.page.Hang(r.out, "  ", m.What)
		r.showDependencies(m, pending)
		for n, s := range m.Steps {
			r.page.Hang(r.out, fmt.Sprintf("%3d. ", n+1), s.String())
		}
		for _, note := range m.Notes {
			r.showAdvice("  Note: ", note, color.FgYellow)
		}
		if m.Refused != "" {
			r.showAdvice("  Refused: ", m.Refused, color.FgRed)
		} else if len(m.Steps) == 0 {
			r.page.Hang(r.out, "  ", "It has moved.", color.FgGreen)
		}
	}
}

// maxNamedDependencies is the largest number of PVCs that are named under a Service that waits for them.
const maxNamedDependencies = 3

// showDependencies prints the PVCs that a move waits for or, if there are many, their number. pending has the recipient
// of each move that has steps, by the ID of its resource.
func (r *display) showDependencies(m *handover.Move, pending map[string]handover.Object) {
	var claims, namespaces []string
	for _, id := range m.After {
		if claim, found := pending[id]; found {
			claims, namespaces = append(claims, claim.String()), append(namespaces, claim.Namespace)
		}
	}
	if claims = lists.Unique(claims); len(claims) > maxNamedDependencies {
		claims = []string{fmt.Sprintf("%d PVCs in %s", len(claims), strings.Join(lists.Unique(namespaces), ", "))}
	}
	for _, claim := range claims {
		r.page.Hang(r.out, "  ", "after "+claim)
	}
}

func (r *display) stepCount() (n int) {
	for _, m := range r.All {
		n += len(m.Steps)
	}
	return n
}

// showAdvice prints a note or a refusal. A command at its end gets lines of its own: wrapped like the text, it would
// lose its --context when it is pasted.
func (r *display) showAdvice(lead, advice string, ink color.Attribute) {
	words, command, found := strings.Cut(advice, " run: ")
	if !found {
		r.page.Hang(r.out, lead, advice+".", ink)
		return
	}
	r.page.Hang(r.out, lead, words+" run:", ink)
	// The command has the flags of its cluster, which may be the old one.
	command = string(connect.Options{Program: r.target.Program}.Suggest(text.Command(command)))
	for part := range strings.SplitAfterSeq(command, " && ") {
		report.Line(r.out, "    %s", strings.TrimSpace(part))
	}
}

func (r *display) showStep(m *handover.Move, s handover.Step, err error) {
	if r.silent {
		return
	}
	if !r.begun {
		report.Line(r.out, "")
	}
	if r.begun = true; err != nil {
		r.page.Hang(r.out, "failed  ", fmt.Sprintf("%s: %s: %s", m.To[0], s, err), color.FgRed)
	} else {
		r.page.Hang(r.out, "done    ", fmt.Sprintf("%s: %s", m.To[0], s))
	}
}

// end prints the result, and returns the exit code.
func (r *display) end() error {
	counts := map[state]int{}
	for i := range r.All {
		counts[r.state(i)]++
	}
	if !r.silent {
		r.showSummary(counts)
	} else if err := r.writeJSON(); err != nil {
		return err
	}
	switch {
	case counts[refused]+counts[failed]+len(r.Missing) > 0, len(r.All) == 0:
		return &report.ExitError{Code: exitFailed}
	case counts[planned] > 0:
		return &report.ExitError{Code: exitChanges}
	}
	return nil
}

func (r *display) showSummary(counts map[state]int) {
	if len(r.All) == 0 {
		r.page.Hang(r.out, "", "There is nothing to move. To list the clusters, run:")
		r.page.Command(r.out, "  ", r.target.Suggest("underlay handover"))
		return
	}
	var parts []string
	for _, s := range []struct {
		state
		words string
	}{{done, "moved"}, {planned, "to move"}, {refused, "refused"}, {failed, "failed"}} {
		if counts[s.state] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", counts[s.state], s.words))
		}
	}
	summary := strings.Join(parts, ", ") + "."
	if counts[planned] > 0 {
		summary += " Nothing was changed: add --apply."
	} else if counts[failed] > 0 {
		summary += " Run the command again to continue."
	}
	report.Line(r.out, "")
	r.page.Hang(r.out, "", summary)
}

func (r *display) writeJSON() error {
	type move struct {
		To     []string `json:"to"`
		ID     string   `json:"id"`
		What   string   `json:"what"`
		State  state    `json:"state"`
		Steps  []string `json:"steps"`
		Notes  []string `json:"notes"`
		Reason string   `json:"reason,omitempty"`
	}
	moves := []move{}
	for i := range r.All {
		m := &r.All[i]
		one := move{To: recipients(m), ID: m.ID, What: m.What, State: r.state(i), Steps: []string{}, Notes: append([]string{}, m.Notes...), Reason: m.Refused}
		for _, s := range m.Steps {
			one.Steps = append(one.Steps, s.String())
		}
		if one.State == failed {
			one.Reason = r.failures[i].Error()
		}
		moves = append(moves, one)
	}
	return report.WriteJSON(r.out, struct {
		Moves []move   `json:"moves"`
		Notes []string `json:"notes"`
	}{moves, r.remarks()})
}
