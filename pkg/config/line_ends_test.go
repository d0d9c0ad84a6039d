package config_test

import (
	"strings"
	"testing"

	"underlay/pkg/config"
)

func TestEnvironment_WindowsLineEnds(t *testing.T) {
	for name, test := range map[string]struct {
		variables map[string]string
		errors    int
	}{
		"an openrc": {map[string]string{
			"OS_AUTH_URL": "https://k/v3\r", "OS_USERNAME": "u\r", "OS_PASSWORD": marker + "\r", "OS_PROJECT_ID": "p\r",
			"OS_USER_DOMAIN_NAME": "Default\r", "OS_REGION_NAME": "RegionOne\r", "OS_INTERFACE": "public\r",
		}, 2},
		"one variable": {map[string]string{
			"OS_AUTH_URL": "https://k/v3", "OS_USER_ID": "u", "OS_PASSWORD": marker, "OS_PROJECT_ID": "p", "OS_REGION_NAME": "RegionOne\r",
		}, 0},
		"the cloud": {map[string]string{"OS_CLOUD": "it\r"}, 1},
		"the file":  {map[string]string{"OS_CLOUD": "it", "OS_CLIENT_CONFIG_FILE": "clouds.yaml\r"}, 1},
	} {
		env, _ := environment(t, test.variables, map[string]string{"cwd/clouds.yaml": soundClouds})
		_, report := config.Read(strings.NewReader("[Global]\n"), "cloud.conf", env)
		if report.Count(config.Error) != test.errors || report.Count(config.Warning) != 1 {
			t.Errorf("%s: got %q, want %d errors and one warning", name, lines(report, config.Warning), test.errors)
		}
		for _, problem := range lines(report, config.Warning) {
			if !strings.Contains(problem, "Windows line ends") || strings.Contains(problem, marker) {
				t.Errorf("%s: got %q, want the line ends named, and no secret", name, problem)
			}
		}
	}
}

func TestQuoting_AdviceHasNoWhitespace(t *testing.T) {
	for _, space := range []string{`\r`, `\r\n`, `\v`, `\u3000`} {
		env, _ := environment(t, nil, map[string]string{"cwd/clouds.yaml": strings.Replace(soundClouds, ": R\n", `: "R`+space+`"`, 1)})
		_, report := config.Read(strings.NewReader(useClouds), "cloud.conf", env)
		if got := lines(report, config.Warning); len(got) != 1 || !strings.HasSuffix(got[0], "write region=R") {
			t.Errorf("%s: got %q, want the advice region=R", space, got)
		}
	}
}
