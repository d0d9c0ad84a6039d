package spec

import (
	"maps"
	"strconv"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// field reads and writes one setting of a listener, its pool or its health monitor as a string in annotation format.
type field struct {
	// get reports false if the listener lacks the value, or the value is not managed.
	get func(*tree.Listener) (text string, ok bool)
	// set writes the value. It replaces pointers instead of writing through them, because listeners may share them.
	set func(*tree.Listener, string)
	// clear sets the value to nil, so that the controller does not manage it. Only listenerFieldSettings need clear.
	clear func(*tree.Listener)
}

// pointerField returns the accessors for a pointer setting, which is nil if the controller does not manage it. locate
// returns the address of the pointer, or nil if the listener lacks the pool or monitor that has the setting.
func pointerField[T any](at func(*tree.Listener) **T, format func(T) string, parse func(string) (T, error)) field {
	return field{
		get: func(l *tree.Listener) (string, bool) {
			if value := at(l); value != nil && *value != nil {
				return format(**value), true
			}
			return "", false
		},
		set: func(l *tree.Listener, text string) {
			if value, err := parse(text); err == nil {
				*at(l) = &value
			}
		},
		clear: func(l *tree.Listener) { *at(l) = nil },
	}
}

func numberField(at func(*tree.Listener) **int) field {
	return pointerField(at, strconv.Itoa, strconv.Atoi)
}

func switchField(at func(*tree.Listener) **bool) field {
	return pointerField(at, strconv.FormatBool, strconv.ParseBool)
}

func textField(at func(*tree.Listener) **string) field {
	return pointerField(at, func(text string) string { return text }, func(text string) (string, error) { return text, nil })
}

// listField returns the accessors for a list whose order matters.
func listField(at func(*tree.Listener) *[]string) field {
	return field{
		get:   func(l *tree.Listener) (string, bool) { return strings.Join(*at(l), ","), *at(l) != nil },
		set:   func(l *tree.Listener, text string) { *at(l) = split(text) },
		clear: func(l *tree.Listener) { *at(l) = nil },
	}
}

// sortedListField returns the accessors for a list that is kept sorted and free of duplicates.
func setField(at func(*tree.Listener) *[]string) field {
	f := listField(at)
	f.set = func(l *tree.Listener, text string) { *at(l) = lists.Unique(split(text)) }
	return f
}

// structField returns the accessors for one field of a struct that Octavia updates as a whole, such as session
// persistence. locate returns the address of the pointer to the struct, or nil if the listener cannot have it.
func partField[S any](at func(*tree.Listener) **S, get func(*S) string, set func(*S, string)) field {
	return field{
		get: func(l *tree.Listener) (string, bool) {
			if whole := at(l); whole != nil && *whole != nil {
				return get(*whole), true
			}
			return "", false
		},
		set: func(l *tree.Listener, text string) {
			var zero S
			whole := ptr.Deref(*at(l), zero)
			set(&whole, text)
			*at(l) = &whole
		},
	}
}

// headerField returns the accessors for one entry of insert_headers. The value "" means that the header is not
// inserted.
func headerField(header string) field {
	return field{
		get: func(l *tree.Listener) (string, bool) {
			return l.Settings.InsertHeaders[header], l.Settings.InsertHeaders != nil
		},
		set: func(l *tree.Listener, text string) {
			all := map[string]string{}
			maps.Copy(all, l.Settings.InsertHeaders)
			all[header] = text
			maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
			l.Settings.InsertHeaders = all
		},
	}
}

// poolLocator returns a function that finds a setting in a listener's pool, or returns nil if there is no pool.
func ofPool[T any](at func(*tree.PoolSettings) **T) func(*tree.Listener) **T {
	return func(l *tree.Listener) **T {
		if l.Pool == nil {
			return nil
		}
		return at(&l.Pool.Settings)
	}
}

// monitorLocator returns a function that finds a setting in the health monitor of a listener's pool, or returns nil if
// there is no monitor.
func ofMonitor[T any](at func(*tree.Monitor) **T) func(*tree.Listener) **T {
	return func(l *tree.Listener) **T {
		if l.Pool == nil || l.Pool.Monitor == nil {
			return nil
		}
		return at(l.Pool.Monitor)
	}
}

func numberIn(text string) int {
	number, _ := strconv.Atoi(text)
	return number
}
