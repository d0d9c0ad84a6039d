package session

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/gophercloud/gophercloud/v2"
	"k8s.io/klog/v2"
)

// microversionCache caches the newest microversion that each endpoint supports. Requests use our newest microversion
// without discovery; the version document is read only after the service has rejected it.
type microversionCache struct {
	mu sync.Mutex
	// newest maps an endpoint to its newest microversion. It has only the endpoints whose version document was read.
	newest map[string]int
}

func (m *microversionCache) get(endpoint string, wanted int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if newest, asked := m.newest[endpoint]; asked {
		return min(newest, wanted)
	}
	return wanted
}

func (m *microversionCache) set(endpoint string, newest int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.newest == nil {
		m.newest = map[string]int{}
	}
	m.newest[endpoint] = newest
}

func (m *microversionCache) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.newest = nil
}

// With runs one request to a service with the newest microversion that both sides support. request may run twice: a
// service that rejects the microversion has done nothing.
func (s *Session) With(ctx context.Context, service Service, request func(*gophercloud.ServiceClient) error) error {
	return s.with(ctx, service, func(client *gophercloud.ServiceClient, _ int) error { return request(client) })
}

// with is With, and also passes the microversion to the request.
func (s *Session) with(ctx context.Context, service Service, request func(client *gophercloud.ServiceClient, minor int) error) error {
	client, err := s.ServiceClient(ctx, service)
	if err != nil {
		return err
	}
	if service.Minor == 0 {
		return request(client, service.Oldest)
	}
	minor := s.microversionCache.get(client.Endpoint, service.Minor)
	client.Microversion = service.microversion(minor)
	err = request(client, minor)
	if !gophercloud.ResponseCodeIs(err, http.StatusNotAcceptable) {
		return err
	}
	if minor, err = s.negotiate(ctx, service, client); err != nil {
		return err
	}
	client.Microversion = service.microversion(minor)
	return request(client, minor)
}

// Minor returns the microversion that is currently used for a service. Before the first call, and as long as the
// service accepts it, that is the newest one that we support.
func (s *Session) Minor(ctx context.Context, service Service) (int, error) {
	client, err := s.ServiceClient(ctx, service)
	if err != nil {
		return 0, err
	}
	if service.Minor == 0 {
		return service.Oldest, nil
	}
	return s.microversionCache.get(client.Endpoint, service.Minor), nil
}

// Renegotiate returns the microversion to use for a service. If the cached one is below the newest that Underlay
// supports, it reads the version document again, because the service may have been upgraded.
func (s *Session) Renegotiate(ctx context.Context, service Service) (int, error) {
	client, err := s.ServiceClient(ctx, service)
	if err != nil {
		return 0, err
	}
	if s.microversionCache.get(client.Endpoint, service.Minor) == service.Minor {
		return max(service.Minor, service.Oldest), nil
	}
	return s.negotiate(ctx, service, client)
}

// negotiate returns the newest microversion that both sides support, and uses it from now on.
func (s *Session) negotiate(ctx context.Context, service Service, client *gophercloud.ServiceClient) (int, error) {
	newest, err := s.readMaxMicroversion(ctx, service, client)
	if err != nil {
		return 0, err
	}
	s.microversionCache.set(client.Endpoint, newest)
	return min(newest, service.Minor), nil
}

// microversion formats a minor version with the service's major version: "2.90" for a service at v2.1, "3.71" for one
// at v3.
func (s Service) microversion(minor int) string {
	major, _, _ := strings.Cut(strings.TrimPrefix(s.Version, "v"), ".")
	return fmt.Sprintf("%s.%d", major, minor)
}

// readMaxMicroversion reads the newest microversion that a service supports from its version document, which is at the
// versioned URL without a project ID. Nova returns one object, and Cinder a list of one
// (nova/api/openstack/compute/versions.py, cinder/api/versions.py).
func (s *Session) readMaxMicroversion(ctx context.Context, service Service, client *gophercloud.ServiceClient) (int, error) {
	op := Operation{Name: strings.ReplaceAll(service.Kind, "-", "_") + "_version_get", Method: http.MethodGet}
	ctx, call := s.Begin(ctx, op)
	root, err := url.Parse(client.Endpoint)
	if err != nil {
		return 0, call.Classify(err)
	}
	before, from := splitVersion(root.Path)
	version, _, _ := strings.Cut(from, "/")
	root.Path = before + version + "/"
	type document struct{ Version string }
	var resp struct {
		Version  document
		Versions []document
	}
	plain := *client
	plain.Microversion = "" // the document must be readable before the microversion is known
	if err := Get(ctx, &plain, root.String(), &resp); err != nil {
		return 0, call.Classify(err)
	}
	newest := service.Oldest // the version of a service that reports no microversions
	for _, one := range append(resp.Versions, resp.Version) {
		var major, minor int
		if _, err := fmt.Sscanf(one.Version, "%d.%d", &major, &minor); err == nil && service.microversion(minor) == one.Version {
			newest = max(newest, minor)
		}
	}
	klog.FromContext(ctx).Info("The "+service.Kind+" API is older than preferred", "version", service.microversion(min(newest, service.Minor)),
		"preferred", service.microversion(service.Minor))
	return newest, nil
}
