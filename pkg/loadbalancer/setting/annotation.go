// Package setting declares the settings of a Service of type LoadBalancer.
//
// An Annotation has a name, a type and a default. A Row adds the field of the listener, pool or monitor that the annotation
// sets, and what that requires of Octavia. Packages spec and plan loop over Rows, so a new setting needs only its row in
// annotations_listener.go, its field in package tree, and its JSON in package openstack.
package setting

import (
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/config"
)

// Prefix begins the keys of almost all load balancer annotations.
const Prefix = "loadbalancer.openstack.org/"

// These are the keys of the annotations that the controller writes on a Service. A user can also set LoadBalancerID, to
// share an existing load balancer.
const (
	LoadBalancerID       = Prefix + "load-balancer-id"
	LoadBalancerAddress  = Prefix + "load-balancer-address"
	LoadBalancerSettings = Prefix + "load-balancer-settings"
)

// Kind is the type of an annotation's value.
type Kind string

// These are the kinds of annotation values. The strings appear in the generated annotation reference.
const (
	Text      Kind = "text"
	Bool      Kind = "`true` or `false`"
	Int       Kind = "integer"
	Enum      Kind = "one of"
	List      Kind = "list"
	UUID      Kind = "UUID"
	UUIDs     Kind = "list of UUIDs"
	Addresses Kind = "list of IP addresses"
	CIDRs     Kind = "list of CIDRs"
	Pattern   Kind = "pattern"
	Labels    Kind = "label list"
	Hostname  Kind = "DNS name"
	Path      Kind = "URL path"
	Codes     Kind = "list or range of status codes"
)

// Annotation declares one annotation of a Service. Read validates values against these declarations, and the annotation
// reference in the documentation is generated from them.
type Annotation struct {
	// Name is the key without Prefix, or the whole key if FullKey is true.
	Name    string
	FullKey bool
	Kind    Kind
	// Values lists what an Enum or List accepts, in canonical spelling.
	Values []string
	// Exact is true if a value must match Values in case. It is set where cloud-provider-openstack is case-sensitive.
	Exact bool
	// Min and Max are the bounds of an Int. A Max of 0 means no upper bound.
	Min, Max int
	// MaxLength is the maximum number of characters that the cloud accepts, or 0 for no limit.
	MaxLength int
	// Default is the text that the annotation reference shows as the default. It is either a value or the source of the
	// value. For example, "`lb-method`" means that the default comes from lb-method in cloud.conf.
	Default string
	Meaning string
	// Upstream is true if kubernetes/cloud-provider-openstack has the same annotation with the same meaning.
	Upstream bool
	// PerPort is true if the annotation can be set for a single port as port.PORT.NAME, which overrides the
	// Service-wide value. OnlyPort is true if the annotation has no Service-wide form.
	PerPort, OnlyPort bool
	// Certificate is true if the value refers to certificates in Barbican. cloud.conf can forbid those, and operators can
	// renew them directly in Octavia.
	Certificate bool
	// Written is true if the controller writes the annotation, so that it is not parsed as a user setting.
	Written bool
	// Needs describes the Octavia API version or provider that the annotation requires.
	Needs string
}

// Key returns the Service-wide key of the annotation.
func (a Annotation) Key() string {
	if a.FullKey {
		return a.Name
	}
	return Prefix + a.Name
}

// Group is a section of the generated annotation reference.
type Group struct {
	Title       string
	Annotations []Annotation
}

var (
	addressGroup  = &Group{Title: "Addresses and networks"}
	balancerGroup = &Group{Title: "The load balancer as a whole"}
	listenerGroup = &Group{Title: "Listeners"}
	tlsGroup      = &Group{Title: "TLS"}
	poolGroup     = &Group{Title: "Pools and members"}
	monitorGroup  = &Group{Title: "Health monitors"}

	// Groups lists the annotations by topic, in the order of the annotation reference.
	Groups = []*Group{addressGroup, balancerGroup, listenerGroup, tlsGroup, poolGroup, monitorGroup}
	// Annotations lists the annotations of all groups.
	Annotations []Annotation
	// ByName indexes Annotations.
	ByName = map[string]Annotation{}
	// Rows lists the settings that are fields of a listener, a pool or a monitor.
	Rows []*Row
	// RowByName indexes Rows.
	RowByName = map[string]*Row{}
)

// declare adds an annotation to the group, and returns a.Name, which callers use to look up the annotation's value.
func (g *Group) declare(a Annotation) string {
	g.Annotations, Annotations, ByName[a.Name] = append(g.Annotations, a), append(Annotations, a), a
	return a.Name
}

// PortPrefix begins the keys of the annotations for a single port.
const PortPrefix = Prefix + "port."

// SplitPortKey splits the key of a per-port annotation into the port's name or number and the annotation's name. It can
// split at the first dot, because port names and numbers contain none.
func SplitPortKey(key string) (portRef, name string, ok bool) {
	rest, ok := strings.CutPrefix(key, PortPrefix)
	if !ok {
		return "", "", false
	}
	portRef, name, _ = strings.Cut(rest, ".")
	return portRef, name, true
}

// NameOf returns the annotation name in a Service-wide or per-port key, or "" if the key lacks Prefix.
func NameOf(key string) string {
	if _, name, ok := SplitPortKey(key); ok {
		return name
	}
	if name, ok := strings.CutPrefix(key, Prefix); ok {
		return name
	}
	return ""
}

// MaxTextLength is the maximum length of names, descriptions and references in Octavia and Neutron.
// Source: octavia/api/v2/types; neutron_lib/db/constants.py.
const MaxTextLength = 255

// CanonicalValue returns the declared value that matches text. An annotation without declared values accepts any text.
func (a Annotation) CanonicalValue(text string) (string, bool) {
	if got := lists.First(a.Values, func(v string) bool { return v == text || !a.Exact && strings.EqualFold(v, text) }); got != nil {
		return *got, true
	}
	return text, len(a.Values) == 0
}

// Restriction returns the value of the restrict option in cloud.conf that forbids the annotation, or "" if no value
// does. load-balancer-id is never forbidden, because the controller itself writes that annotation.
func (a Annotation) Restriction() config.Restriction {
	switch {
	case a.Certificate:
		return config.RestrictCertificates
	case a.Kind == UUID && a.Name != BalancerID, a.Kind == UUIDs, a.Name == FloatSubnet, a.Name == FloatSubnetTags, a.Name == Zone:
		return config.RestrictCloudIDs
	}
	return ""
}
