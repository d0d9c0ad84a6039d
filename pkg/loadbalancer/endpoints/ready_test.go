package endpoints_test

import (
	"errors"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/endpoints"
)

func TestReadyNodes_SourcesAndErrors(t *testing.T) {
	web := slice("web-1", "web", "10.244.0.1")
	web.Endpoints = []discovery.Endpoint{
		{NodeName: new("ready"), Conditions: discovery.EndpointConditions{Ready: new(true)}},
		{NodeName: new("not-ready"), Conditions: discovery.EndpointConditions{Ready: new(false)}},
		{NodeName: new("unknown")},
		{},
	}
	legacy := &v1.Endpoints{ObjectMeta: service("web").ObjectMeta, Subsets: []v1.EndpointSubset{{ //nolint:staticcheck // ReadyNodes falls back to this API
		Addresses:         []v1.EndpointAddress{{NodeName: new("legacy")}, {}},
		NotReadyAddresses: []v1.EndpointAddress{{NodeName: new("not-ready")}},
	}}}
	forbidden, outage := apierrors.NewForbidden(schema.GroupResource{}, "", nil), errors.New("outage")
	for name, tt := range map[string]struct {
		listErr, getErr, wantErr error
		want                     []string
	}{
		"EndpointSlices":          {want: []string{"", "ready", "unknown"}},
		"only Endpoints allowed":  {listErr: forbidden, want: []string{"", "legacy"}},
		"neither allowed":         {listErr: forbidden, getErr: forbidden, wantErr: endpoints.ErrForbidden},
		"no Endpoints object":     {listErr: forbidden, getErr: apierrors.NewNotFound(schema.GroupResource{}, "web"), wantErr: endpoints.ErrForbidden},
		"listing slices fails":    {listErr: outage, wantErr: outage},
		"reading Endpoints fails": {listErr: forbidden, getErr: outage, wantErr: outage},
	} {
		client := kubetest.NewAPI(web, slice("other-1", "other", "10.244.0.9"), legacy)
		for resource, err := range map[string]error{"endpointslices": tt.listErr, "endpoints": tt.getErr} {
			client.PrependReactor("*", resource, func(kubetesting.Action) (bool, runtime.Object, error) { return err != nil, nil, err })
		}
		nodes, err := endpoints.ReadyNodes(t.Context(), client, service("web"))
		if got := sets.List(nodes); !errors.Is(err, tt.wantErr) || !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, %v, want %q, %v", name, got, err, tt.want, tt.wantErr)
		}
	}
}
