package spec

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// maxText is the length of names, descriptions and references in Octavia and Neutron.
	// Source: octavia/api/v2/types; neutron_lib/db/constants.py.
	maxText = 255
	// maxRecorded bounds the annotations that LoadBalancerSettings repeats, in bytes. Kubernetes allows 256 KiB for all
	// annotations of an object.
	maxRecorded = 96 << 10
)

// dropOversized rejects the annotations that are too long for the cloud or for LoadBalancerSettings. They count as
// unset from here on.
func (r *reader) dropOversized() {
	texts, room := make(map[string]string, len(r.texts)), maxRecorded
	for _, key := range slices.Sorted(maps.Keys(r.texts)) {
		text := strings.TrimSpace(r.texts[key])
		name, ours := strings.CutPrefix(key, Prefix)
		if _, of, ok := splitPort(key); ok {
			name = of
		}
		size := 0
		if ours && (name == tags || slices.Contains(resetOnRemoval, name)) {
			encoded, _ := json.Marshal(text) // strings always marshal
			size = len(key) + len(encoded)
		}
		switch limit := declared[name].MaxLength; {
		case ours && limit > 0 && utf8.RuneCountInString(text) > limit:
			r.reject(key, text, "is too long", fmt.Sprintf("the cloud accepts at most %d characters", limit))
		case size > room:
			r.reject(key, text, "is too long", fmt.Sprintf("the annotations that %s records may have %d KiB together", LoadBalancerSettings, maxRecorded>>10))
		default:
			texts[key], room = text, room-size
		}
	}
	r.texts = texts
}
