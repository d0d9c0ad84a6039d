package config

import (
	"regexp"
	"slices"
	"strings"
)

// Protection is a kind of setting that limits who can reach a load balancer, or that encrypts its traffic. Ignoring such
// a setting would expose a Service.
type Protection string

// The protections. Their values are stored in the load-balancer-settings annotation.
const (
	Internal     Protection = "internal"
	SourceRanges Protection = "source-ranges"
	TLS          Protection = "tls"
	Restrictions Protection = "restrict"
)

// IgnoredProtection is a key of cloud.conf that has no effect, and that may have been meant as a protection.
type IgnoredProtection struct {
	// Key is the key with its section, as in `[LoadBalancerClass "private"] internal-lb`.
	Key   string
	Meant Protection
	// Class is the load balancer class that has the key, or "" if the key may be meant for all Services.
	Class string
	// Advice says how to correct the line.
	Advice string
}

// protectiveKeys are the keys of [LoadBalancer] that request a protection.
var protectiveKeys = map[string]Protection{"internal-lb": Internal, "restrict": Restrictions, "default-tls-container-ref": TLS}

// maxNameLength is the length of the longest name that an annotation can have.
const maxNameLength = 63

// MeantProtection returns the protection that an unknown key or annotation may request, or "". It judges by the words
// in the name, and tolerates a typo in each long word. A value such as "false" requests no protection.
func MeantProtection(name, value string) Protection {
	if len(name) > maxNameLength {
		return ""
	}
	words, value := SplitName(name), strings.ToLower(strings.TrimSpace(value))
	switch {
	case words.meanInternal(value):
		return Internal
	case IsOff(value), words.Have("passthrough"):
		return ""
	case words.meanSourceRanges():
		if ListsAllClients(value) {
			return ""
		}
		return SourceRanges
	case words.Have("tls", "mtls", "tsl", "ssl", "sni", "cert", "certs", "certificate", "ciphers", "encrypt"):
		return TLS
	case words.Have("restrict") && !slices.Contains(words, "unrestricted"):
		return Restrictions
	}
	return ""
}

// IsOff reports whether a value turns a setting off.
func IsOff(value string) bool {
	return slices.Contains([]string{"", "false", "no", "off", "0", "none", "disabled"}, strings.ToLower(strings.TrimSpace(value)))
}

// ListsAllClients reports whether a list of CIDRs, separated by commas, includes all IPv4 addresses.
func ListsAllClients(value string) bool {
	return slices.Contains(strings.Fields(strings.ReplaceAll(value, ",", " ")), "0.0.0.0/0")
}

// IsInternalSwitch reports whether a setting that may mean Internal is about the load balancer as a whole. That is false
// for a name such as internal-ip or private-net-name, whose value is an address or a name.
func IsInternalSwitch(name, value string) bool {
	words, switches := SplitName(name), []string{"true", "yes", "on", "1", "enabled", "false", "internal", "private"}
	return len(words) == 1 || words[len(words)-1:].Have("lb", "balancer") || slices.Contains(switches, strings.ToLower(strings.TrimSpace(value)))
}

// NameWords are the words of a key's name, in lower case.
type NameWords []string

var wordPattern = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+`)

// SplitName splits a name at punctuation and at capital letters.
func SplitName(name string) NameWords {
	return strings.Fields(strings.ToLower(strings.Join(wordPattern.FindAllString(name, -1), " ")))
}

// minLongWord is the length from which a word is recognized despite a typo, and inside other words.
const minLongWord = 6

// Have reports whether the name has one of the terms.
func (w NameWords) Have(terms ...string) bool {
	joined := strings.Join(w, "")
	return slices.ContainsFunc(terms, func(term string) bool {
		if len(term) < minLongWord {
			return slices.Contains(w, term)
		}
		return strings.Contains(joined, term) || slices.ContainsFunc(w, func(word string) bool { return isTypo(word, term) })
	})
}

// isTypo reports whether word differs from term by one edit. "interval" is a word of its own.
func isTypo(word, term string) bool { return word != "interval" && distance(word, term, 1) == 1 }

func (w NameWords) meanInternal(value string) bool {
	switch {
	case w.Have("network", "subnet", "endpoint", "interface", "url", "dns", "domain", "hostname", "key", "port", "traffic", "pool"):
		return false // the name describes something other than the load balancer
	case w.Have("internal", "private", "nofloating", "disablefloating", "skipfloating", "withoutfloating"):
		return !IsOff(value)
	case w.Have("scheme", "visibility", "lbtype", "balancertype"), slices.Equal(w, NameWords{"type"}):
		return value == "internal" || value == "private"
	default:
		return value == "false" && w.Have("public", "external", "floatingip") && !w.Have("keep", "retain", "preserve", "delete", "release")
	}
}

func (w NameWords) meanSourceRanges() bool {
	ofSources := w.Have("source") && w.Have("range", "ranges", "cidr", "cidrs")
	allowed := w.Have("allowed", "allow") && w.Have("range", "ranges", "cidr", "cidrs", "ips", "sources") && !w.Have("unenforced")
	return ofSources || allowed || w.Have("sourcerange", "allowedcidr", "whitelist", "allowlist")
}

// ignoredSetting is a line that has no effect, because its key or its section is unknown.
type ignoredSetting struct {
	statement
	section, subsection string
}

// settingsAfterCarriageReturns returns the settings that follow a carriage return inside a line. Many editors show them on
// a line of their own, but gcfg reads them as part of the comment or value before them. They are attributed to
// [LoadBalancer], where a protection would take effect.
func settingsAfterCarriageReturns(text []byte) (settings []ignoredSetting) {
	for i, physical := range strings.Split(string(text), "\n") {
		_, rest, _ := strings.Cut(strings.TrimSpace(physical), "\r")
		for _, l := range split([]byte(strings.ReplaceAll(rest, "\r", "\n"))) {
			l.number = i + 1
			if s := parse(l); !s.header && s.fault == nil {
				settings = append(settings, ignoredSetting{statement: s, section: "LoadBalancer"})
			}
		}
	}
	return settings
}

// meantProtection returns the protection that the line may request, or "".
func (s ignoredSetting) meantProtection() Protection {
	value := s.value
	if s.bare {
		value = "true"
	}
	meant, intended := MeantProtection(s.name, value), intendedKey(s.name)
	switch {
	case meant == Internal && !IsInternalSwitch(s.name, value):
		return ""
	case protectiveKeys[intended] != "" && !IsOff(value):
		return protectiveKeys[intended]
	case s.bare, intended != "": // a bare word may be a piece of a secret
		return ""
	case meant == SourceRanges && SplitName(s.name).Have("cluster", "pod", "pods", "route", "routes"):
		return "" // it is about pod routes
	case meant == TLS && !strings.HasPrefix(strings.ToLower(s.section), "load"):
		return "" // it is about the connection to OpenStack
	}
	return meant
}

// class returns the name of the load balancer class that has the line, or "".
func (s ignoredSetting) class() string {
	if Misspelled(s.section, []string{loadBalancerClassSection.Name}) == "" {
		return ""
	}
	return s.subsection
}

// advice says how to correct a line that may request the protection. It never suggests internal-lb, which would release
// the floating IPs of all Services. For a line in a class, it suggests no key that applies outside the class.
func (s ignoredSetting) advice(meant Protection) string {
	key, then := intendedKey(s.name), " in each Service that needs it, and then remove the line"
	if s.class() != "" {
		then = " in each Service of the class, and then remove the line"
	}
	switch {
	case meant == Internal:
		return `set the annotation service.beta.kubernetes.io/openstack-internal-load-balancer: "true"` + then
	case meant == SourceRanges:
		return "set spec.loadBalancerSourceRanges" + then
	case protectiveKeys[key] == meant && s.class() == "":
		return "set " + key + " in [LoadBalancer] instead, or remove the line"
	case protectiveKeys[key] == TLS:
		return "set the annotation loadbalancer.openstack.org/" + key + then
	default:
		return "remove the line"
	}
}

// checkIgnoredProtections reports the ignored lines that may request a protection, and lists them in the configuration.
// The error of a line replaces its warning.
func (r *reader) checkIgnoredProtections() {
	conf := &r.config.LoadBalancer
	for _, s := range r.ignored {
		meant := s.meantProtection()
		given := meant == Internal && conf.InternalLB || meant == TLS && conf.DefaultTLSContainerRef != ""
		if meant == "" || given || !conf.Enabled {
			continue
		}
		r.report.Problems = slices.DeleteFunc(r.report.Problems, func(p Problem) bool { return p.Line == s.number && p.File == r.name && p.Severity == Warning })
		held := "no new public Service"
		if s.class() != "" {
			held += " of this class"
		}
		r.add(Problem{
			Severity: Error, Kind: ProtectionIgnored, Line: s.number, Section: s.section, Subsection: s.subsection, Key: s.name, Excerpt: s.excerpt(nil),
			Message: "the line has no effect, but may be meant to protect load balancers, so " + held + " is served",
			Advice:  s.advice(meant),
		})
		conf.IgnoredProtections = append(conf.IgnoredProtections, IgnoredProtection{
			Key: header(clip(s.section), clip(s.subsection)) + " " + clip(s.name), Meant: meant, Class: s.class(), Advice: s.advice(meant),
		})
	}
}

// intendedKey returns the key of any section that an ignored name probably means, or "".
func intendedKey(name string) string {
	var names []string
	for i := range sections {
		if key := sections[i].key(hyphens(name)); key != nil {
			return key.Name
		}
		names = append(names, sections[i].keyNames()...)
	}
	return Misspelled(hyphens(name), names)
}
