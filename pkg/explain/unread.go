package explain

import (
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"underlay/internal/cloud"
	"underlay/internal/snapshot"
)

// unknown is a hop that could not be read, with advice where the error has a usual cause.
func unknown(hop string, err error) Hop {
	h := Hop{Hop: hop, State: Unknown, Evidence: reason(err)}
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

// unread is unknown for a read that needs more rights than status. Without these the hop is only not checked.
func unread(hop string, err error) Hop {
	if apierrors.IsForbidden(err) || cloud.Forbidden(err) {
		return uncheckedByError(hop, "the required resources", err)
	}
	return unknown(hop, err)
}

// uncheckedByError is a hop that is not checked because its subject could not be read.
func uncheckedByError(hop, subject string, err error) Hop {
	h := unchecked(hop, subject+" "+reason(err))
	h.unread = true
	return h
}

// reason returns a short explanation of a read error.
func reason(err error) string { return "could not be read: " + snapshot.Reason(err) }
