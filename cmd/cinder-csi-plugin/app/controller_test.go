//go:build linux

package app

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"

	simulator "underlay/sandbox/openstack"
)

// The tests of pkg/volumes/controller fill its options themselves. This one checks that the command
// does: each flag must show in a response, or in a request to the cloud or the API server.
func TestController_Wiring(t *testing.T) {
	t.Setenv("KUBECONFIG", "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	cloud := simulator.New(simulator.Options{})
	var created atomic.Value // the user agent and the body
	openstack := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/volumes") {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(strings.NewReader(string(body)))
			created.Store(r.UserAgent() + string(body))
		}
		cloud.ServeHTTP(w, r)
	}))
	t.Cleanup(openstack.Close)
	var claimRead atomic.Bool
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/namespaces/team/persistentvolumeclaims/data") {
			claimRead.Store(true)
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"kind": "PersistentVolumeClaim", "apiVersion": "v1", "metadata": {"uid": "u-1"}}`)
	}))
	t.Cleanup(api.Close)
	conn, stop := serve(t, "--provide-node-service=false", "--cloud-config="+write(t, cloud.CloudConf(openstack.URL)), "--master="+api.URL,
		"--pvc-annotations", "--cluster=blue", "--user-agent=mine/1", "--additional-topology=rack=r1")
	volume, err := spec.NewControllerClient(conn).CreateVolume(t.Context(), &spec.CreateVolumeRequest{
		Name: "pvc-1", CapacityRange: &spec.CapacityRange{RequiredBytes: 1 << 30},
		Parameters: map[string]string{"csi.storage.k8s.io/pvc/namespace": "team", "csi.storage.k8s.io/pvc/name": "data"},
		VolumeCapabilities: []*spec.VolumeCapability{{
			AccessType: &spec.VolumeCapability_Mount{Mount: &spec.VolumeCapability_MountVolume{}},
			AccessMode: &spec.VolumeCapability_AccessMode{Mode: spec.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(created.Load()); !strings.Contains(got, "mine/1") || !strings.Contains(got, `"blue"`) || !strings.Contains(got, `"underlay/cluster-id":"u-1"`) {
		t.Errorf("got the request %s, want the user agent and the cluster's name and ID", got)
	}
	if got := volume.GetVolume().GetAccessibleTopology(); len(got) != 1 || len(got[0].GetSegments()) != 2 {
		t.Errorf("got the topology %v, want the zone and the rack", got)
	}
	if !claimRead.Load() {
		t.Error("the claim's annotations were not read")
	}
	if _, err := spec.NewGroupControllerClient(conn).GroupControllerGetCapabilities(t.Context(), &spec.GroupControllerGetCapabilitiesRequest{}); err != nil {
		t.Error(err)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
}
