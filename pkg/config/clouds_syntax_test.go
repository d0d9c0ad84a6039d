package config_test

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"underlay/pkg/config"
)

const soundClouds = `clouds:
  it:
    auth:
      auth_url: https://k/v3
      username: alice
      project_id: p
      password: ` + marker + `
    region_name: R
`

// brokenClouds are changes to soundClouds, and the line and the cause that they are reported with.
var brokenClouds = []struct {
	from, to string
	line     int
	cause    string
}{
	{"    auth:", "\tauth:", 3, "not valid YAML"},
	{"      username", "    \tusername", 5, "not valid YAML"},
	{"    auth:", "    auth:\u00a0", 3, "invisible"},
	{"auth_url: ", "auth_url:\u00a0", 4, "invisible"},
	{"password: ", "password:\u00a0", 7, "invisible"},
	{"password: ", "password\u200b: ", 7, "invisible"},
	{"  ", "\u00a0\u00a0", 2, "invisible"},
	{"clouds:", "```yaml\nclouds:", 1, "not valid YAML"},
	{"R\n", "R\n```\n", 9, "not valid YAML"},
	{"    region_name", "=======\n    region_name", 8, "not valid YAML"},
	{"username: ", "username:", 5, "not valid YAML"},
	{"username: ", "username=", 5, "not valid YAML"},
	{soundClouds, "[Global]\npassword=" + marker, 1, "keys and values"},
	{soundClouds, "#!/bin/sh\nexport OS_PASSWORD=" + marker, 1, "keys and values"},
	{"alice", "{{ user }}", 5, "not valid YAML"},
	{"alice", "al\xefce", 5, "not valid YAML"},
	{"alice", "al\x1bice", 5, "not valid YAML"},
	{marker, `"` + marker, 7, "not valid YAML"},
	{marker, `"a"` + marker + `"`, 7, "not valid YAML"},
	{marker, `"\q` + marker + `"`, 7, "not valid YAML"},
	{marker, "@" + marker, 7, "not valid YAML"},
	{marker, "*" + marker, 7, "not valid YAML"},
	{marker, "!" + marker, 7, "single quotes"},
	{marker, "#" + marker, 7, "single quotes"},
	{marker, "a: " + marker, 7, "not valid YAML"},
	{"      project_id", "     project_id", 6, "not valid YAML"},
	{"      project_id", "       project_id", 6, "not valid YAML"},
	{"  it:\n", "", 7, "the name is missing"},
	{"  it:", "- it:", 1, "a list"},
}

func TestCloudsFile_BrokenHasFileAndLine(t *testing.T) {
	for _, test := range brokenClouds {
		for _, end := range []string{"\n", "\r\n"} {
			text := strings.ReplaceAll(strings.ReplaceAll(soundClouds, test.from, test.to), "\n", end)
			env, dir := environment(t, nil, map[string]string{"cwd/clouds.yaml": text})
			_, report := config.Read(strings.NewReader(useClouds), "cloud.conf", env)
			got, place := lines(report, config.Warning), fmt.Sprintf(" %s/cwd/clouds.yaml:%d: ", dir, test.line)
			found := slices.ContainsFunc(got, func(p string) bool { return strings.Contains(p, place) && strings.Contains(p, test.cause) })
			if !found || report.Count(config.Error) != 1 || strings.Contains(everything(report), marker) {
				t.Errorf("%q: got %q, want one error, and line %d with %q, without the secret", test.to, got, test.line, test.cause)
			}
		}
	}
}

func TestCloudsFile_BrokenSecureFileOfTwoSections(t *testing.T) {
	env, dir := environment(t, nil, map[string]string{"cwd/clouds.yaml": cloudWith("", yamlUser), "cwd/secure.yaml": "clouds:\n\tit: {}\n"})
	_, report := config.Read(strings.NewReader(useClouds+"[Global \"b\"]\nuse-clouds\n"), "cloud.conf", env)
	expect(t, report, dir, []string{"error DIR/cwd/secure.yaml:2: the file is not valid YAML"})
}

// A file that has all that is needed stays usable.
func TestCloudsFile_HarmlessMistakes(t *testing.T) {
	for text, want := range map[string][]string{
		soundClouds + "    note: |\n      a=b\n      ```\n":                   nil,
		strings.Replace(soundClouds, "region_name:", "region_name\u00a0:", 1): {"warning DIR/cwd/clouds.yaml:8: the line has an invisible character"},
	} {
		env, dir := environment(t, nil, map[string]string{"cwd/clouds.yaml": text})
		_, report := config.Read(strings.NewReader(useClouds), "cloud.conf", env)
		expect(t, report, dir, want)
	}
}

func TestCloudsFile_GivenAsCloudConf(t *testing.T) {
	for _, text := range []string{
		soundClouds, "\ufeff" + soundClouds, "# From the dashboard\n---\n" + soundClouds, "```yaml\n" + soundClouds + "```\n",
		`{"clouds": {"it": {"auth": {"password": "` + marker + `"}}}}`,
	} {
		_, report := read(text)
		expect(t, report, "DIR", []string{"error cloud.conf: the file is a clouds.yaml, not a cloud.conf; use a cloud.conf that names it"})
	}
}

// FuzzCloudsFile reads any text as clouds.yaml. Reading never panics, and reports only lines that exist.
func FuzzCloudsFile(f *testing.F) {
	for _, test := range brokenClouds {
		f.Add(strings.ReplaceAll(soundClouds, test.from, test.to))
	}
	f.Fuzz(func(t *testing.T, text string) {
		env := config.Env{CloudsDirs: []string{"."}, ReadFile: func(path string) ([]byte, error) {
			if path != "clouds.yaml" {
				return nil, fs.ErrNotExist
			}
			return []byte(text), nil
		}}
		_, report := config.Read(strings.NewReader(useClouds), "cloud.conf", env)
		last := strings.Count(text, "\n") + strings.Count(text, "\r") + 1
		for _, p := range report.Problems {
			if p.Message == "" || p.Line < 0 || p.File == "clouds.yaml" && p.Line > last {
				t.Errorf("problem %+v of a file with %d lines", p, last)
			}
		}
	})
}
