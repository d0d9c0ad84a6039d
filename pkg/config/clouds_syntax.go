package config

import (
	"bytes"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v2"
)

// mistake is a way in which a line of a clouds file is often broken.
type mistake struct {
	pattern         *regexp.Regexp
	message, advice string
}

// Parts of the patterns: the beginning of a line up to its value, and what only looks like a space or like nothing.
const (
	yamlKey       = `^ *[\w.-]+: +`
	yamlInvisible = `[\x{a0}\x{1680}\x{2000}-\x{200f}\x{202f}\x{205f}\x{2060}\x{3000}\x{feff}]`
)

const quoteTheValue = "put the value in single quotes"

// invisibleCharacter often leaves the file valid, with other keys than it seems to have.
var invisibleCharacter = mistake{
	regexp.MustCompile(`^[ \t]*[\w.-]* *:?` + yamlInvisible),
	"the line has a no-break space or another invisible character in its indentation or at its key", "type the line again, with plain spaces",
}

var mistakes = []mistake{
	{regexp.MustCompile("^\\s*(```|~~~)"), "the line is a Markdown code fence", "remove it, and the other one"},
	{regexp.MustCompile(`^(<{7}|={7}|>{7})`), "the line marks a merge conflict", "resolve the conflict"},
	invisibleCharacter,
	{regexp.MustCompile(`^ *\t`), "the line is indented with a tab, which YAML does not allow", "indent with spaces"},
	{regexp.MustCompile(`[\x00-\x08\x0b\x0c\x0e-\x1f\x7f]`), "the line has a control character", "remove it, and save the file as UTF-8"},
	{regexp.MustCompile(`^ *([\w.-]+: +)?\{[{%]`), "the line has a placeholder, but templates are not expanded", "write the value itself"},
	{regexp.MustCompile(`^ *(\[\w+( ".*")?\] *$|(export +)?[\w-]+ *=)`), "the line is in the format of cloud.conf or of a shell script, not YAML", "write key: value"},
	{regexp.MustCompile(`^ *[\w.-]+:[^\s]`), "there is no space after the colon", "write key: value"},
	{regexp.MustCompile(yamlKey + `("([^"\\]|\\.)*|'([^']|'')*)$`), "a quote is not closed", "close it"},
	{regexp.MustCompile(yamlKey + `("([^"\\]|\\.)*"|'([^']|'')*') *[^\s#']`), "text follows the closing quote", quoteTheValue + ", and double each single quote in it"},
	{regexp.MustCompile(yamlKey + `"([^"\\]|\\.)*\\[^0abtnvfre "/\\N_LPxuU]`), "a backslash in double quotes starts an invalid escape sequence", quoteTheValue},
	{regexp.MustCompile(yamlKey + "[@`%,]"), "the value begins with a character that YAML reserves", quoteTheValue},
	{regexp.MustCompile(`^ *\w*(password|secret|token): +([!&#]\S+|[|>\[{]\S*\w\S*) *$`), "the value begins with a character that has a meaning in YAML", quoteTheValue},
	{regexp.MustCompile(yamlKey + `[^\s"'\[{#&][^#]*:( |$)`), "a colon in the value starts another key", quoteTheValue + ", or each key on a line of its own"},
}

// findMistake returns the first of these mistakes in the first lines of a file, or nil. It never quotes the file,
// which has secrets.
func findMistake(lines []string, among ...mistake) *Problem {
	for i, text := range lines {
		if strings.HasPrefix(strings.TrimLeft(text, " "), "#") {
			continue
		}
		for _, m := range among {
			if m.pattern.MatchString(text) {
				return m.problemAt(i + 1)
			}
		}
	}
	return nil
}

func (m mistake) problemAt(line int) *Problem {
	p := &Problem{Severity: Error, Line: line, Message: m.message, Advice: m.advice}
	if m.pattern == invisibleCharacter.pattern {
		p.Kind = invisibleInCloudsFile
	}
	return p
}

// yamlLines returns the lines of a file; none of one in UTF-16, which YAML allows.
func yamlLines(text []byte) []string {
	if utf16(text) {
		return nil
	}
	return strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(bytes.TrimPrefix(text, byteOrder))), "\n")
}

// decodeClouds returns the entries below the top key of a YAML file, or what is wrong with it, without the file's name.
func decodeClouds(text []byte, top string) (map[string]map[string]any, *Problem) {
	lines := yamlLines(text)
	var document yamlValue
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, syntaxProblem(lines, err)
	}
	all, ok := mapping(document.content)
	if !ok {
		return nil, structureProblem(lines, "", top, "the file does not consist of keys and values")
	}
	entries, ok := mapping(all[top])
	if !ok {
		return nil, structureProblem(lines, top, top, top+" is a list or a text, not clouds by their names")
	}
	clouds := map[string]map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		fields, ok := mapping(entries[name])
		if !ok {
			return nil, structureProblem(lines, name, top, "a setting is where the name of a cloud belongs: the name is missing, or the indentation is wrong")
		}
		clouds[name] = fields
	}
	return clouds, nil
}

// structureProblem describes valid YAML that is no clouds file, at the line of a key.
func structureProblem(lines []string, key, top, message string) *Problem {
	if p := findMistake(lines, mistakes...); p != nil {
		return p
	}
	at := slices.IndexFunc(lines, func(text string) bool { return key != "" && strings.HasPrefix(strings.TrimSpace(text), key+":") })
	return &Problem{Severity: Error, Line: at + 1, Message: message,
		Advice: "it needs the top-level key " + top + " with the settings of each cloud under its name"}
}

var (
	parserLine  = regexp.MustCompile(`^yaml: line (\d+):`)
	parserAlias = regexp.MustCompile(`^yaml: unknown anchor '(.*)' referenced`)
)

// syntaxProblem explains an error of the YAML parser. That may quote the file, so none of its text is used.
func syntaxProblem(lines []string, err error) *Problem {
	p := &Problem{Severity: Error, Message: "the file is not valid YAML", Advice: "check its indentation and quotes"}
	suspects := lines
	if m := parserLine.FindStringSubmatch(err.Error()); m != nil {
		number, _ := strconv.Atoi(m[1])
		if strings.Contains(err.Error(), "did not find expected key") {
			number++ // errors in the structure count lines from 0
		}
		p.Line, suspects = min(number, len(lines)), lines[:min(number+1, len(lines))]
		p.Message, p.Advice = "the file is not valid YAML at this line or just before it", "check the indentation, the colons and the quotes there"
	}
	if m := parserAlias.FindStringSubmatch(err.Error()); m != nil {
		p.Line = 1 + slices.IndexFunc(lines, func(text string) bool { return strings.Contains(text, "*"+m[1]) })
		p.Message, p.Advice = "the value begins with *, which refers to an anchor that the file does not have", quoteTheValue
		return p
	}
	if at := slices.IndexFunc(lines, func(text string) bool { return !utf8.ValidString(text) }); at >= 0 {
		return &Problem{Severity: Error, Line: at + 1, Message: "the line is not UTF-8 text", Advice: "save the file as UTF-8"}
	}
	if found := findMistake(suspects, mistakes...); found != nil {
		return found
	}
	return p
}

var cloudsKey = regexp.MustCompile(`(?m)^[\s{\x{feff}]*["']?(public-)?clouds["']?\s*:`)

// isCloudsFile reports whether a text that should be a cloud.conf is a clouds.yaml.
func isCloudsFile(text []byte, lines []line) bool {
	return len(lines) > 0 && lines[0].text[0] != '[' && cloudsKey.Match(text)
}
