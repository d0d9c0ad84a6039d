package session

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/sharedread"
	"underlay/internal/smallfile"
	"underlay/pkg/config"
)

// Options tune a Session. The zero value is right for production.
type Options struct {
	// RequestTimeout bounds one attempt of one request, its body included;
	// default 90 s ([Metadata] request-timeout).
	RequestTimeout time.Duration
	// MaxAttempts bounds how often one request is sent; default 5.
	MaxAttempts int
	// RequestsPerSecond and Burst are the client-side rate limit for each service. The default rate is that of the
	// configuration, or else 20, at which public clouds start to reject requests. The default burst is twice the rate.
	RequestsPerSecond float64
	Burst             int
	// MaxInFlight, if positive, is for a program that queues many requests and does not repeat those that fail. It limits
	// the requests in flight to each service. The wait for a slot does not count towards RequestTimeout, and for some
	// minutes a 429 does not count towards MaxAttempts.
	MaxInFlight int
	// UserAgent is prepended to gophercloud's, e.g. "underlay/v0.1.0"; default "underlay".
	UserAgent string
	// Region is used instead of the configuration's.
	Region string
	// Nodes lists the cluster's nodes. If the catalog has several regions and none is configured, the session uses the
	// region that has the nodes' servers. If Nodes is nil, it chooses by the project's servers alone.
	Nodes func(context.Context) ([]Node, error)
	// BeforeWrite may delay or refuse each attempt of a request that changes something.
	BeforeWrite func(context.Context) error
	// Transport, if set, replaces the network transport. The configuration's CA and client certificate are then not
	// read.
	Transport http.RoundTripper
	// ReadToken reads access-token-file at each login. The default reads it from the local file system.
	ReadToken func(ctx context.Context, path string) ([]byte, error)
	// Reload reads the configuration again. Without it, changed files are not noticed.
	Reload func() (config.Global, error)
	// ProbeInterval is how long the cloud may be silent before Run asks whether
	// it still answers; default 2 min.
	ProbeInterval time.Duration

	// jitter is set by tests.
	jitter func(ceiling time.Duration) time.Duration
}

func (o Options) withDefaults() Options {
	o.RequestTimeout = orDefault(o.RequestTimeout, 90*time.Second)
	o.MaxAttempts = orDefault(o.MaxAttempts, 5)
	o.ProbeInterval = orDefault(o.ProbeInterval, 2*time.Minute)
	if o.UserAgent == "" {
		o.UserAgent = "underlay"
	}
	if o.ReadToken == nil {
		o.ReadToken = func(_ context.Context, path string) ([]byte, error) { return smallfile.Read(path) }
	}
	if o.jitter == nil {
		o.jitter = new(backoff.Jitter).Below
	}
	return o
}

// limit returns the rate limit for this configuration.
func (o Options) limit(cfg config.Global) (perSecond float64, burst int) {
	perSecond = orDefault(o.RequestsPerSecond, orDefault(float64(cfg.RequestsPerSecond), 20))
	return perSecond, orDefault(o.Burst, int(2*perSecond))
}

func orDefault[T int | float64 | time.Duration](value, standard T) T {
	if value <= 0 {
		return standard
	}
	return value
}

// Session is the connection to one project of one cloud. It is safe for concurrent use, so a process needs only one for
// each cloud.
type Session struct {
	options      Options
	rates        *rates
	pauses       pauses
	reachability reachability
	secrets      secrets
	keys         tokenCache
	// candidates are changed credentials that are not in use yet.
	candidates candidates
	// services sends all requests except those for tokens.
	services          *gophercloud.ProviderClient
	microversionCache microversionCache
	regions           *regionFinder

	mu sync.Mutex
	// changed are called when new credentials come into use.
	changed []func()
}

// New prepares a session. It reads the CA and certificate files but never
// touches the network: the first call authenticates.
func New(cfg config.Global, opts Options) (*Session, error) {
	registerMetrics()
	s := &Session{options: opts.withDefaults()}
	s.rates = newRates(s.options.limit(cfg))
	s.rates.maxInFlight = s.options.MaxInFlight
	s.keys.flights = sharedread.New(s.keys.authenticate)
	s.services = s.provider(&token{keys: &s.keys})
	s.regions = newRegionFinder(s)
	first, err := s.newConnector(cfg)
	if err != nil {
		return nil, fmt.Errorf("prepare OpenStack client: %w", err)
	}
	s.keys.connector, s.keys.reload = first, s.reread
	if cfg.TLSInsecure {
		warnInsecure()
	}
	return s, nil
}

// OnChange registers f to be called whenever new credentials come into use: data that was read with the previous ones
// may belong to a different cloud.
func (s *Session) OnChange(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed = append(s.changed, f)
}

// forget drops the choice of a region and all cached cloud data, so that the next call reads them again.
func (s *Session) forget() {
	s.regions.choice.Invalidate()
	s.forgetCloudData()
}

func (s *Session) forgetCloudData() {
	s.microversionCache.forget()
	s.mu.Lock()
	changed := s.changed
	s.mu.Unlock()
	for _, f := range changed {
		f()
	}
}

var warnInsecure = sync.OnceFunc(func() {
	klog.Background().Info("WARNING: tls-insecure is set: the cloud's certificates are NOT verified, so anyone on the network " +
		"path can read the credentials. Set ca-file instead.")
})

// provider creates a gophercloud client around a transport. It has no token and no retries of its own: the layers do
// both.
func (s *Session) provider(transport http.RoundTripper) *gophercloud.ProviderClient {
	client := &gophercloud.ProviderClient{
		HTTPClient: http.Client{Transport: transport, CheckRedirect: sameHost},
	}
	client.UserAgent.Prepend(s.options.UserAgent)
	return client
}

// ServiceClient returns a client for one service, authenticating first if necessary. It sets no microversion; With
// does. The catalog comes with the token, so a service that is missing from an old catalog is looked up again with a
// new token.
func (s *Session) ServiceClient(ctx context.Context, service Service) (*gophercloud.ServiceClient, error) {
	grant, err := s.keys.current(ctx)
	if err != nil {
		return nil, err
	}
	client, missing := s.serviceClient(ctx, grant, service)
	if missing == nil || !grant.catalogOutdated(time.Now()) {
		return client, missing
	}
	newer, err := s.keys.renew(ctx, grant)
	if err != nil {
		return nil, missing
	}
	return s.serviceClient(ctx, newer, service)
}

// serviceClient returns a client for the service in the configured region. If no region is configured, it uses the
// service's only region or, if there are several, the region of the nodes.
func (s *Session) serviceClient(ctx context.Context, grant *grant, service Service) (_ *gophercloud.ServiceClient, err error) {
	region := grant.connector.selector.region
	if regions := grant.unchosenRegions(service); len(regions) > 0 {
		if region, err = s.regions.find(ctx, service, regions); err != nil {
			return nil, err
		}
	}
	client, err := grant.serviceClient(service, region)
	if err == nil {
		grant.logOverride(ctx, service, client.Endpoint)
	}
	return client, err
}

// Project returns the ID of the project that the token is for, or "".
func (s *Session) Project(ctx context.Context) (string, error) {
	grant, err := s.keys.current(ctx)
	if err != nil {
		return "", err
	}
	return grant.project, nil
}

// UnchosenRegions returns the regions that have the service, if there are several and none is configured.
func (s *Session) UnchosenRegions(ctx context.Context, service Service) ([]string, error) {
	grant, err := s.keys.current(ctx)
	if err != nil {
		return nil, err
	}
	return grant.unchosenRegions(service), nil
}
