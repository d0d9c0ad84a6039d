package openstack

import (
	"errors"
	"net/http"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
)

// classifyNeutronError returns the error class of a response whose status code is misleading, or nil. A 404 from
// Neutron itself has an error type such as PortNotFound (neutron_lib/exceptions). A 404 without one comes from a
// gateway in front of Neutron, and does not mean that the object is deleted.
func classifyNeutronError(resp session.ErrorResponse) error {
	if resp.Status == http.StatusNotFound && !isErrorTypeName(resp.Kind) {
		return cloud.ErrUnavailable
	}
	return nil
}

// routerError applies the rule of classifyNeutronError to a router call, which goes through gophercloud's routers
// package.
func routerError(err error) error {
	var cloudErr *cloud.Error
	if errors.As(err, &cloudErr) && cloudErr.Status == http.StatusNotFound && errors.Is(cloudErr.Class, cloud.ErrNotFound) && !isErrorTypeName(cloudErr.Type) {
		cloudErr.Class = cloud.ErrUnavailable
	}
	return err
}

// isErrorTypeName reports whether the text is the name of an error type, as opposed to empty or the title of an HTTP
// status.
func isErrorTypeName(kind string) bool { return kind != "" && !strings.Contains(kind, " ") }
