//go:build linux

package app

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"underlay/pkg/config"
	simulator "underlay/sandbox/openstack"
)

func TestNodeSettings_MissingOnNodes(t *testing.T) {
	const limit, timeout = "[BlockStorage]\nnode-volume-attach-limit=20\n", "[Metadata]\nrequest-timeout=5s\n"
	for name, tt := range map[string]struct{ controller, nodes, want string }{
		"no settings":             {},
		"a copy":                  {controller: limit + timeout, nodes: limit + timeout},
		"only for the controller": {controller: "[BlockStorage]\nignore-volume-az=true"},
		"only on the nodes":       {nodes: limit},
		"the default":             {controller: "[BlockStorage]\nrescan-on-resize=false"},
		"another timeout":         {controller: timeout, nodes: "[Metadata]\nrequest-timeout=2s"},
		"an outdated copy":        {controller: limit, nodes: "[BlockStorage]\nnode-volume-attach-limit=26", want: "[BlockStorage] node-volume-attach-limit=20"},
		"no copy": {
			controller: limit + "rescan-on-resize=true\n" + timeout + "search-order=metadataService", nodes: "# none",
			want: "[BlockStorage] node-volume-attach-limit=20; [BlockStorage] rescan-on-resize=true; [Metadata] search-order=metadataService; [Metadata] request-timeout=5s",
		},
	} {
		cfg, _ := config.Read(strings.NewReader(tt.controller), "cloud.conf", config.Env{})
		if got := strings.Join(settingsMissingOnNodes(cfg, tt.nodes), "; "); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestNodeSettings_ControllerRecordsEvent(t *testing.T) {
	t.Setenv("KUBECONFIG", "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv(nodeConfVariable, "# For the node service: no credentials.\n")
	posted := make(chan string, 1)
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method+" "+r.URL.Path != "POST /api/v1/namespaces/default/events" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		event, _ := io.ReadAll(r.Body)
		posted <- string(event)
	}))
	t.Cleanup(api.Close)
	cloud := simulator.New(simulator.Options{})
	server := httptest.NewServer(cloud)
	t.Cleanup(server.Close)
	conf := write(t, cloud.CloudConf(server.URL)+"[BlockStorage]\nnode-volume-attach-limit=20\n")
	_, stop := serve(t, "--cloud-config="+conf, "--master="+api.URL, "--provide-node-service=false")

	select {
	case event := <-posted:
		for _, want := range []string{"NodeSettingsMissing", `"kind":"CSIDriver"`, "node-volume-attach-limit=20", "csi.plugin.nodePlugin.cloudConfig"} {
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

// Nodes that share the controller's file lack nothing, and the variable is then not set.
func TestNodeSettings_NoWarningWithoutNodeConfiguration(t *testing.T) {
	logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
	cfg, _ := config.Read(strings.NewReader("[BlockStorage]\nnode-volume-attach-limit=20"), "cloud.conf", config.Env{})
	warnAboutNodeSettings(klog.NewContext(t.Context(), logger), cfg, nil)
	if got := logger.GetSink().(ktesting.Underlier).GetBuffer().String(); got != "" {
		t.Errorf("got the log %q, want none", got)
	}
}
