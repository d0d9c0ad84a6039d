package session

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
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
	made := &connector{session: s, files: filesOf(g), place: place{region: g.Region, access: g.EndpointType}}
	made.digest = digest(made.files)
	if s.options.Region != "" {
		made.place.region = s.options.Region
	}
	const version = "v3"
	root, err := rootOf(g.AuthURL, version)
	if err != nil {
		return nil, fmt.Errorf("read auth-url: %w", err)
	}
	root.Path += version + "/"
	made.identity = root.String()
	if made.credentials, err = newCredentials(g); err != nil {
		return nil, err
	}
	made.base = s.options.Transport
	if made.base == nil {
		if made.base, err = newBase(g); err != nil {
			return nil, err
		}
	}
	made.transport = s.layers(made.base)
	s.secrets.keepCredentials(secretsOf(g)...)
	return made, nil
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
func (w *connector) closeIdleConnections() {
	if idle, ok := w.base.(interface{ CloseIdleConnections() }); ok {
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
func (w *connector) authenticate(ctx context.Context) (*grant, error) {
	provider := w.session.provider(w.transport)
	keystone := &gophercloud.ServiceClient{ProviderClient: provider, Endpoint: w.identity, Type: "identity"}
	if w.credentials.bearer {
		ctx, made := w.session.Begin(ctx, opTokenGet)
		token := w.credentials.options.TokenID
		provider.TokenID = token
		result := tokens.Get(ctx, keystone, token)
		if result.Err != nil {
			return nil, w.explain(made.Classify(result.Err))
		}
		return w.granted(result.Result, token)
	}
	ctx, made := w.session.Begin(ctx, opTokenCreate)
	options := w.credentials.options
	result := tokens.Create(ctx, keystone, &options)
	if result.Err != nil {
		return nil, w.explain(made.Classify(result.Err))
	}
	return w.granted(result.Result, result.Header.Get("X-Subject-Token"))
}

// explain maps Keystone's error to one of two meanings: the credentials are rejected, or no token is available for now.
// It must not return any other class, because callers would attribute it to their own object.
func (w *connector) explain(err error) error {
	var told *cloud.Error
	if !errors.As(err, &told) {
		return fmt.Errorf("authenticate: %w", err)
	}
	refused := errors.Is(told.Class, cloud.ErrDenied) || errors.Is(told.Class, cloud.ErrInvalid)
	missing, page := errors.Is(told.Class, cloud.ErrNotFound), told.Type == ""
	switch {
	case refused && page && told.Status != http.StatusUnauthorized:
		told.Class = cloud.ErrUnavailable // a gateway's page, or a redirect
	case refused, missing && (w.credentials.bearer || !page):
		// This includes Keystone's own 404 for a token or an application credential that no longer exists. A path that
		// Keystone does not serve returns a page without an error type.
		told.Class = cloud.ErrDenied
	case missing:
		told.Class = cloud.ErrUnavailable
		told.Message = "no Identity API v3 at " + w.identity
	default:
		told.Class = cloud.ErrUnavailable
	}
	return fmt.Errorf("authenticate: %w", err)
}

// granted parses Keystone's response.
func (w *connector) granted(result gophercloud.Result, token string) (*grant, error) {
	var said struct {
		ExpiresAt time.Time             `json:"expires_at"`
		IssuedAt  time.Time             `json:"issued_at"`
		Project   *struct{ ID string }  `json:"project"`
		Catalog   []tokens.CatalogEntry `json:"catalog"`
		rights
	}
	if err := result.ExtractIntoStructPtr(&said, "token"); err != nil || token == "" {
		return nil, fmt.Errorf("authenticate: %w", &cloud.Error{
			Class: cloud.ErrUnavailable, Request: "POST /v3/auth/tokens", Message: "the response has no token", Cause: err,
		})
	}
	w.session.secrets.keepToken(token)
	made := &grant{connector: w, token: token, catalog: said.Catalog, rights: said.rights}
	if said.Project != nil {
		made.project = said.Project.ID
	}
	made.setLife(said.IssuedAt, said.ExpiresAt, time.Now())
	return made, nil
}
