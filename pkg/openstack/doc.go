// Package openstack is the OpenStack client of the controller manager and the CLI. It implements the interfaces that
// the features define, and converts between their types and those of the Neutron, Nova, Octavia and Barbican APIs.
//
// Authentication, retries and pagination are in pkg/openstack/session. The client for the Block Storage service, which
// the controller manager does not use, is pkg/openstack/storage. Only these three packages import gophercloud.
package openstack
