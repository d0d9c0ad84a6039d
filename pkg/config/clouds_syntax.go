package config

import (
	"maps"
	"regexp"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v2"
)

// yamlLines are the lines of a clouds file, with their line ends. They contain secrets, so no problem quotes them.
type yamlLines []string

func splitYAML(text []byte) yamlLines { return slices.Collect(strings.Lines(string(text))) }

func (l yamlLines) parse() (yamlValue, error) {
	var document yamlValue
	err := yaml.Unmarshal([]byte(strings.Join(l, "")), &document)
	return document, err
}

// find returns the number of the line that has the last key of a path, or 0. Each key is searched below the previous one.
func (l yamlLines) find(path ...string) (number int) {
	for _, key := range path {
		at := slices.IndexFunc(l[number:], func(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), key+":") })
		if at < 0 {
			return 0
		}
		number += at + 1
	}
	return number
}

// findInvisible returns the number of the first line with an invisible character in its indentation or key, or 0. Such a
// file is often valid, but has other keys than it seems to have.
func (l yamlLines) findInvisible() int {
	return 1 + slices.IndexFunc(l, func(text string) bool {
		key, _, _ := strings.Cut(text, ": ")
		key, _, _ = strings.Cut(key, "#")
		return strings.ContainsFunc(key, isInvisible)
	})
}

// findError returns the number of the line at which parsing first fails with err. The parser's own errors often have no
// line, or count lines from 0.
func (l yamlLines) findError(err error) int {
	// The error of an unclosed quote has the number of the last line, which differs for each part of the file.
	const unclosedQuote = "found unexpected end of stream"
	return 1 + sort.Search(len(l)-1, func(i int) bool {
		_, got := append(l[:i+1:i+1], "  ").parse() // an invalid UTF-8 sequence at the very end would have another error
		return got != nil && (got.Error() == err.Error() || strings.HasSuffix(got.Error(), unclosedQuote) && strings.HasSuffix(err.Error(), unclosedQuote))
	})
}

// decodeClouds returns the entries below the top key of a YAML file, or what is wrong with it, without the file's name.
func decodeClouds(lines yamlLines, top string) (map[string]map[string]any, *Problem) {
	document, err := lines.parse()
	if err != nil { // its text may quote a secret
		return nil, &Problem{Severity: Error, Line: lines.findError(err), Message: "the file is not valid YAML at this line or just before it",
			Advice: "check the indentation, the colons and the quotes there, and that the file is UTF-8"}
	}
	all, ok := mapping(document.content)
	if !ok {
		return nil, structureProblem(1, top, "the file does not consist of keys and values")
	}
	entries, ok := mapping(all[top])
	if !ok {
		return nil, structureProblem(lines.find(top), top, top+" is a list or a text, not clouds by their names")
	}
	clouds := map[string]map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		fields, ok := mapping(entries[name])
		if !ok {
			return nil, structureProblem(lines.find(name), top, "a setting is where the name of a cloud belongs: the name is missing, or the indentation is wrong")
		}
		clouds[name] = fields
	}
	return clouds, nil
}

// structureProblem describes valid YAML that is not a clouds file.
func structureProblem(line int, top, message string) *Problem {
	return &Problem{Severity: Error, Line: line, Message: message,
		Advice: "it needs the top-level key " + top + " with the settings of each cloud under its name"}
}

var cloudsKey = regexp.MustCompile(`(?m)^[\s{]*["']?(public-)?clouds["']?\s*:`)

// isCloudsFile reports whether a text that should be a cloud.conf is a clouds.yaml.
func isCloudsFile(text []byte, lines []line) bool {
	return len(lines) > 0 && lines[0].text[0] != '[' && cloudsKey.Match(text)
}
