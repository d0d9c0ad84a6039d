package advice

import (
	"slices"
	"strings"

	"underlay/internal/text"
)

// Section is a section of the manual, as a path in the release's tree, such as "docs/reference/alerts.md".
type Section string

// Repair is a suggested command that can interrupt something that works. A command that only reads or adds access is
// a plain text.Command. The text of a Repair is available only through Lines and Clause, which decide whether it is shown.
type Repair struct {
	// words say what to do, with the user's own values, for a user who does not get the command. They begin with a verb.
	words   string
	command text.Command
	// cost says what the command interrupts or loses, as a clause such as "the node's pods restart".
	cost string
	// manual describes the repair in full.
	manual        Section
	before, after []text.Command
}

// NewRepair returns a repair whose command deletes, detaches, resets or restarts something, or changes what others share.
func NewRepair(words string, command text.Command, cost string, manual Section) Repair {
	return Repair{words: words, command: command, cost: cost, manual: manual}
}

// Requires returns the repair with steps that must come before its command, such as a drain.
func (r Repair) Requires(steps ...text.Command) Repair {
	r.before = slices.Concat(r.before, steps)
	return r
}

// FollowedBy returns the repair with steps that must come after its command.
func (r Repair) FollowedBy(steps ...text.Command) Repair {
	r.after = slices.Concat(r.after, steps)
	return r
}

// Target is what is known about the Service, pod or volume that a repair would mend. With the zero value, no command is
// shown.
type Target struct {
	// Fails is true if the target was seen to fail. A fault that may lead to a failure, or a guess, does not count.
	Fails bool
	// RepairedAutomatically is true if Underlay repairs the fault by itself.
	RepairedAutomatically bool
}

// needsRepair decides for all programs whether a command that can interrupt something is shown.
func (t Target) needsRepair() bool { return t.Fails && !t.RepairedAutomatically }

// Lines returns the repair for the CLI: a comment with the cost, and the steps in their order. If the target does not
// need the repair, it returns only comments: the repair in words with its cost, and the section of the manual.
func (r Repair) Lines(t Target) []text.Command {
	if !t.needsRepair() {
		return []text.Command{comment(r.inWords(t)), comment("as a result, " + r.cost), comment("see " + string(r.manual))}
	}
	return append([]text.Command{comment("cost: " + r.cost)}, r.steps()...)
}

// IsCost reports whether a line is the comment with which Lines begins a repair that is shown.
func IsCost(line text.Command) bool { return strings.HasPrefix(string(line), "# cost: ") }

// Clause is like Lines, for an event or an error. It returns a clause such as "run `A` and then `B` (cost: ...)", or
// the repair in words with the section of the manual. Comments among the steps become words between the commands.
func (r Repair) Clause(t Target) string {
	if !t.needsRepair() {
		return r.inWords(t) + "; see " + string(r.manual)
	}
	var parts []string
	verb := "run "
	for _, step := range r.steps() {
		if words, isComment := strings.CutPrefix(string(step), "# "); isComment {
			parts, verb = append(parts, words), "run "
		} else {
			parts, verb = append(parts, verb+"`"+string(step)+"`"), "then "
		}
	}
	return strings.Join(parts, ", ") + " (cost: " + r.cost + ")"
}

// inWords is shown in place of the command.
func (r Repair) inWords(t Target) string {
	if t.RepairedAutomatically {
		return "to repair it without waiting for Underlay, " + r.words
	}
	return "to repair it manually, " + r.words
}

func (r Repair) steps() []text.Command {
	return slices.Concat(r.before, []text.Command{r.command}, r.after)
}

// comment returns words as a comment of one line.
func comment(words string) text.Command { return text.Command("# " + text.Message(words)) }
