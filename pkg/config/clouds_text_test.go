package config_test

import (
	"strings"
	"testing"

	"underlay/pkg/config"
)

func TestCloudsFile_KeepsWrittenText(t *testing.T) {
	const file = `
shared: &shared {auth_url: "https://k/v3", user_id: VALUE}
clouds:
  other:
  VALUE:
    profile: VALUE
    auth:
      <<: *shared
      project_id: replaced
      project_id: VALUE
`
	for _, written := range []string{
		"0481172635409182", "12345678901234567890123456789012", "1234567890123456789012345678e012", "0123", "42", "0x1F",
		"1_000", "1.10", "1e5", "+7", ".inf", "NO", "True", "2024-01-31", `"null"`, `"~"`, `"007"`,
	} {
		want := strings.Trim(written, `"`)
		env, dir := environment(t, map[string]string{"OS_CLOUD": want}, map[string]string{
			"cwd/clouds.yaml":        strings.ReplaceAll(file, "VALUE", written),
			"cwd/secure.yaml":        strings.ReplaceAll("clouds: {VALUE: {auth: {password: VALUE}}}", "VALUE", written),
			"cwd/clouds-public.yaml": strings.ReplaceAll("public-clouds: {VALUE: {region_name: VALUE}}", "VALUE", written),
		})
		c, report := config.Read(strings.NewReader(useClouds), "cloud.conf", env)
		expect(t, report, dir, nil)
		got := config.Render(c, true)
		for _, key := range []string{"user-id", "tenant-id", "password", "region"} {
			if !strings.Contains(got, "\n"+key+"="+want+"\n") {
				t.Errorf("%s is not %s", key, want)
			}
		}
	}
}

func TestCloudsFile_BoolsAndNulls(t *testing.T) {
	for written, insecure := range map[string]bool{
		"False": true, "n": true, "OFF": true, "0": true, `"no"`: true,
		"Y": false, "true": false, "": false, "~": false, "NULL": false,
	} {
		env, _ := environment(t, nil, map[string]string{"cwd/clouds.yaml": soundClouds + "    profile: false\n    verify: " + written})
		c, report := config.Read(strings.NewReader(useClouds), "cloud.conf", env)
		if report.Err() != nil || c.Global.TLSInsecure != insecure {
			t.Errorf("verify: %s: got tls-insecure=%t (%v), want %t", written, c.Global.TLSInsecure, report.Err(), insecure)
		}
	}
}

func TestCloudsFile_UndefinedProfile(t *testing.T) {
	const (
		others  = "public-clouds: {other: {}}"
		problem = `error DIR/cwd/clouds.yaml: profile names "vendor", which is not defined in a clouds-public.yaml beside this file; ` +
			"remove profile, and write the vendor's auth_url"
	)
	withURL := soundClouds + "    profile: vendor\n"
	withoutURL := strings.Replace(withURL, "auth_url", "# auth_url", 1)
	for _, test := range []struct {
		files map[string]string
		want  []string
	}{
		{map[string]string{"cwd/clouds.yaml": withoutURL}, []string{problem}},
		{map[string]string{"cwd/clouds.yaml": withoutURL, "cwd/clouds-public.yaml": others}, []string{strings.Replace(problem, "profile", "[Global]: profile", 1)}},
		{map[string]string{"cwd/clouds.yaml": withURL, "cwd/clouds-public.yaml": others}, nil},
	} {
		env, dir := environment(t, nil, test.files)
		_, report := config.Read(strings.NewReader(useClouds), "cloud.conf", env)
		expect(t, report, dir, test.want)
	}
}
