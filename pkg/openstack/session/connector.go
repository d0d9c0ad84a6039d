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
	place       place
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
	// transport is every layer below the token.
	transport http.RoundTripper
	base      http.RoundTripper
}

// newConnector prepares a configuration. It reads files and never touches the network.
func (s *Session) newConnector(g config.Global) (*connector, error) {
	created := &connector{session: s, files: filesOf(g), place: place{region: g.Region, access: g.EndpointType}, overrides: g.EndpointOverrides}
	created.digest = digest(created.files)
	if s.options.Region != "" {
		created.place.region = s.options.Region
	}
	const version = "v3"
	root, err := rootOf(g.AuthURL, version)
	if err != nil {
		return nil, fmt.Errorf("read auth-url: %w", err)
	}
	root.Path += version + "/"
	created.identity = root.String()
	if created.credentials, err = newCredentials(g); err != nil {
		return nil, err
	}
	created.base = s.options.Transport
	if created.base == nil {
		if created.base, err = newBase(g); err != nil {
			return nil, err
		}
	}
	created.transport = s.layers(created.base)
	s.secrets.keepCredentials(secretsOf(g)...)
	return created, nil
}

// layers wraps a transport in all layers except the token layer.
func (s *Session) layers(base http.RoundTripper) http.RoundTripper {
	return &retry{
		attempts: s.options.MaxAttempts,
		jitter:   s.options.jitter,
		next: &rateLimiter{
			rates:  s.rates,
			pauses: &s.pauses,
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

// filesOf lists what to watch, each once.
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

// authenticate gets a token. Its errors never look like cloud.ErrNotFound: a
// missing Keystone says nothing about the object that the caller wants.
func (c *connector) authenticate(ctx context.Context) (*grant, error) {
	if c.credentials.federation != nil {
		return c.federate(ctx)
	}
	if c.credentials.bearer {
		keystone := c.keystone()
		ctx, created := c.session.Begin(ctx, opTokenGet)
		token := c.credentials.options.TokenID
		keystone.TokenID = token
		result := tokens.Get(ctx, keystone, token)
		if result.Err != nil {
			return nil, c.explain(created.Classify(result.Err))
		}
		return c.granted(result.Result, token)
	}
	return c.create(ctx, c.credentials.options)
}

func (c *connector) keystone() *gophercloud.ServiceClient {
	return &gophercloud.ServiceClient{ProviderClient: c.session.provider(c.transport), Endpoint: c.identity, Type: "identity"}
}

// create asks Keystone for a new token.
func (c *connector) create(ctx context.Context, options gophercloud.AuthOptions) (*grant, error) {
	ctx, created := c.session.Begin(ctx, opTokenCreate)
	result := tokens.Create(ctx, c.keystone(), &options)
	if result.Err != nil {
		return nil, c.explain(created.Classify(result.Err))
	}
	return c.granted(result.Result, result.Header.Get("X-Subject-Token"))
}

// explain maps Keystone's error to one of two meanings: the credentials are rejected, or no token is available for now.
// It must not return any other class, because callers would attribute it to their own object.
func (c *connector) explain(err error) error {
	var cloudErr *cloud.Error
	if !errors.As(err, &cloudErr) {
		return fmt.Errorf("authenticate: %w", err)
	}
	refused := errors.Is(cloudErr.Class, cloud.ErrDenied) || errors.Is(cloudErr.Class, cloud.ErrInvalid)
	missing, page := errors.Is(cloudErr.Class, cloud.ErrNotFound), cloudErr.Type == ""
	switch {
	case refused && page && cloudErr.Status != http.StatusUnauthorized:
		cloudErr.Class = cloud.ErrUnavailable // a gateway's page, or a redirect
	case refused, missing && (c.credentials.bearer || !page):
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

// granted parses Keystone's response.
func (c *connector) granted(result gophercloud.Result, token string) (*grant, error) {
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
	created := &grant{connector: c, token: token, catalog: resp.Catalog, rights: resp.rights}
	if resp.Project != nil {
		created.project = resp.Project.ID
	}
	created.setLifetime(resp.IssuedAt, resp.ExpiresAt, time.Now())
	return created, nil
}
