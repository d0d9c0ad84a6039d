//go:build linux

package app

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"

	"underlay/pkg/config"
	simulator "underlay/sandbox/openstack"
)

// settingRow is one key of cloud.conf: set, changed and removed, each time with a new process.
type settingRow struct {
	values []string
	look   func(t *testing.T, conn *grpc.ClientConn, cloud *heardCloud) string
}

// notHere are the keys without a row, and why.
var notHere = map[string]string{
	"Metadata request-timeout":      "how long a process waits: settings_test.go of pkg/cloudprovider",
	"BlockStorage rescan-on-resize": "nobody but the kernel sees it: it reads the size of a device once more",
}

var settingRows = map[string]settingRow{
	"Metadata search-order":                   {[]string{"metadataService", "configDrive"}, nodeInfo},
	"BlockStorage node-volume-attach-limit":   {[]string{"5", "7"}, nodeInfo},
	"BlockStorage ignore-volume-az":           {[]string{"true"}, newVolume},
	"BlockStorage ignore-volume-microversion": {[]string{"true"}, newVolume},
}

// TestConfig_EveryKeyTakesEffect covers the sections that only the CSI driver reads. [Global] is in
// pkg/cloudprovider: both programs connect in the same way.
func TestConfig_EveryKeyTakesEffect(t *testing.T) {
	for _, section := range config.Sections() {
		if section.Name != "Metadata" && section.Name != "BlockStorage" {
			continue
		}
		for _, key := range section.Keys {
			name := section.Name + " " + key.Name
			r, ok := settingRows[name]
			if key.Retired == "" && ok == (notHere[name] != "") {
				t.Errorf("[%s] %s: want either a row or a reason for none", section.Name, key.Name)
			}
			if !ok {
				continue
			}
			t.Run(name, func(t *testing.T) {
				before := ""
				for _, value := range append(slices.Clone(r.values), "") {
					line := ""
					if value != "" {
						line = key.Name + "=" + value
					}
					now := lookAt(t, fmt.Sprintf("\n[%s]\n%s\n", section.Name, line), r)
					if now == before {
						t.Errorf("%q has no effect: still %s", value, now)
					}
					before = now
				}
			})
		}
	}
}

// heardCloud is a cloud with one zone of its own for volumes, and what it was asked for volumes.
type heardCloud struct {
	*simulator.Cloud
	mu    sync.Mutex
	heard []string
}

// ServeHTTP implements http.Handler.
func (c *heardCloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/volumes") {
		c.mu.Lock()
		c.heard = append(c.heard, "microversion "+r.Header.Get("OpenStack-API-Version"))
		c.mu.Unlock()
	}
	c.Cloud.ServeHTTP(w, r)
}

// lookAt is what a process with these lines in its cloud.conf does.
func lookAt(t *testing.T, lines string, r settingRow) string {
	t.Helper()
	cloud := &heardCloud{Cloud: simulator.New(simulator.Options{Zones: []string{"rack-1"}})}
	server := httptest.NewServer(cloud)
	t.Cleanup(server.Close)
	meta := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"uuid": "server-1", "availability_zone": "rack-1"}`)
	}))
	t.Cleanup(meta.Close)
	conn, stop := serve(t, "--cloud-config="+write(t, cloud.CloudConf(server.URL)+lines), "--metadata-url="+meta.URL)
	shown := r.look(t, conn, cloud)
	if err := stop(); err != nil {
		t.Error(err)
	}
	return shown
}

// nodeInfo is what the driver tells the kubelet, or why it cannot.
func nodeInfo(t *testing.T, conn *grpc.ClientConn, _ *heardCloud) string {
	info, err := spec.NewNodeClient(conn).NodeGetInfo(t.Context(), &spec.NodeGetInfoRequest{})
	return fmt.Sprint(info, err)
}

// newVolume is a volume, and how it was asked for.
func newVolume(t *testing.T, conn *grpc.ClientConn, cloud *heardCloud) string {
	volume, err := spec.NewControllerClient(conn).CreateVolume(t.Context(), &spec.CreateVolumeRequest{
		Name: "pvc-1", CapacityRange: &spec.CapacityRange{RequiredBytes: 1 << 30},
		VolumeCapabilities: []*spec.VolumeCapability{{
			AccessType: &spec.VolumeCapability_Mount{Mount: &spec.VolumeCapability_MountVolume{}},
			AccessMode: &spec.VolumeCapability_AccessMode{Mode: spec.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
		}},
	})
	if err != nil {
		t.Error(err)
	}
	cloud.mu.Lock()
	defer cloud.mu.Unlock()
	return fmt.Sprint(volume.GetVolume().GetAccessibleTopology(), cloud.heard)
}
