package advice

import (
	"slices"
	"strings"

	"underlay/internal/text"
)

// effect is the way in which a command can interrupt something that works. It completes "a manual repair would".
type effect string

const (
	deletes       effect = "delete something"
	detaches      effect = "detach something"
	resets        effect = "reset something"
	restarts      effect = "restart something"
	changesShared effect = "change what others share"
)

// Section is a section of the manual, as a path in the release's tree, such as "docs/how-to/monitor.md#alerts".
type Section string

// Repair is a suggested command that can interrupt something that works. A command that only reads or adds access is
// a plain text.Command. The text of a Repair is available only through Lines and Clause, which decide whether it is shown.
type Repair struct {
	effect  effect
	command text.Command
	// cost says what the command interrupts or loses, as a clause such as "the node's pods restart".
	cost string
	// manual describes the repair for a user who does not get the command.
	manual        Section
	before, after []text.Command
}

// Deletes returns a repair that deletes an object or data.
func Deletes(command text.Command, cost string, manual Section) Repair {
	return Repair{effect: deletes, command: command, cost: cost, manual: manual}
}

// Detaches returns a repair that takes a volume, an address or a port away from its user.
func Detaches(command text.Command, cost string, manual Section) Repair {
	return Repair{effect: detaches, command: command, cost: cost, manual: manual}
}

// Resets returns a repair that overwrites a status or a setting.
func Resets(command text.Command, cost string, manual Section) Repair {
	return Repair{effect: resets, command: command, cost: cost, manual: manual}
}

// Restarts returns a repair that restarts, stops or moves a server, a pod or a load balancer.
func Restarts(command text.Command, cost string, manual Section) Repair {
	return Repair{effect: restarts, command: command, cost: cost, manual: manual}
}

// ChangesShared returns a repair that changes what others also use, such as a subnet, a router or a security group.
func ChangesShared(command text.Command, cost string, manual Section) Repair {
	return Repair{effect: changesShared, command: command, cost: cost, manual: manual}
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
// need the repair, it returns only a comment that names the section of the manual.
func (r Repair) Lines(t Target) []text.Command {
	if !t.needsRepair() {
		return []text.Command{comment(r.pointer())}
	}
	return append([]text.Command{comment("cost: " + r.cost)}, r.steps()...)
}

// IsCost reports whether a line is the comment with which Lines begins a repair that is shown.
func IsCost(line text.Command) bool { return strings.HasPrefix(string(line), "# cost: ") }

// Clause is like Lines, for an event or an error. It returns a clause such as "run `A` and then `B` (cost: ...)", or
// one that names the section of the manual. Comments among the steps become words between the commands.
func (r Repair) Clause(t Target) string {
	if !t.needsRepair() {
		return r.pointer()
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

// pointer is shown in place of the command.
func (r Repair) pointer() string {
	return "a manual repair would " + string(r.effect) + ": see " + string(r.manual)
}

func (r Repair) steps() []text.Command {
	return slices.Concat(r.before, []text.Command{r.command}, r.after)
}

// comment returns words as a comment of one line.
func comment(words string) text.Command { return text.Command("# " + text.Message(words)) }
