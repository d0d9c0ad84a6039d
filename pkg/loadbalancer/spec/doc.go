// Package spec computes the desired state of a Service of type LoadBalancer.
//
// Read parses the Service, its annotations and the configuration into an Intent, and reports all invalid values at
// once. Intent.Resolve combines the intent with Facts about the cloud, such as its subnets, and returns the desired
// load balancer with its child resources. Both are pure functions, and their results do not depend on the order of
// input lists, such as the nodes.
//
// A Service that uses only features of kubernetes/cloud-provider-openstack gets the same names, settings and defaults
// as with that controller, so that its load balancer can be adopted without changes.
package spec
