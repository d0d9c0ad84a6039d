package openstack

import (
	"errors"
	"net/http"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
)

// neutronClass returns the class of a response whose status is misleading, or nil. Neutron's own 404 has an error type
// (neutron_lib/exceptions: PortNotFound, …); that of a gateway in front of it does not.
func neutronClass(resp session.ErrorResponse) error {
	if resp.Status == http.StatusNotFound && !isErrorTypeName(resp.Kind) {
		return cloud.ErrUnavailable
	}
	return nil
}

// routerError is neutronClass for calls that gophercloud makes.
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
