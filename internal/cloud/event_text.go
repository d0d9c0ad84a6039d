package cloud

import (
	"regexp"
	"strings"

	"underlay/internal/text"
)

// requestIDs matches request IDs that a service includes in messages about another service.
// python-neutronclient adds a sentence with them.
var requestIDs = regexp.MustCompile(`(?i) ?Neutron server returns request_ids: \[[^\]]*\]| ?[(\[]?(request[- ]id:? ?)?\breq-[0-9a-f-]{36}[)\]]?`)

// Text returns the text.Message of an error without request IDs. Repeated failures then have the same
// text, and Kubernetes counts one event instead of storing many.
func Text(err error) string {
	message := err.Error()
	walk(err, func(e *Error) {
		if e.RequestID != "" {
			message = strings.ReplaceAll(message, " ["+e.RequestID+"]", "")
		}
	})
	return text.Message(requestIDs.ReplaceAllString(message, ""))
}

// ForEvent returns an error with the text of Text. It unwraps to err.
func ForEvent(err error) error {
	if err == nil {
		return nil
	}
	return &eventError{Text(err), err}
}

type eventError struct {
	text string
	err  error
}

func (e *eventError) Error() string { return e.text }
func (e *eventError) Unwrap() error { return e.err }

// walk visits every Error that err wraps.
func walk(err error, visit func(*Error)) {
	if cloudErr, ok := err.(*Error); ok { //nolint:errorlint // the whole tree is walked here
		visit(cloudErr)
	}
	switch wrapping := err.(type) { //nolint:errorlint // as above
	case interface{ Unwrap() error }:
		if inner := wrapping.Unwrap(); inner != nil {
			walk(inner, visit)
		}
	case interface{ Unwrap() []error }:
		for _, inner := range wrapping.Unwrap() {
			walk(inner, visit)
		}
	}
}

// TextHasClass is errors.Is for an error that has reached this process only as the message of an event or a condition. It
// finds the class as Error and Text write it, before the status or the message. The names of the classes must therefore
// stay the same in all releases.
func TextHasClass(message string, class error) bool {
	return strings.Contains(message, class.Error()+" (") || strings.Contains(message, class.Error()+": ")
}
