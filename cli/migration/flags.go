package migration

import (
	_ "embed"
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/pflag"

	"underlay/pkg/config"
)

// Flag describes one flag of a program.
type Flag struct {
	Name      string `json:"name"`
	Shorthand string `json:"shorthand,omitempty"`
	// Type is that of pflag: bool, duration, stringSlice, …
	Type string `json:"type"`
	// NoValue is what the flag means without a value; "" where it needs one.
	NoValue string `json:"noValue,omitempty"`
	// Own marks a flag that only Underlay has.
	Own bool `json:"own,omitempty"`
}

//go:embed flags.json
var flagsFile []byte

// flagsOf has the flags of both programs. The file is generated from their command lines.
var flagsOf = sync.OnceValue(func() map[Program][]Flag {
	var all map[Program][]Flag
	_ = json.Unmarshal(flagsFile, &all) // a part of the program, which tests read
	return all
})

// flagSet is the command line of the program, to be parsed and read, not run.
func (p Program) flagSet() *pflag.FlagSet {
	set := pflag.NewFlagSet(string(p), pflag.ContinueOnError)
	set.Usage = func() {}
	// Both programs read --cloud_config as --cloud-config (k8s.io/component-base/cli).
	set.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
	})
	for _, f := range flagsOf()[p] {
		switch f.Type {
		case "bool":
			set.BoolP(f.Name, f.Shorthand, false, "")
		case "int", "int32", "int64":
			set.Int64P(f.Name, f.Shorthand, 0, "")
		case "float32", "float64":
			set.Float64P(f.Name, f.Shorthand, 0, "")
		case "duration":
			set.DurationP(f.Name, f.Shorthand, 0, "")
		case "stringSlice":
			set.StringSliceP(f.Name, f.Shorthand, nil, "")
		default:
			set.StringP(f.Name, f.Shorthand, "", "")
		}
		set.Lookup(f.Name).NoOptDefVal = f.NoValue
	}
	return set
}

// Settings are the parsed flags of a running program.
type Settings struct {
	// Given are the flags that the container has.
	Given map[string]string
	// Unknown are those that Underlay does not have: it would not start with them.
	Unknown []string
	// ValidationErr is Underlay's error for the flag values, or nil if they are valid.
	ValidationErr error
}

// settings reads args, whose variables are filled in.
func (p Program) settings(args []string) Settings {
	set := p.flagSet()
	s := Settings{Given: map[string]string{}}
	known, _ := without(args, func(name string) bool {
		if set.Lookup(name) != nil || len(name) == 1 && set.ShorthandLookup(name) != nil {
			return false
		}
		s.Unknown = append(s.Unknown, name)
		return true
	})
	s.ValidationErr = set.Parse(known)
	set.Visit(func(f *pflag.Flag) { s.Given[f.Name] = strings.Trim(f.Value.String(), "[]") })
	return s
}

// without leaves out flags with their values.
func without(args []string, leave func(name string) bool) (kept, left []string) {
	for i := 0; i < len(args); i++ {
		name, isFlag := flagName(args[i])
		if !isFlag || !leave(name) {
			kept = append(kept, args[i])
			continue
		}
		left = append(left, args[i])
		if !strings.Contains(args[i], "=") && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
			i++ // its value
			left = append(left, args[i])
		}
	}
	return kept, left
}

// flagName is the name in a word that is a flag.
func flagName(word string) (string, bool) {
	name, long := strings.CutPrefix(word, "--")
	if !long {
		short, isFlag := strings.CutPrefix(word, "-")
		if !isFlag || short == "" {
			return "", false
		}
		return short[:1], true
	}
	name, _, _ = strings.Cut(name, "=")
	return name, name != ""
}

// Get returns the value of a flag, or otherwise if the flag is not set.
func (s Settings) Get(name, otherwise string) string {
	if value, given := s.Given[name]; given && value != "" {
		return value
	}
	return otherwise
}

// ClusterCIDRs returns the CIDRs in --allow-cluster-cidr or, without that flag, those in --cluster-cidr.
func (s Settings) ClusterCIDRs() []netip.Prefix {
	if s.allowsClusterCIDR() {
		return s.AllowedClusterCIDRs()
	}
	return s.prefixes("cluster-cidr")
}

// AllowedClusterCIDRs returns the CIDRs in --allow-cluster-cidr. If there are any, the controller manager runs with
// config.Route.WithClusterCIDRAllowed.
func (s Settings) AllowedClusterCIDRs() []netip.Prefix { return s.prefixes("allow-cluster-cidr") }

// Override applies the flags that override cloud.conf to a configuration and its report.
func (s Settings) Override(cfg *config.Config, report *config.Report) {
	if s.allowsClusterCIDR() {
		config.AllowClusterCIDR(cfg, report)
	}
}

// allowsClusterCIDR reports whether --allow-cluster-cidr has a value, even if that is a variable that could not be read.
func (s Settings) allowsClusterCIDR() bool {
	return strings.TrimSpace(s.Given["allow-cluster-cidr"]) != ""
}

// prefixes returns the valid CIDRs in a flag.
func (s Settings) prefixes(flag string) []netip.Prefix {
	var all []netip.Prefix
	for text := range strings.SplitSeq(s.Given[flag], ",") {
		if prefix, err := netip.ParsePrefix(strings.TrimSpace(text)); err == nil {
			all = append(all, prefix.Masked())
		}
	}
	return all
}

// runsController reports whether --controllers includes the controller of these names. As in the framework, the first
// entry that names it decides.
func (s Settings) runsController(names ...string) bool {
	controllers := strings.Split(s.Get("controllers", "*"), ",")
	for _, entry := range controllers {
		if name, off := strings.CutPrefix(entry, "-"); slices.Contains(names, name) {
			return !off
		}
	}
	return slices.Contains(controllers, "*")
}

// RoutesOff returns the flag that turns pod routes off, or "". --allow-cluster-cidr overrides these flags.
func (s Settings) RoutesOff() string {
	switch {
	case s.allowsClusterCIDR():
		return ""
	case s.Given["configure-cloud-routes"] == "false":
		return "--configure-cloud-routes=false"
	case !s.runsController("route", "node-route-controller"):
		return "--controllers=" + s.Given["controllers"]
	}
	return ""
}

// ServicesOff returns the flag that turns load balancers off, or "".
func (s Settings) ServicesOff() string {
	if !s.runsController("service", "service-lb-controller") {
		return "--controllers=" + s.Given["controllers"]
	}
	return ""
}
