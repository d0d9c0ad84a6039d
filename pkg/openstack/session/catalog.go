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

// place selects which of a service's endpoints to use.
type place struct {
	region string // "" = any
	access string // public, internal or admin; "" = public
}

func (p place) accessOrPublic() string {
	return cmp.Or(p.access, string(gophercloud.AvailabilityPublic))
}

// Service is one API of the cloud and how its version appears in URLs (https://service-types.openstack.org). An
// endpoint may be listed with or without its version; both are understood without version discovery.
type Service struct {
	Kind    string   // in the catalog, and in OpenStack-API-Version
	Aliases []string // legacy service types
	Version string   // the path segment, e.g. "v2.0"
	// Fallback is a service type that comes after all others, because old catalogs list a retired API under it; or "".
	Fallback string
	// Scoped: what follows the version in the catalog's URL (a project id) belongs to it.
	Scoped bool
	// Advice is what to do if the catalog has no such service.
	Advice string
	// Minor is the newest microversion that we support; 0 if the service has none or none should be sent. Oldest is the
	// one that the service uses in that case.
	Minor, Oldest int
	// ClassifyError returns the class of an error whose status means something different in this service than in
	// others, or nil.
	ClassifyError func(ErrorResponse) error
	// LegacyRole is the role that the service's default policy requires instead of member up to OpenStack 2024.2, or "".
	LegacyRole string
}

// endpoints returns the service's endpoints of the place's interface, in all regions.
func (s Service) endpoints(catalog []tokens.CatalogEntry, at place) []tokens.Endpoint {
	found := endpointsOf(catalog, at, append([]string{s.Kind}, s.Aliases...))
	if s.Fallback != "" {
		found = append(found, endpointsOf(catalog, at, []string{s.Fallback})...)
	}
	return found
}

func endpointsOf(catalog []tokens.CatalogEntry, at place, types []string) []tokens.Endpoint {
	var found []tokens.Endpoint
	for _, entry := range catalog {
		if !slices.Contains(types, entry.Type) {
			continue
		}
		for _, e := range entry.Endpoints {
			if strings.TrimSuffix(e.Interface, "URL") == strings.TrimSuffix(at.accessOrPublic(), "URL") {
				found = append(found, e)
			}
		}
	}
	return found
}

// regions returns the regions that have the service, sorted. An endpoint without a region belongs to none.
func (s Service) regions(catalog []tokens.CatalogEntry, at place) []string {
	var regions []string
	for _, e := range s.endpoints(catalog, at) {
		if region := cmp.Or(e.Region, e.RegionID); region != "" {
			regions = append(regions, region)
		}
	}
	slices.Sort(regions)
	return slices.Compact(regions)
}

// find returns the service's endpoint at a place, or nil. Without a region it takes the first.
func (s Service) find(catalog []tokens.CatalogEntry, at place) *tokens.Endpoint {
	return lists.First(s.endpoints(catalog, at), func(e tokens.Endpoint) bool {
		return at.region == "" || e.Region == at.region || e.RegionID == at.region
	})
}

// endpoint finds the base URL of the service's resources, with a trailing slash.
func (s Service) endpoint(catalog []tokens.CatalogEntry, at place) (string, error) {
	if e := s.find(catalog, at); e != nil {
		return s.versioned(e.URL)
	}
	return "", s.missing(at.region, at.accessOrPublic(), s.regions(catalog, at))
}

func (s Service) missing(region, access string, regions []string) error {
	message := fmt.Sprintf("the catalog has no %s endpoint of the service %q", access, s.Kind)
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
		return "", s.broken(err)
	}
	root.Path += s.Version + "/"
	if !s.Scoped {
		return root.String(), nil
	}
	u, err := url.Parse(endpoint)
	if err != nil {
		return "", s.broken(err)
	}
	_, from := splitOwn(u.Path, s.Version)
	if _, project, found := strings.Cut(strings.TrimSuffix(from, "/"), "/"); found {
		root.Path += project + "/"
	}
	return root.String(), nil
}

func (s Service) broken(err error) error {
	return &cloud.Error{
		Class: cloud.ErrUnsupported, Request: "find " + s.Kind, Cause: err,
		Message: "endpoint in the catalog: " + err.Error(),
	}
}
