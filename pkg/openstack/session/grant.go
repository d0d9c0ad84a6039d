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

	// renewAt is the time from which a call renews the token before it sends its request. expires is when the token
	// expires. Both are on the local clock.
	renewAt, expires time.Time
	// rejected is true after a service has returned 401 for the token.
	rejected atomic.Bool
	// receivedAt is when the token came into use. replacesRejected is true if it replaced a rejected token.
	receivedAt       time.Time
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

// usable reports whether the token can still be used.
func (g *grant) usable(now time.Time) bool {
	return !g.rejected.Load() && now.Before(g.expires)
}

// fresh reports whether the token does not need renewal yet.
func (g *grant) fresh(now time.Time) bool {
	return g.usable(now) && (now.Before(g.renewAt) || !g.connector.credentials.renewable)
}

// minReauthInterval is the minimum time between two tokens that replace rejected ones.
const minReauthInterval = 10 * time.Second

// justReplaced reports whether this token replaced a rejected one less than minReauthInterval ago. If such a new token
// is rejected too, the cause is not the token, and another one would not help.
func (g *grant) justReplaced(now time.Time) bool {
	return g.replacesRejected && now.Sub(g.receivedAt) < minReauthInterval
}

// catalogTTL is how long a catalog is trusted when it lacks a requested service.
const catalogTTL = 5 * time.Minute

// catalogOutdated reports whether the catalog is old enough that a missing service may have been added since.
func (g *grant) catalogOutdated(now time.Time) bool { return now.Sub(g.receivedAt) >= catalogTTL }

// unchosenRegions returns the regions that have the service, if there are several and none is configured.
func (g *grant) unchosenRegions(service Service) []string {
	if selector := g.connector.selector; selector.region == "" {
		if regions := service.regions(g.catalog, selector); len(regions) > 1 {
			return regions
		}
	}
	return nil
}

// serviceClient returns a client for one service in a region. It makes no request.
func (g *grant) serviceClient(service Service, region string) (*gophercloud.ServiceClient, error) {
	endpoint, err := g.endpoint(service, region)
	if err != nil {
		return nil, err
	}
	return &gophercloud.ServiceClient{
		ProviderClient: g.connector.session.services, Endpoint: endpoint, Type: service.Kind,
	}, nil
}

// endpoint returns the base URL of a service in a region: that of the catalog or, if it has none, that of clouds.yaml.
func (g *grant) endpoint(service Service, region string) (string, error) {
	selector := endpointSelector{region: region, endpointType: g.connector.selector.endpointType}
	if override := g.override(service, region); override != "" && service.find(g.catalog, selector) == nil {
		return service.versioned(override)
	}
	return service.endpoint(g.catalog, selector)
}

// override returns the URL that clouds.yaml has for a service in a region, or "".
func (g *grant) override(service Service, region string) string {
	for _, o := range g.connector.overrides {
		if o.Service == service.Kind && (o.Region == "" || o.Region == region) {
			return g.urlOf(o)
		}
	}
	return ""
}

func (g *grant) urlOf(o config.EndpointOverride) string {
	return strings.ReplaceAll(o.URL, config.ProjectIDPlaceholder, g.project)
}

// logOverride logs once whether the endpoint in use is the one that clouds.yaml has for the service.
func (g *grant) logOverride(ctx context.Context, service Service, inUse string) {
	o := lists.First(g.connector.overrides, func(o config.EndpointOverride) bool { return o.Service == service.Kind })
	if o == nil {
		return
	}
	if _, logged := g.connector.loggedOverrides.LoadOrStore(inUse, true); logged {
		return
	}
	message := "Using the endpoint override of clouds.yaml"
	if override, _ := service.versioned(g.urlOf(*o)); override != inUse {
		message = "WARNING: the endpoint override of clouds.yaml is ignored, because the catalog has the service"
	}
	klog.FromContext(ctx).Info(message, "service", service.Kind, "endpoint", inUse)
}

// isKnownEndpoint reports whether the URL has the scheme and host of an endpoint in the catalog or in clouds.yaml. The
// token is never sent anywhere else.
func (g *grant) isKnownEndpoint(u *url.URL) bool {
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
