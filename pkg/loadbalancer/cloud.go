package loadbalancer

import "underlay/pkg/loadbalancer/cloudapi"

type (
	// Cloud has the calls that a Controller needs.
	Cloud = cloudapi.Cloud
	// Certificates has those of Barbican.
	Certificates = cloudapi.Certificates
	// Balancers has those that only read load balancers.
	Balancers = cloudapi.Balancers
	// BalancerQuery selects load balancers.
	BalancerQuery = cloudapi.BalancerQuery
	// BalancerChange is an update of a load balancer.
	BalancerChange = cloudapi.BalancerChange
	// ListenerChange is an update of a listener.
	ListenerChange = cloudapi.ListenerChange
	// PoolChange is an update of a pool.
	PoolChange = cloudapi.PoolChange
	// FloatingIPRequest is a floating IP to be created.
	FloatingIPRequest = cloudapi.FloatingIPRequest
)
