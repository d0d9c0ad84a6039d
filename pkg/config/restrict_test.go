package config_test

import (
	"slices"
	"testing"

	"underlay/pkg/config"
)

func TestRestricts(t *testing.T) {
	all := []config.Restriction{
		config.RestrictSharing, config.RestrictAddresses, config.RestrictCertificates, config.RestrictMembers, config.RestrictCloudIDs,
	}
	for line, want := range map[string][]config.Restriction{
		"":                                     nil,
		"restrict=":                            nil,
		"restrict=addresses\nrestrict=members": {config.RestrictAddresses, config.RestrictMembers},
		"restrict=all":                         all,
		"restrict=members,ALL":                 all,
		"restrict=Cloud-IDs , sharing":         {config.RestrictSharing, config.RestrictCloudIDs},
	} {
		conf, report := read(sound + "[LoadBalancer]\n" + line + "\n")
		got := slices.DeleteFunc(slices.Clone(all), func(r config.Restriction) bool { return !conf.LoadBalancer.Restricts(r) })
		if len(report.Problems) > 0 || !slices.Equal(got, want) {
			t.Errorf("%q: got %v and the problems %v, want %v", line, got, report.Problems, want)
		}
	}
}
