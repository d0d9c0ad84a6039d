package verify

import (
	"maps"
	"slices"
	"strings"

	"underlay/internal/text"
)

const ownCommand = "underlay verify"

// repeat adds the user's flags to a line that runs verify again, so that the next run checks the same and passes the
// same policies. A flag that the line has stays.
func (f *Flags) repeat(line text.Command) text.Command {
	rest, own := strings.CutPrefix(string(line), ownCommand)
	if !own {
		return line
	}
	words := []string{ownCommand}
	add := func(flag string, values ...string) {
		for _, value := range values {
			if value != "" && !slices.Contains(line.Words(), flag) {
				words = append(words, flag, text.Quote(value))
			}
		}
	}
	turnOn := func(flag string, on bool) {
		if on && !slices.Contains(line.Words(), flag) {
			words = append(words, flag)
		}
	}
	add("--egress", f.Egress)
	turnOn("--load-balancer", f.Balancer)
	add("--service-annotation", pairsOf(f.ServiceAnnotations)...)
	turnOn("--volume", f.Volume)
	add("--storage-class", f.StorageClass)
	add("--snapshot-class", f.SnapshotClass)
	if f.SnapshotClass != "" && f.SnapshotTimeout != DefaultSnapshotTimeout {
		add("--snapshot-timeout", f.SnapshotTimeout.String())
	}
	add("--selector", f.Selector)
	add("--image", f.Image)
	add("--image-pull-secret", f.PullSecrets...)
	if f.PodTimeout != DefaultPodTimeout {
		add("--pod-timeout", f.PodTimeout.String())
	}
	if f.Timeout != DefaultTimeout {
		add("--timeout", f.Timeout.String())
	}
	add("--namespace", f.Namespace)
	add("--label", f.Labels...)
	add("--annotation", f.Annotations...)
	add("--requests", strings.Join(pairsOf(f.Requests), ","))
	add("--limits", strings.Join(pairsOf(f.Limits), ","))
	add("--overrides", f.Overrides)
	return text.Command(strings.Join(words, " ") + rest)
}

// pairsOf returns each KEY=VALUE as pflag's maps read it: with several "=", as a field of CSV.
func pairsOf(values map[string]string) []string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		pair := key + "=" + values[key]
		if strings.Contains(values[key], "=") {
			pair = `"` + strings.ReplaceAll(pair, `"`, `""`) + `"`
		}
		pairs = append(pairs, pair)
	}
	return pairs
}
