//go:build linux

package app

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"

	simulator "underlay/sandbox/openstack"
)

func TestEvents_ReachTheAPIServer(t *testing.T) {
	t.Setenv("KUBECONFIG", "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	posted := make(chan string, 1)
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Method + " " + r.URL.Path {
		case "GET /api/v1/namespaces/team/persistentvolumeclaims/data":
			_, _ = io.WriteString(w, `{"metadata": {"uid": "u-1"}}`)
		case "POST /api/v1/namespaces/team/events":
			event, _ := io.ReadAll(r.Body)
			posted <- string(event)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(api.Close)
	cloud := simulator.New(simulator.Options{})
	server := httptest.NewServer(cloud)
	t.Cleanup(server.Close)
	conn, stop := serve(t, "--cloud-config="+write(t, cloud.CloudConf(server.URL)), "--master="+api.URL, "--provide-node-service=false")

	_, err := spec.NewControllerClient(conn).CreateVolume(t.Context(), &spec.CreateVolumeRequest{
		Name: "pvc-1",
		VolumeCapabilities: []*spec.VolumeCapability{{
			AccessType: &spec.VolumeCapability_Block{Block: &spec.VolumeCapability_BlockVolume{}},
			AccessMode: &spec.VolumeCapability_AccessMode{Mode: spec.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
		}},
		Parameters: map[string]string{"availabilty": "nova", "csi.storage.k8s.io/pvc/namespace": "team", "csi.storage.k8s.io/pvc/name": "data"}, //nolint:misspell // on purpose
	})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case event := <-posted:
		for _, want := range []string{"UnknownParameter", "availability", `"uid":"u-1"`} {
			if !strings.Contains(event, want) {
				t.Errorf("the event does not have %s: %s", want, event)
			}
		}
	case <-time.After(time.Minute):
		t.Error("got no event")
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
}
