package session

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/gophercloud/gophercloud/v2"

	"underlay/internal/cloud"
	"underlay/pkg/config"
)

// federation is a login through an OpenID Connect provider.
type federation struct {
	config.OIDC
	authType           string
	username, password string
}

// federate logs in through OpenID Connect. It gets a token from the identity provider, exchanges it for an unscoped
// Keystone token, and exchanges that for a project-scoped token
// (https://docs.openstack.org/api-ref/identity/v3-ext/#os-federation-api). Its errors have the same classes as those of
// classifyLoginError.
func (c *connector) federate(ctx context.Context) (*grant, error) {
	bearer, err := c.providerToken(ctx)
	if err != nil {
		return nil, markLoginError(fmt.Errorf("authenticate: %w", err))
	}
	options := c.credentials.options
	if options.TokenID, err = c.exchange(ctx, bearer); err != nil {
		return nil, markLoginError(err)
	}
	scoped, err := c.createToken(ctx, options)
	if refusal := (*cloud.Error)(nil); errors.As(err, &refusal) && errors.Is(err, cloud.ErrDenied) {
		refusal.Message = "Keystone accepts the token, but its mapping gives the user no role in the project, or there is no such project: " + refusal.Message
		err = fmt.Errorf("authenticate: %w", refusal)
	}
	return scoped, markLoginError(err)
}

// markLoginError marks an error as a login failure, so that callers do not mistake it for a missing permission.
func markLoginError(err error) error {
	if cloudErr := (*cloud.Error)(nil); errors.As(err, &cloudErr) {
		cloudErr.Login = true
	}
	return err
}

// bearerTokenPattern matches a valid bearer token in an Authorization header (RFC 6750, section 2.1).
var bearerTokenPattern = regexp.MustCompile(`^[\w.~+/-]+=*$`)

// providerToken returns the token that the provider has issued.
func (c *connector) providerToken(ctx context.Context) (string, error) {
	f := c.credentials.federation
	token, request := f.AccessToken, "read access-token"
	switch {
	case f.authType != config.OIDCAccessToken:
		var err error
		if token, err = c.requestProviderToken(ctx); err != nil {
			return "", err
		}
		request = "read the provider's token"
	case f.AccessTokenFile != "":
		request = "read access-token-file " + f.AccessTokenFile
		content, err := c.session.options.ReadToken(ctx, f.AccessTokenFile)
		if err != nil {
			return "", &cloud.Error{Class: cloud.ErrDenied, Request: request, Message: err.Error()}
		}
		token = string(content)
	}
	if token = strings.TrimSpace(token); !bearerTokenPattern.MatchString(token) {
		return "", &cloud.Error{Class: cloud.ErrDenied, Request: request, Message: "it is empty, or has more than a token"}
	}
	c.session.secrets.keepToken(token)
	return token, nil
}

// exchange exchanges the identity provider's token for an unscoped Keystone token.
func (c *connector) exchange(ctx context.Context, bearer string) (string, error) {
	f, keystone := c.credentials.federation, c.keystone()
	keystone.HTTPClient.CheckRedirect = noRedirect
	target := keystone.ServiceURL("OS-FEDERATION", "identity_providers", url.PathEscape(f.IdentityProvider), "protocols", url.PathEscape(f.Protocol), "auth")
	ctx, call := c.session.Begin(ctx, opTokenCreate)
	response, err := keystone.Request(ctx, http.MethodPost, target, &gophercloud.RequestOpts{
		MoreHeaders: map[string]string{"Authorization": "Bearer " + bearer}, OkCodes: []int{http.StatusOK, http.StatusCreated},
	})
	if answer := (gophercloud.ErrUnexpectedResponseCode{}); errors.As(err, &answer) {
		refusal := call.fromResponse(answer)
		if cause := f.refusalCause(answer, readClaims(bearer)); cause != "" {
			refusal.Class, refusal.Message = cloud.ErrDenied, c.session.secrets.redact(cause)
			return "", fmt.Errorf("authenticate: %w", refusal)
		}
	}
	if err != nil {
		return "", c.classifyLoginError(call.Classify(err))
	}
	_ = response.Body.Close() // gophercloud has read it
	token := response.Header.Get("X-Subject-Token")
	if token == "" {
		return "", fmt.Errorf("authenticate: %w", &cloud.Error{
			Class: cloud.ErrUnavailable, Request: "exchange the provider's token", Message: "the response has no token",
		})
	}
	c.session.secrets.keepToken(token)
	return token, nil
}

// noRedirect disables redirects, so that secrets are sent only to the configured address.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
