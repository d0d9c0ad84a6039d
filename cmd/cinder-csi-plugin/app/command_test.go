//go:build linux

package app

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/spf13/pflag"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	logsapi "k8s.io/component-base/logs/api/v1"

	"underlay/internal/testing/disk"
	"underlay/pkg/config"
	"underlay/pkg/volumes/cluster"
	simulator "underlay/sandbox/openstack"
)

// The tests run several commands in one process, all of which log alike.
func TestMain(m *testing.M) {
	disk.Isolate()
	logsapi.ReapplyHandling = logsapi.ReapplyHandlingIgnoreUnchanged
	os.Exit(m.Run())
}

// TestFlags_UpstreamArguments parses what the manifests and charts of
// kubernetes/cloud-provider-openstack pass.
func TestFlags_UpstreamArguments(t *testing.T) {
	for name, args := range map[string][]string{
		"controller": {"--endpoint=unix://csi/csi.sock", "--cloud-config=/etc/config/cloud.conf", "--cluster=kubernetes", "--pvc-annotations",
			"--provide-node-service=false", "--with-topology=true", "--additional-topology=a=b,c=d", "--http-endpoint=:8080", "--user-agent=x",
			"--v=4", "--vmodule=a=5", "--logging-format=json", "--log-flush-frequency=5s",
			"--kubeconfig=/etc/kubernetes/kubeconfig", "--master=https://10.0.0.1:6443", "--kube-api-qps=100.5", "--kube-api-burst=200", "--min-resync-period=12h"},
		"node": {"--endpoint=unix:///csi/csi.sock", "--provide-controller-service=false", "--cloud-config=/etc/a,/etc/b", "--cloud-name=", "--cloud-name=region-two",
			"--nodeid=worker-1", "--node-service-no-os-client=true"},
	} {
		if err := NewCommand().ParseFlags(args); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	own := OwnFlags()
	if !own["self-register"] || own["endpoint"] || own["nodeid"] || own["kubeconfig"] {
		t.Errorf("got %v", own)
	}
}

func write(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cloud.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

const (
	first  = "[Global]\nauth-url=http://127.0.0.1:1/v3\nusername=u\npassword=p\ntenant-name=t\ndomain-name=d\n"
	second = "[Global \"second\"]\nauth-url=http://127.0.0.1:2/v3\nusername=u\npassword=p\ntenant-name=t\ndomain-name=d\n"
	limits = "[BlockStorage]\nnode-volume-attach-limit=7\n[Metadata]\nsearch-order=metadataService\n"
)

func TestConfig_Read(t *testing.T) {
	t.Setenv("OS_AUTH_URL", "")
	one, two, three := write(t, first), write(t, second), write(t, limits)
	for name, tc := range map[string]struct {
		files       []string
		credentials bool
		clouds      []string
		limit       int
		err         string
	}{
		"one file":               {[]string{one}, true, []string{""}, 256, ""},
		"three files are one":    {[]string{one, two, three}, true, []string{"", "second"}, 7, ""},
		"a named cloud alone":    {[]string{two}, true, []string{"second"}, 256, ""},
		"no credentials":         {[]string{three}, true, nil, 0, "auth-url"},
		"none are needed":        {[]string{three}, false, []string{""}, 7, ""},
		"no file":                {nil, false, []string{""}, 256, ""},
		"one that is not there":  {[]string{one, "/none"}, false, nil, 0, "/none"},
		"wrong, for everybody":   {[]string{write(t, "[BlockStorage]\nnode-volume-attach-limit=many\n")}, false, nil, 0, "node-volume-attach-limit"},
		"the manager's sections": {[]string{write(t, first+"[LoadBalancer]\nmonitor-delay=soon\n")}, true, []string{""}, 256, ""},
		"wrong credentials only": {[]string{write(t, "[Global]\nauth-url=nowhere\n"+limits)}, false, []string{""}, 7, ""},
	} {
		t.Run(name, func(t *testing.T) {
			start, err := load(t.Context(), tc.files, tc.credentials)
			cfg := start.Config
			if tc.err != "" {
				if err == nil || !strings.Contains(err.Error(), tc.err) || !strings.Contains(err.Error(), "underlay config check") {
					t.Errorf("got %v, want %s", err, tc.err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			for _, cloud := range tc.clouds {
				g := globals(cfg)[cloud]
				if g == nil {
					t.Fatalf("no cloud %q", cloud)
				}
				if tc.credentials && !slices.Contains(g.WatchFiles, tc.files[0]) {
					t.Errorf("cloud %q does not follow its file: %v", cloud, g.WatchFiles)
				}
			}
			if got := cfg.BlockStorage.NodeVolumeAttachLimit; got != tc.limit || len(globals(cfg)) != len(tc.clouds) {
				t.Errorf("got limit %d and %d clouds", got, len(globals(cfg)))
			}
		})
	}
}

func TestConfig_CredentialsReloaded(t *testing.T) {
	path := write(t, second)
	if g, err := reload([]string{path}, "second"); err != nil || g.AuthURL != "http://127.0.0.1:2/v3" {
		t.Errorf("got %v, %v", g, err)
	}
	if _, err := reload([]string{path}, "third"); err == nil || !strings.Contains(err.Error(), "no longer in the configuration") {
		t.Errorf("got %v", err)
	}
	if _, err := load(t.Context(), []string{write(t, first+"[Global \"other\"]\nauth-url=nowhere\n")}, true, ""); err != nil {
		t.Errorf("a cloud that is not chosen: %v", err)
	}
	if _, err := reload([]string{write(t, "[Global")}, ""); err == nil {
		t.Error("a broken file was taken")
	}
}

func TestConfig_FirstCloudChosen(t *testing.T) {
	g := &config.Global{}
	for name, tc := range map[string]struct {
		names  []string
		clouds map[string]*config.Global
		want   string
		err    string
	}{
		"the unnamed":        {nil, map[string]*config.Global{"": g, "a": g}, "", ""},
		"the only":           {nil, map[string]*config.Global{"a": g}, "a", ""},
		"the first of flags": {[]string{"b", "a"}, map[string]*config.Global{"": g, "a": g, "b": g}, "b", ""},
		"none is first":      {nil, map[string]*config.Global{"b": g, "a": g}, "", `["a" "b"]`},
		"unknown":            {[]string{"c"}, map[string]*config.Global{"a": g}, "", "--cloud-name=c"},
	} {
		got, err := defaultCloud(tc.names, tc.clouds)
		if got != tc.want || (err != nil) != (tc.err != "") || (err != nil && !strings.Contains(err.Error(), tc.err)) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

// serve runs the command until the test ends.
func serve(t *testing.T, args ...string) (*grpc.ClientConn, func() error) {
	t.Helper()
	folder, err := os.MkdirTemp("", "csi") // t.TempDir can be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	socket := filepath.Join(folder, "csi.sock")
	ctx, stop := context.WithCancel(t.Context())
	cmd, ended := NewCommand(), make(chan error, 1)
	cmd.SetArgs(append(args, "--endpoint=unix://"+socket))
	soon := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 10 * time.Millisecond, Multiplier: 1.5, MaxDelay: time.Second}, MinConnectTimeout: time.Second}
	conn, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithConnectParams(soon), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		ended <- cmd.ExecuteContext(ctx)
		_ = conn.Close() // or calls would wait forever for a command that has failed
	}()
	t.Cleanup(stop)
	return conn, func() error { stop(); return <-ended }
}

// TestServesBothServices is the whole command over HTTP to a simulated cloud.
func TestServesBothServices(t *testing.T) {
	cloud := simulator.New(simulator.Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	url := "http://" + l.Addr().String()
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: cloud}}
	server.Start()
	t.Cleanup(server.Close)
	meta := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"uuid": "server-1", "availability_zone": "nova"}`)
	}))
	t.Cleanup(meta.Close)
	conf := write(t, cloud.CloudConf(url)+"\n[Metadata]\nsearch-order=metadataService\n[BlockStorage]\nnode-volume-attach-limit=5\n")
	conn, stop := serve(t, "--cloud-config="+conf, "--cluster=blue", "--metadata-url="+meta.URL, "--additional-topology=rack=r1", "--self-register", "--registration-folder="+t.TempDir())
	info, err := spec.NewNodeClient(conn).NodeGetInfo(t.Context(), &spec.NodeGetInfoRequest{})
	if err != nil || info.GetNodeId() != "server-1" || info.GetMaxVolumesPerNode() != 5 || len(info.GetAccessibleTopology().GetSegments()) != 2 {
		t.Errorf("got %v, %v", info, err)
	}
	list, err := spec.NewControllerClient(conn).ListVolumes(t.Context(), &spec.ListVolumesRequest{})
	if err != nil || len(list.GetEntries()) != 0 {
		t.Errorf("got %v, %v", list, err)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
}

func TestStart_InvalidSettings(t *testing.T) {
	t.Setenv("OS_AUTH_URL", "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("KUBECONFIG", "")
	for part, args := range map[string][]string{
		"nothing to serve":  {"--provide-controller-service=false", "--provide-node-service=false"},
		"auth-url":          {"--provide-node-service=false"},
		"--cloud-name=x":    {"--cloud-config=" + write(t, first), "--cloud-name=x"},
		"--pvc-annotations": {"--cloud-config=" + write(t, first), "--pvc-annotations"},
		"open /none/config": {"--cloud-config=" + write(t, first), "--pvc-annotations", "--kubeconfig=/none/config"},
		"is not unix://":    {"--provide-controller-service=false", "--endpoint=tcp://127.0.0.1:1"},
	} {
		cmd := NewCommand()
		cmd.SetArgs(args)
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%v: got %v, want %q", args, err, part)
		}
	}
}

// TestKubeconfig_Lookup: the kubeconfig of the environment comes first, as in
// kubernetes/cloud-provider-openstack.
func TestKubeconfig_Lookup(t *testing.T) {
	pod := cluster.Options{URL: "https://10.96.0.1:443", Folder: "/var/run/secrets/kubernetes.io/serviceaccount"}
	for name, tc := range map[string]struct {
		environment, host string
		args              []string
		want              cluster.Options
		err               error
	}{
		"nowhere":            {"", "", nil, cluster.Options{}, cluster.ErrOutside},
		"around the Pod":     {"", "10.96.0.1", nil, pod, nil},
		"a flag":             {"", "10.96.0.1", []string{"--kubeconfig=a:b"}, cluster.Options{Kubeconfig: []string{"a:b"}}, nil},
		"the environment":    {"a::b", "10.96.0.1", []string{"--kubeconfig=c"}, cluster.Options{Kubeconfig: []string{"a", "b"}}, nil},
		"a URL alone":        {"", "", []string{"--master=http://localhost:8080"}, cluster.Options{URL: "http://localhost:8080"}, nil},
		"a URL for the Pod":  {"", "10.96.0.1", []string{"--master=https://api:6443"}, cluster.Options{URL: "https://api:6443", Folder: pod.Folder}, nil},
		"a URL for the file": {"", "", []string{"--master=https://api:6443", "--kubeconfig=c"}, cluster.Options{URL: "https://api:6443", Kubeconfig: []string{"c"}}, nil},
		"limits":             {"c", "", []string{"--kube-api-qps=100", "--kube-api-burst=200"}, cluster.Options{Kubeconfig: []string{"c"}, QPS: 100, Burst: 200}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("KUBECONFIG", tc.environment)
			t.Setenv("KUBERNETES_SERVICE_HOST", tc.host)
			t.Setenv("KUBERNETES_SERVICE_PORT", "443")
			f, set := &flags{}, pflag.NewFlagSet("", pflag.ContinueOnError)
			f.addTo(set)
			if err := set.Parse(tc.args); err != nil {
				t.Fatal(err)
			}
			if tc.err == nil && tc.want.Burst == 0 {
				tc.want.Burst = 10
			}
			if got, err := clusterOptions(f); !errors.Is(err, tc.err) || !reflect.DeepEqual(got, tc.want) {
				t.Errorf("got %+v, %v, want %+v, %v", got, err, tc.want, tc.err)
			}
		})
	}
}

// TestKubeconfig_BrokenKeepsServing where no annotations are asked for: not the
// controller, and not a node.
func TestKubeconfig_BrokenKeepsServing(t *testing.T) {
	cloud := simulator.New(simulator.Options{})
	server := httptest.NewServer(cloud)
	t.Cleanup(server.Close)
	conn, stop := serve(t, "--cloud-config="+write(t, cloud.CloudConf(server.URL)), "--kubeconfig=/none/config", "--provide-node-service=false")
	if _, err := spec.NewControllerClient(conn).ListVolumes(t.Context(), &spec.ListVolumesRequest{}); err != nil {
		t.Error(err)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
	conn, stop = serve(t, "--kubeconfig=/none/config", "--pvc-annotations", "--provide-controller-service=false")
	if _, err := spec.NewIdentityClient(conn).Probe(t.Context(), &spec.ProbeRequest{}); err != nil {
		t.Error(err)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
}
