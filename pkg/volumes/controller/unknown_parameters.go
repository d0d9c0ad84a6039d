package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"underlay/pkg/config"
)

// unknownParameters are the names in one object that mean nothing to the driver or the sidecars.
type unknownParameters struct {
	// on is the kind of the object, as in Parameter.On.
	on    string
	names []string
}

// maxUnknownNames is how many names a message explains, so that it fits into an event.
const maxUnknownNames = 4

// String names the parameters, each with what its author probably meant.
func (u unknownParameters) String() string {
	var parts []string
	for _, name := range u.names[:min(len(u.names), maxUnknownNames)] {
		parts = append(parts, fmt.Sprintf("%.60q (%s)", name, suggest(u.on, name)))
	}
	if more := len(u.names) - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return "unknown parameter of the " + u.on + ": " + strings.Join(parts, ", ")
}

// warnUnknown records the event for parameters that are ignored, if there are any.
func (s *Service) warnUnknown(ctx context.Context, subject Subject, u unknownParameters) {
	if len(u.names) > 0 {
		s.recordEvent(ctx, subject, eventUnknownParameter, u.String(), "Ignored an "+u.String())
	}
}

// refuseUnknown records the event and returns the error for parameters that must not be ignored.
func (s *Service) refuseUnknown(ctx context.Context, subject Subject, u unknownParameters) error {
	if len(u.names) == 0 {
		return nil
	}
	s.recordEvent(ctx, subject, eventUnknownParameter, u.String(), "Refused an "+u.String())
	return invalidArgument("%s", u)
}

// notParameters has the advice for names that no parameter replaces, by their normal form.
var notParameters = []struct {
	names  []string
	advice string
}{
	{
		[]string{"allowvolumeexpansion", "reclaimpolicy", "volumebindingmode", "mountoptions", "allowedtopologies", "deletionpolicy"},
		"it is a top-level field of the class, not a parameter",
	},
	{
		[]string{"multiattach", "kmskeyid", "iops", "iopspergb", "throughput", "qos", "replicationtype"},
		"in Cinder this is a property of the volume type, which the parameter type selects",
	},
	{[]string{"cloud", "cloudname", "region"}, "the key cloud in the Secret of the class selects a cloud"},
}

// suggest returns advice for an unknown name on a kind of object.
func suggest(on, name string) string {
	spellings := map[string]string{} // the declared names by the normal forms of names and synonyms
	var own []string
	for _, p := range Parameters {
		if p.On != on || p.unadvised {
			continue
		}
		own = append(own, p.Name)
		for _, spelling := range append([]string{p.Name, lastSegment(p.Name)}, p.synonyms...) {
			if _, taken := spellings[normalForm(spelling)]; !taken && spelling != anyKey {
				spellings[normalForm(spelling)] = p.Name
			}
		}
	}
	if prefix, key, ok := strings.Cut(name, "/"); ok && config.Nearest(prefix, []string{"metadata"}) != "" && slices.Contains(own, "metadata/"+anyKey) {
		return fmt.Sprintf("did you mean %.60q?", "metadata/"+key)
	}
	forms := []string{normalForm(name), normalForm(lastSegment(name))}
	for _, form := range forms {
		if meant := spellings[form]; meant != "" {
			return fmt.Sprintf("did you mean %q?", meant)
		}
		if advice := belongsElsewhere(form); advice != "" {
			return advice
		}
	}
	// Short synonyms are near to too many words.
	maps.DeleteFunc(spellings, func(form, meant string) bool { return len(form) < 6 && form != normalForm(meant) })
	for _, form := range slices.Backward(forms) {
		if near := config.Nearest(form, slices.Sorted(maps.Keys(spellings))); near != "" {
			return fmt.Sprintf("did you mean %q?", spellings[near])
		}
	}
	return "the valid parameters are " + strings.Join(own, ", ")
}

// belongsElsewhere returns where the setting with this normal form is made, or "".
func belongsElsewhere(form string) string {
	for _, not := range notParameters {
		if slices.Contains(not.names, form) {
			return not.advice
		}
	}
	for _, p := range Parameters {
		if !p.unadvised && form == normalForm(p.Name) {
			return "it belongs in a " + p.On
		}
	}
	return ""
}

// normalForm returns the letters of a name in lower case.
func normalForm(name string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

// lastSegment returns a name without a prefix such as "example.org/".
func lastSegment(name string) string { return name[strings.LastIndex(name, "/")+1:] }
