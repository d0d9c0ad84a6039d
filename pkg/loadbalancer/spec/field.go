package spec

import (
	"maps"
	"strconv"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// field is one value of a listener, of its pool or of its health monitor, as an annotation would write it.
type field struct {
	// get reports false if the listener lacks the value, or the value is not managed.
	get func(*tree.Listener) (text string, ok bool)
	// set never writes through a pointer of a setting, which other listeners may share.
	set func(*tree.Listener, string)
	// clear leaves the value unmanaged. Only plain settings need it.
	clear func(*tree.Listener)
}

// pointerField is a field that is nil while it is not managed. at returns nil if the listener lacks the part.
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

// listField is a list whose order counts.
func listField(at func(*tree.Listener) *[]string) field {
	return field{
		get:   func(l *tree.Listener) (string, bool) { return strings.Join(*at(l), ","), *at(l) != nil },
		set:   func(l *tree.Listener, text string) { *at(l) = split(text) },
		clear: func(l *tree.Listener) { *at(l) = nil },
	}
}

// setField is a list that is kept sorted.
func setField(at func(*tree.Listener) *[]string) field {
	f := listField(at)
	f.set = func(l *tree.Listener, text string) { *at(l) = lists.Unique(split(text)) }
	return f
}

// partField is a member of a struct that the cloud takes as a whole. at is as for pointerField.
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

// headerField is an inserted header; "" while it is not inserted.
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

// ofPool locates a setting of the listener's pool.
func ofPool[T any](at func(*tree.PoolSettings) **T) func(*tree.Listener) **T {
	return func(l *tree.Listener) **T {
		if l.Pool == nil {
			return nil
		}
		return at(&l.Pool.Settings)
	}
}

// ofMonitor locates a setting of the health monitor of the listener's pool.
func ofMonitor[T any](at func(*tree.Monitor) **T) func(*tree.Listener) **T {
	return func(l *tree.Listener) **T {
		if l.Pool == nil || l.Pool.Monitor == nil {
			return nil
		}
		return at(l.Pool.Monitor)
	}
}

// numberIn returns 0 for a text that is no number.
func numberIn(text string) int {
	number, _ := strconv.Atoi(text)
	return number
}
