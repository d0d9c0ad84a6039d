package config

import "strings"

// Kind is the type of a value.
type Kind int

// The kinds of value.
const (
	Text     Kind = iota // any text
	Bool                 // true, yes, on, 1; false, no, off, 0; a bare key is true
	Int                  // decimal, or hexadecimal after 0x
	Duration             // 5s, 1m30s, 500ms; a bare number is seconds
	Enum                 // one of Values
	Words                // Values, separated by commas
	UUID                 // an OpenStack ID
	URL                  // an absolute http or https URL
	File                 // a path that can be read
	Names                // one name a line; repeat the key for more
	CIDRs                // IP prefixes, separated by commas; may be repeated
	Pattern              // a glob, ~ and a regular expression, ! negates
	Labels               // k=v or k, separated by commas
	Domain               // a DNS domain
)

var kindNames = [...]string{
	Text: "text", Bool: "bool", Int: "integer", Duration: "duration", Enum: "one of", Words: "list of",
	UUID: "UUID", URL: "URL", File: "file", Names: "name, repeatable", CIDRs: "CIDR list",
	Pattern: "pattern", Labels: "label list", Domain: "domain",
}

// String names the kind as the reference page does.
func (k Kind) String() string { return kindNames[k] }

// Program is a set of the programs that use a key.
type Program int

// The programs that read a cloud.conf.
const (
	Controller Program = 1 << iota // openstack-cloud-controller-manager
	CSI                            // cinder-csi-plugin
)

// String names the programs.
func (p Program) String() string {
	switch p {
	case Controller:
		return "controller manager"
	case CSI:
		return "CSI driver"
	default:
		return "both"
	}
}

// Naming reports whether the header of a section takes a name in quotes.
type Naming int

// The forms of a section header.
const (
	Unnamed  Naming = iota // [Route]
	MayName                // [Global] or [Global "second"]
	MustName               // [LoadBalancerClass "gold"]
)

// Section declares one section of cloud.conf.
type Section struct {
	Name    string
	Naming  Naming
	Meaning string
	Keys    []Key
	// Synonyms maps names that people write by mistake to the right key.
	Synonyms map[string]string
	// holder returns the pointer to the struct in c that the section fills.
	holder func(c *Config, name string) any
	// names lists the names of this section that c has, "" for the unnamed.
	names func(c *Config) []string
}

// Key declares one key of a section.
type Key struct {
	Name    string
	Kind    Kind
	Default string // as it would be written; "" for none
	// Meaning is what the reference page says, in sentences.
	Meaning string
	// Values are what Enum and Words accept. Open: others are accepted with a warning.
	Values []string
	Open   bool
	// Aliases are further spellings of Values.
	Aliases map[string]string
	// Min and Max bound an Int; Max 0 is no bound. WholeSeconds is for a
	// Duration that an API takes in seconds, at least one.
	Min, Max     int
	WholeSeconds bool
	// ZeroUnset is true if 0 means the default, as in other programs.
	ZeroUnset bool
	// Adds is true if writing a Words key again adds to it, as with CIDRs.
	Adds   bool
	Secret bool
	UsedBy Program
	// Needs names the API that the key depends on.
	Needs string
	// Env and Clouds are the variable and the clouds.yaml entries that stand
	// in for the key where the file leaves it out, in this order.
	Env, Clouds []string
	// Either groups keys for the same thing, such as ID and name: a value of one prevents
	// clouds.yaml and the environment from setting the others.
	Either string
	// Method is the authentication method that the key belongs to; "" is any.
	Method Method
	// Retired is why the key no longer has an effect, and what to do.
	Retired string

	field func(holder any) any
}

// repeats reports whether writing the key again adds to it.
func (k *Key) repeats() bool { return k.Kind == Names || k.Kind == CIDRs || k.Adds }

// at converts the accessor of a field: at(func(r *Route) any { return &r.RouterID }).
func at[T any](field func(*T) any) func(any) any {
	return func(holder any) any { return field(holder.(*T)) }
}

// Sections returns the declaration of every section, in reference order.
func Sections() []Section { return sections }

var sections = []Section{
	globalSection, networkingSection, routeSection, metadataSection,
	loadBalancerSection, loadBalancerClassSection, blockStorageSection,
}

// foreignSections are sections of other programs in the same file.
var foreignSections = map[string]string{
	"keymanager": "barbican-kms-plugin",
	"manila":     "manila-csi-plugin",
}

func sectionNamed(name string) *Section {
	for i := range sections {
		if strings.EqualFold(sections[i].Name, name) {
			return &sections[i]
		}
	}
	return nil
}

func (s *Section) key(name string) *Key {
	for i := range s.Keys {
		if strings.EqualFold(s.Keys[i].Name, name) {
			return &s.Keys[i]
		}
	}
	return nil
}

func only[T any](field func(*Config) *T) (func(*Config, string) any, func(*Config) []string) {
	return func(c *Config, _ string) any { return field(c) }, func(*Config) []string { return []string{""} }
}
