package advice

import (
	"strings"

	"underlay/test/internal/guide"
)

// withManual returns a message together with the sections of the manual that it names, or "" while it names none. values
// are pairs of a placeholder in those sections and its value.
func (w *world) withManual(message func() string, values ...string) func() string {
	fill := strings.NewReplacer(append(values, "NODE", firstNode)...)
	return func() string {
		printed := message()
		sections := guide.Referenced(w.t, printed)
		if sections == "" {
			return ""
		}
		return printed + fill.Replace(sections)
	}
}
