package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"underlay/internal/lists"
	"underlay/pkg/config"
)

// unknownParameters are the parameters of one object that neither the driver nor the sidecars know.
type unknownParameters struct {
	// on is the kind of the object, as in Parameter.On.
	on    string
	names []string
	// values has the values of all parameters of the object, including the known ones.
	values map[string]string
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
	return u.refusal()
}

func (u unknownParameters) refusal() error {
	if len(u.names) == 0 {
		return nil
	}
	return invalidArgument("%s; create the class again with the correct name, or without the parameter", u)
}

// essential reports whether an unknown parameter may request something that must not be left out: a volume type,
// encryption or a backup.
type essential func(name, value string) bool

// only returns the parameters that are essential.
func (u unknownParameters) only(isEssential essential) unknownParameters {
	u.names = lists.Filter(u.names, func(name string) bool { return !config.IsOff(u.values[name]) && isEssential(name, u.values[name]) })
	return u
}

// checkUnknown refuses the unknown parameters of a class that are essential, and otherwise warns. Classes from
// cinder-csi-plugin and other drivers often have harmless ones, and cannot be edited.
func (s *Service) checkUnknown(ctx context.Context, subject Subject, u unknownParameters, isEssential essential) error {
	if err := s.refuseUnknown(ctx, subject, u.only(isEssential)); err != nil {
		return err
	}
	s.warnUnknown(ctx, subject, u)
	return nil
}

// isEssential reports whether an unknown parameter may be intended to set a volume type or encryption that the request
// would otherwise lack.
func (c *createRequest) isEssential(name, value string) bool {
	words := config.SplitName(lastSegment(name))
	ofVolume := words.Have("type") && words.Have("volume", "vol", "disk", "storage", "cinder", "backend")
	mistyped := len(normalForm(lastSegment(name))) < len("fsType") && resembles(name, "type")
	mayMeanType := ofVolume || mistyped || resembles(name, typeSynonyms...)
	if mayMeanType && !words.Have("fs", "filesystem") {
		return value != c.volumeType
	}
	encrypts := words.Have("encrypt", "encrypted", "encryption", "crypt", "crypto", "luks", "kms", "cmk", "cipher") ||
		normalForm(value) == "luks" || resembles(value, "encrypted")
	return encrypts && c.encryptedBy == ""
}

// isEssential reports whether an unknown parameter may be intended to request a backup, while the request would otherwise
// create a snapshot.
func (c *copyRequest) isEssential(name, value string) bool {
	return !c.isBackup && mayMeanBackup(name, value)
}

func mayMeanBackup(name, value string) bool {
	return config.SplitName(name).Have("backup") && value != "snapshot" || resembles(value, "backup")
}

// resembles reports whether a name differs from one of the known names only by its prefix, its punctuation or a typo.
func resembles(name string, known ...string) bool {
	form := normalForm(lastSegment(name))
	return config.Misspelled(form, lists.Map(known, normalForm)) != ""
}

// nonParameters has the advice for settings that are not made with a parameter at all. The names are in normalForm.
var nonParameters = []struct {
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
		if p.On != on || p.neverSuggested {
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
		if advice := misplacedSettingAdvice(form); advice != "" {
			return advice
		}
	}
	// Short synonyms are left out of the search for typos, because they resemble too many words.
	maps.DeleteFunc(spellings, func(form, meant string) bool { return len(form) < 6 && form != normalForm(meant) })
	for _, form := range slices.Backward(forms) {
		if near := config.Nearest(form, slices.Sorted(maps.Keys(spellings))); near != "" {
			return fmt.Sprintf("did you mean %q?", spellings[near])
		}
	}
	return "the valid parameters are " + strings.Join(own, ", ")
}

// misplacedSettingAdvice returns advice on where a setting belongs, or "". form is its name in normalForm.
func misplacedSettingAdvice(form string) string {
	for _, not := range nonParameters {
		if slices.Contains(not.names, form) {
			return not.advice
		}
	}
	for _, p := range Parameters {
		if !p.neverSuggested && form == normalForm(p.Name) {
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
