package setting

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Resource holds the mutable settings of one Octavia resource.
type Resource interface {
	tree.ListenerSettings | tree.PoolSettings | tree.Monitor
}

// Field is the place of a setting in a listener, a pool or a health monitor. It converts the value from and to the format
// of annotations, and compares it.
type Field struct {
	get func(*tree.Listener) (text string, ok bool)
	// set replaces a pointer instead of writing through it, because several listeners can point to the same value. It
	// does nothing if the listener lacks the pool or monitor.
	set func(*tree.Listener, string)
	// unset makes the field nil.
	unset func(*tree.Listener)
	// comparison is a comparison[R] for the field's Resource.
	comparison any
}

// Get returns the value in a listener, its pool or its monitor. ok is false if the field is nil or does not exist.
func (f *Field) Get(l *tree.Listener) (text string, ok bool) { return f.get(l) }

// valueType describes the Go type T of a field. All such types can be nil.
type valueType[T any] struct {
	isNil  func(T) bool
	format func(T) string
	// parse returns the field's new value. It must not modify old.
	parse func(old T, text string) T
	equal func(a, b T) bool
	// covers reports whether actual has all that desired requests, even if it has more.
	covers func(actual, desired T) bool
}

// newField returns the field at locate. label names it in the description of an update.
func newField[R Resource, T any](label string, locate func(*R) *T, t valueType[T]) Field {
	differs := func(desired, actual *R) bool {
		want, have := *locate(desired), *locate(actual)
		return !t.isNil(want) && !t.isNil(have) && !t.equal(want, have)
	}
	probe := new(R)
	return Field{
		get: func(l *tree.Listener) (string, bool) {
			if r := resourceOf[R](l); r != nil && !t.isNil(*locate(r)) {
				return t.format(*locate(r)), true
			}
			return "", false
		},
		set: func(l *tree.Listener, text string) {
			if r := resourceOf[R](l); r != nil {
				*locate(r) = t.parse(*locate(r), text)
			}
		},
		unset: func(l *tree.Listener) {
			if r := resourceOf[R](l); r != nil {
				*locate(r) = *new(T)
			}
		},
		comparison: comparison[R]{
			label: label, offset: reflect.ValueOf(locate(probe)).Pointer() - reflect.ValueOf(probe).Pointer(), differs: differs,
			covers: func(actual, desired *R) bool { return t.covers(*locate(actual), *locate(desired)) },
			copy:   func(to, from *R) { *locate(to) = *locate(from) },
		},
	}
}

// resourceOf returns the settings of the listener, its pool or its monitor, or nil.
func resourceOf[R Resource](l *tree.Listener) (r *R) {
	switch to := any(&r).(type) {
	case **tree.ListenerSettings:
		*to = &l.Settings
	case **tree.PoolSettings:
		if l.Pool != nil {
			*to = &l.Pool.Settings
		}
	case **tree.Monitor:
		if l.Pool != nil {
			*to = l.Pool.Monitor
		}
	}
	return r
}

// pointerTo returns the type of a field that points to a single value or a struct. update changes a copy of the value, and
// reports whether the text was valid.
func pointerTo[T comparable](format func(T) string, update func(*T, string) bool) valueType[*T] {
	var zero T
	return valueType[*T]{
		isNil:  func(value *T) bool { return value == nil },
		format: func(value *T) string { return format(*value) },
		parse: func(old *T, text string) *T {
			if value := ptr.Deref(old, zero); update(&value, text) {
				return &value
			}
			return old
		},
		equal:  ptr.Equal[T],
		covers: func(actual, desired *T) bool { return *desired == zero || *desired == *actual },
	}
}

func scalar[T comparable](format func(T) string, parse func(string) (T, error)) valueType[*T] {
	return pointerTo(format, func(value *T, text string) bool {
		parsed, err := parse(text)
		*value = parsed
		return err == nil
	})
}

func textType() valueType[*string] {
	return scalar(func(text string) string { return text }, func(text string) (string, error) { return text, nil })
}

func numberField[R Resource](label string, locate func(*R) **int) Field {
	return newField(label, locate, scalar(strconv.Itoa, strconv.Atoi))
}

func boolField[R Resource](label string, locate func(*R) **bool) Field {
	return newField(label, locate, scalar(strconv.FormatBool, strconv.ParseBool))
}

func textField[R Resource](label string, locate func(*R) **string) Field {
	return newField(label, locate, textType())
}

// httpCheckField returns a field that only a monitor with HTTP requests has. It stays nil in other monitors.
func httpCheckField(label string, locate func(*tree.Monitor) **string) Field {
	t := textType()
	t.parse = func(old *string, text string) *string {
		if old == nil {
			return nil
		}
		return &text
	}
	return newField(label, locate, t)
}

// listType returns the type of a list whose items are compared and written in the form that normalize gives them.
func listType(normalize func([]string) []string) valueType[[]string] {
	return valueType[[]string]{
		isNil:  func(items []string) bool { return items == nil },
		format: func(items []string) string { return strings.Join(items, ",") },
		parse:  func(_ []string, text string) []string { return normalize(SplitCommas(text)) },
		equal:  func(a, b []string) bool { return slices.Equal(normalize(a), normalize(b)) },
		covers: func(actual, desired []string) bool {
			return !slices.ContainsFunc(desired, func(item string) bool { return !slices.Contains(actual, item) })
		},
	}
}

// listField returns a list whose order matters.
func listField[R Resource](label string, locate func(*R) *[]string) Field {
	return newField(label, locate, listType(func(items []string) []string { return items }))
}

// setField returns a list whose order and duplicates do not matter.
func setField[R Resource](label string, locate func(*R) *[]string) Field {
	return newField(label, locate, listType(lists.Unique))
}

// hstsField returns one part of the HSTS settings, which Octavia updates as a whole.
func hstsField(format func(tree.HSTS) string, update func(*tree.HSTS, string)) Field {
	return newField("HSTS", func(s *tree.ListenerSettings) **tree.HSTS { return &s.HSTS },
		pointerTo(format, func(h *tree.HSTS, text string) bool { update(h, text); return true }))
}

// headerField returns one entry of the inserted headers, which Octavia updates as a whole. The value "" means that the
// header is not inserted.
func headerField(header string) Field {
	type headers = map[string]string
	return newField("inserted headers", func(s *tree.ListenerSettings) *headers { return &s.InsertHeaders }, valueType[headers]{
		isNil:  func(all headers) bool { return all == nil },
		format: func(all headers) string { return all[header] },
		parse: func(old headers, text string) headers {
			all := headers{}
			maps.Copy(all, old)
			all[header] = text
			maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
			return all
		},
		equal: maps.Equal[headers, headers],
		covers: func(actual, desired headers) bool {
			for name, value := range desired {
				if actual[name] != value {
					return false
				}
			}
			return true
		},
	})
}

// AtoiOrZero returns the number in text, or 0 if there is none.
func AtoiOrZero(text string) int {
	number, _ := strconv.Atoi(text)
	return number
}
