// Package session is the service-independent connection to a cloud: authentication, the catalog, the request pipeline,
// microversions, lists and error classes. The API calls are in pkg/openstack (for the controller manager) and
// pkg/openstack/storage (for the CSI driver).
//
// The package imports no feature package and no Kubernetes client, so that programs with a small memory limit can use
// it. Only pkg/openstack and its subpackages import gophercloud.
//
// A request passes these layers, outermost first:
//
//	token    adds the token, renews it before it expires, and once after a 401
//	retry    retries what is safe to retry, with jitter and Retry-After
//	rate     limits the request rate and the requests in flight, and pauses when the cloud asks for it
//	gate     lets Options.BeforeWrite delay or reject a write
//	observe  counts, measures and logs every single attempt
//	deadline limits the time of an attempt, including its body, and records whether it was sent
//
// Every error is classified once, into *cloud.Error (internal/cloud).
package session
