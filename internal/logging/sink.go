package logging

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"

	"underlay/internal/text"
)

// sink filters what it passes on. next skips one more frame, so that headers and -vmodule see the caller's file.
type sink struct{ next logr.LogSink }

var _ logr.CallDepthLogSink = sink{}

// Init implements logr.LogSink. next is initialized already.
func (sink) Init(logr.RuntimeInfo) {}

// Enabled implements logr.LogSink.
func (s sink) Enabled(level int) bool { return s.next.Enabled(level) }

// Info implements logr.LogSink.
func (s sink) Info(level int, message string, pairs ...any) {
	if isRoutine(message) {
		if level = max(level, routineLevel); !s.next.Enabled(level) {
			return
		}
	}
	s.next.Info(level, text.Line(message), filterPairs(pairs)...)
}

// Error implements logr.LogSink.
func (s sink) Error(err error, message string, pairs ...any) {
	if err != nil {
		err = lineError(text.Line(fmt.Sprint(err)))
	}
	s.next.Error(err, text.Line(message), filterPairs(pairs)...)
}

// WithValues implements logr.LogSink.
func (s sink) WithValues(pairs ...any) logr.LogSink {
	return sink{s.next.WithValues(filterPairs(pairs)...)}
}

// WithName implements logr.LogSink.
func (s sink) WithName(name string) logr.LogSink { return sink{s.next.WithName(text.Line(name))} }

// WithCallDepth implements logr.CallDepthLogSink.
func (s sink) WithCallDepth(depth int) logr.LogSink {
	if next, ok := s.next.(logr.CallDepthLogSink); ok {
		return sink{next.WithCallDepth(depth)}
	}
	return s
}

// lineError is an error that is only its text.
type lineError string

func (e lineError) Error() string { return string(e) }

func filterPairs(pairs []any) []any {
	pairs = slices.Clone(pairs)
	for i := 1; i < len(pairs); i += 2 {
		switch pairs[i-1] {
		case "body", "headers":
			// From -v=8 on client-go logs every request and response (rest/request.go, transport/round_trippers.go):
			// Secrets, tokens, the cookies of a proxy. The line does not say what kind of object it is, so all go.
			pairs[i] = text.Mask
		case "object", "obj", "event", "oldDeltas":
			// An informer logs the whole object that it cannot store (tools/cache), also a Secret.
			switch pairs[i].(type) {
			case klog.ObjectRef, string:
				pairs[i] = filterValue(pairs[i])
			default:
				pairs[i] = fmt.Sprintf("%T", pairs[i])
			}
		case "stack", "stacktrace": // the program's own text, and of no use unless it is whole
		default:
			pairs[i] = filterValue(pairs[i])
		}
	}
	return pairs
}

// filterValue returns the value itself if its text needs no change, so that it keeps its structure in JSON.
func filterValue(value any) any {
	var shown string
	switch v := value.(type) {
	case nil, bool, int, int64, float64:
		return value
	case string:
		return text.Line(v)
	case error, fmt.Stringer:
		shown = fmt.Sprint(v) // survives a nil pointer
	case logr.Marshaler:
		shown = encode(v.MarshalLog())
	default:
		shown = encode(v)
	}
	if line := text.Line(shown); line != shown {
		return line
	}
	return value
}

// encode returns a value as both formats write it.
func encode(value any) string {
	encoded, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprintf("%+v", value)
	}
	return string(encoded)
}
