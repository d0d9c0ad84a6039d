package openstack

import "underlay/pkg/openstack/session"

// The services in use (https://service-types.openstack.org).
var (
	network = session.Service{Kind: "network", Aliases: []string{"networking"}, Version: "v2.0", ClassifyError: classifyNeutronError}
	compute = session.Service{Kind: "compute", Version: "v2.1", Scoped: true, Minor: newestNovaMicroversion, Oldest: 1}
	// Octavia serves the same API under v2 and under the older name v2.0.
	octaviaService = session.Service{
		Kind: "load-balancer", Version: "v2.0", ClassifyError: classifyOctaviaError, LegacyRole: "load-balancer_member",
		Advice: "ask the cloud's operator for Octavia, or set enabled=false in [LoadBalancer]",
	}
)

// newestNovaMicroversion is the newest minor version of the compute API that matters here
// (https://docs.openstack.org/nova/latest/reference/api-microversion-history.html):
//
//	2.47  the server carries its flavor's name
//	2.69  servers of an unreachable cell stay in the list, with status UNKNOWN and little else
//	2.90  the host name is shown to everyone
//
// Nothing that we read changed after 2.90. With an older cloud we use its latest microversion, and lose only the
// features that it lacks.
const newestNovaMicroversion = 90
