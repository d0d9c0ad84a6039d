package setting

import (
	"fmt"
	"strings"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// Row declares a setting that is a field of a listener, a pool or a health monitor. Everything else follows from the row:
// how the annotation is parsed, which value applies without it, how desired and actual values are compared, which value an
// adopted or replaced load balancer keeps, and the annotation reference.
//
// Unless the row has Usual values, Default must be a value, or "" for the empty value. The controller writes it while the
// annotation is absent. If Octavia's own default differs, every adopted load balancer therefore counts as having a manual
// setting.
type Row struct {
	Annotation
	Field
	// On selects the ports that have the setting.
	On Ports
	// Feature is what the setting requires of Octavia and the provider. Annotation.Needs is derived from it.
	Feature tree.Feature
	// Importance says what happens if the setting cannot be applied.
	Importance Importance
	// LeftoverIsHarmless is true if the load balancer serves as requested while it has a value, or items of a list, that
	// are no longer requested. See Lacks.
	LeftoverIsHarmless bool
	// Usual is set if the controller does not write the field while the annotation is absent, so that an operator can
	// maintain it in Octavia. It lists the values that a new resource gets with Octavia's default configuration. The
	// controller saves any other value, and restores it when it recreates the resource. It writes the first one when the
	// annotation is removed.
	Usual []string
	// InEffect reports whether the field has an effect on a listener that On selects. It is optional. A value without effect
	// is not saved.
	InEffect func(*tree.Listener) bool

	// ConfigKey is the key of cloud.conf that has the default, and FromConfig returns its value. Both are optional.
	ConfigKey  string
	FromConfig func(*config.LoadBalancer) int
	// Check validates a value beyond what its Kind requires, and is optional. message is "" for a valid value.
	Check func(text string) (message, advice string)
	// Custom is true if the requested value depends on other settings, so that package spec has its own code to read it.
	// Default is then only a text for the annotation reference.
	Custom bool
}

// IsLeftToOperator reports whether the row, which may be nil, has Usual values.
func (row *Row) IsLeftToOperator() bool { return row != nil && row.Usual != nil }

// OctaviasDefault is the Annotation.Default of settings whose default depends on Octavia's configuration.
const OctaviasDefault = "Octavia's"

// Ports selects ports by the protocols of their listener and pool.
type Ports int

// These are the values of Row.On.
const (
	AllPorts Ports = iota
	// HTTPListeners parse HTTP, with or without TLS.
	HTTPListeners
	// TLSListeners terminate TLS.
	TLSListeners
	// HTTPPools forward HTTP without the PROXY protocol.
	HTTPPools
	// TCPPools forward any protocol over TCP, including HTTP and the PROXY protocol.
	TCPPools
)

// Include reports whether a port with these protocols is selected.
func (p Ports) Include(listener, pool tree.Protocol) bool {
	switch p {
	case HTTPListeners:
		return listener.ParsesHTTP()
	case TLSListeners:
		return listener == tree.TerminatedHTTPS
	case HTTPPools:
		return pool == tree.HTTP
	case TCPPools:
		return pool != "" && pool.Transport() == tree.TCP
	default:
		return true
	}
}

// IncludeListener reports whether the port of l is selected. It is false if l is nil.
func (p Ports) IncludeListener(l *tree.Listener) bool {
	switch {
	case l == nil:
		return false
	case l.Pool == nil:
		return p.Include(l.Protocol, "")
	default:
		return p.Include(l.Protocol, l.Pool.Protocol)
	}
}

// Importance says what happens if a requested setting cannot be applied.
type Importance int

const (
	// Optional settings are omitted with a warning if the cloud does not support them.
	Optional Importance = iota
	// Required settings make the Service invalid if the cloud does not support them.
	Required
	// Protective settings are required, and control the strength of encryption. An invalid value also blocks a new load
	// balancer, and a port that starts or stops having the setting.
	Protective
)

// declareRow adds a row to Rows and its annotation to the group, and returns the annotation's name.
func (g *Group) declareRow(row Row) string {
	if row.Needs == "" {
		row.Needs = describeFeature(row.Feature)
	}
	if row.FromConfig != nil {
		row.Default = "`" + row.ConfigKey + "`"
	}
	g.declare(row.Annotation)
	return declareManualRow(row.Name, row)
}

// declareManualRow adds a row for a setting without an annotation, which an operator can set directly in Octavia. It
// returns name, under which such a value is saved.
func declareManualRow(name string, row Row) string {
	row.Name = name
	Rows, RowByName[name] = append(Rows, &row), &row
	return name
}

func describeFeature(f tree.Feature) string {
	var needs []string
	minor, withOVN := f.Requirements()
	if minor > 0 {
		needs = append(needs, fmt.Sprintf("Octavia 2.%d", minor))
	}
	if !withOVN {
		needs = append(needs, "not `ovn`")
	}
	return strings.Join(needs, ", ")
}

// DefaultValue returns the value that applies without the annotation. ok is false if the controller writes none.
func (row *Row) DefaultValue(conf *config.LoadBalancer) (text string, ok bool) {
	switch {
	case row.FromConfig != nil:
		return fmt.Sprint(row.FromConfig(conf)), true
	case row.IsLeftToOperator():
		return "", false
	default:
		return strings.Trim(row.Default, "`"), true
	}
}

// IsManaged reports whether the controller decides the setting of the desired listener l, even if it currently leaves the
// value to Octavia's configuration.
func (row *Row) IsManaged(l *tree.Listener, caps tree.Capabilities) bool {
	if row.IsLeftToOperator() && row.Default != OctaviasDefault {
		return false
	}
	if row.On == TLSListeners || row.Default == OctaviasDefault {
		return row.On.IncludeListener(l) && caps.Has(row.Feature)
	}
	_, hasValue := row.Get(l)
	return hasValue
}

// Values maps the name of a row to the value for one port, in annotation format. A setting without an entry is not
// written.
type Values map[string]string

// Apply writes the values to a listener, its pool and its monitor. It skips the settings that these cannot have.
func (v Values) Apply(l *tree.Listener, caps tree.Capabilities) {
	for _, row := range Rows {
		if text, found := v[row.Name]; found && row.On.IncludeListener(l) && caps.Has(row.Feature) {
			row.set(l, text)
		}
	}
}

// Names returns the names of the rows for which matches is true, in the order of Rows.
func Names(matches func(*Row) bool) (names []string) {
	for _, row := range Rows {
		if matches(row) {
			names = append(names, row.Name)
		}
	}
	return names
}

// ProtectiveNames returns the names of the rows that control the strength of encryption.
func ProtectiveNames() []string {
	return Names(func(row *Row) bool { return row.Importance == Protective })
}

// NeedsResetOnRemoval reports whether the setting must be reset explicitly when its annotation is removed, because it has
// no default that would overwrite the old value.
func NeedsResetOnRemoval(name string) bool {
	hasNoDefault := name == PortDescription || name == VIPGroups || name == TLSSecrets
	return hasNoDefault || RowByName[name].IsLeftToOperator()
}

// Lookup returns the declaration of an annotation, or of a row that has none.
func Lookup(name string) Annotation {
	if row := RowByName[name]; row != nil {
		return row.Annotation
	}
	return ByName[name]
}

// Certificates returns the references to Barbican in a listener and its pool.
func Certificates(l *tree.Listener) (refs []string) {
	for _, row := range Rows {
		if text, _ := row.Get(l); row.Certificate {
			refs = append(refs, SplitCommas(text)...)
		}
	}
	return refs
}

// OmitCertificates makes a desired listener and its pool leave their references to Barbican unchanged.
func OmitCertificates(l *tree.Listener) {
	for _, row := range Rows {
		if row.Certificate {
			row.unset(l)
		}
	}
}
