package config_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"underlay/pkg/config"
)

const (
	confProvider  = confKeystone + "identity-provider=idp\nprotocol=openid\ntenant-id=p\n"
	confTokenFile = confProvider + "auth-type=v3oidcaccesstoken\naccess-token-file=/run/token\n"
	yamlProvider  = "identity_provider: idp, protocol: openid, project_id: p"
	yamlClient    = yamlProvider + ", client_id: c, client_secret: " + marker + ", discovery_endpoint: 'https://idp/d?app=1'"
)

func TestOIDC_Sources(t *testing.T) {
	type texts = map[string]string
	tokenFile := config.OIDC{IdentityProvider: "idp", Protocol: "openid", AccessTokenFile: "/run/token"}
	token := config.OIDC{IdentityProvider: "idp", Protocol: "openid", AccessToken: marker}
	client := config.OIDC{IdentityProvider: "idp", Protocol: "openid", ClientID: "c", ClientSecret: marker, DiscoveryEndpoint: "https://idp/d?app=1"}
	public := config.OIDC{
		IdentityProvider: "idp", Protocol: "openid", ClientID: "c", AccessTokenEndpoint: "https://idp/t", Scope: "openid email", AccessTokenType: "id_token",
	}
	openrc := texts{
		"OS_AUTH_TYPE": "v3oidcpassword", "OS_AUTH_URL": "https://k/v3", "OS_IDENTITY_PROVIDER": "idp", "OS_PROTOCOL": "openid", "OS_CLIENT_ID": "c",
		"OS_ACCESS_TOKEN_ENDPOINT": "https://idp/t", "OS_OPENID_SCOPE": "openid email", "OS_ACCESS_TOKEN_TYPE": "id_token",
		"OS_USERNAME": "alice", "OS_PASSWORD": marker, "OS_PROJECT_NAME": "p", "OS_PROJECT_DOMAIN_ID": "default",
	}
	credential := texts{"OS_APPLICATION_CREDENTIAL_ID": "a", "OS_APPLICATION_CREDENTIAL_SECRET": marker}
	for _, test := range []struct {
		name, conf, clouds string
		variables          texts
		// wantType is "" for credentials of Keystone.
		wantType string
		want     config.OIDC
	}{
		{"cloud.conf", confTokenFile, "", nil, config.OIDCAccessToken, tokenFile},
		{"another spelling", strings.Replace(confTokenFile, "v3oidcaccesstoken", "V3OidcAccessToken", 1), "", nil, config.OIDCAccessToken, tokenFile},
		{"cloud.conf beside a credential", confTokenFile, "", credential, config.OIDCAccessToken, tokenFile},
		{"cloud.conf beside a token", confTokenFile, "", texts{"OS_ACCESS_TOKEN": marker, "OS_TOKEN": marker}, config.OIDCAccessToken, tokenFile},
		{"clouds.yaml", useClouds, cloudWith("auth_type: v3oidcclientcredentials", yamlClient), nil, config.OIDCClientCredentials, client},
		{"with a password", useClouds, cloudWith("auth_type: v3oidcpassword", yamlClient+", username: a, password: "+marker), nil, config.OIDCPassword, client},
		{"options beside auth", useClouds, cloudWith("auth_type: v3oidcaccesstoken\n    identity_provider: idp\n    protocol: openid", "project_id: p, access_token: "+marker),
			nil, config.OIDCAccessToken, token},
		{"its token in the environment", useClouds, cloudWith("auth_type: v3oidcaccesstoken", yamlProvider),
			texts{"OS_ACCESS_TOKEN": marker, "OS_USERNAME": "left"}, config.OIDCAccessToken, token},
		{"an openrc", "", "", openrc, config.OIDCPassword, public},

		{"an openrc beside a password", confKeystone + confPassword, "", openrc, "", config.OIDC{}},
		{"a credential beside clouds.yaml", useClouds, cloudWith("auth_type: v3oidcclientcredentials", yamlClient), credential, "", config.OIDC{}},
		{"a credential beside the type", confKeystone + "auth-type=v3oidcpassword\n", "", credential, "", config.OIDC{}},
	} {
		t.Run(test.name, func(t *testing.T) {
			env, _ := environment(t, test.variables, texts{"cwd/clouds.yaml": test.clouds})
			cfg, report := config.Read(strings.NewReader(test.conf), "cloud.conf", env)
			g := cfg.Global
			if err := report.Err(); err != nil || g.AuthType != test.wantType || g.OIDC != test.want {
				t.Errorf("got %v and %v, want %s with %+v", g, err, test.wantType, test.want)
			}
			if (g.Method() == config.ByOIDC) != (test.wantType != "") {
				t.Errorf("got the method %s", g.Method())
			}
			if slices.Contains(g.WatchFiles, "/run/token") {
				t.Error("each new token would count as changed credentials")
			}
			if shown := everything(report) + fmt.Sprintf("%+v", cfg); strings.Contains(shown, marker) {
				t.Errorf("a secret is shown in:\n%s", shown)
			}
		})
	}
}

func TestOIDC_Problems(t *testing.T) {
	without := func(line string) string { return strings.Replace(confTokenFile, line+"\n", "", 1) }
	const client = confProvider + "auth-type=v3oidcclientcredentials\nclient-id=c\n"
	const password = confProvider + "auth-type=v3oidcpassword\nclient-id=c\naccess-token-endpoint=https://idp/t\n"
	for conf, want := range map[string]string{
		confTokenFile:                                                "",
		without("identity-provider=idp"):                             "error identity-provider",
		without("protocol=openid"):                                   "error protocol",
		without("tenant-id=p"):                                       "error tenant-name",
		without("access-token-file=/run/token"):                      "error access-token-file",
		confTokenFile + "trust-id=t":                                 "error trust-id",
		confTokenFile + "access-token=t":                             "warning access-token",
		confTokenFile + "password=p":                                 "warning password",
		confTokenFile + "client-id=c":                                "warning client-id",
		confProvider + "auth-type=v3oidcaccesstoken\naccess-token=t": "warning access-token",
		client + "client-secret=s":                                   "error discovery-endpoint",
		client + "discovery-endpoint=https://idp/d":                  "error client-secret",
		client + "client-secret=s\naccess-token-endpoint=idp":        "error access-token-endpoint",
		password + "username=u":                                      "error password",
		password + "password=p":                                      "error username",
		password + "username=u\npassword=p":                          "",
		confKeystone + confPassword + "access-token-file=/run/token": "warning access-token-file",
		confKeystone + confPassword + "auth-type=password":           "",
	} {
		_, report := read(conf)
		var got []string
		for _, p := range report.Problems {
			if p.Severity >= config.Warning {
				got = append(got, p.Severity.String()+" "+p.Key)
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("got %q, want %q for\n%s", lines(report, config.Warning), want, conf)
		}
	}
}
