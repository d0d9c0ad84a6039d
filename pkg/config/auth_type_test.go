package config_test

import (
	"strings"
	"testing"

	"underlay/pkg/config"
)

const (
	useClouds     = "[Global]\nuse-clouds=true\n"
	yamlUser      = "username: alice, project_id: p"
	yamlPassword  = yamlUser + ", password: " + marker
	confPassword  = "username=bob\npassword=" + marker + "\ntenant-id=p\n"
	confKeystone  = "[Global]\nauth-url=https://k/v3\n"
	singleSignOn  = "v3samlpassword"
	yamlFederated = "auth_type: " + singleSignOn
)

// cloudWith returns a clouds.yaml with one cloud.
func cloudWith(settings, auth string) string {
	return "clouds:\n  it:\n    " + settings + "\n    auth: {auth_url: 'https://k/v3', " + auth + "}\n"
}

// expectRefusal checks that the one error names the type; "" expects none.
func expectRefusal(t *testing.T, conf string, variables, files map[string]string, name string) {
	t.Helper()
	env, _ := environment(t, variables, files)
	_, report := config.Read(strings.NewReader(conf), "cloud.conf", env)
	got := lines(report, config.Error)
	switch {
	case name == "" && len(got) > 0:
		t.Errorf("got %q, want no error", got)
	case name != "" && (len(got) != 1 || !strings.Contains(got[0], `"`+name+`"`) || !strings.Contains(got[0], "application credential")):
		t.Errorf("got %q, want one error that names %s and the way out", got, name)
	case strings.Contains(everything(report), marker):
		t.Errorf("a secret is shown in:\n%s", everything(report))
	}
}

// The names are keystoneauth's entry points, openstacksdk's aliases, and plugins of others.
func TestAuthType_Plugins(t *testing.T) {
	for name := range strings.FieldsSeq(`none None noauth http_basic admin_token token_endpoint
		v3oidcdeviceauthz v3oidcauthcode v3oauth1 v3kerberos v3totp v3fedkerb v3tokenlessauth v3adfspassword
		v3samlpassword v3multifactor v3oauth2clientcredential v3oauth2mtlsclientcredential v3websso`) {
		for _, auth := range []string{yamlPassword, yamlUser, "project_id: p"} {
			expectRefusal(t, useClouds, nil, map[string]string{"cwd/clouds.yaml": cloudWith("auth_type: "+name, auth)}, name)
		}
	}
	for name := range strings.FieldsSeq(`password v2password v3password Password token v2token v3token v3applicationcredential
		application_credential null ''`) {
		expectRefusal(t, useClouds, nil, map[string]string{"cwd/clouds.yaml": cloudWith("auth_type: "+name, yamlPassword)}, "")
	}
}

func TestAuthType_Sources(t *testing.T) {
	type texts = map[string]string
	clouds := func(settings, auth string) texts { return texts{"cwd/clouds.yaml": cloudWith(settings, auth)} }
	shell := texts{"OS_AUTH_TYPE": singleSignOn, "OS_USERNAME": "alice", "OS_PASSWORD": marker, "OS_PROJECT_ID": "p"}
	const credential = "application_credential_id: a, application_credential_secret: " + marker
	for _, test := range []struct {
		name, conf       string
		variables, files texts
		want             string
	}{
		{"secure.yaml", useClouds, nil, texts{
			"cwd/clouds.yaml": cloudWith("auth_type: password", yamlPassword), "cwd/secure.yaml": "clouds: {it: {" + yamlFederated + "}}",
		}, singleSignOn},
		{"a profile", useClouds, nil, texts{
			"cwd/clouds.yaml": cloudWith("profile: v", yamlPassword), "cwd/clouds-public.yaml": "public-clouds: {v: {" + yamlFederated + "}}",
		}, singleSignOn},
		{"the older key", useClouds, nil, clouds("auth_plugin: v3totp", yamlPassword), "v3totp"},
		{"the environment", confKeystone, shell, nil, singleSignOn},
		{"cloud.conf", confKeystone + confPassword + "auth-type=" + singleSignOn, nil, nil, singleSignOn},
		{"a named cloud", confKeystone + confPassword + "[Global \"b\"]\nuse-clouds\n", nil, clouds(yamlFederated, yamlPassword), singleSignOn},
		{"its password in the environment", useClouds, texts{"OS_PASSWORD": marker}, clouds(yamlFederated, yamlUser), singleSignOn},
		{"its password in cloud.conf", useClouds + "password=" + marker, nil, clouds(yamlFederated, yamlUser), singleSignOn},
		{"its password for a trust", useClouds + "trust-id=t", nil, clouds(yamlFederated, yamlPassword), singleSignOn},
		{"two factors", useClouds, nil, clouds("auth_type: v3multifactor", yamlPassword+", auth_methods: [v3password, v3totp]"), "v3multifactor"},
		{"a token for one endpoint", useClouds, nil, clouds("auth_type: admin_token", "token: "+marker), "admin_token"},

		{"one factor", useClouds, nil, clouds("auth_type: v3multifactor", yamlPassword+", auth_methods: [v3password]"), ""},
		{"a profile that is overridden", useClouds, nil, texts{
			"cwd/clouds.yaml":        cloudWith("profile: v\n    auth_type: v3password", yamlPassword),
			"cwd/clouds-public.yaml": "public-clouds: {v: {" + yamlFederated + "}}",
		}, ""},
		{"another cloud's", useClouds + "cloud=it", nil, texts{
			"cwd/clouds.yaml": cloudWith("", yamlPassword) + "  other: {" + yamlFederated + "}\n",
		}, ""},
		{"a shell beside cloud.conf", confKeystone + confPassword, shell, nil, ""},
		{"a shell beside clouds.yaml", useClouds, shell, clouds("", yamlPassword), ""},
		{"a shell that overrides the type", useClouds, texts{"OS_AUTH_TYPE": "password", "OS_PASSWORD": marker}, clouds(yamlFederated, yamlUser), ""},
		{"a user of cloud.conf", useClouds + confPassword, nil, clouds(yamlFederated, yamlPassword), ""},
		{"a trustee of cloud.conf", useClouds + "trust-id=t\ntrustee-id=u\ntrustee-password=x", nil, clouds(yamlFederated, yamlPassword), ""},
		{"an application credential of cloud.conf", useClouds + "application-credential-id=a\napplication-credential-secret=x", shell,
			clouds(yamlFederated, yamlPassword), ""},
		{"an application credential beside it", useClouds, nil, clouds(yamlFederated, credential), ""},
		{"a token beside it", useClouds, nil, clouds(yamlFederated, "project_id: p, token: "+marker), ""},
	} {
		t.Run(test.name, func(t *testing.T) { expectRefusal(t, test.conf, test.variables, test.files, test.want) })
	}
}

func TestAuthType_SelectsMethod(t *testing.T) {
	shell := func(authType string) map[string]string {
		return map[string]string{
			"OS_AUTH_URL": "https://k/v3", "OS_PROJECT_ID": "p", "OS_USERNAME": "alice", "OS_PASSWORD": marker, "OS_TOKEN": "issued",
			"OS_APPLICATION_CREDENTIAL_ID": "a", "OS_APPLICATION_CREDENTIAL_SECRET": "s", "OS_AUTH_TYPE": authType,
			"OS_IDENTITY_PROVIDER": "idp", "OS_PROTOCOL": "openid", "OS_CLIENT_ID": "c", "OS_DISCOVERY_ENDPOINT": "https://idp/d",
		}
	}
	for name, c := range map[string]struct {
		conf, clouds string
		variables    map[string]string
		want         config.Method
	}{
		"token":                     {variables: shell("token"), want: config.ByToken},
		"password":                  {variables: shell("v3password"), want: config.ByPassword},
		"application credential":    {variables: shell("v3applicationcredential"), want: config.ByApplicationCredential},
		"OpenID Connect":            {variables: shell("v3oidcpassword"), want: config.ByOIDC},
		"clouds.yaml":               {conf: useClouds, clouds: cloudWith("auth_type: v3token", yamlPassword+", token: t"), want: config.ByToken},
		"cloud.conf":                {conf: confKeystone + confPassword + "token=t\nauth-type=token", want: config.ByToken},
		"type of an earlier source": {conf: useClouds, clouds: cloudWith("auth_type: token", "project_id: p"), variables: shell(""), want: config.ByToken},
		"its secret is missing":     {conf: useClouds, clouds: cloudWith("auth_type: token", yamlPassword), want: config.ByPassword},
		"a shell beside cloud.conf": {conf: confKeystone + confPassword, variables: shell("token"), want: config.ByPassword},
	} {
		t.Run(name, func(t *testing.T) {
			env, _ := environment(t, c.variables, map[string]string{"cwd/clouds.yaml": c.clouds})
			cfg, report := config.Read(strings.NewReader(c.conf), "cloud.conf", env)
			if got := cfg.Global.Method(); report.Err() != nil || got != c.want {
				t.Errorf("got %s and %v, want %s", got, report.Err(), c.want)
			}
		})
	}
}
