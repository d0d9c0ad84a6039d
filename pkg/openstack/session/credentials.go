package session

import (
	"errors"
	"fmt"

	"github.com/gophercloud/gophercloud/v2"

	"underlay/pkg/config"
)

// credentials are the authentication options for Keystone (Identity API v3, "Authentication and token management",
// https://docs.openstack.org/api-ref/identity/v3/).
type credentials struct {
	options gophercloud.AuthOptions
	// bearer is true if the configuration has a token and no scope. That token is then used unchanged.
	bearer bool
	// renewable is true if a new token can be obtained when the current one expires.
	renewable bool
	// federation is nil unless the login is through OpenID Connect. options then has only the scope.
	federation *federation
}

// newCredentials chooses the authentication method from the keys that are set. In order of precedence, the methods are
// OpenID Connect, a token, an application credential, a trust, and a password.
func newCredentials(g config.Global) (credentials, error) {
	out := credentials{renewable: true}
	switch {
	case g.Method() == config.ByOIDC:
		out.options = gophercloud.AuthOptions{Scope: scopeOf(g)}
		out.federation = &federation{OIDC: g.OIDC, authType: g.AuthType, username: g.Username, password: g.Password}
	case g.Token != "":
		out.options = gophercloud.AuthOptions{TokenID: g.Token, Scope: scopeOf(g)}
		out.bearer = *out.options.Scope == gophercloud.AuthScope{}
		out.renewable = false
	case g.ApplicationCredentialID != "":
		out.options = gophercloud.AuthOptions{
			ApplicationCredentialID:     g.ApplicationCredentialID,
			ApplicationCredentialSecret: g.ApplicationCredentialSecret,
		}
	case g.ApplicationCredentialName != "":
		out.options = userOf(g, g.UserID, g.Username)
		out.options.ApplicationCredentialName = g.ApplicationCredentialName
		out.options.ApplicationCredentialSecret = g.ApplicationCredentialSecret
	case g.TrusteeID != "":
		out.options = userOf(g, g.TrusteeID, "")
		out.options.Password, out.options.Scope = g.TrusteePassword, scopeOf(g)
	default:
		out.options = userOf(g, g.UserID, g.Username)
		out.options.Password, out.options.Scope = g.Password, scopeOf(g)
	}
	if err := out.check(); err != nil {
		return credentials{}, fmt.Errorf("read credentials: %w", err)
	}
	return out, nil
}

// check builds the request once, so that a missing part is found before the first call.
func (c credentials) check() error {
	if c.bearer {
		return nil
	}
	options := c.options
	scope, err := options.ToTokenV3ScopeMap()
	if err != nil || c.federation != nil {
		return err
	}
	if c.options.Password == "" && c.options.TokenID == "" && c.options.ApplicationCredentialSecret == "" {
		return errors.New("no password, token or application credential secret is given")
	}
	_, err = options.ToTokenV3CreateMap(scope)
	return err
}

// userOf returns options that identify the user by ID if there is one, and otherwise by name and domain.
func userOf(g config.Global, id, name string) gophercloud.AuthOptions {
	if id != "" {
		return gophercloud.AuthOptions{UserID: id}
	}
	domainID, domainName := domainOf(g.UserDomainID, g.UserDomainName, g)
	return gophercloud.AuthOptions{Username: name, DomainID: domainID, DomainName: domainName}
}

// scopeOf returns the token's scope: a trust, a project, a domain, or none.
func scopeOf(g config.Global) *gophercloud.AuthScope {
	switch {
	case g.TrustID != "":
		return &gophercloud.AuthScope{TrustID: g.TrustID}
	case g.TenantID != "":
		return &gophercloud.AuthScope{ProjectID: g.TenantID}
	case g.TenantName != "":
		domainID, domainName := domainOf(g.TenantDomainID, g.TenantDomainName, g)
		return &gophercloud.AuthScope{ProjectName: g.TenantName, DomainID: domainID, DomainName: domainName}
	case g.DomainID != "":
		return &gophercloud.AuthScope{DomainID: g.DomainID}
	default:
		return &gophercloud.AuthScope{DomainName: g.DomainName}
	}
}

// domainOf prefers the specific domain to the general one and an ID to a name, and falls back to Keystone's default
// domain.
func domainOf(id, name string, g config.Global) (domainID, domainName string) {
	for _, choice := range []struct{ id, name string }{{id, name}, {g.DomainID, g.DomainName}} {
		switch {
		case choice.id != "":
			return choice.id, ""
		case choice.name != "":
			return "", choice.name
		}
	}
	return "", "Default"
}

// secretsOf returns the values in the configuration that must be redacted.
func secretsOf(g config.Global) []string {
	return []string{g.Password, g.TrusteePassword, g.Token, g.ApplicationCredentialSecret, g.OIDC.ClientSecret, g.OIDC.AccessToken}
}
