package config_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"underlay/pkg/config"
)

func TestMissingCredential_AdviceFitsSource(t *testing.T) {
	for name, c := range map[string]struct {
		conf, auth string
		variables  map[string]string
		want       string
	}{
		"cloud.conf":    {conf: confKeystone + "username=u\n", want: `write password=…$`},
		"clouds.yaml":   {conf: useClouds, auth: yamlUser, want: `set auth.password in \S*clouds.yaml, or the environment variable OS_PASSWORD$`},
		"its secret":    {conf: useClouds, auth: "application_credential_id: a", want: `auth.application_credential_secret .* OS_APPLICATION_CREDENTIAL_SECRET$`},
		"a named cloud": {conf: confKeystone + confPassword + "[Global \"b\"]\nuse-clouds\n", auth: yamlUser, want: `set auth.password in \S*clouds.yaml$`},
		"an openrc":     {variables: map[string]string{"OS_AUTH_URL": "https://k/v3", "OS_USERNAME": "u"}, want: `set the environment variable OS_PASSWORD$`},
	} {
		env, _ := environment(t, c.variables, map[string]string{"cwd/clouds.yaml": cloudWith("", c.auth)})
		_, report := config.Read(strings.NewReader(c.conf), "cloud.conf", env)
		if got := fmt.Sprint(report.Err()); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: got %q, want %s", name, got, c.want)
		}
	}
}
