package session

import (
	"net/http"
	"strings"
	"testing"

	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"

	"underlay/pkg/config"
)

func TestServiceClient_EndpointOverride(t *testing.T) {
	const overridden, listed = "https://override/v3/p1/", "https://catalog/v3/p1/"
	cinder := Service{Kind: "block-storage", Aliases: []string{"volumev3"}, Version: "v3", Scoped: true}
	catalog := func(region, access string) []tokens.CatalogEntry {
		return []tokens.CatalogEntry{{Type: "volumev3", Endpoints: []tokens.Endpoint{{Region: region, Interface: access, URL: listed}}}}
	}
	for name, tt := range map[string]struct {
		catalog         []tokens.CatalogEntry
		service, region string
		want, logged    string
	}{
		"not in the catalog":          {service: cinder.Kind, want: overridden, logged: "Using the endpoint override"},
		"only in another region":      {catalog("RegionTwo", "public"), cinder.Kind, "RegionOne", overridden, "Using the endpoint override"},
		"only with another interface": {catalog("RegionOne", "admin"), cinder.Kind, "", overridden, "Using the endpoint override"},
		"in the catalog":              {catalog("RegionOne", "public"), cinder.Kind, "", listed, "is ignored"},
		"for another region":          {service: cinder.Kind, region: "RegionTwo"},
		"for another service":         {service: "network"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig()
			cfg.EndpointOverrides = []config.EndpointOverride{{Service: tt.service, Region: tt.region, URL: "https://override/v3/%(project_id)s"}}
			s, err := New(cfg, Options{})
			if err != nil {
				t.Fatal(err)
			}
			var log strings.Builder
			ctx := klog.NewContext(t.Context(), textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(&log))))
			granted := &grant{connector: s.keys.connector, project: "p1", catalog: tt.catalog}
			_, _ = s.serviceClient(ctx, granted, cinder)
			client, err := s.serviceClient(ctx, granted, cinder)
			if tt.want == "" {
				if err == nil {
					t.Errorf("got %s, want an error", client.Endpoint)
				}
				return
			}
			if err != nil || client.Endpoint != tt.want || strings.Count(log.String(), tt.logged) != 1 {
				t.Fatalf("got %+v, %v and the log\n%s", client, err, &log)
			}
			request, _ := http.NewRequestWithContext(ctx, http.MethodGet, client.Endpoint, nil)
			if !granted.isKnownEndpoint(request.URL) {
				t.Errorf("the token is not sent to %s", request.URL)
			}
		})
	}
}
