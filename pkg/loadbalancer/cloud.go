package loadbalancer

import "underlay/pkg/loadbalancer/cloudapi"

// What the cloud of New implements, as package cloudapi describes it.
type (
	Cloud             = cloudapi.Cloud
	Certificates      = cloudapi.Certificates
	Balancers         = cloudapi.Balancers
	BalancerQuery     = cloudapi.BalancerQuery
	BalancerChange    = cloudapi.BalancerChange
	ListenerChange    = cloudapi.ListenerChange
	PoolChange        = cloudapi.PoolChange
	FloatingIPRequest = cloudapi.FloatingIPRequest
)
