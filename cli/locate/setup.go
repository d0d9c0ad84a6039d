package locate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/migration"
	"underlay/pkg/routes"
)

// DefaultClusterName is the default of the controller manager's --cluster-name.
const DefaultClusterName = "kubernetes"

// Flags are what the user has given. A zero value is not given.
type Flags struct {
	// CloudConfig is the path of a cloud.conf, or "-" for standard input.
	CloudConfig string
	// OSCloud is an entry of clouds.yaml. Its credentials replace those of any cloud.conf.
	OSCloud string
	// Manager chooses among controller managers: NAMESPACE/NAME or NAME.
	Manager         string
	ClusterName     string
	ClusterCIDRs    []netip.Prefix
	ConfigureRoutes *bool
	// Only forbids to take anything from the cluster's workloads or the environment in place of a flag.
	Only bool
}

// Setup is how a cluster uses its cloud.
type Setup struct {
	// Cloud is that of the controller manager, Volumes that of the CSI driver. They may be the same, and are never nil.
	Cloud, Volumes *Cloud
	ClusterName    string
	ClusterCIDRs   []netip.Prefix
	// VolumeCluster is the CSI driver's --cluster.
	VolumeCluster string
	// RoutesOff and ServicesOff say why the controller manager keeps no routes or no load balancers; "" if it does.
	RoutesOff, ServicesOff string
	// RoutesDropped: the ledger has routes, and they are off only because the controller manager lacks a setting.
	RoutesDropped bool

	// Manager is the controller manager, Driver the CSI driver's controller service, NodeDriver its node service. Each
	// is nil if it was not found, and may have no Pods.
	Manager, Driver, NodeDriver *migration.Running
	// OtherManagers also serve this cluster, or did so.
	OtherManagers []*migration.Running
	// Unsearched is why a part of the cluster could not be searched for workloads, or nil.
	Unsearched error

	flags Flags
}

// CloudError is the error of a Find that could not open the cloud. It has the workloads, as in Setup.
type CloudError struct {
	Err                         error
	Manager, Driver, NodeDriver *migration.Running
}

// Error returns the text of Err.
func (e *CloudError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *CloudError) Unwrap() error { return e.Err }

// Find returns the setup of a cluster. It makes no call to the cloud.
func Find(ctx context.Context, client kubernetes.Interface, flags Flags, machine Machine) (*Setup, error) {
	s := &Setup{flags: flags}
	if !flags.Only {
		if err := s.findWorkloads(ctx, client, machine); err != nil {
			return nil, err
		}
	}
	o := opener{flags: flags, machine: machine, cluster: client}
	var err error
	if flags.CloudConfig != "" || flags.Only {
		s.Cloud, err = o.given()
	} else {
		s.Cloud, err = s.findCloud(ctx, o)
	}
	if err != nil {
		return nil, &CloudError{Err: err, Manager: s.Manager, Driver: s.Driver, NodeDriver: s.NodeDriver}
	}
	s.Volumes = s.findVolumes(ctx, o)
	s.settle(ctx, client)
	s.detectDroppedRoutes(ctx, client)
	return s, nil
}

// Of returns the setup that one workload has with a cloud.conf. Of the flags, CloudConfig and Manager are not used.
func Of(ctx context.Context, client kubernetes.Interface, r *migration.Running, conf Conf, flags Flags, machine Machine) (*Setup, error) {
	s := &Setup{flags: flags, Manager: r}
	if r.Program == migration.Driver {
		s.Manager, s.Driver = nil, r
	}
	pod := r
	if conf.Local {
		pod = nil
	}
	var err error
	if s.Cloud, err = (opener{flags: flags, machine: machine, cluster: client}).open(ctx, conf.Config, "", pod); err != nil {
		return nil, err
	}
	s.Volumes = s.Cloud
	s.settle(ctx, client)
	return s, nil
}

// findCloud returns the cloud of the controller manager, else that of the environment, else that of the CSI driver.
func (s *Setup) findCloud(ctx context.Context, o opener) (*Cloud, error) {
	missing := &unreadError{cause: s.noManager()}
	if s.Manager != nil {
		cloud, err := o.ofPod(ctx, s.Manager)
		if !errors.As(err, &missing) {
			return cloud, err
		}
	}
	if o.hasEnvironment() {
		return o.ofEnvironment(missing)
	}
	if s.Driver != nil {
		if cloud, err := o.ofPod(ctx, s.Driver); err == nil {
			cloud.Assumed = missing.Error()
			return cloud, nil
		}
	}
	return nil, fmt.Errorf("find the cloud: %w\npass a copy of cloud.conf with --cloud-config FILE,\nor provide credentials with --os-cloud NAME, OS_CLOUD or an openrc file", missing)
}

// noManager returns why there is no controller manager to read.
func (s *Setup) noManager() error {
	if s.Unsearched != nil {
		return fmt.Errorf("the controller manager was not found: %w", brief(s.Unsearched))
	}
	return errors.New("no controller manager is running in this cluster")
}

// findVolumes returns the cloud of the CSI driver: its credentials may be the only ones that Cinder accepts.
func (s *Setup) findVolumes(ctx context.Context, o opener) *Cloud {
	if s.Driver == nil || s.flags.CloudConfig != "" || s.flags.OSCloud != "" {
		return s.Cloud
	}
	cloud, err := o.ofPod(ctx, s.Driver)
	if err != nil || cloud.From == s.Cloud.From && s.Cloud.Credentials == "" {
		return s.Cloud
	}
	return cloud
}

// settle sets the values that flags and workloads decide together.
func (s *Setup) settle(ctx context.Context, client kubernetes.Interface) {
	var running migration.Settings
	if s.Manager != nil {
		running = s.Manager.Settings
	}
	if len(running.AllowedClusterCIDRs()) > 0 {
		s.Cloud.Config.Route = s.Cloud.Config.Route.WithClusterCIDRAllowed()
	}
	s.ClusterName = cmp.Or(s.flags.ClusterName, s.runningName(), DefaultClusterName)
	if s.ClusterCIDRs = s.flags.ClusterCIDRs; len(s.ClusterCIDRs) == 0 {
		s.ClusterCIDRs = running.ClusterCIDRs()
	}
	if s.Driver != nil {
		s.VolumeCluster = known(s.Driver.Settings.Given["cluster"])
	}
	if s.RoutesOff = s.routesOff(running); s.RoutesOff == "" && s.hasOverlay(ctx, client, running) {
		s.RoutesOff = noRouterID
	}
	if s.ServicesOff = running.ServicesOff(); !s.Cloud.Config.LoadBalancer.Enabled {
		s.ServicesOff = "cloud.conf turns load balancers off"
	}
}

// detectDroppedRoutes sets RoutesDropped.
func (s *Setup) detectDroppedRoutes(ctx context.Context, client kubernetes.Interface) {
	if s.Manager == nil || s.Manager.Settings.Given == nil || s.ExpectsRoutes() {
		return
	}
	missing := s.RoutesOff
	if lacksCIDR := s.Manager.Settings.Given["cluster-cidr"] == ""; lacksCIDR && (missing == noRouteSection || missing == sectionUnknown) {
		missing = noClusterCIDR
	}
	if missing != noClusterCIDR && missing != noRouteSection && missing != noRouterID {
		return
	}
	if written, _ := routes.NewConfigMapLedger(client).Load(ctx); len(written) > 0 { // a ledger that cannot be read shows no routes
		s.RoutesDropped, s.RoutesOff = true, missing
	}
}

// ExpectsRoutes reports whether the nodes should have pod routes. Unlike RoutesOff, it trusts a [Route] section where the
// controller manager's flags cannot be read. The section alone says little: Helm charts write an empty one.
func (s *Setup) ExpectsRoutes() bool {
	if s.RoutesOff != noClusterCIDR || s.Manager == nil || s.Manager.Settings.Given == nil {
		return s.RoutesOff == "" || s.RoutesOff == noClusterCIDR
	}
	given := cmp.Or(s.Manager.Settings.Given["allow-cluster-cidr"], s.Manager.Settings.Given["cluster-cidr"])
	return known(given) != given
}

// RoutesUnknown reports whether only the controller manager's cloud.conf could say if there are pod routes.
func (s *Setup) RoutesUnknown() bool { return s.RoutesOff == sectionUnknown }

// Values of RoutesOff for a setting that is missing or unknown.
const (
	noClusterCIDR  = "--cluster-cidr is missing"
	noRouteSection = "cloud.conf has no [Route] section"
	noRouterID     = "with --allocate-node-cidrs, pod routes need a router-id in [Route]"
	sectionUnknown = "it is not known whether cloud.conf has a [Route] section"
)

// runningName returns the name that the controller manager runs with, or "" if that is not known.
func (s *Setup) runningName() string {
	if s.Manager == nil || s.Manager.Settings.Given == nil {
		return ""
	}
	return known(s.Manager.Settings.Get("cluster-name", DefaultClusterName))
}

// known returns the value of a flag, or "" if it has a variable that could not be read.
func known(value string) string {
	if strings.Contains(value, "$(") {
		return ""
	}
	return value
}

func (s *Setup) routesOff(running migration.Settings) string {
	wanted := running.Given["configure-cloud-routes"] == "true"
	switch given := s.flags.ConfigureRoutes; {
	case given != nil && !*given:
		return "--configure-cloud-routes=false"
	case given != nil:
		wanted = true
	case running.RoutesOff() != "":
		return running.RoutesOff()
	}
	switch {
	case !wanted && !s.Cloud.Config.Route.Present && s.Cloud.Assumed != "":
		return sectionUnknown
	case !wanted && !s.Cloud.Config.Route.Present:
		return noRouteSection
	case len(s.ClusterCIDRs) == 0:
		return noClusterCIDR
	}
	return ""
}

// hasOverlay reports whether the controller manager leaves routes off because its flags are those that distributions set
// for any pod network, cloud.conf names no router, and the cluster never had routes.
func (s *Setup) hasOverlay(ctx context.Context, client kubernetes.Interface, running migration.Settings) bool {
	route := s.Cloud.Config.Route
	if running.Given["allocate-node-cidrs"] != "true" || route.RouterID != "" || route.AddressPairsOnly || s.flags.ConfigureRoutes != nil {
		return false
	}
	if written, _ := routes.NewConfigMapLedger(client).Load(ctx); len(routes.WithoutClusterPairs(written)) > 0 { // one that cannot be read is empty there too
		return false
	}
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: 500})
	return err != nil || !slices.ContainsFunc(nodes.Items, func(node v1.Node) bool { return routes.HadRoute(&node) })
}
