package week

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// outcome is how a step, or one of its operations, ended.
type outcome struct {
	result string
	took   time.Duration
}

// never is the duration of an operation that timed out.
const never = time.Duration(math.MaxInt64)

// combine counts equal results, and takes the longest duration.
func combine(all []outcome) outcome {
	if len(all) == 0 {
		return outcome{result: "nothing to do"}
	}
	counts, longest := map[string]int{}, time.Duration(0)
	for _, o := range all {
		counts[o.result]++
		longest = max(longest, o.took)
	}
	if counts["ok"] == len(all) {
		return outcome{"ok", longest}
	}
	return outcome{strings.Join(formatCounts(counts), ", "), longest}
}

type row struct {
	step string
	outcome
	observations
}

// rowFormat has fixed widths, so that a change of one row leaves the others alone.
const rowFormat = "%-27v %5v %5v %3v %4v %3v %3v %3v  %v\n"

func (r row) String() string {
	text := fmt.Sprintf(rowFormat, r.step, formatDuration(r.took), r.gigabytes, r.volumes, r.snapshots, r.backups, r.floatingIPs, r.newVolumes, r.result)
	for _, call := range formatCounts(r.refused) {
		text += "      refused: " + call + "\n"
	}
	if len(r.warnings) > 0 {
		text += "      Warning: " + strings.Join(slices.Sorted(slices.Values(r.warnings)), ", ") + "\n"
	}
	return text
}

func formatTable(summary string, current, released []row) string {
	var out strings.Builder
	out.WriteString(summary + "\n\n")
	fmt.Fprintf(&out, rowFormat, "Step", "Time", "GiB", "Vol", "Snap", "Bak", "FIP", "New", "Result")
	for _, r := range current {
		out.WriteString(r.String())
	}
	out.WriteString("\nRows that differ with the access rules of 0.5.0:\n")
	for i, r := range released {
		if r.String() != current[i].String() {
			out.WriteString(r.String())
		}
	}
	return out.String()
}

func formatDuration(d time.Duration) string {
	switch {
	case d == never:
		return "-"
	case d < time.Minute:
		return "<1m"
	case d < 5*time.Minute:
		return "<5m"
	default:
		return fmt.Sprintf("%.0fm", d.Round(5*time.Minute).Minutes())
	}
}

// formatCounts returns the keys in order, each with its count. It leaves out those with 0.
func formatCounts(counts map[string]int) []string {
	var all []string
	for _, key := range slices.Sorted(maps.Keys(counts)) {
		if counts[key] != 0 {
			all = append(all, fmt.Sprintf("%s x%d", key, counts[key]))
		}
	}
	return all
}
