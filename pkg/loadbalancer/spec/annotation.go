package spec

import "strings"

// Prefix is the prefix of the key of almost every annotation.
const Prefix = "loadbalancer.openstack.org/"

// The annotations that the controller writes on a Service. A user may write
// LoadBalancerID too, to share a load balancer.
const (
	LoadBalancerID       = Prefix + "load-balancer-id"
	LoadBalancerAddress  = Prefix + "load-balancer-address"
	LoadBalancerSettings = Prefix + "load-balancer-settings"
)

// PortID is the annotation that names a user's VIP port.
var PortID = Prefix + portID

// Kind is the type of an annotation's value.
type Kind string

// The kinds of annotation, in the words of the reference page.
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

// Annotation declares one annotation of a Service. The reader enforces these declarations, and the reference page is
// generated from them.
type Annotation struct {
	// Name is the key after Prefix, or the whole key with FullKey.
	Name    string
	FullKey bool
	Kind    Kind
	// Values are what Enum and List accept, in canonical spelling; case is ignored unless Exact is set, for values
	// where another case means something else to openstack-cloud-controller-manager.
	Values []string
	Exact  bool
	// Min and Max bound an Int; Max 0 is no bound.
	Min, Max int
	// MaxLength is the number of characters that the cloud accepts; 0 is no bound.
	MaxLength int
	// Default describes what applies without the annotation: a value, or where it comes from, such as "`lb-method`" for
	// the key of cloud.conf.
	Default string
	Meaning string
	// Upstream: kubernetes/cloud-provider-openstack has it too, with this meaning.
	Upstream bool
	// PerPort: may be written for one port, as port.PORT.NAME, and that wins.
	// OnlyPort: cannot be written otherwise.
	PerPort, OnlyPort bool
	// Written by the controller, and not read here.
	Written bool
	// Needs names the API version or provider that it depends on.
	Needs string
}

// Key is the annotation's key for a whole Service.
func (a Annotation) Key() string {
	if a.FullKey {
		return a.Name
	}
	return Prefix + a.Name
}

// Group is a part of the reference page.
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

	// Groups are the annotations by what they are about, in reference order.
	Groups = []*Group{addressGroup, balancerGroup, listenerGroup, tlsGroup, poolGroup, monitorGroup}
	// Annotations are those of all groups.
	Annotations []Annotation
	declared    = map[string]Annotation{}
	// plainSettings are the rows of declarePlain.
	plainSettings []portSetting
)

// declare adds an annotation to the group, and returns the name by which it is read.
func (g *Group) declare(a Annotation) string {
	g.Annotations, Annotations, declared[a.Name] = append(g.Annotations, a), append(Annotations, a), a
	return a.Name
}

const portPrefix = Prefix + "port."

// splitPort splits the key of a port's annotation into the port, as written, and the annotation's name. Neither a
// port's name nor its number has a dot.
func splitPort(key string) (token, name string, ok bool) {
	rest, ok := strings.CutPrefix(key, portPrefix)
	if !ok {
		return "", "", false
	}
	token, name, _ = strings.Cut(rest, ".")
	return token, name, true
}

// nameOf returns the name of the annotation at a key, for the Service or for a port; "" for a key without Prefix.
func nameOf(key string) string {
	if _, name, ok := splitPort(key); ok {
		return name
	}
	if name, ok := strings.CutPrefix(key, Prefix); ok {
		return name
	}
	return ""
}
