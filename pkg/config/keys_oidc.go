package config

// The values of auth-type that log in through an OpenID Connect provider. They and the names of the keys are those of
// keystoneauth: https://docs.openstack.org/keystoneauth/latest/plugin-options.html.
const (
	OIDCAccessToken       = "v3oidcaccesstoken"
	OIDCClientCredentials = "v3oidcclientcredentials"
	OIDCPassword          = "v3oidcpassword"
)

// OIDC is a login through an OpenID Connect provider that Keystone trusts. The user and the password of OIDCPassword
// are those of Global. Print it only as a part of Global, which masks the secrets.
type OIDC struct {
	IdentityProvider, Protocol             string
	AccessToken, AccessTokenFile           string
	ClientID, ClientSecret                 string
	DiscoveryEndpoint, AccessTokenEndpoint string
	Scope, AccessTokenType                 string
}

// inAuth returns the paths of an option in clouds.yaml. openstacksdk takes it from beside auth too.
func inAuth(name string) []string { return []string{"auth." + name, name} }

var oidcKeys = []Key{
	{Name: "auth-type", Kind: Text, UsedBy: both, Method: ByOIDC, Env: authTypeVariables, Clouds: []string{"auth_type"},
		Meaning: "`v3oidcaccesstoken`, `v3oidcclientcredentials` or `v3oidcpassword` for [a login through OpenID Connect](../how-to/authenticate-with-oidc.md). " +
			"`password`, `token` or `v3applicationcredential` selects that method if a source has its credentials beside others.",
		field: at(func(g *Global) any { return &g.AuthType })},
	{Name: "identity-provider", Kind: Text, UsedBy: both, Method: ByOIDC, Env: []string{"OS_IDENTITY_PROVIDER"}, Clouds: inAuth("identity_provider"),
		Meaning: "ID of the OpenID Connect provider in Keystone.",
		field:   at(func(g *Global) any { return &g.OIDC.IdentityProvider })},
	{Name: "protocol", Kind: Text, UsedBy: both, Method: ByOIDC, Env: []string{"OS_PROTOCOL"}, Clouds: inAuth("protocol"),
		Meaning: "ID of that provider's protocol in Keystone, usually `openid`.",
		field:   at(func(g *Global) any { return &g.OIDC.Protocol })},
	{Name: "access-token-file", Kind: File, UsedBy: both, Method: ByOIDC, Either: "access token",
		Env: []string{"OS_ACCESS_TOKEN_FILE"}, Clouds: inAuth("access_token_file"),
		Meaning: "File with the token for `v3oidcaccesstoken`, which is read at each login. Only Underlay has this option.",
		field:   at(func(g *Global) any { return &g.OIDC.AccessTokenFile })},
	{Name: "access-token", Kind: Text, Secret: true, UsedBy: both, Method: ByOIDC, Either: "access token",
		Env: []string{"OS_ACCESS_TOKEN"}, Clouds: inAuth("access_token"),
		Meaning: "The token itself, in place of `access-token-file`. Logins fail when it has expired.",
		field:   at(func(g *Global) any { return &g.OIDC.AccessToken })},
	{Name: "client-id", Kind: Text, UsedBy: both, Method: ByOIDC, Env: []string{"OS_CLIENT_ID"}, Clouds: inAuth("client_id"),
		Meaning: "ID of the client at the provider, for `v3oidcclientcredentials` and `v3oidcpassword`.",
		field:   at(func(g *Global) any { return &g.OIDC.ClientID })},
	{Name: "client-secret", Kind: Text, Secret: true, UsedBy: both, Method: ByOIDC, Env: []string{"OS_CLIENT_SECRET"}, Clouds: inAuth("client_secret"),
		Meaning: "Secret of that client. A public client of `v3oidcpassword` has none.",
		field:   at(func(g *Global) any { return &g.OIDC.ClientSecret })},
	{Name: "discovery-endpoint", Kind: URL, UsedBy: both, Method: ByOIDC, Env: []string{"OS_DISCOVERY_ENDPOINT"}, Clouds: inAuth("discovery_endpoint"),
		Meaning: "URL of the provider's `.well-known/openid-configuration`.",
		field:   at(func(g *Global) any { return &g.OIDC.DiscoveryEndpoint })},
	{Name: "access-token-endpoint", Kind: URL, UsedBy: both, Method: ByOIDC,
		Env: []string{"OS_ACCESS_TOKEN_ENDPOINT"}, Clouds: inAuth("access_token_endpoint"),
		Meaning: "URL at which the provider issues tokens. Overrides `discovery-endpoint`.",
		field:   at(func(g *Global) any { return &g.OIDC.AccessTokenEndpoint })},
	{Name: "openid-scope", Kind: Text, UsedBy: both, Method: ByOIDC, Env: []string{"OS_OPENID_SCOPE"}, Clouds: inAuth("openid_scope"),
		Meaning: "The scopes that the client asks for, separated by spaces. If unset, `openid profile`.",
		field:   at(func(g *Global) any { return &g.OIDC.Scope })},
	{Name: "access-token-type", Kind: Enum, Values: []string{"access_token", "id_token"}, UsedBy: both, Method: ByOIDC,
		Env: []string{"OS_ACCESS_TOKEN_TYPE"}, Clouds: inAuth("access_token_type"),
		Meaning: "Which of the provider's tokens goes to Keystone. If unset, `access_token`.",
		field:   at(func(g *Global) any { return &g.OIDC.AccessTokenType })},
}
