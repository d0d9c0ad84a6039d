package text

import (
	"fmt"
	"regexp"
	"strings"
)

// Command is a line for a POSIX shell: a command, or a comment that begins with "#". A constant is one; a string that
// is computed is not, so a value gets into it only through Commandf.
type Command string

// Commandf formats a line in which each argument is one word, or a part of one, and never an option. The format has
// only %s, outside of quotes. An argument that is a Command is inserted as it is.
func Commandf(format Command, args ...any) Command {
	words := make([]any, len(args))
	for i, arg := range args {
		if part, ok := arg.(Command); ok {
			words[i] = string(part)
			continue
		}
		word := fmt.Sprint(arg)
		if strings.HasPrefix(word, "-") {
			word = "./" + word // the same file; no other name that a command takes begins with a hyphen
		}
		words[i] = Quote(word)
	}
	return Command(fmt.Sprintf(string(format), words...))
}

// plainWord matches what no shell interprets. zsh expands a leading "=".
var plainWord = regexp.MustCompile(`^[\w.:@/,+-][\w.:@/,+=-]*$`)

// maxWord bounds a quoted word, so that a command with several of them stays below MaxLine.
const maxWord = 1024

// Quote returns a value as one word for a shell, in quotes unless it is plain. Credentials are masked, characters that
// do not print are escaped and a very long value is shortened: such a word names nothing, and does nothing. Use it by
// itself only after an option that takes a value.
func Quote(value string) string {
	value = cut(escape(Redact(value)), maxWord-len("''"))
	if plainWord.MatchString(value) {
		return value
	}
	if len(value)+strings.Count(value, "'")*len(`\''`) > maxWord-len("''") {
		value = cut(value, maxWord/len(`'\''`)-1)
	}
	return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
}

// shellWord matches a word with its quoted parts.
var shellWord = regexp.MustCompile(`(?:'[^']*'|"(?:[^"\\]|\\.)*"|\\.|[^\s\\])+`)

// Words returns the words of the line as they are written, with their quotes.
func (c Command) Words() []string { return shellWord.FindAllString(string(c), -1) }
