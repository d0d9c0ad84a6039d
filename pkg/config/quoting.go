package config

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// quoteMarks are quotation marks of word processors, languages and shells. gcfg removes only plain
// double quotes without a preceding backslash.
const quoteMarks = "\"'`´‘’‚‛“”„‟«»‹›′″＂＇"

// placeholder matches text that a shell, a template tool or a person should have replaced.
var placeholder = regexp.MustCompile(`^(\$[A-Z][A-Z0-9_]+|\$\{[^{}]+\}|\{\{.*\}\}|<[^<>]+>)$`)

// checkQuoting reports characters that were copied with a value and are part of it now. Inside of
// double quotes (quoted) other quotation marks are accepted.
func (k *Key) checkQuoting(text string, quoted bool) *fault {
	meant := strings.TrimFunc(text, isQuoteOrSpace)
	advice, ifMeant := fmt.Sprintf("write %s=%s", k.Name, quoteIfNeeded(clip(meant))), ""
	value := " " + quote(clip(text))
	if k.hides(text) {
		value, advice = "", "write the value without it"
	}
	if k.isFreeText() {
		ifMeant = "; if this is intended, put the whole value in double quotes"
	}
	first, last := strings.ContainsAny(firstRune(text), quoteMarks), strings.ContainsAny(lastRune(text), quoteMarks)
	switch {
	case meant == "": // nothing would be left to write
		return nil
	case strings.ContainsFunc(text, isInvisible):
		return &fault{Warning, "the value has an invisible character", "type the value again"}
	case strings.TrimSpace(text) != text:
		return &fault{Warning, fmt.Sprintf("leading or trailing whitespace is part of the value%s", value), advice}
	case placeholder.MatchString(text):
		return &fault{Warning, fmt.Sprintf("the value%s looks like a placeholder, but variables and templates are not expanded", value), fmt.Sprintf("write %s=… with the value itself", k.Name)}
	case quoted || !first && !last:
		return nil
	case first && last:
		return &fault{Warning, fmt.Sprintf("the quotes are part of the value%s: only plain double quotes around it are removed", value),
			advice + ifMeant}
	default:
		return &fault{Warning, fmt.Sprintf("the quote at one end is part of the value%s", value), advice + ifMeant}
	}
}

func isQuoteOrSpace(c rune) bool { return strings.ContainsRune(quoteMarks, c) || unicode.IsSpace(c) }

// isFreeText reports whether the key takes any text.
func (k *Key) isFreeText() bool { return k.Kind == Text || k.Kind == Names || k.Kind == File }

func firstRune(text string) string {
	for _, c := range text {
		return string(c)
	}
	return ""
}

func lastRune(text string) string {
	runes := []rune(text)
	return string(runes[max(len(runes)-1, 0):])
}

// isInvisible reports whether a character looks like a space or like nothing. Characters that join
// letters or emoji, or change the writing direction, are accepted.
func isInvisible(c rune) bool {
	switch c {
	case '\u00a0', '\u2007', '\u202f': // non-breaking spaces
		return true
	case '\u200c', '\u200d', '\u200e', '\u200f':
		return false
	}
	return c < 0x10000 && unicode.Is(unicode.Cf, c)
}

// checkQuoting checks the values that are not from the file. YAML has removed its own quotes, so
// remaining ones are intended.
func (r *reader) checkQuoting(b *block) {
	for i := range b.section.Keys {
		key := &b.section.Keys[i]
		v := b.values[key.Name]
		if v == nil || v.origin.Kind != FromEnvironment && v.origin.Kind != FromClouds {
			continue
		}
		quoted := v.origin.Kind == FromClouds && strings.ContainsAny(firstRune(v.text())+lastRune(v.text()), "\"'`")
		if f := key.checkQuoting(v.text(), quoted); f != nil {
			r.addProblem(b, key.Name, f.severity, f.message, f.advice)
		}
	}
}

// shellLine matches the setting of a variable in a shell, Windows' command line or PowerShell.
var shellLine = regexp.MustCompile(`^(?:(?:export|set|setx|declare -x)[ \t]+|\$env:)(OS_[A-Z0-9_]+)`)

// faultySetting returns the fault of a line without "key=", with what was probably intended.
func (s *statement) faultySetting() *fault {
	if m := shellLine.FindStringSubmatch(s.text); m != nil {
		s.name = m[1]
		if key := globalSection.variable(s.name); key != nil {
			return &fault{Error, "the line is a shell command", fmt.Sprintf("write %s=value", key.Name)}
		}
		return &fault{Error, "the line is a shell command", "remove the line"}
	}
	if strings.Contains(s.text, "=") {
		return &fault{Error, "the text before the = is not a valid key", "type the key again, with only letters, digits and hyphens"}
	}
	if s.name == "" {
		return &fault{Error, "the line is neither a section, a setting nor a comment", "write key=value, or # in front of a comment"}
	}
	return &fault{Error, "there is no = after the key", fmt.Sprintf("write %s=value", hyphens(s.name))}
}

// variable returns the key that an OS_* variable sets, or nil.
func (s *Section) variable(name string) *Key {
	for i := range s.Keys {
		for _, known := range s.Keys[i].Env {
			if strings.EqualFold(known, name) {
				return &s.Keys[i]
			}
		}
	}
	return nil
}
