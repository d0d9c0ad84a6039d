package config

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"underlay/internal/lists"
)

// EndpointOverride is the URL of a service according to clouds.yaml. It applies only if the catalog lacks the service,
// because a file that was copied from a workstation may name an address that pods cannot reach.
type EndpointOverride struct {
	// Service is the official service type, such as "block-storage".
	Service string
	// Region is the region to which clouds.yaml limits the URL, or "".
	Region string
	// URL may contain ProjectIDPlaceholder.
	URL string
}

// ProjectIDPlaceholder stands for the token's project in the URL of an EndpointOverride.
const ProjectIDPlaceholder = "%(project_id)s"

// serviceKeyPrefixes has the services that Underlay looks up in the catalog, with their names in the keys of
// clouds.yaml. An earlier name takes precedence.
var serviceKeyPrefixes = map[string][]string{
	"block-storage": {"block_storage", "volumev3", "volume", "block_store"},
	"compute":       {"compute"},
	"key-manager":   {"key_manager"},
	"load-balancer": {"load_balancer"},
	"network":       {"network"},
}

// endpointKey matches the keys with which openstacksdk selects an endpoint (openstack/config/cloud_region.py). Its
// submatch is the key without the service's name.
var endpointKey = regexp.MustCompile(`(?:^|[._])(endpoint_override|endpoint_type|endpoint|interfaces?|region_name|service_type|service_name|url)$`)

// endpointSetting is a key of a cloud in clouds.yaml that selects an endpoint.
type endpointSetting struct {
	file string
	// path is the key as it is written. name has underscores for hyphens, which openstacksdk treats alike.
	path, name string
	// kind is the submatch of endpointKey.
	kind string
	// value is "" for a list or a mapping.
	value string
	// region is set for a key in the values of an item of regions.
	region string
}

// readEndpointSettings sets the endpoint overrides of a [Global] section, and warns about each key of its cloud in
// clouds.yaml that may not have the effect that it has for the openstack command. The section must be converted.
func (r *reader) readEndpointSettings(b *block) {
	g := b.target.(*Global)
	warn := func(s endpointSetting, message, advice string) {
		r.add(Problem{Severity: Warning, Kind: endpointInCloudsFile, File: s.file, Section: b.section.Name, Subsection: b.name, Key: clip(s.path), Message: message, Advice: advice})
	}
	if items, file := regionsOf(b.clouds); len(items) > 0 && g.Region == "" {
		warn(endpointSetting{file: file, path: "regions"}, "the list does not select a region, so the catalog's only region is used, or the one that has the nodes' servers", "write region_name")
	}
	settings := regionalEndpointSettings(b.clouds, g.Region)
	if g.Region == "" {
		for _, s := range settings {
			warn(s, "the key has no effect, because no region is selected", "write region_name")
		}
		settings = nil
	}
	for _, e := range b.clouds {
		settings = appendEndpointSettings(settings, endpointSetting{file: e.file}, e.fields)
	}
	for _, s := range settings {
		switch service, isOverride := s.overriddenService(); {
		case isOverride:
			message, advice := b.addEndpointOverride(g, service, s, settings)
			warn(s, message, advice)
		case !b.reads(s) && !s.agreesWith(g):
			warn(s, "the key has no effect: Underlay logs in at auth-url, and selects the endpoints of all services by region and os-endpoint-type", s.advice())
		}
	}
}

// addEndpointOverride adds the override to g if it is usable, and returns the warning about it.
func (b *block) addEndpointOverride(g *Global, service string, s endpointSetting, all []endpointSetting) (message, advice string) {
	const noEffect = "the key has no effect, because "
	region := s.region
	if named, _ := firstValue(b.clouds, "region_name"); region == "" {
		region = scalar(named)
	}
	authURL, _ := firstValue(b.clouds, "auth.auth_url")
	_, faults := checkURL(&Key{}, strings.ReplaceAll(s.value, ProjectIDPlaceholder, "project"))
	switch preferred := preferredOverride(service, all); {
	case preferred != s:
		return noEffect + clip(preferred.path) + " takes precedence", "remove it"
	case failed(faults):
		return noEffect + "its value is not an http or https URL without a user name, query or fragment", "correct or remove it"
	case authURL != nil && hostOf(scalar(authURL)) != hostOf(g.AuthURL): // the token must not be sent to another cloud
		return noEffect + "auth-url names another host than auth.auth_url", "use the same URL in both files"
	case region != "" && region != g.Region:
		return noEffect + "it is for the region " + quote(clip(region)), "use a cloud of clouds.yaml that has the selected region"
	}
	g.EndpointOverrides = append(g.EndpointOverrides, EndpointOverride{Service: service, Region: region, URL: s.value})
	return fmt.Sprintf("the key has no effect if the catalog has an endpoint of the service %q for the selected region and interface", service),
		"if the catalog has one, remove the key; otherwise check that pods can reach this URL"
}

func hostOf(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return strings.ToLower(u.Hostname())
}

// firstValue returns the value of a dotted path in the first entry that has it, and the file of that entry.
func firstValue(entries []entry, path string) (value any, file string) {
	for _, e := range entries {
		if found := e.lookup(path); found != nil {
			return found, e.file
		}
	}
	return nil, ""
}

// regionsOf returns the items of a cloud's list regions, and the file that has it.
func regionsOf(entries []entry) (items []any, file string) {
	regions, file := firstValue(entries, "regions")
	items, _ = regions.([]any)
	return items, file
}

// regionalEndpointSettings returns the settings in the list regions for one region, or for all regions if it is "".
func regionalEndpointSettings(entries []entry, region string) []endpointSetting {
	var all []endpointSetting
	items, file := regionsOf(entries)
	for _, item := range items {
		fields, _ := mapping(item)
		if name := scalar(fields["name"]); name != "" && (region == "" || name == region) {
			values, _ := mapping(fields["values"])
			all = appendEndpointSettings(all, endpointSetting{file: file, region: name}, values)
		}
	}
	return all
}

// appendEndpointSettings appends the settings in fields whose names are not in the list yet. parent has their file and
// region, and the beginning of their paths.
func appendEndpointSettings(all []endpointSetting, parent endpointSetting, fields map[string]any) []endpointSetting {
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		s := parent
		s.path += key
		s.name, s.value = strings.ReplaceAll(s.path, "-", "_"), scalar(fields[key])
		match := endpointKey.FindStringSubmatch(s.name)
		switch auth, _ := mapping(fields[key]); {
		case s.path == "auth":
			s.path += "."
			all = appendEndpointSettings(all, s, auth)
		case match == nil, fields[key] == nil, fields[key] == "":
		case !slices.ContainsFunc(all, func(other endpointSetting) bool { return other.name == s.name }):
			s.kind = match[1]
			all = append(all, s)
		}
	}
	return all
}

// overrideNames returns the keys that override the endpoint of a service, in the order of their precedence.
func overrideNames(service string) []string {
	var names []string
	for _, suffix := range []string{"_endpoint_override", "_endpoint"} {
		for _, prefix := range serviceKeyPrefixes[service] {
			names = append(names, prefix+suffix)
		}
	}
	return names
}

// overriddenService returns the service whose endpoint the setting overrides, if Underlay uses that service.
func (s endpointSetting) overriddenService() (string, bool) {
	for service := range serviceKeyPrefixes {
		if slices.Contains(overrideNames(service), s.name) {
			return service, true
		}
	}
	return "", false
}

// preferredOverride returns the override of a service that takes precedence. The list must have one.
func preferredOverride(service string, all []endpointSetting) endpointSetting {
	names := overrideNames(service)
	overrides := lists.Filter(all, func(s endpointSetting) bool { return slices.Contains(names, s.name) })
	return slices.MinFunc(overrides, func(a, b endpointSetting) int { return slices.Index(names, a.name) - slices.Index(names, b.name) })
}

// reads reports whether the setting is the source of a key of the section.
func (b *block) reads(s endpointSetting) bool {
	isSource := func(key Key) bool { return slices.Contains(key.Clouds, s.path) }
	return s.region == "" && s.value != "" && slices.ContainsFunc(b.section.Keys, isSource)
}

// agreesWith reports whether the setting selects what is used anyway.
func (s endpointSetting) agreesWith(g *Global) bool {
	switch s.kind {
	case "interface", "endpoint_type":
		return strings.TrimSuffix(strings.ToLower(s.value), "url") == g.EndpointType
	case "region_name":
		return s.value != "" && s.value == g.Region
	default:
		return s.value != "" && s.value == g.AuthURL && strings.HasSuffix(s.name, "auth_url")
	}
}

func (s endpointSetting) advice() string {
	switch s.kind {
	case "interface", "interfaces", "endpoint_type":
		return "remove it, or write one interface for all services"
	case "region_name":
		return "remove it, or write one region_name for all services"
	default:
		return "remove it, unless other programs need it"
	}
}
