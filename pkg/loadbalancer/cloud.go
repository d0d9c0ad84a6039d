package loadbalancer

import "underlay/pkg/loadbalancer/cloudapi"

type (
	// Cloud has the calls that a Controller needs.
	Cloud = cloudapi.Cloud
	// Certificates has those of Barbican.
	Certificates = cloudapi.Certificates
	// BalancerQuery selects load balancers.
	BalancerQuery = cloudapi.BalancerQuery
)
