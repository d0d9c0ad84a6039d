// Package endpoints returns the EndpointSlices of a Service: from the API server once, or from a
// watch that starts with the first request.
package endpoints
