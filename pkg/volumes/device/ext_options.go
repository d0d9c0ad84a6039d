package device

import (
	"regexp"
	"strings"
)

// extendedOption matches -E, the flags of mke2fs(8) that may precede it in one argument, and an attached value.
var extendedOption = regexp.MustCompile(`^-([cjnqvDFKSV]*)E(.*)$`)

// withNoDiscard merges nodiscard and the values of all -E options into one -E, because mke2fs 1.47.0 reads only the last.
// It applies the values in order, so the user's discard overrides nodiscard.
func withNoDiscard(options []string) []string {
	extended := []string{"nodiscard"}
	var others []string
	for i := 0; i < len(options); i++ {
		match := extendedOption.FindStringSubmatch(options[i])
		if match == nil || match[2] == "" && i == len(options)-1 { // mke2fs reports a missing value
			others = append(others, options[i])
			continue
		}
		flags, value := match[1], match[2]
		if flags != "" {
			others = append(others, "-"+flags)
		}
		if value == "" {
			i++
			value = options[i]
		}
		extended = append(extended, value)
	}
	return append([]string{"-E", strings.Join(extended, ",")}, others...)
}
