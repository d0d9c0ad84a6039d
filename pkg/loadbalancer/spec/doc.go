// Package spec computes the desired state of a Service of type LoadBalancer.
//
// Read has package request parse the Service, its annotations and the configuration, and reports all invalid values at
// once. Intent.Resolve combines the intent with Facts about the cloud, such as its subnets, and returns the desired
// load balancer with its child resources. Both are pure functions, and their results do not depend on the order of
// input lists, such as the nodes.
//
// Resolve asks one package below internal for each question. Each takes a typed input, which can include the results of
// earlier ones, and returns a value and its problems:
//
//	adoption   which values that an operator set in Octavia are kept
//	address    where the VIPs go, and later which floating IP they get
//	members    which node addresses can be members
//	clients    who may connect, and so which ports are opened
//	kept       which values each opened port keeps, although the Service does not request them
//	listener   the listener, pool and monitor of that port
//	members    who the members of these pools are
//	clients    the allowed CIDRs and the security group that enforce the decision
//
// A Service that uses only features of kubernetes/cloud-provider-openstack gets the same names, settings and defaults
// as with that controller, so that its load balancer can be adopted without changes.
package spec
