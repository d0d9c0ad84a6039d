// Package resident keeps the parts of a large program that ran only at its start out of its resident memory.
package resident

import (
	"strconv"
	"strings"
)

// span is a range of addresses.
type span struct{ start, end uint64 }

// cleanSpans returns the mappings of a file that hold nothing but its content, from the text of /proc/PID/smaps
// (proc_pid_smaps(5)). A mapping that is read-only now may have been written before, by the relocations of a
// position-independent program or by a debugger: it then has anonymous pages.
func cleanSpans(smaps, file string) []span {
	var clean []span
	var candidate span
	for line := range strings.Lines(smaps) {
		fields := strings.Fields(line)
		switch {
		case len(fields) < 2:
		case !strings.HasSuffix(fields[0], ":"):
			candidate = span{}
			if !strings.Contains(fields[1], "w") && strings.HasSuffix(strings.TrimSpace(line), " "+file) {
				candidate = parseSpan(fields[0])
			}
		case fields[0] == "Anonymous:" && fields[1] == "0" && candidate.start < candidate.end:
			clean = append(clean, candidate)
		}
	}
	return clean
}

// parseSpan returns the zero span for an invalid text.
func parseSpan(text string) span {
	from, to, _ := strings.Cut(text, "-")
	start, errStart := strconv.ParseUint(from, 16, 64)
	end, errEnd := strconv.ParseUint(to, 16, 64)
	if errStart != nil || errEnd != nil {
		return span{}
	}
	return span{start, end}
}
