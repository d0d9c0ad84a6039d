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
	// get returns the value. ok is false if the listener lacks the value, or the controller does not manage it.
	get func(*tree.Listener) (text string, ok bool)
	// set writes the value. It replaces a pointer instead of writing through it, because several listeners can point to
	// the same value.
	set func(*tree.Listener, string)
	// clear sets the value to nil, so that the controller does not manage it. It is called only for the fields in
	// listenerFieldSettings.
	clear func(*tree.Listener)
}

// pointerField returns the accessors for a pointer setting, which is nil if the controller does not manage it. locate
// returns the address of the pointer, or nil if the listener lacks the pool or monitor that has the setting.
func pointerField[T any](locate func(*tree.Listener) **T, format func(T) string, parse func(string) (T, error)) field {
	return field{
		get: func(l *tree.Listener) (string, bool) {
			if value := locate(l); value != nil && *value != nil {
				return format(**value), true
			}
			return "", false
		},
		set: func(l *tree.Listener, text string) {
			if value, err := parse(text); err == nil {
				*locate(l) = &value
			}
		},
		clear: func(l *tree.Listener) { *locate(l) = nil },
	}
}

func numberField(locate func(*tree.Listener) **int) field {
	return pointerField(locate, strconv.Itoa, strconv.Atoi)
}

func boolField(locate func(*tree.Listener) **bool) field {
	return pointerField(locate, strconv.FormatBool, strconv.ParseBool)
}

func textField(locate func(*tree.Listener) **string) field {
	return pointerField(locate, func(text string) string { return text }, func(text string) (string, error) { return text, nil })
}

// listField returns the accessors for a list whose order matters.
func listField(locate func(*tree.Listener) *[]string) field {
	return field{
		get:   func(l *tree.Listener) (string, bool) { return strings.Join(*locate(l), ","), *locate(l) != nil },
		set:   func(l *tree.Listener, text string) { *locate(l) = splitCommas(text) },
		clear: func(l *tree.Listener) { *locate(l) = nil },
	}
}

// sortedListField returns the accessors for a list whose order does not matter. set sorts the items and removes
// duplicates.
func sortedListField(locate func(*tree.Listener) *[]string) field {
	f := listField(locate)
	f.set = func(l *tree.Listener, text string) { *locate(l) = lists.Unique(splitCommas(text)) }
	return f
}

// structField returns the accessors for one field of a struct that Octavia updates as a whole, such as session
// persistence. locate returns the address of the pointer to the struct, or nil if the listener cannot have that struct.
func structField[S any](locate func(*tree.Listener) **S, get func(*S) string, set func(*S, string)) field {
	return field{
		get: func(l *tree.Listener) (string, bool) {
			if whole := locate(l); whole != nil && *whole != nil {
				return get(*whole), true
			}
			return "", false
		},
		set: func(l *tree.Listener, text string) {
			var zero S
			whole := ptr.Deref(*locate(l), zero)
			set(&whole, text)
			*locate(l) = &whole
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

// poolSettingLocator adapts locate, which finds a setting in a pool, to take a listener. The returned function yields
// nil if the listener has no pool.
func poolSettingLocator[T any](locate func(*tree.PoolSettings) **T) func(*tree.Listener) **T {
	return func(l *tree.Listener) **T {
		if l.Pool == nil {
			return nil
		}
		return locate(&l.Pool.Settings)
	}
}

// monitorSettingLocator adapts locate, which finds a setting in a health monitor, to take a listener. The returned
// function yields nil if the listener has no monitor.
func monitorSettingLocator[T any](locate func(*tree.Monitor) **T) func(*tree.Listener) **T {
	return func(l *tree.Listener) **T {
		if l.Pool == nil || l.Pool.Monitor == nil {
			return nil
		}
		return locate(l.Pool.Monitor)
	}
}

func atoiOrZero(text string) int {
	number, _ := strconv.Atoi(text)
	return number
}
