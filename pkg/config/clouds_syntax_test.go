package config_test

import (
	"fmt"
	"io/fs"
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
	{"    auth:", "\tauth:", 3, "tab"},
	{"      username", "    \tusername", 5, "tab"},
	{"    auth:", "    auth:\u00a0", 3, "no-break space"},
	{"auth_url: ", "auth_url:\u00a0", 4, "no-break space"},
	{"password: ", "password:\u00a0", 7, "no-break space"},
	{"password: ", "password\u200b: ", 7, "invisible"},
	{"  ", "\u00a0\u00a0", 2, "no-break space"},
	{"clouds:", "```yaml\nclouds:", 1, "Markdown"},
	{"R\n", "R\n```\n", 9, "Markdown"},
	{"    region_name", "=======\n    region_name", 8, "merge conflict"},
	{"username: ", "username:", 5, "no space after the colon"},
	{"username: ", "username=", 5, "not YAML"},
	{soundClouds, "[Global]\npassword=" + marker, 1, "format of cloud.conf"},
	{soundClouds, "#!/bin/sh\nexport OS_PASSWORD=" + marker, 2, "shell script"},
	{"alice", "{{ user }}", 5, "placeholder"},
	{"alice", "al\xefce", 5, "not UTF-8"},
	{"alice", "al\x1bice", 5, "control character"},
	{marker, `"` + marker, 7, "not closed"},
	{marker, `"a"` + marker + `"`, 7, "follows the closing quote"},
	{marker, `"\q` + marker + `"`, 7, "backslash"},
	{marker, "@" + marker, 7, "reserves"},
	{marker, "*" + marker, 7, "begins with *"},
	{marker, "!" + marker, 7, "meaning in YAML"},
	{marker, "#" + marker, 7, "meaning in YAML"},
	{marker, "a: " + marker, 7, "colon"},
	{"      project_id", "     project_id", 6, "not valid YAML"},
	{"      project_id", "       project_id", 6, "not valid YAML"},
	{"  it:\n", "", 7, "the name is missing"},
	{"  it:", "- it:", 1, "a list"},
}

func TestCloudsFile_BrokenIsOneError(t *testing.T) {
	for _, test := range brokenClouds {
		for _, end := range []string{"\n", "\r\n"} {
			text := strings.ReplaceAll(strings.ReplaceAll(soundClouds, test.from, test.to), "\n", end)
			env, dir := environment(t, nil, map[string]string{"cwd/clouds.yaml": text})
			_, report := config.Read(strings.NewReader(useClouds), "cloud.conf", env)
			got, place := lines(report, config.Error), fmt.Sprintf("error %s/cwd/clouds.yaml:%d: ", dir, test.line)
			if len(got) != 1 || !strings.HasPrefix(got[0], place) || !strings.Contains(got[0], test.cause) || strings.Contains(everything(report), marker) {
				t.Errorf("%q: got %q, want line %d and %q alone, without the secret", test.to, got, test.line, test.cause)
			}
		}
	}
}

func TestCloudsFile_BrokenSecureFileOfTwoSections(t *testing.T) {
	env, dir := environment(t, nil, map[string]string{"cwd/clouds.yaml": cloudWith("", yamlUser), "cwd/secure.yaml": "clouds:\n\tit: {}\n"})
	_, report := config.Read(strings.NewReader(useClouds+"[Global \"b\"]\nuse-clouds\n"), "cloud.conf", env)
	expect(t, report, dir, []string{"error DIR/cwd/secure.yaml:2: the line is indented with a tab"})
}

// A file that has all that is needed stays usable.
func TestCloudsFile_HarmlessMistakes(t *testing.T) {
	for text, want := range map[string][]string{
		soundClouds + "    note: |\n      a=b\n      ```\n":                   nil,
		strings.Replace(soundClouds, "region_name:", "region_name\u00a0:", 1): {"warning DIR/cwd/clouds.yaml:8: the line has a no-break space"},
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
