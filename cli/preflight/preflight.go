// Package preflight reads a project before it has a cluster, and says what will work there. It writes nothing.
//
//	preflight.go     the checks in their order, and their results
//	read.go          what is read of the cloud, in which order
//	identity.go      login, roles and access rules
//	network.go       extensions, router, pod routes and external network
//	cluster_pairs.go the cluster CIDR with address-pairs-only
//	services.go      Nova, Octavia, Barbican and Cinder, and their quotas
//	zones.go         the availability zones of Nova and Cinder
//	groups.go        security group rules for pods and NodePorts
//	objects*.go      the networks, subnets, flavors, zones and certificates that cloud.conf names
//	named_clouds.go  the further clouds of the CSI driver
package preflight

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
)

// State is the outcome of a check.
type State string

// The states.
const (
	OK State = "ok"
	// Warning: it works with limits, or only after a step that is still to come.
	Warning State = "warning"
	// Fails: a feature that the configuration turns on will not work.
	Fails State = "fails"
	// Unknown: the cloud did not answer.
	Unknown State = "unknown"
	// Skipped: the feature is off, or the check needs a flag or a right that the cluster does not.
	Skipped State = "skipped"
)

// Result is that of one check. Its JSON keys are stable.
type Result struct {
	Check  string `json:"check"`
	State  State  `json:"state"`
	Detail string `json:"detail"`
	// Fix has lines for a shell. Those that begin with # say what no command of the project can do.
	Fix []text.Command `json:"fix,omitempty"`
}

// Options say what the cluster will be like.
type Options struct {
	Config *config.Config
	// ClusterCIDRs turn the checks of pod routes on, as a [Route] section does.
	ClusterCIDRs []netip.Prefix
	// Subnet and Group are the nodes' subnet and security group, by name or ID. Without them, all are considered.
	Subnet, Group string
	// Timeout bounds each read.
	Timeout time.Duration
	// Connect returns the client for a [Global "name"] of Config. If it is nil, those clouds are not checked.
	Connect func(config.Global) (*openstack.Client, error)
}

// OnlyNamedClouds reports whether a configuration is for the CSI driver alone, and has no cloud in [Global].
func OnlyNamedClouds(c *config.Config) bool { return c.Global.AuthURL == "" && len(c.Clouds) > 0 }

// Check returns the results of all checks. A check is left out if one before it has shown that it cannot be read.
// The clients are those of [Global]; with OnlyNamedClouds they may be nil.
func Check(ctx context.Context, client *openstack.Client, volumes *storage.Client, o Options) []Result {
	if OnlyNamedClouds(o.Config) {
		return namedClouds(ctx, o)
	}
	return append(checkProject(ctx, client, volumes, o), namedClouds(ctx, o)...)
}

func checkProject(ctx context.Context, client *openstack.Client, volumes *storage.Client, o Options) []Result {
	p := logIn(ctx, client, o)
	if p.identity.Err != nil || p.identity.Value.Project == "" {
		return []Result{p.login().named("login")}
	}
	p.read(ctx, client, volumes)
	if errors.Is(p.nova, cloud.ErrUnsupported) && errors.Is(p.features.Err, cloud.ErrUnsupported) {
		// Every cloud has Nova and Neutron. The region or the interface is wrong, for the other services too.
		return []Result{p.login().named("login"), p.roles().named("roles"), p.servers().named("servers")}
	}
	var all []Result
	for _, c := range []struct {
		name string
		// readable is false if another check says why this one cannot be made.
		readable bool
		judge    func() Result
	}{
		{"login", true, p.login},
		{"roles", true, p.roles},
		{"access rules", p.identity.Value.Allows != nil, p.accessRules},
		{"servers", true, p.servers},
		{"extensions", true, p.extensions},
		{"router", p.hasNeutron(), p.routerCheck},
		{"pod routes", p.router() != nil || p.Config.Route.UsesOnLink() || p.Config.Route.AddressPairsOnly && p.hasNeutron(), p.podRoutes},
		{"pod rules", p.hasNeutron(), p.podRules},
		{"load balancers", true, p.loadBalancers},
		{"providers", p.hasOctavia(), p.providersCheck},
		{"external network", p.hasOctavia() && p.hasNeutron(), p.externalNetwork},
		{"NodePort rules", p.hasOctavia() && p.hasNeutron(), p.nodePortRules},
		{"certificates", p.hasOctavia(), p.certificatesCheck},
		{"network quotas", p.hasOctavia() && p.hasNeutron(), p.networkQuotasCheck},
		{"Octavia quotas", p.hasOctavia(), p.balancerQuotas},
		{"volumes", true, p.volumesCheck},
		{"volume zones", p.hasNovaAndCinder(), func() Result { return p.volumeZones.check(p.Config.BlockStorage.IgnoreVolumeAZ) }},
	} {
		if c.readable {
			all = append(all, c.judge().named(c.name))
		}
	}
	return append(all, p.objects()...)
}

// Count returns how many results have one of the states.
func Count(all []Result, states ...State) (n int) {
	for _, r := range all {
		if slices.Contains(states, r.State) {
			n++
		}
	}
	return n
}

func (r Result) named(check string) Result {
	r.Check = check
	return r
}

func result(state State, detail string, fix ...text.Command) Result {
	return Result{State: state, Detail: detail, Fix: fix}
}

// unread is the result of a read that the cluster makes too, and that has failed.
func unread(err error) Result {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return result(Unknown, "no answer in time", "# try again, with a longer --timeout")
	case errors.Is(err, cloud.ErrDenied):
		return result(Fails, cloud.Text(err), "# use credentials that allow this call: docs/how-to/create-a-credential.md has roles and access rules")
	case errors.Is(err, cloud.ErrUnsupported):
		return result(Fails, notInCatalog(err), "# check the region and the interface (os-endpoint-type) against:", "openstack catalog list")
	}
	return result(Unknown, cloud.Text(err), "# try again, from a machine that reaches the endpoints of:", "openstack catalog list")
}

// notInCatalog says which service is missing, and in which other regions it is.
func notInCatalog(err error) string {
	if missing, ok := errors.AsType[*cloud.Error](err); ok && missing.Status == 0 && missing.Message != "" {
		return missing.Message
	}
	return cloud.Text(err)
}

// unreadExtra is the result of a read that only this check makes, and that has failed. show reads the same by hand.
func unreadExtra(err error, show text.Command) Result {
	switch {
	case cloud.Forbidden(err):
		return result(Skipped, "these credentials may not read them, and the cluster need not", "# with your own login:", show)
	case errors.Is(err, cloud.ErrNotFound), errors.Is(err, cloud.ErrUnsupported):
		return result(Skipped, "this cloud does not show them", show)
	}
	return unread(err)
}
