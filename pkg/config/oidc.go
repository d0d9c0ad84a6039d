package config

import "slices"

var oidcTypes = []string{OIDCAccessToken, OIDCClientCredentials, OIDCPassword}

// The keys that only a given token uses, and those that only a grant of the provider uses.
var (
	accessTokenKeys = []string{"access-token-file", "access-token"}
	grantKeys       = []string{"client-id", "client-secret", "discovery-endpoint", "access-token-endpoint", "openid-scope", "access-token-type"}
)

// oidc returns the one of oidcTypes that the type is, or "".
func (t authType) oidc() string {
	for _, name := range oidcTypes {
		if plainName(name) == plainName(t.name) {
			return name
		}
	}
	return ""
}

// writesOIDC reports whether the file itself has an OpenID Connect login. Other sources then add no credentials of
// Keystone.
func (b *block) writesOIDC() bool {
	return b.authTypes[FromFile].oidc() != "" && slices.ContainsFunc([]string{"access-token-file", "access-token", "client-id"}, b.has)
}

// fillOIDC uses the fallbacks for OpenID Connect if the type in use is one of its own. It has to follow all sources:
// the type depends on which of them brings the credentials.
func (r *reader) fillOIDC(b *block) {
	switch t := b.authTypeInUse(); {
	case t.oidc() != "":
		if t.origin.Kind != FromFile {
			b.put("auth-type", t.oidc(), t.origin)
		}
		b.values["auth-type"].texts = []string{t.oidc()}
		for _, o := range b.oidcOffers {
			hasToken := o.key.Either != "" && slices.ContainsFunc(accessTokenKeys, b.has)
			if !b.has(o.key.Name) && !hasToken {
				b.put(o.key.Name, o.text, o.origin)
			}
		}
	case b.authTypes[FromFile].oidc() != "":
		r.addProblem(b, "auth-type", Warning, "the key has no effect: the credentials are Keystone's own", "remove the line, or those credentials")
		delete(b.values, "auth-type")
	}
}

// oidc checks a login through OpenID Connect.
func (a authChecker) oidc() {
	a.refuse(ByOIDC, "trust-id", "token", "application-credential-id", "application-credential-name")
	a.require("identity-provider", "the ID of the provider in Keystone")
	a.require("protocol", "the ID of the provider's protocol in Keystone")
	unused := a.g.AuthType + " does not use it"
	if a.g.AuthType != OIDCPassword {
		a.ignore(Warning, unused, "username", "password")
	}
	a.ignore(Warning, unused, "user-id")
	if a.g.AuthType == OIDCAccessToken {
		a.ignore(Warning, unused, grantKeys...)
		a.accessToken()
	} else {
		a.ignore(Warning, unused, accessTokenKeys...)
		a.grant()
	}
	if a.g.TenantID == "" && a.g.TenantName == "" {
		a.missing("tenant-name", "the project is missing, and a user of OpenID Connect has no default project", "write tenant-name=…, or tenant-id=…")
	}
}

// accessToken does not read the file: only a running Pod has a projected token.
func (a authChecker) accessToken() {
	switch {
	case a.g.OIDC.AccessTokenFile != "":
		a.ignore(Warning, "access-token-file takes precedence", "access-token")
	case a.g.OIDC.AccessToken != "":
		a.addProblem(a.b, "access-token", Warning, "a token cannot be renewed: logins fail when it has expired",
			"write access-token-file=PATH of a file that is kept current")
	default:
		a.missing("access-token-file", "the token is missing", "write access-token-file=PATH")
	}
}

func (a authChecker) grant() {
	a.require("client-id", "the ID of the client")
	if a.g.AuthType == OIDCPassword {
		a.require("username", "the user")
		a.require("password", "the password")
	} else {
		a.require("client-secret", "the secret of the client")
	}
	if !a.b.has("access-token-endpoint") && !a.b.bad["access-token-endpoint"] {
		a.require("discovery-endpoint", "the URL of the provider")
	}
}

// require reports a key that has no value; what says what it stands for.
func (a authChecker) require(key, what string) {
	if !a.b.has(key) {
		a.missing(key, what+" is missing", a.howToSet(key))
	}
}

// withoutOIDC reports the keys of OpenID Connect in a section that logs in otherwise.
func (a authChecker) withoutOIDC() {
	for _, key := range slices.Concat([]string{"identity-provider", "protocol"}, accessTokenKeys, grantKeys) {
		if a.b.has(key) {
			a.addProblem(a.b, key, Warning, "the key has no effect: the login is not through OpenID Connect",
				"remove the line, or write auth-type="+Alternatives(oidcTypes))
		}
	}
}
