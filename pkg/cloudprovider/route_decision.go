package cloudprovider

import (
	"net/netip"
	"strings"

	"k8s.io/cloud-provider/names"

	"underlay/pkg/config"
)

// RouteFlags are the command-line flags that control pod routes.
type RouteFlags struct {
	// ConfigureCloudRoutes is --configure-cloud-routes; Explicit is true when
	// the flag was given on the command line rather than left at its default.
	ConfigureCloudRoutes, Explicit bool
	// ControllerOff is true if --controllers disables the framework's route controller: then
	// nothing creates routes, or removes the mark from a node that waits for one.
	ControllerOff bool
	// ClusterCIDR is --cluster-cidr: one CIDR, or one of each family with a comma.
	ClusterCIDR string
	// AllocateNodeCIDRs is --allocate-node-cidrs, which has no effect in this program. Distributions set it together
	// with the other flags for every cloud controller manager, whatever the pod network is.
	AllocateNodeCIDRs bool
	// AllowClusterCIDR is --allow-cluster-cidr, in the form of ClusterCIDR. It overrides the other flags and [Route].
	AllowClusterCIDR string
}

// AllowsClusterCIDR reports whether --allow-cluster-cidr has a value.
func (f RouteFlags) AllowsClusterCIDR() bool { return strings.TrimSpace(f.AllowClusterCIDR) != "" }

// routeDecision is the result of decideRoutes: the CIDRs for which this process manages routes, or
// why it manages none.
type routeDecision struct {
	CIDRs []netip.Prefix // empty: routes are off
	// Reason is why routes are disabled, and how to enable them.
	Reason string
	// Surprising is true if the configuration asks for routes and they are disabled anyway.
	Surprising bool
	// SettingMissing is true if routes are disabled although no flag turns them off.
	SettingMissing bool
	// RangeMissing is true if the missing setting is the range for the key allow-cluster-cidr.
	RangeMissing bool
	// OnlyIfOurs is true if no router is named and the flags are those of a distribution that names
	// one if the pods need routes. Routes are then enabled only if this cluster already has some.
	OnlyIfOurs bool
}

// decideRoutes is the truth table of pod routes:
//
//	--allow-cluster-cidr                     on, for address pairs only; error if it is unusable
//	its key, and no --cluster-cidr           off, with a warning
//	--configure-cloud-routes=false           off
//	--controllers without the route one      off, with a warning if flag and [Route] are both given
//	no [Route] section, flag not given       off: other clusters' files work unchanged
//	wanted, --cluster-cidr missing           off, with a warning
//	wanted, --cluster-cidr unusable          error
//	wanted, --cluster-cidr good              on
//	the same with --allocate-node-cidrs,     on only where nodes had routes before: the others
//	without router-id and                    have an overlay, and get a warning for their [Route]
//	address-pairs-only
//
// In all other cases, a [Route] section with an empty router-id means that the router is discovered.
func decideRoutes(flags RouteFlags, route config.Route) (routeDecision, error) {
	switch {
	case flags.AllowsClusterCIDR():
		cidrs, err := config.ParseClusterCIDRs("--allow-cluster-cidr", flags.AllowClusterCIDR)
		return routeDecision{CIDRs: cidrs}, err
	case route.AllowClusterCIDR && strings.TrimSpace(flags.ClusterCIDR) == "":
		return routeDecision{
			Reason:         "allow-cluster-cidr in [Route] has no range; set --allow-cluster-cidr to the network plugin's pod range (with Helm, cluster.allowCIDR), or remove the key",
			Surprising:     true,
			SettingMissing: true,
			RangeMissing:   true,
		}, nil
	case !flags.ConfigureCloudRoutes:
		return routeDecision{Reason: "--configure-cloud-routes=false", Surprising: route.AllowClusterCIDR}, nil
	case flags.ControllerOff:
		return routeDecision{Reason: "--controllers leaves " + names.NodeRouteController + " out", Surprising: flags.Explicit && route.Present || route.AllowClusterCIDR}, nil
	case !route.Present && !flags.Explicit:
		return routeDecision{Reason: "cloud.conf has no [Route] section; add one, with or without router-id, to turn pod routes on", SettingMissing: true}, nil
	case strings.TrimSpace(flags.ClusterCIDR) == "":
		return routeDecision{
			Reason:         "--cluster-cidr is missing; set it to the same value as in kube-controller-manager",
			Surprising:     true,
			SettingMissing: true,
		}, nil
	}
	cidrs, err := config.ParseClusterCIDRs("--cluster-cidr", flags.ClusterCIDR)
	return routeDecision{CIDRs: cidrs, OnlyIfOurs: flags.AllocateNodeCIDRs && route.RouterID == "" && !route.AddressPairsOnly}, err
}
