package session

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"underlay/internal/cloud"
	"underlay/pkg/config"
)

// opProvider is a request to the OpenID Connect provider.
var opProvider = Operation{Name: "oidc_provider", Method: http.MethodPost, Idempotent: true}

// requestProviderToken gets a token from the identity provider with the client's credentials or the user's password
// (RFC 6749, sections 4.4 and 4.3).
func (c *connector) requestProviderToken(ctx context.Context) (string, error) {
	f, client := c.credentials.federation, c.providerClient()
	ctx, _ = c.session.Begin(context.WithValue(ctx, oauth2.HTTPClient, client), opProvider)
	endpoint := f.AccessTokenEndpoint
	if endpoint == "" {
		var err error
		if endpoint, err = discover(ctx, client, f.DiscoveryEndpoint); err != nil {
			return "", c.providerError("GET "+f.DiscoveryEndpoint, err)
		}
	}
	issued, err := f.requestToken(ctx, endpoint)
	if err != nil {
		return "", c.providerError("POST "+endpoint, err)
	}
	kind := cmp.Or(f.AccessTokenType, "access_token")
	token, _ := issued.Extra(kind).(string)
	if token == "" {
		return "", &cloud.Error{Class: cloud.ErrDenied, Request: "POST " + endpoint, Message: "the provider issues no " + kind + ": check access-token-type and openid-scope"}
	}
	return token, nil
}

// providerClient returns the HTTP client for the identity provider. Like keystoneauth, it uses the cloud's CA and
// client certificate. Its requests do not go to the cloud, so they bypass the cloud's rate limit and metrics.
func (c *connector) providerClient() *http.Client {
	s := c.session
	return &http.Client{CheckRedirect: noRedirect, Transport: &retry{
		attempts: s.options.MaxAttempts, jitter: s.options.jitter,
		next: &deadline{timeout: s.options.RequestTimeout, secrets: &s.secrets, next: c.base},
	}}
}

// requestToken requests a token, and sends the client's credentials in the same way as keystoneauth. If the style were
// not set, oauth2 would try both styles with a wrong password, and lock the user out after half as many logins.
func (f *federation) requestToken(ctx context.Context, endpoint string) (*oauth2.Token, error) {
	scopes, style := strings.Fields(cmp.Or(f.Scope, "openid profile")), oauth2.AuthStyleInHeader
	if f.ClientSecret == "" {
		style = oauth2.AuthStyleInParams
	}
	if f.authType == config.OIDCPassword {
		grant := oauth2.Config{ClientID: f.ClientID, ClientSecret: f.ClientSecret, Scopes: scopes, Endpoint: oauth2.Endpoint{TokenURL: endpoint, AuthStyle: style}}
		return grant.PasswordCredentialsToken(ctx, f.username, f.password)
	}
	grant := clientcredentials.Config{ClientID: f.ClientID, ClientSecret: f.ClientSecret, Scopes: scopes, TokenURL: endpoint, AuthStyle: style}
	return grant.Token(ctx)
}

// discover returns the provider's token endpoint (OpenID Connect Discovery 1.0, section 4).
func discover(ctx context.Context, client *http.Client, address string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // it is in memory
	var document struct {
		TokenEndpoint string `json:"token_endpoint"`
	}
	if json.NewDecoder(response.Body).Decode(&document) != nil || document.TokenEndpoint == "" {
		return "", &cloud.Error{Status: response.StatusCode, Message: "the response names no token_endpoint: check discovery-endpoint"}
	}
	if request.URL.Scheme == "https" && !strings.HasPrefix(document.TokenEndpoint, "https://") {
		return "", &cloud.Error{Status: response.StatusCode, Message: "its token_endpoint has no TLS, so no secret is sent there: set access-token-endpoint"}
	}
	return document.TokenEndpoint, nil
}

// providerError classifies an error from the identity provider. Only an OAuth error response (RFC 6749, section 5.2)
// counts as a denial. The errors of oauth2 are not kept as the cause, because their text contains the whole response
// body.
func (c *connector) providerError(request string, err error) *cloud.Error {
	out := &cloud.Error{Class: cloud.ErrUnavailable, Request: request}
	var (
		refused *oauth2.RetrieveError
		own     *cloud.Error
		sending *sendError
	)
	switch {
	case errors.As(err, &refused):
		out.Status, out.Message = refused.Response.StatusCode, "the response is none of an OpenID Connect provider"
		if refused.ErrorCode != "" {
			out.Message = strings.TrimSuffix(fmt.Sprintf("the provider says %s: %s", refused.ErrorCode, refused.ErrorDescription), ": ")
		}
		if final := out.Status < http.StatusInternalServerError && out.Status != http.StatusTooManyRequests; final && refused.ErrorCode != "" {
			out.Class = cloud.ErrDenied
		}
	case errors.As(err, &own):
		out.Status, out.Message = own.Status, own.Message
	case errors.As(err, &sending):
		out.Message, out.Cause = sending.Error(), sending
	default:
		out.Message = err.Error()
	}
	out.Message = shorten(c.session.secrets.redact(out.Message))
	return out
}
