package help

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// sectionKey is the annotation that has the title of a flag's section.
const sectionKey = "underlay/section"

// Section lists some flags under a title of their own, after the other flags. The flags must exist.
func Section(flags *pflag.FlagSet, title string, names ...string) {
	for _, name := range names {
		_ = flags.SetAnnotation(name, sectionKey, []string{title}) // fails only for an unknown flag
	}
}

func (w writer) flags(cmd *cobra.Command) {
	const general = "Flags"
	titles, rows := []string{general}, map[string][]row{}
	add := func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		title := cmp.Or(strings.Join(f.Annotations[sectionKey], ""), general)
		if !slices.Contains(titles, title) {
			titles = append(titles, title)
		}
		rows[title] = append(rows[title], flagRow(f))
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	for _, title := range titles {
		w.section(title, rows[title])
	}
}

// zeroValues are the defaults that are not worth a word.
var zeroValues = []string{"", "0", "0s", "false", "[]"}

func flagRow(f *pflag.Flag) row {
	name := "    --" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", --" + f.Name
	}
	value, usage := pflag.UnquoteUsage(f)
	if !slices.Contains(zeroValues, f.DefValue) {
		usage += " (default " + f.DefValue + ")"
	}
	return row{strings.TrimRight(name+" "+value, " "), usage}
}
