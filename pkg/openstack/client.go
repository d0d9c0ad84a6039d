package openstack

import (
	"context"
	"net/http"
	"net/url"
	"sync/atomic"

	"underlay/internal/keylock"
	"underlay/internal/neutron"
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

// Client calls the OpenStack APIs for one project of one cloud. It is safe for concurrent use, so a process needs only
// one.
type Client struct {
	session *session.Session

	features *sharedread.Value[routes.Features]
	// lacksAtomicRoutes is true once a call has shown that Neutron lacks the extraroute-atomic extension.
	lacksAtomicRoutes atomic.Bool
	// lacksGroups is true if the last list of security groups showed that Neutron has no such API. hasStatefulField is
	// true if Neutron's security groups have the stateful field.
	lacksGroups, hasStatefulField atomic.Bool
	// ports caches all ports of the project. scopedPorts caches only those that are relevant to the cluster (see
	// portScope).
	ports       *sharedread.Value[portList]
	scopedPorts *sharedread.Value[clusterPorts]
	scope       portScope
	floatingIPs revisionCache[neutronFloatingIP]
	// portLocks serializes the writes to a port's allowed address pairs and security groups.
	portLocks keylock.Locks
	// lastFloatingIPs is the most recent list of the project's floating IPs. Conditional writes take their revision
	// numbers from it.
	lastFloatingIPs atomic.Pointer[[]neutronFloatingIP]
	groups          revisionCache[neutronGroup]
	servers         *sharedread.Value[[]instances.Server]
	// octaviaVersion is the newest version of the load balancer API.
	octaviaVersion   *sharedread.Value[tree.Version]
	externalNetworks *sharedread.Value[[]neutron.Network]
	usableNetworks   *sharedread.Value[[]string]
	subnets          *sharedread.Value[[]neutron.Subnet]
}

// New prepares a client. It reads the CA and certificate files but never touches
// the network: the first call authenticates.
func New(cfg config.Global, opts Options) (*Client, error) {
	connection, err := session.New(cfg, opts)
	if err != nil {
		return nil, err
	}
	c := &Client{session: connection, scope: portScope{vips: map[string]vipPorts{}, groups: map[string]bool{}}}
	c.features = sharedread.New(c.readFeatures)
	c.ports = sharedread.New(c.listPorts)
	c.scopedPorts = sharedread.New(c.listClusterPorts)
	c.servers = sharedread.New(c.listServers)
	c.octaviaVersion = sharedread.New(c.readOctaviaVersion)
	c.externalNetworks = sharedread.New(c.listExternalNetworks)
	c.usableNetworks = sharedread.New(c.listUsableNetworks)
	c.subnets = sharedread.New(c.listSubnets)
	connection.OnChange(c.invalidateCaches)
	return c, nil
}

// Metrics returns the descriptions of the client's metrics, sorted by name.
func Metrics() []telemetry.Metric { return session.Metrics() }

// Session returns the authenticated connection, so that other clients of the same cloud can share it.
func (c *Client) Session() *session.Session { return c.session }

// UnchosenRegions returns the regions that have Neutron if there are several and the configuration selects none of
// them. Otherwise it returns nil.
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
	c.externalNetworks.Invalidate()
	c.usableNetworks.Invalidate()
	c.subnets.Invalidate()
}

var opNetworkList = session.Operation{Name: "network_list", Method: http.MethodGet}

// Check makes one small authenticated call, and returns an error if it fails.
func (c *Client) Check(ctx context.Context) error {
	ctx, call := c.session.Begin(ctx, opNetworkList)
	neutron, err := c.session.ServiceClient(ctx, network)
	if err != nil {
		return call.Classify(err)
	}
	query := url.Values{"limit": {"1"}, "fields": {"id"}}
	var page map[string]any
	return call.Classify(session.Get(ctx, neutron, neutron.ServiceURL("networks")+"?"+query.Encode(), &page))
}
