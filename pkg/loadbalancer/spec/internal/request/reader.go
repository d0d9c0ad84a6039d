package request

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/restriction"
	"underlay/pkg/loadbalancer/spec/internal/tags"
)

// maxRecordedBytes limits the total size of the annotations that are copied into the LoadBalancerSettings annotation.
// Kubernetes allows 256 KiB for all annotations of an object.
const maxRecordedBytes = 96 << 10

// reader parses the annotations of one Service into a Request.
type reader struct {
	*annotation.Reader
	exemptions restriction.Exemptions
	// oversized is true if the Service exceeds a size limit. See checkSize.
	oversized bool
}

// sanitizeAnnotations trims the values in r.Values. It rejects values that are too long, that cloud.conf forbids, or
// that must stay ignored because of white space (see isIgnoredForWhitespace).
//
// It removes the rejected values from r.Values, because the controller still updates the members of an invalid
// Service, and must not use those values to do so.
func (r *reader) sanitizeAnnotations(in Input) {
	texts, remainingBytes := make(map[string]string, len(r.Values)), maxRecordedBytes
	for _, key := range slices.Sorted(maps.Keys(r.Values)) {
		a, text, size := setting.ByName[setting.NameOf(key)], strings.TrimSpace(r.Values[key]), 0
		if tags.IsAnnotation(a.Name) || setting.NeedsResetOnRemoval(a.Name) {
			encoded, _ := json.Marshal(text) // strings always marshal
			size = len(key) + len(encoded)
		}
		switch {
		case !r.exemptions.Allow(&in.Config, a.Name, text):
			r.Problems = append(r.Problems, restriction.Problem(a.Restriction(), key, text))
			r.Block(key)
		case a.MaxLength > 0 && utf8.RuneCountInString(text) > a.MaxLength:
			r.Reject(key, text, "is too long", fmt.Sprintf("the cloud accepts at most %d characters", a.MaxLength))
		case size > remainingBytes:
			r.Reject(key, text, "is too long", fmt.Sprintf("the annotations that %s records are limited to %d KiB in total", setting.LoadBalancerSettings, maxRecordedBytes>>10))
		case isIgnoredForWhitespace(in, key):
			r.Reject(key, r.Values[key], "has leading or trailing whitespace", "remove the whitespace to apply it")
		default:
			texts[key], remainingBytes = text, remainingBytes-size
		}
	}
	r.Values = texts
}
