package app

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	utilversion "k8s.io/apimachinery/pkg/util/version"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"
	appconfig "k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/names"
	logsapi "k8s.io/component-base/logs/api/v1"
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"
	controllermanager "k8s.io/controller-manager/app"
	"k8s.io/controller-manager/pkg/clientbuilder"

	provider "underlay/pkg/cloudprovider"
	simulator "underlay/sandbox/openstack"
)

// TestFlags_UpstreamArguments parses what the manifests and charts of
// kubernetes/cloud-provider-openstack pass, and have passed.
func TestFlags_UpstreamArguments(t *testing.T) {
	cmd := NewCommand(nil)
	err := cmd.ParseFlags([]string{
		"--v=1", "--cluster-name=kubernetes", "--cloud-config=/etc/config/cloud.conf", "--cloud-provider=openstack",
		"--use-service-account-credentials=false", "--bind-address=127.0.0.1", "--configure-cloud-routes=false",
		"--controllers=cloud-node,cloud-node-lifecycle,route,service", "--leader-elect=true", "--user-agent=one", "--user-agent=two",
		"--concurrent-service-syncs=1", "--logging-format=json",
		"--address=127.0.0.1", "--port", "0", "--logtostderr", "--stderrthreshold=INFO", "--log-dir=/var/log",
	})
	if err != nil {
		t.Error(err)
	}
}

func TestFlags_Defaults(t *testing.T) {
	got := map[string]string{}
	flags := NewCommand(nil).Flags()
	for name := range ChangedDefaults() {
		got[name] = flags.Lookup(name).DefValue
	}
	want := map[string]string{
		"cloud-provider": "openstack", "concurrent-service-syncs": "128", "concurrent-node-syncs": "16",
		"concurrent-node-lifecycle-syncs": "16", "kube-api-qps": "100", "kube-api-burst": "200",
		"authentication-tolerate-lookup-failure": "true",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("flags with a default of our own (-want +got):\n%s", diff)
	}
}

func TestOwnFlags(t *testing.T) {
	want := map[string]bool{"user-agent": true, "node-deletion-brake": true, "node-failover-grace-period": true, "allow-cluster-cidr": true, "cloud-check-bind-address": true}
	if diff := cmp.Diff(want, OwnFlags()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// completed is the framework's configuration as far as the provider reads it.
func completed(t *testing.T, cloudConf string) *appconfig.CompletedConfig {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cloud.conf")
	if err := os.WriteFile(file, []byte(cloudConf), 0o600); err != nil {
		t.Fatal(err)
	}
	kubeconfig := &rest.Config{Host: "http://127.0.0.1:1"}
	client, err := kubernetes.NewForConfig(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	config := &appconfig.Config{Client: client, Kubeconfig: kubeconfig, EventRecorder: record.NewFakeRecorder(10)}
	config.ComponentConfig.KubeCloudShared.CloudProvider.CloudConfigFile = file
	config.ComponentConfig.KubeCloudShared.ConfigureCloudRoutes = true
	config.ComponentConfig.Generic.Controllers = []string{"*"}
	config.ComponentConfig.Generic.LeaderElection.LeaderElect = true
	config.ComponentConfig.Generic.LeaderElection.ResourceLock = "leases"
	return config.Complete()
}

func TestNewProvider_ReadsCloudConf(t *testing.T) {
	good := simulator.New(simulator.Options{}).CloudConf("http://127.0.0.1:1")
	for name, tc := range map[string]struct {
		conf, cidr  string
		controllers []string
		wantRoutes  bool
		wantErr     []string
	}{
		"good, cloud unreachable":      {conf: good},
		"with routes":                  {conf: good + "\n[Route]\n", cidr: "10.244.0.0/16", wantRoutes: true},
		"routes without a CIDR":        {conf: good + "\n[Route]\n"},
		"routes among others":          {conf: good + "\n[Route]\n", cidr: "10.244.0.0/16", controllers: []string{"cloud-node-controller", "node-route-controller"}, wantRoutes: true},
		"route controller off":         {conf: good + "\n[Route]\n", cidr: "10.244.0.0/16", controllers: []string{"*", "-node-route-controller"}},
		"other controllers only":       {conf: good + "\n[Route]\n", cidr: "10.244.0.0/16", controllers: []string{"cloud-node-controller", "service-lb-controller"}},
		"bad flag":                     {conf: good + "\n[Route]\n", cidr: "x", wantErr: []string{"--cluster-cidr"}},
		"the CSI driver's are its own": {conf: good + "\n[Global \"two\"]\nauth-url=nowhere\n[BlockStorage]\nnode-volume-attach-limit=x\n"},
		"every problem at once": {
			conf:    "[Global]\nauth-url=nowhere\nusername=a\n[LoadBalancer]\nmonitor-delay=soon\n",
			wantErr: []string{"auth-url", "monitor-delay", "underlay config check"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("OS_AUTH_URL", "")
			config := completed(t, tc.conf)
			config.ComponentConfig.KubeCloudShared.ClusterCIDR = tc.cidr
			if tc.controllers != nil {
				config.ComponentConfig.Generic.Controllers = tc.controllers
			}
			p, err := newProvider(NewCommand(nil), &flags{deletionBrake: 25}, config)
			if (err != nil) != (len(tc.wantErr) > 0) {
				t.Fatalf("got error %v, want one: %v", err, len(tc.wantErr) > 0)
			}
			for _, part := range tc.wantErr {
				if !strings.Contains(err.Error(), part) {
					t.Errorf("error does not name %q:\n%v", part, err)
				}
			}
			if err != nil {
				return
			}
			if _, got := p.Routes(); got != tc.wantRoutes {
				t.Errorf("routes: got %v, want %v", got, tc.wantRoutes)
			}
			if err := stopCleanly(p); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestRouteController_StartsWithSpacesInClusterCIDR(t *testing.T) {
	t.Setenv("OS_AUTH_URL", "")
	config := completed(t, simulator.New(simulator.Options{}).CloudConf("http://127.0.0.1:1")+"\n[Route]\n")
	config.ComponentConfig.KubeCloudShared.ClusterCIDR = " 10.244.0.0/16, fd00:244::/48 "
	config.ClientBuilder = clientbuilder.SimpleControllerClientBuilder{ClientConfig: config.Kubeconfig}
	config.SharedInformers = informers.NewSharedInformerFactory(config.Client, 0)
	p, err := newProvider(NewCommand(nil), &flags{deletionBrake: 25}, config)
	if err != nil {
		t.Fatal(err)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	routes := controllers(func() *provider.Provider { return p })[names.NodeRouteController]
	start := routes.Constructor(routes.InitContext, config, p)
	_, on, err := start(ended, controllermanager.ControllerContext{ControllerManagerMetrics: controllersmetrics.NewControllerManagerMetrics("test")})
	if err != nil || !on {
		t.Errorf("the route controller: on %v, error %v; want it on", on, err)
	}
}

func TestReload_RereadsFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "cloud.conf")
	write := func(password string) {
		conf := "[Global]\nauth-url=http://127.0.0.1:1/v3\nusername=u\ntenant-name=t\npassword=" + password + "\n"
		if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("old")
	write("new")
	global, err := reloadGlobal(file)
	if err != nil || global.Password != "new" {
		t.Errorf("got password %q and error %v, want new", global.Password, err)
	}
	write("newest\n[LoadBalancer]\nmonitor-delay=soon\n[Global \"two\"]\nauth-url=nowhere")
	if global, err = reloadGlobal(file); err != nil || global.Password != "newest" {
		t.Errorf("got password %q and error %v beside faults of other sections", global.Password, err)
	}
	if err := os.WriteFile(file, []byte("[Global\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := reloadGlobal(file); err == nil {
		t.Error("want an error for a broken file, so that the old credentials stay")
	}
}

// TestVersion_KubernetesFeatures: gates take their version from the program's,
// which is 0.1 for its first release.
func TestVersion_KubernetesFeatures(t *testing.T) {
	gates := utilfeature.DefaultMutableFeatureGate
	if err := gates.SetEmulationVersion(utilversion.MustParse("0.1")); err != nil {
		t.Fatal(err)
	}
	if gates.Enabled(logsapi.LoggingBetaOptions) {
		t.Fatal("gates do not look at the version any more: emulateKubernetes can go")
	}
	NewCommand(nil)
	if !gates.Enabled(logsapi.LoggingBetaOptions) {
		t.Error("--logging-format=json would be refused")
	}
}

// Only the flag makes the controllers act as accounts of their own.
func TestServiceAccounts_PerController(t *testing.T) {
	t.Setenv("OS_AUTH_URL", "")
	for _, wanted := range []bool{false, true} {
		config := completed(t, simulator.New(simulator.Options{}).CloudConf("http://127.0.0.1:1"))
		config.ComponentConfig.KubeCloudShared.UseServiceAccountCredentials = wanted
		config.ComponentConfig.Generic.LeaderMigrationEnabled = true
		if _, err := newProvider(NewCommand(nil), &flags{deletionBrake: 25}, config); err != nil {
			t.Fatal(err)
		}
		if _, got := config.ClientBuilder.(*accounts); got != wanted || config.ComponentConfig.Generic.LeaderMigrationEnabled {
			t.Errorf("got a %T, leader migration %v", config.ClientBuilder, config.ComponentConfig.Generic.LeaderMigrationEnabled)
		}
	}
}

func TestUserAgent_ProgramFirst(t *testing.T) {
	if got := userAgent([]string{"one", "two"}); !strings.HasPrefix(got, "underlay/") || !strings.HasSuffix(got, " one two") {
		t.Errorf("got %q", got)
	}
}

func TestStandby_NoElectionNoLease(t *testing.T) {
	config := completed(t, "")
	config.ComponentConfig.Generic.LeaderElection.LeaderElect = false
	if holder, beforeWrite, err := watchLease(config); holder != nil || beforeWrite != nil || err != nil {
		t.Errorf("got %v, %v; want none", holder, err)
	}
	if err := stopCleanly(nil); err != nil {
		t.Error(err)
	}
}
