package finding

import (
	"container/list"
	"slices"
	"strings"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// MergedFix merges the fixes of several objects. A line that only reads or adds access appears once. A repair that can
// interrupt something stays in one piece, from its cost to its last step, even if other repairs have some of the same
// lines. The repairs follow the other lines. The zero value is empty, and a MergedFix must not be copied after Add.
type MergedFix struct {
	// plain has the lines that belong to no repair, in their order. elements finds them there.
	plain    list.List
	elements map[text.Command]*list.Element
	// repairs has the lines of all repairs. known has the text of each repair.
	repairs []text.Command
	known   map[string]bool
}

// Add merges a fix. It ignores empty lines.
func (m *MergedFix) Add(fix []text.Command) {
	if len(fix) == 0 {
		return
	}
	if m.elements == nil {
		m.elements, m.known = map[text.Command]*list.Element{}, map[string]bool{}
	}
	plain, repairs := splitRepairs(lists.Filter(fix, func(line text.Command) bool { return line != "" }))
	m.addPlain(plain)
	for _, repair := range repairs {
		key := strings.Join(lists.Map(repair, func(line text.Command) string { return string(line) }), "\n")
		if !m.known[key] {
			m.known[key], m.repairs = true, append(m.repairs, repair...)
		}
	}
}

// addPlain puts a new line before the first known line that follows it in its own fix, and otherwise at the end.
func (m *MergedFix) addPlain(lines []text.Command) {
	seen := map[text.Command]bool{}
	lines = lists.Filter(lines, func(line text.Command) bool {
		repeated := seen[line]
		seen[line] = true
		return !repeated
	})
	var next *list.Element
	for _, line := range slices.Backward(lines) {
		switch {
		case m.elements[line] != nil:
		case next == nil:
			m.elements[line] = m.plain.PushBack(line)
		default:
			m.elements[line] = m.plain.InsertBefore(line, next)
		}
		next = m.elements[line]
	}
}

// Lines returns the merged fix. It is never nil.
func (m *MergedFix) Lines() []text.Command {
	all := make([]text.Command, 0, m.plain.Len()+len(m.repairs))
	for e := m.plain.Front(); e != nil; e = e.Next() {
		line, _ := e.Value.(text.Command)
		all = append(all, line)
	}
	return append(all, m.repairs...)
}

// splitRepairs returns the lines before the first repair, and the lines of each repair. A repair begins with its cost, or
// with the comments that introduce it, and ends where the next one begins.
func splitRepairs(fix []text.Command) (plain []text.Command, repairs [][]text.Command) {
	end := len(fix)
	for i := end - 1; i >= 0; i-- {
		if advice.IsCost(fix[i]) {
			for i > 0 && introducesNextLine(fix[i-1]) {
				i--
			}
			repairs, end = append(repairs, fix[i:end]), i
		}
	}
	slices.Reverse(repairs)
	return fix[:end], repairs
}

// introducesNextLine reports whether a line is a comment that ends with a colon, such as a condition.
func introducesNextLine(line text.Command) bool {
	return strings.HasPrefix(string(line), "#") && strings.HasSuffix(string(line), ":")
}

// CutAt returns the first index from i on at which a fix can be cut without splitting a repair, whose last step may undo
// an earlier one. It is len(fix) if there is none.
func CutAt(fix []text.Command, i int) int {
	plain, repairs := splitRepairs(fix)
	at := min(i, len(plain))
	for _, repair := range repairs {
		if at < i {
			at += len(repair)
		}
	}
	return at
}
