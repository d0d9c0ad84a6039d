package cluster_test

import (
	"errors"
	"net/http"
	"testing"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/controller"
)

func TestHasAllowedTopologies(t *testing.T) {
	const (
		classes    = "/apis/storage.k8s.io/v1/storageclasses/"
		topologies = `"allowedTopologies": [{"matchLabelExpressions": [{"key": "zone", "values": ["a"]}]}]`
	)
	a, claim := newAPI(t), controller.Claim{Namespace: "team", Name: "data"}
	// One text serves as the claim and as its class.
	for _, c := range []struct {
		text, lastPath string
		want           bool
	}{
		{`{"spec": {"storageClassName": "fast"}}`, classes + "fast", false},
		{`{"spec": {"storageClassName": "fast"}, ` + topologies + `}`, classes + "fast", true},
		{`{"metadata": {"annotations": {"volume.beta.kubernetes.io/storage-class": "old"}}, ` + topologies + `}`, classes + "old", true},
		{`{}`, "/api/v1/namespaces/team/persistentvolumeclaims/data", false},
	} {
		a.text = c.text
		if got, err := a.reader.HasAllowedTopologies(t.Context(), claim); err != nil || got != c.want || a.heard.URL.Path != c.lastPath {
			t.Errorf("%s: got %t, %v, from %s", c.text, got, err, a.heard.URL.Path)
		}
	}
	a.code = http.StatusForbidden
	if _, err := a.reader.HasAllowedTopologies(t.Context(), claim); !errors.Is(err, cloud.ErrDenied) {
		t.Errorf("got %v, want ErrDenied", err)
	}
}
