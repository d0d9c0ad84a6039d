package cloudtest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	simulator "underlay/sandbox/openstack"
)

// OtherRegion is a transport that adds the region "Another" to the catalog of a simulated cloud, before the cloud's
// own. The project has nothing there but Servers.
type OtherRegion struct {
	Next    http.RoundTripper
	Servers []simulator.Server
	// Status is the answer to every request in the region, unless it is 0.
	Status int
	// Silent makes requests in the region wait until they are given up.
	Silent bool
	// Requests counts the requests in the region.
	Requests atomic.Int32
}

const otherRegionPath = "/another-region"

// Serve offers both regions on a socket until the test ends, and returns the cloud's cloud.conf without a region.
func (o *OtherRegion) Serve(t testing.TB, cloud Simulated) string {
	t.Helper()
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", r.In.Host },
		Transport: o,
	})
	t.Cleanup(server.Close)
	return regexp.MustCompile(`(?m)^region=.*\n`).ReplaceAllString(cloud.CloudConf(server.URL), "")
}

// RoundTrip implements http.RoundTripper.
func (o *OtherRegion) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasPrefix(r.URL.Path, otherRegionPath) {
		o.Requests.Add(1)
		if o.Silent {
			<-r.Context().Done()
			return nil, r.Context().Err()
		}
		return o.answer(r)
	}
	response, err := o.Next.RoundTrip(r)
	if err != nil || !strings.HasSuffix(r.URL.Path, "/auth/tokens") || response.StatusCode >= http.StatusMultipleChoices {
		return response, err
	}
	var body struct {
		Token map[string]json.RawMessage `json:"token"`
	}
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil {
		return nil, err
	}
	if body.Token["catalog"], err = addRegion(body.Token["catalog"]); err != nil {
		return nil, err
	}
	text, err := json.Marshal(body)
	response.Header.Del("Content-Length")
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(text)), int64(len(text))
	return response, err
}

func addRegion(text json.RawMessage) (json.RawMessage, error) {
	var catalog []struct {
		Type      string              `json:"type"`
		Endpoints []map[string]string `json:"endpoints"`
	}
	if err := json.Unmarshal(text, &catalog); err != nil {
		return nil, err
	}
	for i, service := range catalog {
		var added []map[string]string
		for _, e := range service.Endpoints {
			at, err := url.Parse(e["url"])
			if err != nil {
				return nil, err
			}
			at.Path = otherRegionPath + at.Path
			added = append(added, map[string]string{"interface": e["interface"], "region": "Another", "region_id": "Another", "url": at.String()})
		}
		catalog[i].Endpoints = slices.Concat(added, service.Endpoints)
	}
	return json.Marshal(catalog)
}

// answer lists Servers, and nothing in every other list. No object can be read by its ID.
func (o *OtherRegion) answer(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	last := path.Base(strings.TrimSuffix(r.URL.Path, "/detail"))
	collection := strings.ReplaceAll(last, "-", "_")
	listed := []map[string]string{}
	switch {
	case o.Status != 0:
		w.WriteHeader(o.Status)
	case uuid.Validate(last) == nil:
		w.WriteHeader(http.StatusNotFound)
		_, _ = w.WriteString(`{"itemNotFound": {"code": 404, "message": "not found"}, "NeutronError": {"type": "RouterNotFound", "message": "not found"}}`)
		return w.Result(), nil
	case collection == "servers":
		for _, s := range o.Servers {
			listed = append(listed, map[string]string{"id": s.ID, "name": s.Name})
		}
	}
	err := json.NewEncoder(w).Encode(map[string][]map[string]string{collection: listed})
	return w.Result(), err
}
