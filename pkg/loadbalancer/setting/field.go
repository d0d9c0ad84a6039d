package setting

import (
	"maps"
	"strconv"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Field reads and writes one setting of a listener, its pool or its health monitor as a string in annotation format.
type Field struct {
	// Get returns the value. ok is false if the listener lacks the value, or the controller does not manage it.
	Get func(*tree.Listener) (text string, ok bool)
	// Set writes the value. It replaces a pointer instead of writing through it, because several listeners can point to
	// the same value.
	Set func(*tree.Listener, string)
	// Clear sets the value to nil, so that the controller does not manage it. It is called only for the fields in
	// ListenerFieldSettings.
	Clear func(*tree.Listener)
}

// pointerField returns the accessors for a pointer setting, which is nil if the controller does not manage it. locate
// returns the address of the pointer, or nil if the listener lacks the pool or monitor that has the setting.
func pointerField[T any](locate func(*tree.Listener) **T, format func(T) string, parse func(string) (T, error)) Field {
	return Field{
		Get: func(l *tree.Listener) (string, bool) {
			if value := locate(l); value != nil && *value != nil {
				return format(**value), true
			}
			return "", false
		},
		Set: func(l *tree.Listener, text string) {
			if value, err := parse(text); err == nil {
				*locate(l) = &value
			}
		},
		Clear: func(l *tree.Listener) { *locate(l) = nil },
	}
}

// NumberField returns the accessors for an integer.
func NumberField(locate func(*tree.Listener) **int) Field {
	return pointerField(locate, strconv.Itoa, strconv.Atoi)
}

// BoolField returns the accessors for a bool.
func BoolField(locate func(*tree.Listener) **bool) Field {
	return pointerField(locate, strconv.FormatBool, strconv.ParseBool)
}

// TextField returns the accessors for a string.
func TextField(locate func(*tree.Listener) **string) Field {
	return pointerField(locate, func(text string) string { return text }, func(text string) (string, error) { return text, nil })
}

// listField returns the accessors for a list whose order matters.
func listField(locate func(*tree.Listener) *[]string) Field {
	return Field{
		Get:   func(l *tree.Listener) (string, bool) { return strings.Join(*locate(l), ","), *locate(l) != nil },
		Set:   func(l *tree.Listener, text string) { *locate(l) = SplitCommas(text) },
		Clear: func(l *tree.Listener) { *locate(l) = nil },
	}
}

// SortedListField returns the accessors for a list whose order does not matter. set sorts the items and removes
// duplicates.
func SortedListField(locate func(*tree.Listener) *[]string) Field {
	f := listField(locate)
	f.Set = func(l *tree.Listener, text string) { *locate(l) = lists.Unique(SplitCommas(text)) }
	return f
}

// StructField returns the accessors for one field of a struct that Octavia updates as a whole, such as session
// persistence. locate returns the address of the pointer to the struct, or nil if the listener cannot have that struct.
func StructField[S any](locate func(*tree.Listener) **S, get func(*S) string, set func(*S, string)) Field {
	return Field{
		Get: func(l *tree.Listener) (string, bool) {
			if whole := locate(l); whole != nil && *whole != nil {
				return get(*whole), true
			}
			return "", false
		},
		Set: func(l *tree.Listener, text string) {
			var zero S
			whole := ptr.Deref(*locate(l), zero)
			set(&whole, text)
			*locate(l) = &whole
		},
	}
}

// HeaderField returns the accessors for one entry of insert_headers. The value "" means that the header is not
// inserted.
func HeaderField(header string) Field {
	return Field{
		Get: func(l *tree.Listener) (string, bool) {
			return l.Settings.InsertHeaders[header], l.Settings.InsertHeaders != nil
		},
		Set: func(l *tree.Listener, text string) {
			all := map[string]string{}
			maps.Copy(all, l.Settings.InsertHeaders)
			all[header] = text
			maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
			l.Settings.InsertHeaders = all
		},
	}
}

// PoolSettingLocator adapts locate, which finds a setting in a pool, to take a listener. The returned function yields
// nil if the listener has no pool.
func PoolSettingLocator[T any](locate func(*tree.PoolSettings) **T) func(*tree.Listener) **T {
	return func(l *tree.Listener) **T {
		if l.Pool == nil {
			return nil
		}
		return locate(&l.Pool.Settings)
	}
}

// MonitorSettingLocator adapts locate, which finds a setting in a health monitor, to take a listener. The returned
// function yields nil if the listener has no monitor.
func MonitorSettingLocator[T any](locate func(*tree.Monitor) **T) func(*tree.Listener) **T {
	return func(l *tree.Listener) **T {
		if l.Pool == nil || l.Pool.Monitor == nil {
			return nil
		}
		return locate(l.Pool.Monitor)
	}
}

// AtoiOrZero parses an integer, and returns 0 if text is not one.
func AtoiOrZero(text string) int {
	number, _ := strconv.Atoi(text)
	return number
}

// PortSetting describes one setting of a port's listener, pool or monitor, so that generic code can copy its value from
// an existing resource to the desired state.
type PortSetting struct {
	// Name identifies the setting. If the setting has an annotation, it is the annotation's name.
	Name string
	Field
	// OnlyTLS is true if the setting applies only to listeners that terminate TLS.
	OnlyTLS bool
	// RequiredFeature is the Octavia feature that the setting needs.
	RequiredFeature tree.Feature
	// SecurityCritical is true if a Service that requests the setting is rejected when the cloud lacks RequiredFeature.
	// If it is false, the setting is omitted with a warning.
	SecurityCritical bool
}

// OctaviasDefault is the Annotation.Default of settings that the controller leaves to Octavia if the annotation is
// absent.
const OctaviasDefault = "Octavia's"

// declareListenerField declares an annotation that maps directly to one listener field, and adds row to
// ListenerFieldSettings. a.Default must be a literal value or OctaviasDefault.
func (g *Group) declareListenerField(row PortSetting, a Annotation) string {
	row.Name = a.Name
	ListenerFieldSettings = append(ListenerFieldSettings, row)
	return g.declare(a)
}

// AppliesTo reports whether the desired listener l can have the setting. A TLS setting requires a listener that
// terminates TLS, and support in Octavia. Any other setting applies if row.get reports that the controller manages it
// for l.
func (row *PortSetting) AppliesTo(l *tree.Listener, caps tree.Capabilities) bool {
	if row.OnlyTLS {
		return IsTerminatedHTTPS(l) && caps.Has(row.RequiredFeature)
	}
	_, managed := row.Get(l)
	return managed
}

// IsTerminatedHTTPS reports whether l, which may be nil, terminates TLS.
func IsTerminatedHTTPS(l *tree.Listener) bool { return l != nil && l.Protocol == tree.TerminatedHTTPS }
