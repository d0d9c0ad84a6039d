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

// federate logs in in three steps: it gets the provider's token, exchanges it for a token of Keystone without a scope,
// and that for one of the project (https://docs.openstack.org/api-ref/identity/v3-ext/#os-federation-api). Its errors
// have the classes of explain.
func (c *connector) federate(ctx context.Context) (*grant, error) {
	bearer, err := c.providerToken(ctx)
	if err != nil {
		return nil, asLogin(fmt.Errorf("authenticate: %w", err))
	}
	options := c.credentials.options
	if options.TokenID, err = c.exchange(ctx, bearer); err != nil {
		return nil, asLogin(err)
	}
	scoped, err := c.create(ctx, options)
	if refusal := (*cloud.Error)(nil); errors.As(err, &refusal) && errors.Is(err, cloud.ErrDenied) {
		refusal.Message = "Keystone accepts the token, but its mapping gives the user no role in the project, or there is no such project: " + refusal.Message
		err = fmt.Errorf("authenticate: %w", refusal)
	}
	return scoped, asLogin(err)
}

// asLogin marks an error as that of a login, so that no caller takes it for a missing right.
func asLogin(err error) error {
	if cloudErr := (*cloud.Error)(nil); errors.As(err, &cloudErr) {
		cloudErr.Login = true
	}
	return err
}

// bearerForm is what the header Authorization may carry (RFC 6750, section 2.1).
var bearerForm = regexp.MustCompile(`^[\w.~+/-]+=*$`)

// providerToken returns the token that the provider has issued.
func (c *connector) providerToken(ctx context.Context) (string, error) {
	f := c.credentials.federation
	token, request := f.AccessToken, "read access-token"
	switch {
	case f.authType != config.OIDCAccessToken:
		var err error
		if token, err = c.askProvider(ctx); err != nil {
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
	if token = strings.TrimSpace(token); !bearerForm.MatchString(token) {
		return "", &cloud.Error{Class: cloud.ErrDenied, Request: request, Message: "it is empty, or has more than a token"}
	}
	c.session.secrets.keepToken(token)
	return token, nil
}

// exchange returns Keystone's token for that of the provider.
func (c *connector) exchange(ctx context.Context, bearer string) (string, error) {
	f, keystone := c.credentials.federation, c.keystone()
	keystone.HTTPClient.CheckRedirect = noRedirect
	target := keystone.ServiceURL("OS-FEDERATION", "identity_providers", url.PathEscape(f.IdentityProvider), "protocols", url.PathEscape(f.Protocol), "auth")
	ctx, created := c.session.Begin(ctx, opTokenCreate)
	response, err := keystone.Request(ctx, http.MethodPost, target, &gophercloud.RequestOpts{
		MoreHeaders: map[string]string{"Authorization": "Bearer " + bearer}, OkCodes: []int{http.StatusOK, http.StatusCreated},
	})
	if answer := (gophercloud.ErrUnexpectedResponseCode{}); errors.As(err, &answer) {
		refusal := created.fromResponse(answer)
		if cause := f.refusalCause(answer, readClaims(bearer)); cause != "" {
			refusal.Class, refusal.Message = cloud.ErrDenied, c.session.secrets.redact(cause)
			return "", fmt.Errorf("authenticate: %w", refusal)
		}
	}
	if err != nil {
		return "", c.explain(created.Classify(err))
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

// noRedirect keeps secrets from any address but the configured one.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
