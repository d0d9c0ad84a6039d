package config

import (
	"fmt"
	"slices"
	"strings"
)

// authType is the keystoneauth plugin that a source of settings names for its credentials:
// https://docs.openstack.org/keystoneauth/latest/plugin-options.html.
type authType struct {
	name string
	// key is what the source calls the setting.
	key    string
	origin Origin
	// methods are the auth_methods of v3multifactor.
	methods []string
}

// The names of the setting in clouds.yaml and in the environment. auth_plugin is the older one.
var (
	authTypePaths     = []string{"auth_type", "auth-type", "auth.auth_type", "auth_plugin", "auth-plugin"}
	authTypeVariables = []string{"OS_AUTH_TYPE", "OS_AUTH_PLUGIN"}
)

// plainName returns the name of a plugin without Keystone's version and without differences in spelling.
func plainName(name string) string {
	name = strings.NewReplacer("_", "", "-", "").Replace(strings.ToLower(strings.TrimSpace(name)))
	return strings.TrimPrefix(strings.TrimPrefix(name, "v3"), "v2")
}

// isSupportedPlugin reports whether a plugin sends Keystone nothing but what Underlay can send.
func isSupportedPlugin(name string) bool {
	return slices.Contains([]string{"password", "token", "applicationcredential"}, plainName(name))
}

func (t authType) supported() bool {
	if plainName(t.name) == "multifactor" && len(t.methods) == 1 {
		return isSupportedPlugin(t.methods[0])
	}
	return t.name == "" || isSupportedPlugin(t.name) || t.oidc() != ""
}

// bypassesKeystone reports whether the token of the plugin is for one fixed endpoint. token_endpoint is openstacksdk's
// alias.
func (t authType) bypassesKeystone() bool {
	return slices.Contains([]string{"admintoken", "tokenendpoint"}, plainName(t.name))
}

// method returns the authentication method of the plugin and the key of its secret. Both are "" for an unsupported plugin.
func (t authType) method() (method Method, secret string) {
	name := plainName(t.name)
	if name == "multifactor" && len(t.methods) == 1 {
		name = plainName(t.methods[0])
	}
	switch name {
	case "password":
		return ByPassword, "password"
	case "token":
		return ByToken, "token"
	case "applicationcredential":
		return ByApplicationCredential, "application-credential-secret"
	case plainName(OIDCPassword):
		return ByOIDC, "password"
	case plainName(OIDCClientCredentials):
		return ByOIDC, "client-secret"
	case plainName(OIDCAccessToken):
		return ByOIDC, "access-token"
	}
	return "", ""
}

// excludes reports whether a key is a Keystone credential that the plugin does not use.
func (t authType) excludes(key *Key) bool {
	method, secret := t.method()
	isCredential := slices.Contains([]Method{ByPassword, ByToken, ByApplicationCredential}, key.Method)
	return isCredential && key.Method != method && key.Name != secret
}

// selectCredentials removes the credentials of other methods from the values of one source, if that source has the
// plugin's secret. A shell often keeps the variables of an earlier login.
func (t authType) selectCredentials(offers []fallback) []fallback {
	method, secret := t.method()
	if !slices.ContainsFunc(offers, func(o fallback) bool { return o.key.Name == secret }) {
		return offers
	}
	return slices.DeleteFunc(offers, func(o fallback) bool { return t.excludes(o.key) || method == ByToken && o.key.Either == "user" })
}

// selectFileCredentials is selectCredentials for the keys of cloud.conf itself. An OpenID Connect login has its own checks.
func (r *reader) selectFileCredentials(b *block) {
	t := b.authTypes[FromFile]
	if method, secret := t.method(); method == ByOIDC || !b.has(secret) {
		return
	}
	for i := range b.section.Keys {
		if key := &b.section.Keys[i]; b.has(key.Name) && t.excludes(key) {
			r.addProblem(b, key.Name, Warning, "the key has no effect: auth-type selects another authentication method", "remove the line")
			delete(b.values, key.Name)
		}
	}
}

// latestAuthType returns the type of the last source read so far that has one.
func (b *block) latestAuthType() authType {
	for _, source := range []Source{FromEnvironment, FromClouds, FromFile} {
		if t := b.authTypes[source]; t.name != "" {
			return t
		}
	}
	return authType{}
}

// authTypeOfCloud returns the type of a cloud in clouds.yaml.
func authTypeOfCloud(entries []entry) authType {
	var t authType
	for _, e := range entries {
		for _, path := range authTypePaths {
			if name := scalar(e.lookup(path)); name != "" && t.name == "" {
				t.name, t.key, t.origin = name, path, Origin{Kind: FromClouds, Name: e.file}
			}
		}
		for _, path := range []string{"auth.auth_methods", "auth_methods"} {
			if methods := e.lookup(path); methods != nil && t.methods == nil {
				t.methods = strings.FieldsFunc(fmt.Sprint(methods), func(c rune) bool { return strings.ContainsRune("[], ", c) }) // a list or a text
			}
		}
	}
	return t
}

// authTypeOfEnvironment returns the type that the OS_* variables name.
func authTypeOfEnvironment(env Env) authType {
	for _, variable := range authTypeVariables {
		if name := env.lookup(variable); name != "" {
			return authType{
				name: name, key: "the authentication type", origin: Origin{Kind: FromEnvironment, Name: variable},
				methods: strings.Split(env.lookup("OS_AUTH_METHODS"), ","),
			}
		}
	}
	return authType{}
}

// authTypeInUse returns the type that describes the section's credentials. A type counts only for what its own source
// contributes: OS_AUTH_TYPE of a shell says nothing about a user and a password in the file.
func (b *block) authTypeInUse() authType {
	if b.method() == ByOIDC {
		return b.authTypes[FromFile]
	}
	ofSource := func(keys ...string) authType {
		for _, key := range keys {
			if b.has(key) {
				return b.authTypes[b.values[key].origin.Kind]
			}
		}
		return authType{}
	}
	secret, user := []string{"password"}, []string{"user-id", "username"}
	if b.has("trust-id") {
		secret, user = slices.Insert(secret, 0, "trustee-password"), slices.Insert(user, 0, "trustee-id")
	}
	candidates := []authType{ofSource(secret...), ofSource(user...)}
	switch {
	case slices.ContainsFunc(secret, b.has):
	case b.has("application-credential-secret"):
		return authType{} // no other plugin takes one
	case b.has("token"):
		if t := ofSource("token"); t.bypassesKeystone() {
			return t
		}
		return authType{} // it is Keystone's, whichever way it was obtained
	default:
		candidates = append(candidates, b.authTypes[FromFile], b.authTypes[FromClouds], b.authTypes[FromEnvironment])
	}
	if at := slices.IndexFunc(candidates, func(t authType) bool { return t.name != "" }); at >= 0 {
		return candidates[at]
	}
	return authType{}
}

// checkAuthType refuses credentials of a type that is not supported, and reports whether it is. The password of a
// single sign-on must not be sent to Keystone.
func (r *reader) checkAuthType(b *block) bool {
	t := b.authTypeInUse()
	if t.supported() {
		return true
	}
	r.add(Problem{
		Severity: Error, File: t.origin.Name, Line: t.origin.Line, Section: b.section.Name, Subsection: b.name,
		Message: fmt.Sprintf("%s is %s, which Underlay does not support: it logs in with an application credential, "+
			"a password or a token of Keystone itself, or %s", t.key, quote(clip(t.name)), Alternatives(oidcTypes)),
		Advice: "create an application credential (openstack application credential create NAME) and use its ID and secret instead",
	})
	return false
}
