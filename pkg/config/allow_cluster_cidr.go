package config

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// AllowClusterCIDR applies the flag --allow-cluster-cidr to a configuration and its report. The flag overrides all keys
// of [Route] but router-id, so their problems no longer count. cfg may be nil.
func AllowClusterCIDR(cfg *Config, report *Report) {
	if cfg != nil {
		cfg.Route = cfg.Route.WithClusterCIDRAllowed()
	}
	overridden := []string{"address-pairs-only", "allow-cluster-cidr", "on-link"}
	report.Problems = slices.DeleteFunc(report.Problems, func(p Problem) bool {
		return p.Section == routeSection.Name && (p.Severity == Note || slices.Contains(overridden, p.Key))
	})
	if len(report.Settings) == 0 {
		return
	}
	report.Settings = slices.DeleteFunc(report.Settings, func(s Setting) bool {
		return s.Section == routeSection.Name && slices.Contains(overridden, s.Key)
	})
	var added []Setting
	for _, key := range overridden {
		added = append(added, Setting{
			Section: routeSection.Name, Key: key, Value: strconv.FormatBool(key != "on-link"),
			Origin: Origin{Kind: FromSettings, Name: "--allow-cluster-cidr"},
		})
	}
	at := len(report.Settings)
	if routerID := slices.IndexFunc(report.Settings, func(s Setting) bool { return s.Section == routeSection.Name }); routerID >= 0 {
		at = routerID + 1
	}
	report.Settings = slices.Insert(report.Settings, at, added...)
}

// ParseClusterCIDRs reads the value of a flag with one CIDR or one of each family, and returns them in canonical form.
// The framework accepts no more (app/core.go, startRouteController).
func ParseClusterCIDRs(flag, list string) ([]netip.Prefix, error) {
	var cidrs []netip.Prefix
	var problems []error
	families := map[bool]netip.Prefix{}
	for item := range strings.SplitSeq(list, ",") {
		cidr, err := netip.ParsePrefix(strings.TrimSpace(item))
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %q is not a CIDR such as 10.244.0.0/16", flag, item))
			continue
		}
		cidr = cidr.Masked()
		if first, taken := families[cidr.Addr().Is4()]; taken {
			problems = append(problems, fmt.Errorf("%s: %s and %s are of the same address family; at most one CIDR per family is allowed", flag, first, cidr))
			continue
		}
		families[cidr.Addr().Is4()] = cidr
		cidrs = append(cidrs, cidr)
	}
	return cidrs, errors.Join(problems...)
}
