package session

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"

	"underlay/internal/cloud"
	"underlay/pkg/config"
)

// connector holds the transport and the credentials of one configuration. It is immutable; new credentials or
// certificates need a new connector.
type connector struct {
	session     *Session
	credentials credentials
	selector    endpointSelector
	// overrides are the endpoints of services that the catalog lacks.
	overrides []config.EndpointOverride
	// loggedOverrides has the endpoints that logOverride has logged, as keys.
	loggedOverrides sync.Map
	// identity is Keystone's URL up to and including "v3/".
	identity string
	// files are the files that the configuration was read from.
	files []string
	// digest is the hash of the files when the connector was created.
	digest string
	// transport has all layers below the token layer. base is the network transport under them.
	transport http.RoundTripper
	base      http.RoundTripper
}

// newConnector prepares a configuration. It reads files and never touches the network.
func (s *Session) newConnector(g config.Global) (*connector, error) {
	c := &connector{session: s, files: filesOf(g), selector: endpointSelector{region: g.Region, endpointType: g.EndpointType}, overrides: g.EndpointOverrides}
	c.digest = digest(c.files)
	if s.options.Region != "" {
		c.selector.region = s.options.Region
	}
	const version = "v3"
	root, err := rootOf(g.AuthURL, version)
	if err != nil {
		return nil, fmt.Errorf("read auth-url: %w", err)
	}
	root.Path += version + "/"
	c.identity = root.String()
	if c.credentials, err = newCredentials(g); err != nil {
		return nil, err
	}
	c.base = s.options.Transport
	if c.base == nil {
		if c.base, err = newBase(g); err != nil {
			return nil, err
		}
	}
	c.transport = s.layers(c.base)
	s.secrets.keepCredentials(secretsOf(g)...)
	return c, nil
}

// layers wraps a transport in all layers except the token layer.
func (s *Session) layers(base http.RoundTripper) http.RoundTripper {
	return &retry{
		attempts: s.options.MaxAttempts,
		jitter:   s.options.jitter,
		patient:  s.options.MaxInFlight > 0,
		next: &rateLimiter{
			rates:  s.rates,
			pauses: &s.pauses,
			jitter: s.options.jitter,
			next: &writeGate{
				allow: s.options.BeforeWrite,
				next: &observe{
					reachability: &s.reachability,
					next:         &deadline{timeout: s.options.RequestTimeout, secrets: &s.secrets, next: base},
				},
			},
		},
	}
}

// filesOf returns the files of a configuration that are checked for changes, without duplicates.
func filesOf(g config.Global) []string {
	files := append([]string{g.CAFile, g.CertFile, g.KeyFile}, g.WatchFiles...)
	files = slices.DeleteFunc(files, func(name string) bool { return name == "" })
	slices.Sort(files)
	return slices.Compact(files)
}

// closeIdleConnections closes the connections that will not be used again.
func (c *connector) closeIdleConnections() {
	if idle, ok := c.base.(interface{ CloseIdleConnections() }); ok {
		idle.CloseIdleConnections()
	}
}

// Requesting a token twice yields two tokens and is harmless.
var (
	opTokenCreate = Operation{Name: "token_create", Method: http.MethodPost, Idempotent: true}
	opTokenGet    = Operation{Name: "token_get", Method: http.MethodGet}
)

// authenticate gets a token. It never returns cloud.ErrNotFound, which a caller would take to mean that the object of
// its own call does not exist.
func (c *connector) authenticate(ctx context.Context) (*grant, error) {
	if c.credentials.federation != nil {
		return c.federate(ctx)
	}
	if c.credentials.bearer {
		keystone := c.keystone()
		ctx, call := c.session.Begin(ctx, opTokenGet)
		token := c.credentials.options.TokenID
		keystone.TokenID = token
		result := tokens.Get(ctx, keystone, token)
		if result.Err != nil {
			return nil, c.classifyLoginError(call.Classify(result.Err))
		}
		return c.parseGrant(result.Result, token)
	}
	return c.createToken(ctx, c.credentials.options)
}

func (c *connector) keystone() *gophercloud.ServiceClient {
	return &gophercloud.ServiceClient{ProviderClient: c.session.provider(c.transport), Endpoint: c.identity, Type: "identity"}
}

// createToken asks Keystone for a new token.
func (c *connector) createToken(ctx context.Context, options gophercloud.AuthOptions) (*grant, error) {
	ctx, call := c.session.Begin(ctx, opTokenCreate)
	result := tokens.Create(ctx, c.keystone(), &options)
	if result.Err != nil {
		return nil, c.classifyLoginError(call.Classify(result.Err))
	}
	return c.parseGrant(result.Result, result.Header.Get("X-Subject-Token"))
}

// classifyLoginError reduces Keystone's error to one of two classes: cloud.ErrDenied if the credentials are rejected,
// or cloud.ErrUnavailable if no token is available for now. Callers would attribute any other class to the object of
// their own call.
func (c *connector) classifyLoginError(err error) error {
	var cloudErr *cloud.Error
	if !errors.As(err, &cloudErr) {
		return fmt.Errorf("authenticate: %w", err)
	}
	refused := errors.Is(cloudErr.Class, cloud.ErrDenied) || errors.Is(cloudErr.Class, cloud.ErrInvalid)
	missing, untyped := errors.Is(cloudErr.Class, cloud.ErrNotFound), cloudErr.Type == ""
	switch {
	case refused && untyped && cloudErr.Status != http.StatusUnauthorized:
		cloudErr.Class = cloud.ErrUnavailable // a gateway's page, or a redirect
	case refused, missing && (c.credentials.bearer || !untyped):
		// This includes Keystone's own 404 for a token or an application credential that no longer exists. A path that
		// Keystone does not serve returns a page without an error type.
		cloudErr.Class = cloud.ErrDenied
	case missing:
		cloudErr.Class = cloud.ErrUnavailable
		cloudErr.Message = "no Identity API v3 at " + c.identity
	default:
		cloudErr.Class = cloud.ErrUnavailable
	}
	return fmt.Errorf("authenticate: %w", err)
}

// parseGrant parses Keystone's response.
func (c *connector) parseGrant(result gophercloud.Result, token string) (*grant, error) {
	var resp struct {
		ExpiresAt time.Time             `json:"expires_at"`
		IssuedAt  time.Time             `json:"issued_at"`
		Project   *struct{ ID string }  `json:"project"`
		Catalog   []tokens.CatalogEntry `json:"catalog"`
		rights
	}
	if err := result.ExtractIntoStructPtr(&resp, "token"); err != nil || token == "" {
		return nil, fmt.Errorf("authenticate: %w", &cloud.Error{
			Class: cloud.ErrUnavailable, Request: "POST /v3/auth/tokens", Message: "the response has no token", Cause: err,
		})
	}
	c.session.secrets.keepToken(token)
	g := &grant{connector: c, token: token, catalog: resp.Catalog, rights: resp.rights}
	if resp.Project != nil {
		g.project = resp.Project.ID
	}
	g.setLifetime(resp.IssuedAt, resp.ExpiresAt, time.Now())
	return g, nil
}
