package app

import (
	"time"

	"github.com/spf13/pflag"
	"k8s.io/cloud-provider/app"
	"k8s.io/cloud-provider/names"
	cliflag "k8s.io/component-base/cli/flag"

	"underlay/pkg/instances"
)

// flags holds the flags that this provider adds to those of the framework.
type flags struct {
	userAgent     []string
	deletionBrake int
	failoverGrace time.Duration
	checkAddress  string
	allowedCIDR   string
}

func (f *flags) addTo(set *pflag.FlagSet) {
	set.StringArrayVar(&f.userAgent, "user-agent", nil,
		"Text to add to the User-Agent of every OpenStack request. May be repeated.")
	set.StringVar(&f.allowedCIDR, "allow-cluster-cidr", "",
		"Pod range to allow on the port of every node, so that a network plugin with its own IPAM needs no tunnel: one CIDR, or one of each family with a comma. The router gets no routes, and loses those of this cluster. Overrides [Route] in cloud.conf, --cluster-cidr and --configure-cloud-routes, and runs the route controller even if --controllers omits it.")
	set.IntVar(&f.deletionBrake, "node-deletion-brake", instances.DefaultBrakePercent,
		"Keep nodes whose servers are missing when more than this percentage of all nodes, and more than 3, are missing at once, or when all are missing and a node is ready. 0 disables this protection.")
	set.DurationVar(&f.failoverGrace, "node-failover-grace-period", 0,
		"Put a NotReady node out of service when its server has been shut off for this long, so that its pods and volumes move to other nodes. 0 disables failover.")
	set.StringVar(&f.checkAddress, "cloud-check-bind-address", "127.0.0.1:10268",
		"Address of the plain HTTP check GET /cloud, which returns 200 while the cloud responds and 503 otherwise. It is separate from /healthz, so that a cloud outage causes no restarts. Empty disables the check.")
}

// sets returns the flags in the form that the framework needs.
func (f *flags) sets() cliflag.NamedFlagSets {
	sets := cliflag.NamedFlagSets{}
	f.addTo(sets.FlagSet("openstack"))
	return sets
}

// OwnFlags returns the flags that the framework does not have.
func OwnFlags() map[string]bool {
	set := pflag.NewFlagSet("openstack", pflag.ContinueOnError)
	(&flags{}).addTo(set)
	own := map[string]bool{}
	set.VisitAll(func(f *pflag.Flag) { own[f.Name] = true })
	return own
}

// ChangedDefaults returns the framework flags whose default differs here.
func ChangedDefaults() map[string]bool {
	framework := app.NewCloudControllerManagerCommand(frameworkDefaults(), nil, app.DefaultInitFuncConstructors, names.CCMControllerAliases(), cliflag.NamedFlagSets{}, nil)
	changed := map[string]bool{}
	NewCommand(nil).Flags().VisitAll(func(f *pflag.Flag) {
		if theirs := framework.Flags().Lookup(f.Name); theirs != nil && theirs.DefValue != f.DefValue {
			changed[f.Name] = true
		}
	})
	return changed
}
