package session

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"

	"underlay/internal/cloud"
	"underlay/internal/lists"
)

// endpointSelector selects which of a service's endpoints to use.
type endpointSelector struct {
	region       string // "" = any
	endpointType string // public, internal or admin; "" = public
}

func (p endpointSelector) endpointTypeOrDefault() string {
	return cmp.Or(p.endpointType, string(gophercloud.AvailabilityPublic))
}

// Service is one API of the cloud and how its version appears in URLs (https://service-types.openstack.org). An
// endpoint may be listed with or without its version; both are understood without version discovery.
type Service struct {
	Kind    string   // in the catalog, and in OpenStack-API-Version
	Aliases []string // legacy service types
	Version string   // the path segment, e.g. "v2.0"
	// Fallback is a service type to try after all others, or "". It comes last because old catalogs list a retired API
	// under it.
	Fallback string
	// Scoped is true if the endpoint's URL may continue after the version with a project ID, which must be kept.
	Scoped bool
	// Advice is appended to the error message if the catalog lacks the service.
	Advice string
	// Minor is the newest microversion that we support, or 0 to send no microversion. Oldest is the microversion that
	// the service uses if none is sent.
	Minor, Oldest int
	// ClassifyError returns the class of an error whose status means something different in this service than in
	// others, or nil.
	ClassifyError func(ErrorResponse) error
	// LegacyRole is the role that the service's default policy requires instead of member up to OpenStack 2024.2, or "".
	LegacyRole string
}

// endpoints returns the service's endpoints of the selected endpoint type, in all regions.
func (s Service) endpoints(catalog []tokens.CatalogEntry, selector endpointSelector) []tokens.Endpoint {
	found := endpointsOf(catalog, selector, append([]string{s.Kind}, s.Aliases...))
	if s.Fallback != "" {
		found = append(found, endpointsOf(catalog, selector, []string{s.Fallback})...)
	}
	return found
}

func endpointsOf(catalog []tokens.CatalogEntry, selector endpointSelector, types []string) []tokens.Endpoint {
	var found []tokens.Endpoint
	for _, entry := range catalog {
		if !slices.Contains(types, entry.Type) {
			continue
		}
		for _, e := range entry.Endpoints {
			if strings.TrimSuffix(e.Interface, "URL") == strings.TrimSuffix(selector.endpointTypeOrDefault(), "URL") {
				found = append(found, e)
			}
		}
	}
	return found
}

// regions returns the regions that have the service, sorted. An endpoint without a region belongs to none.
func (s Service) regions(catalog []tokens.CatalogEntry, selector endpointSelector) []string {
	var regions []string
	for _, e := range s.endpoints(catalog, selector) {
		if region := cmp.Or(e.Region, e.RegionID); region != "" {
			regions = append(regions, region)
		}
	}
	slices.Sort(regions)
	return slices.Compact(regions)
}

// find returns the endpoint that matches the selector, or nil. If the selector has no region, it returns the first
// endpoint.
func (s Service) find(catalog []tokens.CatalogEntry, selector endpointSelector) *tokens.Endpoint {
	return lists.First(s.endpoints(catalog, selector), func(e tokens.Endpoint) bool {
		return selector.region == "" || e.Region == selector.region || e.RegionID == selector.region
	})
}

// endpoint finds the base URL of the service's resources, with a trailing slash.
func (s Service) endpoint(catalog []tokens.CatalogEntry, selector endpointSelector) (string, error) {
	if e := s.find(catalog, selector); e != nil {
		return s.versioned(e.URL)
	}
	return "", s.errNoEndpoint(selector.region, selector.endpointTypeOrDefault(), s.regions(catalog, selector))
}

func (s Service) errNoEndpoint(region, endpointType string, regions []string) error {
	message := fmt.Sprintf("the catalog has no %s endpoint of the service %q", endpointType, s.Kind)
	if len(regions) > 0 {
		message += fmt.Sprintf(" in region %q; it has %q", region, regions)
	}
	if s.Advice != "" {
		message += ": " + s.Advice
	}
	return &cloud.Error{Class: cloud.ErrUnsupported, Request: "find " + s.Kind, Message: message}
}

// versioned adds the API version to the URL.
func (s Service) versioned(endpoint string) (string, error) {
	root, err := rootOf(endpoint, s.Version)
	if err != nil {
		return "", s.errInvalidEndpoint(err)
	}
	root.Path += s.Version + "/"
	if !s.Scoped {
		return root.String(), nil
	}
	u, err := url.Parse(endpoint)
	if err != nil {
		return "", s.errInvalidEndpoint(err)
	}
	_, from := splitServiceVersion(u.Path, s.Version)
	if _, project, found := strings.Cut(strings.TrimSuffix(from, "/"), "/"); found {
		root.Path += project + "/"
	}
	return root.String(), nil
}

func (s Service) errInvalidEndpoint(err error) error {
	return &cloud.Error{
		Class: cloud.ErrUnsupported, Request: "find " + s.Kind, Cause: err,
		Message: "endpoint in the catalog: " + err.Error(),
	}
}
