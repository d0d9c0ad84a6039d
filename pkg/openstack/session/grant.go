package session

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
	"k8s.io/klog/v2"

	"underlay/internal/lists"
	"underlay/pkg/config"
)

// grant is one token with the data that Keystone returned with it.
type grant struct {
	connector *connector
	token     string
	project   string // id; "" when the token is not for a project
	catalog   []tokens.CatalogEntry
	rights    rights

	// renewAt is when a call renews the token before it is sent, expires when the token expires; both by our own clock.
	renewAt, expires time.Time
	// rejected is true after a service has returned 401 for the token.
	rejected atomic.Bool
	// granted is when the token was issued; replacesRejected is true if it replaced a rejected one.
	granted          time.Time
	replacesRejected bool
	// superseded is true once a replacement was requested. The tokenCache's lock guards it.
	superseded bool
}

// renewAhead is how long before its expiry a token is renewed, if its lifetime is long enough: it must not expire
// during a request that is slow or is passed from one service to another.
const renewAhead = 5 * time.Minute

// setLifetime sets the expiry from the token's lifetime, so that clock skew between Keystone and us does not matter.
func (g *grant) setLifetime(issued, expires, now time.Time) {
	if expires.IsZero() {
		expires = now.Add(time.Hour)
	}
	if !issued.IsZero() && !g.connector.credentials.bearer {
		expires = now.Add(expires.Sub(issued))
	}
	g.expires = expires
	g.renewAt = expires.Add(-min(renewAhead, expires.Sub(now)/4))
}

// alive reports whether the token can still be used.
func (g *grant) alive(now time.Time) bool {
	return !g.rejected.Load() && now.Before(g.expires)
}

// fresh reports whether the token does not need renewal yet.
func (g *grant) fresh(now time.Time) bool {
	return g.alive(now) && (now.Before(g.renewAt) || !g.connector.credentials.renewable)
}

// minReauthInterval is the minimum time between two tokens that replace rejected ones.
const minReauthInterval = 10 * time.Second

// justReplaced reports whether this token has just replaced a rejected one. Another rejection is then not the token's
// fault, and no reason to get a new one.
func (g *grant) justReplaced(now time.Time) bool {
	return g.replacesRejected && now.Sub(g.granted) < minReauthInterval
}

// catalogTTL is how long a catalog is trusted when it lacks a requested service.
const catalogTTL = 5 * time.Minute

// outdated reports whether the catalog is old enough that a missing service may have been added since.
func (g *grant) outdated(now time.Time) bool { return now.Sub(g.granted) >= catalogTTL }

// unchosenRegions returns the regions that have the service, if there are several and none is configured.
func (g *grant) unchosenRegions(of Service) []string {
	if at := g.connector.place; at.region == "" {
		if regions := of.regions(g.catalog, at); len(regions) > 1 {
			return regions
		}
	}
	return nil
}

// serviceClient returns a client for one service in a region. It makes no request.
func (g *grant) serviceClient(of Service, region string) (*gophercloud.ServiceClient, error) {
	endpoint, err := g.endpoint(of, region)
	if err != nil {
		return nil, err
	}
	return &gophercloud.ServiceClient{
		ProviderClient: g.connector.session.services, Endpoint: endpoint, Type: of.Kind,
	}, nil
}

// endpoint returns the base URL of a service in a region: that of the catalog or, if it has none, that of clouds.yaml.
func (g *grant) endpoint(of Service, region string) (string, error) {
	at := place{region: region, access: g.connector.place.access}
	if override := g.override(of, region); override != "" && of.find(g.catalog, at) == nil {
		return of.versioned(override)
	}
	return of.endpoint(g.catalog, at)
}

// override returns the URL that clouds.yaml has for a service in a region, or "".
func (g *grant) override(of Service, region string) string {
	for _, o := range g.connector.overrides {
		if o.Service == of.Kind && (o.Region == "" || o.Region == region) {
			return g.urlOf(o)
		}
	}
	return ""
}

func (g *grant) urlOf(o config.EndpointOverride) string {
	return strings.ReplaceAll(o.URL, config.ProjectIDPlaceholder, g.project)
}

// logOverride logs once whether the endpoint in use is the one that clouds.yaml has for the service.
func (g *grant) logOverride(ctx context.Context, of Service, inUse string) {
	o := lists.First(g.connector.overrides, func(o config.EndpointOverride) bool { return o.Service == of.Kind })
	if o == nil {
		return
	}
	if _, logged := g.connector.loggedOverrides.LoadOrStore(inUse, true); logged {
		return
	}
	message := "Using the endpoint override of clouds.yaml"
	if override, _ := of.versioned(g.urlOf(*o)); override != inUse {
		message = "WARNING: the endpoint override of clouds.yaml is ignored, because the catalog has the service"
	}
	klog.FromContext(ctx).Info(message, "service", of.Kind, "endpoint", inUse)
}

// lists reports whether the URL belongs to an endpoint of the catalog or of clouds.yaml. The token is never sent
// anywhere else.
func (g *grant) lists(u *url.URL) bool {
	hasHost := func(endpoint string) bool {
		known, err := url.Parse(endpoint)
		return err == nil && known.Scheme == u.Scheme && known.Host == u.Host
	}
	for _, entry := range g.catalog {
		if slices.ContainsFunc(entry.Endpoints, func(e tokens.Endpoint) bool { return hasHost(e.URL) }) {
			return true
		}
	}
	return slices.ContainsFunc(g.connector.overrides, func(o config.EndpointOverride) bool { return hasHost(g.urlOf(o)) })
}
