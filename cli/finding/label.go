package finding

import (
	"cmp"
	"strings"

	"underlay/internal/lists"
)

// labels are for the checks whose names, which are fixed in JSON, would be unclear in a text.
var labels = map[string]string{
	"claim":       "PVC",
	"claims":      "PVCs",
	"class":       "StorageClass",
	"node to pod": "pod network",
	"plan":        "configuration",
}

// Label returns the name of a check in text output.
func Label(check string) string { return cmp.Or(labels[check], check) }

// Labels joins the labels of checks.
func Labels(checks []string) string { return strings.Join(lists.Map(checks, Label), ", ") }
