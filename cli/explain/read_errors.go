package explain

import (
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"underlay/cli/snapshot"
	"underlay/internal/cloud"
)

// unknown returns a hop whose data could not be read. It adds a cause and a fix for common errors.
func unknown(hop string, err error) Hop {
	h := Hop{Hop: hop, State: Unknown, Evidence: describeReadError(err)}
	switch {
	case snapshot.TimedOut(err):
		h.Cause, h.Fix = "An API request timed out.", []string{"# run this command again with a longer timeout, such as --timeout 30s for one resource or 10m for a cluster"}
	case cloud.Unauthenticated(err) && errors.Is(err, cloud.ErrDenied) && !cloud.Forbidden(err):
		h.Cause = "Keystone rejects the credentials: they are wrong, expired or deleted. If the controller manager uses the same credentials, it cannot make changes either."
		h.Fix = []string{"openstack application credential list", "# put valid credentials in cloud.conf, or run this command with --os-cloud to use different ones"}
	case errors.Is(err, cloud.ErrUnavailable):
		h.Cause = string(snapshot.APIOf(err, snapshot.OpenStack)) + " is unavailable, or cannot be reached from this machine. If the cluster cannot reach it either, changes that need it are delayed."
		h.Fix = []string{"# check the service's endpoint, and contact your OpenStack administrator if the error persists:", "openstack catalog list"}
	}
	return h
}

// unknownUnlessDenied is like unknown, for a read that needs more permissions than `underlay status` requires. If the read was
// denied, the hop is unchecked rather than Unknown.
func unknownUnlessDenied(hop string, err error) Hop {
	if apierrors.IsForbidden(err) || cloud.Forbidden(err) {
		return uncheckedByError(hop, "the required resources", err)
	}
	return unknown(hop, err)
}

// uncheckedByError returns a hop that is unchecked because subject could not be read.
func uncheckedByError(hop, subject string, err error) Hop {
	h := unchecked(hop, subject+" "+describeReadError(err))
	h.readFailed = true
	return h
}

// describeReadError returns a short explanation of a read error.
func describeReadError(err error) string { return "could not be read: " + snapshot.Reason(err) }
