package openstack

import (
	"context"
	"net/http"
	"net/url"
	"sync/atomic"

	"underlay/internal/keylock"
	"underlay/internal/sharedread"
	"underlay/internal/telemetry"
	"underlay/pkg/config"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
	"underlay/pkg/routes"
)

var _ cloudapi.Cloud = (*Client)(nil)

// Options tune a Client. The zero value is right for production.
type Options = session.Options

// Client is one project of one cloud. It is safe for concurrent use, and the
// process needs one.
type Client struct {
	session *session.Session

	features *sharedread.Value[routes.Features]
	// noAtomicRoutes: the cloud has denied the calls of extraroute-atomic.
	noAtomicRoutes atomic.Bool
	// noGroups: Neutron had no API for security groups at the last list. groupKinds: groups show the field stateful.
	noGroups, groupKinds atomic.Bool
	// ports are all of the project, ownPorts those of the scope.
	ports       *sharedread.Value[portList]
	ownPorts    *sharedread.Value[clusterPorts]
	scope       portScope
	floatingIPs revisedList[neutronFloatingIP]
	// portTurns orders the writes to the address pairs and the groups of a port.
	portTurns keylock.Locks
	// lastFloatingIPs are those of the last list of the project, for their revisions.
	lastFloatingIPs atomic.Pointer[[]neutronFloatingIP]
	groups          revisedList[neutronGroup]
	servers         *sharedread.Value[[]instances.Server]
	// octaviaVersion is the newest version of the load balancer API.
	octaviaVersion *sharedread.Value[tree.Version]
	externals      *sharedread.Value[[]tree.Network]
	usableNetworks *sharedread.Value[[]string]
	subnets        *sharedread.Value[[]tree.Subnet]
}

// New prepares a client. It reads the CA and certificate files but never touches
// the network: the first call authenticates.
func New(cfg config.Global, opts Options) (*Client, error) {
	created, err := session.New(cfg, opts)
	if err != nil {
		return nil, err
	}
	c := &Client{session: created, scope: portScope{vips: map[string]vipPorts{}, groups: map[string]bool{}}}
	c.features = sharedread.New(c.readFeatures)
	c.ports = sharedread.New(c.listPorts)
	c.ownPorts = sharedread.New(c.listClusterPorts)
	c.servers = sharedread.New(c.listServers)
	c.octaviaVersion = sharedread.New(c.readOctaviaVersion)
	c.externals = sharedread.New(c.listExternalNetworks)
	c.usableNetworks = sharedread.New(c.listUsableNetworks)
	c.subnets = sharedread.New(c.listSubnets)
	created.OnChange(c.invalidateCaches)
	return c, nil
}

// Metrics lists what this package measures, sorted by name.
func Metrics() []telemetry.Metric { return session.Metrics() }

// Session returns the connection, for other clients of the same cloud.
func (c *Client) Session() *session.Session { return c.session }

// UnchosenRegions returns the regions that have Neutron, if there are several and none is configured.
func (c *Client) UnchosenRegions(ctx context.Context) ([]string, error) {
	return c.session.UnchosenRegions(ctx, network)
}

// Run runs the session's background work until ctx ends (see session.Session.Run).
func (c *Client) Run(ctx context.Context) { c.session.Run(ctx, c.Check) }

// invalidateCaches drops all cached reads: new credentials may belong to a different cloud.
func (c *Client) invalidateCaches() {
	c.features.Invalidate()
	c.invalidatePorts()
	c.servers.Invalidate()
	c.octaviaVersion.Invalidate()
	c.externals.Invalidate()
	c.usableNetworks.Invalidate()
	c.subnets.Invalidate()
}

var opNetworkList = session.Operation{Name: "network_list", Method: http.MethodGet}

// Check reports whether the cloud answers, by one small authenticated call.
func (c *Client) Check(ctx context.Context) error {
	ctx, created := c.session.Begin(ctx, opNetworkList)
	neutron, err := c.session.ServiceClient(ctx, network)
	if err != nil {
		return created.Classify(err)
	}
	query := url.Values{"limit": {"1"}, "fields": {"id"}}
	var page map[string]any
	return created.Classify(session.Get(ctx, neutron, neutron.ServiceURL("networks")+"?"+query.Encode(), &page))
}
