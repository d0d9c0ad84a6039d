package text

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The limits, in bytes.
const (
	// MaxValue bounds a value within a message. It leaves whole what OpenStack and Kubernetes accept as a name.
	MaxValue = 256
	// MaxMessage bounds an event, a condition and an error.
	MaxMessage = 1800
	// MaxLine bounds a value in a log and a line of output.
	MaxLine = 4096
)

const ellipsis = "…"

// Short returns at most MaxValue bytes of a value, without credentials. It escapes nothing, so that %q can.
func Short(value string) string { return cut(Redact(value), MaxValue) }

// Message returns a text for an event or a condition: Fit to MaxMessage.
func Message(s string) string { return Fit(s, MaxMessage) }

// Line returns a text for a log or a terminal: Fit to MaxLine.
func Line(s string) string { return Fit(s, MaxLine) }

// Fit returns s as one line of at most limit bytes, without credentials. Line breaks and tabs become a space, other
// characters that do not print become Go's escapes. Of a long text, first the long words and then the whole lose their
// middle: a message has its subject at the start and its advice at the end.
func Fit(s string, limit int) string {
	s = escape(unfold(Redact(s)))
	if len(s) <= limit {
		return s
	}
	words := strings.Split(s, " ")
	for i, word := range words {
		words[i] = cut(word, MaxValue)
	}
	return cut(strings.Join(words, " "), limit)
}

// Error returns an error whose text is the Message of err, and that unwraps to it; nil for nil. An error whose text
// needs no change is returned itself, for callers that compare it with ==.
func Error(err error) error {
	if err == nil {
		return nil
	}
	if message := Message(err.Error()); message != err.Error() {
		return &cleanError{message, err}
	}
	return err
}

type cleanError struct {
	message string
	err     error
}

func (e *cleanError) Error() string { return e.message }
func (e *cleanError) Unwrap() error { return e.err }

// Printable reports whether a terminal shows r as a character and does nothing else. That excludes control and format
// characters, such as those that change the direction of writing, and the separators of lines and paragraphs.
func Printable(r rune) bool { return unicode.IsGraphic(r) }

// unfold joins the lines of s with spaces.
func unfold(s string) string {
	if !strings.ContainsAny(s, "\n\r\t") {
		return s
	}
	return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return r == '\n' || r == '\r' || r == '\t' }), " ")
}

// escape replaces what is not printable, or not UTF-8.
func escape(s string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !Printable(r) }) {
		return s
	}
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case Printable(r):
			b.WriteRune(r)
		default:
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
		s = s[size:]
	}
	return b.String()
}

// cut replaces the middle of s so that at most limit bytes are left. It splits no character.
func cut(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	room := limit - len(ellipsis)
	if room < 0 {
		return ""
	}
	head, tail := room/2, len(s)-(room-room/2)
	for head > 0 && !utf8.RuneStart(s[head]) {
		head--
	}
	for tail < len(s) && !utf8.RuneStart(s[tail]) {
		tail++
	}
	return s[:head] + ellipsis + s[tail:]
}
