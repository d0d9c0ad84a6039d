package app

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/cloud-provider/app"
	appconfig "k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/names"
	controllermanager "k8s.io/controller-manager/app"
	"k8s.io/controller-manager/pkg/clientbuilder"
	"k8s.io/klog/v2"

	"underlay/internal/rights"
	"underlay/internal/smallfile"
	"underlay/internal/text"
	"underlay/internal/version"
	provider "underlay/pkg/cloudprovider"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
)

// newProvider reads cloud.conf and creates the provider. It makes no API call: the cloud may be
// down while this process starts.
func newProvider(cmd *cobra.Command, flags *flags, c *appconfig.CompletedConfig) (*provider.Provider, error) {
	shared := &c.ComponentConfig.KubeCloudShared
	holder, beforeWrite, err := watchLease(c)
	if err != nil {
		return nil, err
	}
	if err := replaceClients(c); err != nil {
		return nil, err
	}
	path := shared.CloudProvider.CloudConfigFile
	routes := routeFlags(cmd, flags, c)
	start, err := loadConfig(path, routes)
	if err != nil {
		return nil, err
	}
	cfg := start.Config
	client, err := openstack.New(cfg.Global, openstack.Options{
		RequestTimeout: cfg.Metadata.RequestTimeout,
		UserAgent:      userAgent(flags.userAgent),
		Reload:         func() (config.Global, error) { return reloadGlobal(path) },
		Nodes:          openstack.NodesOf(c.Client),
		BeforeWrite:    beforeWrite,
	})
	if err != nil {
		return nil, fmt.Errorf("create the OpenStack client: %w", err)
	}
	p, err := provider.New(cfg, client, c.Client, c.EventRecorder, provider.Options{
		As:                  c.ClientBuilder.ClientOrDie,
		Routes:              routes,
		ClusterName:         shared.ClusterName,
		ServiceWorkers:      int(c.ComponentConfig.ServiceController.ConcurrentServiceSyncs),
		RegionalProviderID:  os.Getenv("OS_CCM_REGIONAL") == "true",
		MonitorPeriod:       c.ComponentConfig.NodeLifecycleController.NodeMonitorPeriod.Duration,
		DeletionBrake:       flags.deletionBrake,
		FailoverGracePeriod: flags.failoverGrace,
		Lease:               holder,
		AsLeader:            watchEdits(c, path, routes, start).Run,
	})
	if err != nil {
		return nil, err
	}
	serveCloudCheck(flags.checkAddress, client)
	return p, nil
}

// routeFlags collects the flags for pod routes. With --allow-cluster-cidr, it also enables the framework's route
// controller, whose periodic calls keep the address pairs in place.
func routeFlags(cmd *cobra.Command, flags *flags, c *appconfig.CompletedConfig) provider.RouteFlags {
	shared, controllers := &c.ComponentConfig.KubeCloudShared, &c.ComponentConfig.Generic.Controllers
	routes := provider.RouteFlags{
		ConfigureCloudRoutes: shared.ConfigureCloudRoutes,
		Explicit:             cmd.Flags().Changed("configure-cloud-routes"),
		ControllerOff:        !controllermanager.IsControllerEnabled(names.NodeRouteController, app.ControllersDisabledByDefault, *controllers),
		ClusterCIDR:          shared.ClusterCIDR,
		AllocateNodeCIDRs:    shared.AllocateNodeCIDRs,
		AllowClusterCIDR:     flags.allowedCIDR,
	}
	if routes.ControllerOff && routes.AllowsClusterCIDR() {
		klog.Background().Info("Running the route controller for --allow-cluster-cidr, although --controllers omits it; it adds no routes")
		*controllers = append([]string{names.NodeRouteController}, *controllers...) // the first entry that names it decides
	}
	return routes
}

// replaceClients replaces the clients of the API server, so that denied requests of all of them are
// explained once. It also disables the migration lease for in-tree providers.
func replaceClients(c *appconfig.CompletedConfig) error {
	c.Kubeconfig.Wrap(new(rights.DenialLogger).Wrap)
	client, err := kubernetes.NewForConfig(c.Kubeconfig)
	if err != nil {
		return fmt.Errorf("create the Kubernetes client: %w", err)
	}
	c.Client, c.VersionedClient = client, client
	c.SharedInformers = informers.NewSharedInformerFactoryWithOptions(
		client, wait.Jitter(c.ComponentConfig.Generic.MinResyncPeriod.Duration, 1), informers.WithTransform(trim))
	c.ClientBuilder = clientbuilder.SimpleControllerClientBuilder{ClientConfig: c.Kubeconfig}
	if c.ComponentConfig.KubeCloudShared.UseServiceAccountCredentials {
		if c.ClientBuilder, err = newAccounts(c.Kubeconfig); err != nil {
			return err
		}
	}
	if c.ComponentConfig.Generic.LeaderMigrationEnabled {
		klog.Background().Info("No in-tree provider is left to migrate from; --enable-leader-migration has no effect")
		c.ComponentConfig.Generic.LeaderMigrationEnabled = false
	}
	return nil
}

// userAgent names this program, its version, and what the operator adds.
func userAgent(added []string) string {
	return strings.Join(append([]string{"underlay/" + version.Get()}, added...), " ")
}

// loadConfig reads cloud.conf, logs warnings and notes, and returns all errors at once. Problems in
// the sections of the CSI driver are only logged.
func loadConfig(path string, routes provider.RouteFlags) (config.Reading, error) {
	cfg, report := readConfig(path, routes)
	for _, problem := range report.Problems {
		if !problem.IsFatal() || isCSIProblem(problem) {
			klog.Background().Info("cloud.conf: "+problem.Error(), "severity", problem.Severity)
		}
	}
	report.Problems = slices.DeleteFunc(report.Problems, isCSIProblem)
	if err := report.Err(); err != nil {
		return config.Reading{}, fmt.Errorf("read the cloud configuration: %w\ncheck it with: %s", err, text.Commandf("underlay config check %s", path))
	}
	return config.Reading{Config: cfg, Problems: report.Problems}, nil
}

// readConfig reads cloud.conf, and applies the flags that override it.
func readConfig(path string, routes provider.RouteFlags) (*config.Config, config.Report) {
	cfg, report := config.Load(path)
	if routes.AllowsClusterCIDR() {
		config.AllowClusterCIDR(cfg, &report)
	}
	return cfg, report
}

// isCSIProblem reports whether the problem is in a part that only the CSI driver uses: further
// clouds and volumes.
func isCSIProblem(p config.Problem) bool {
	return p.Section == "Global" && p.Subsection != "" || p.Section == "BlockStorage"
}

// reloadGlobal reads the credentials again after one of their files changed. The other sections are
// only read at the start.
func reloadGlobal(path string) (config.Global, error) {
	if smallfile.IsPipe(path) {
		return config.Global{}, smallfile.ErrPipeReadOnce
	}
	cfg, report := config.Load(path)
	report.Problems = slices.DeleteFunc(report.Problems, func(p config.Problem) bool {
		return p.Section != "" && p.Section != "Global" || isCSIProblem(p)
	})
	if err := report.Err(); err != nil {
		return config.Global{}, err
	}
	return cfg.Global, nil
}
