//go:build linux

package app

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/internal/testing/cloudtest"
	simulator "underlay/sandbox/openstack"
)

func TestRegion_OfTheCSINodes(t *testing.T) {
	t.Setenv("KUBECONFIG", "")
	cloud := cloudtest.New(simulator.Options{})
	node := cloud.Boot("node-1")
	cloud.AddVolume(simulator.VolumeSpec{Name: "data"})
	other := &cloudtest.OtherRegion{Next: cloud.Transport(), Servers: []simulator.Server{{ID: "11111111-1111-4111-8111-111111111111", Name: "database"}}}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/apis/storage.k8s.io/v1/csinodes" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprintf(w, `{"items": [{"spec": {"drivers": [{"name": "cinder.csi.openstack.org", "nodeID": %q}]}}]}`, node.ID)
	}))
	t.Cleanup(api.Close)
	conf := write(t, other.Serve(t, cloud))
	conn, stop := serve(t, "--cloud-config="+conf, "--master="+api.URL, "--provide-node-service=false")
	listed, err := spec.NewControllerClient(conn).ListVolumes(t.Context(), &spec.ListVolumesRequest{})
	if err != nil || len(listed.GetEntries()) != 1 {
		t.Errorf("got %v, %v; want the volume in the region of the node", listed, err)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
}
