package config

import (
	"fmt"
	"slices"
	"strings"
)

// Method returns the authentication method that the fields select, or "" without credentials. After
// reading without errors, the fields of the other methods are empty.
func (g Global) Method() Method {
	switch {
	case slices.Contains(oidcTypes, g.AuthType):
		return ByOIDC
	case g.ApplicationCredentialID != "" || g.ApplicationCredentialName != "" || g.ApplicationCredentialSecret != "":
		return ByApplicationCredential
	case g.TrustID != "":
		return ByTrust
	case g.Password != "":
		return ByPassword
	case g.Token != "":
		return ByToken
	default:
		return ""
	}
}

// authChecker validates one [Global] section.
type authChecker struct {
	*reader
	b *block
	g *Global
}

func (r *reader) checkGlobal(b *block, g *Global) {
	if b.name == "" && g.AuthURL == "" && !b.isConfigured() && len(r.config.Clouds) > 0 {
		r.addProblem(b, "", Warning, "the section has no settings: only programs that choose a cloud by name can use the file",
			"write a [Global] section for the controller manager")
		return
	}
	if !b.incomplete && r.checkAuthType(b) { // otherwise all that is missing only follows from that error
		authChecker{r, b, g}.credentials()
	}
	r.checkTLS(b, g)
}

func (a authChecker) credentials() {
	a.endpoint()
	a.alternatives()
	a.trustee()
	if a.g.Method() != ByOIDC {
		a.withoutOIDC()
	}
	switch a.g.Method() {
	case ByOIDC:
		a.oidc()
	case ByApplicationCredential:
		a.applicationCredential()
	case ByTrust:
		a.trust()
	case ByToken:
		a.token()
	default:
		a.password()
	}
	a.domains()
}

// isConfigured reports whether the section has settings of its own. Values from the environment do
// not count.
func (b *block) isConfigured() bool {
	for _, v := range b.values {
		if v.origin.Kind != FromEnvironment {
			return true
		}
	}
	return len(b.bad) > 0
}

func (a authChecker) endpoint() {
	switch trimmed := strings.TrimRight(a.g.AuthURL, "/"); {
	case trimmed == "":
		a.missing("auth-url", "the URL of Keystone is missing", "write auth-url=https://keystone.example.com:5000/v3")
	case strings.HasSuffix(trimmed, "/v2.0") || strings.HasSuffix(trimmed, "/v2"):
		a.g.AuthURL = trimmed[:strings.LastIndex(trimmed, "/")] + "/v3"
		a.addProblem(a.b, "auth-url", Warning, "Keystone no longer has a v2.0 API, so its v3 API is used", "write auth-url="+a.g.AuthURL)
	}
	if a.g.Region == "" {
		a.addProblem(a.b, "region", Note, "no region is chosen, so that of the nodes' servers is used", "")
	}
}

// alternatives resolves settings that are given both by ID and by name. Keystone refuses a user
// that is given twice. For a project the ID wins, as in openstack-cloud-controller-manager.
func (a authChecker) alternatives() {
	for _, pair := range [][2]string{{"user-id", "username"}, {"user-domain-id", "user-domain-name"}, {"domain-id", "domain-name"}} {
		if a.g.ApplicationCredentialID != "" {
			break // it has a user of its own
		}
		if a.b.has(pair[0]) && a.b.has(pair[1]) {
			a.addProblem(a.b, pair[1], Error, pair[0]+" is also set, and Keystone accepts only one of the two", "remove one of them")
		}
	}
	for _, pair := range [][2]string{
		{"tenant-id", "tenant-name"}, {"tenant-domain-id", "tenant-domain-name"},
		{"application-credential-id", "application-credential-name"},
	} {
		if a.b.has(pair[0]) && a.b.has(pair[1]) {
			a.ignore(Note, pair[0]+" is also set and takes precedence", pair[1])
		}
	}
}

// ignore reports that the keys have no effect and clears them.
func (a authChecker) ignore(severity Severity, why string, keys ...string) {
	for _, name := range keys {
		if !a.b.has(name) {
			continue
		}
		a.addProblem(a.b, name, severity, "the key has no effect: "+why, "remove the line")
		a.b.clear(name)
	}
}

// refuse reports keys that belong to another authentication method.
func (a authChecker) refuse(method Method, keys ...string) {
	for _, name := range keys {
		if a.b.has(name) {
			a.addProblem(a.b, name, Error, fmt.Sprintf("the key conflicts with the %s in this section: only one authentication method is allowed", method),
				"remove the one that you do not use")
		}
	}
}

func (a authChecker) missing(key, why, advice string) {
	if !a.b.bad[key] && !a.blameCloudsFile(a.b, key) {
		a.addProblem(a.b, key, Error, why, advice)
	}
}

// howToSet returns the advice for a missing key, in the terms of the source that has the URL of Keystone.
func (a authChecker) howToSet(name string) string {
	key, url := a.b.section.key(name), a.b.values["auth-url"]
	if url != nil && len(key.Env) > 0 && len(key.Clouds) > 0 {
		inClouds, variable := key.Clouds[0]+" in "+a.b.values["clouds-file"].text(), "the environment variable "+key.Env[0]
		switch {
		case url.origin.Kind == FromEnvironment:
			return "set " + variable
		case url.origin.Kind == FromClouds && a.b.name != "": // a named section ignores the environment
			return "set " + inClouds
		case url.origin.Kind == FromClouds:
			return "set " + inClouds + ", or " + variable
		}
	}
	return "write " + name + "=…"
}

// trustee replaces the user by the trustee if there is a trust.
func (a authChecker) trustee() {
	if a.g.TrustID == "" {
		a.ignore(Warning, "there is no trust-id", "trustee-id", "trustee-password")
		return
	}
	if a.g.TrusteeID != "" {
		a.b.clear("username")
		a.b.derive("user-id", a.g.TrusteeID, "trustee-id")
	}
	switch {
	case a.g.TrusteePassword != "":
		a.b.derive("password", a.g.TrusteePassword, "trustee-password")
	case a.g.TrusteeID != "" && a.g.Password != "":
		a.b.derive("trustee-password", a.g.Password, "password")
	}
}

func (a authChecker) applicationCredential() {
	a.refuse(ByApplicationCredential, "password", "trust-id", "token")
	a.ignore(Warning, "an application credential has a project of its own", "tenant-id", "tenant-name", "tenant-domain-id", "tenant-domain-name")
	if a.g.ApplicationCredentialSecret == "" {
		a.missing("application-credential-secret", "the secret of the application credential is missing", a.howToSet("application-credential-secret"))
	}
	if a.g.ApplicationCredentialID != "" {
		return
	}
	if a.g.ApplicationCredentialName == "" {
		a.missing("application-credential-id", "the application credential has neither id nor name", a.howToSet("application-credential-id"))
		return
	}
	if a.g.UserID == "" && a.g.Username == "" {
		a.missing("username", "an application credential name requires the user that owns the credential",
			"write application-credential-id=… instead of the name, or username=… as well")
	}
}

func (a authChecker) trust() {
	a.refuse(ByTrust, "token")
	a.ignore(Warning, "a trust has a project of its own", "tenant-id", "tenant-name", "tenant-domain-id", "tenant-domain-name")
	a.user()
	if a.g.Password == "" {
		a.missing("password", "the trustee's password is missing", "write trustee-password=…, or password=…")
	}
}

func (a authChecker) token() {
	a.ignore(Warning, "the token identifies the user", "username", "user-id")
	a.addProblem(a.b, "token", Warning, "a token cannot be renewed: everything stops when it expires",
		"use an application credential instead")
	a.project()
}

func (a authChecker) password() {
	a.ignore(Warning, "the password takes precedence", "token")
	switch {
	case a.g.Password == "" && a.g.Username == "" && a.g.UserID == "":
		a.missing("password", "there are no credentials",
			"write application-credential-id and application-credential-secret, or username and password")
		return
	case a.g.Password == "":
		a.missing("password", "the password is missing", a.howToSet("password"))
	default:
		a.user()
	}
	a.project()
}

func (a authChecker) user() {
	if a.g.Username == "" && a.g.UserID == "" {
		a.missing("username", "the user is missing", "write username=…, or user-id=…")
	}
}

func (a authChecker) project() {
	if a.g.TenantID != "" || a.g.TenantName != "" {
		return
	}
	switch {
	case a.g.DomainID != "" || a.g.DomainName != "":
		a.addProblem(a.b, "tenant-name", Warning, "there is no project, so the token is scoped to the domain in domain-name or domain-id, which has no servers or networks",
			"write tenant-name=…, or tenant-id=…")
	default:
		a.addProblem(a.b, "tenant-name", Warning, "there is no project, so the user's default project is used, if the user has one",
			"write tenant-name=…, or tenant-id=…")
	}
}

// domains sets the domain of each name: its own, else that of domain-id or domain-name, else that
// of the other name, else Keystone's Default domain, whose ID is "default".
func (a authChecker) domains() {
	needsUser, needsTenant := a.g.Username != "" && a.g.Method() != ByOIDC, a.g.TenantName != ""
	user, tenant := [2]string{"user-domain-id", "user-domain-name"}, [2]string{"tenant-domain-id", "tenant-domain-name"}
	hasUser, hasTenant := a.inherit(user), a.inherit(tenant)
	switch {
	case needsUser && !hasUser && hasTenant:
		a.inheritDomain(user, tenant, "username")
	case needsTenant && !hasTenant && hasUser:
		a.inheritDomain(tenant, user, "tenant-name")
	case needsUser && !hasUser, needsTenant && !hasTenant:
		if needsUser {
			a.b.derive("user-domain-id", "default", "the Default domain")
		}
		if needsTenant {
			a.b.derive("tenant-domain-id", "default", "the Default domain")
		}
		a.addProblem(a.b, "", Note, "no domain is given, so names are looked up in the Default domain", "")
	}
}

// inherit fills a pair of domain keys from domain-id or domain-name, and
// reports whether it has a value.
func (a authChecker) inherit(pair [2]string) bool {
	if a.b.has(pair[0]) || a.b.has(pair[1]) {
		return true
	}
	switch {
	case a.g.DomainID != "":
		a.b.derive(pair[0], a.g.DomainID, "domain-id")
	case a.g.DomainName != "":
		a.b.derive(pair[1], a.g.DomainName, "domain-name")
	default:
		return false
	}
	return true
}

func (a authChecker) inheritDomain(to, from [2]string, name string) {
	for i := range to {
		if v := a.b.values[from[i]]; v != nil {
			a.b.derive(to[i], v.text(), from[i])
			break
		}
	}
	a.addProblem(a.b, name, Warning, fmt.Sprintf("it has no domain of its own, so the domain of %s is used", strings.TrimSuffix(from[1], "-name")),
		fmt.Sprintf("write %s=…, or domain-name=… for both", to[1]))
}

// derive sets a text field that follows from another setting.
func (b *block) derive(key, text, from string) {
	source := b.values[from]
	b.values[key] = &value{texts: []string{text}, origin: Origin{Kind: FromSettings, Name: from}, hidden: source != nil && source.hidden}
	*b.section.key(key).field(b.target).(*string) = text
}

// clear empties a text field.
func (b *block) clear(key string) {
	delete(b.values, key)
	*b.section.key(key).field(b.target).(*string) = ""
}
