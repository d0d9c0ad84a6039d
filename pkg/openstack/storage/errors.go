package storage

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
)

// Cinder and Nova name an error only after its HTTP status, such as "badRequest". The functions in this file therefore
// distinguish errors by their messages.

// invalidStatePrefixes are the prefixes of Cinder's 400 messages for an object that is in the wrong state for the call
// (cinder/exception.py: InvalidVolume, InvalidSnapshot, InvalidBackup, InvalidGroup, InvalidGroupSnapshot). Nova uses
// the first of these itself, and wraps Cinder's messages (nova/volume/cinder.py).
var invalidStatePrefixes = []string{
	"Invalid volume: ", "Invalid snapshot: ", "Invalid backup: ", "Invalid Group: ", "Invalid GroupSnapshot: ",
}

// permanentErrorParts occur in messages that have one of invalidStatePrefixes, but describe an error that a retry
// cannot fix.
var permanentErrorParts = []string{
	"are not in the same availability_zone",  // nova/volume/cinder.py, check_availability_zone
	"does not match with snapshot.volume_id", // cinder/backup/api.py
}

// novaWrapPrefix is the prefix with which Nova wraps Cinder's messages.
const novaWrapPrefix = "Invalid input received: "

// isTransientStateError reports whether a 400 is about a transient state.
func isTransientStateError(message string) bool {
	message = strings.TrimPrefix(message, novaWrapPrefix)
	is := func(part string) bool { return strings.HasPrefix(message, part) }
	has := func(part string) bool { return strings.Contains(message, part) }
	return slices.ContainsFunc(invalidStatePrefixes, is) && !slices.ContainsFunc(permanentErrorParts, has)
}

// classifyCinderError returns the class of a Cinder error whose status is not enough to classify it, or nil.
func classifyCinderError(resp session.ErrorResponse) error {
	// Cinder checks this before it does anything. The status is 503 for a new backup, and otherwise 404
	// (cinder/api/contrib/backups.py).
	if strings.HasPrefix(resp.Message, "Service cinder-backup could not be found") {
		return cloud.ErrNoBackupService
	}
	switch resp.Status {
	case http.StatusBadRequest:
		if isTransientStateError(resp.Message) {
			return cloud.ErrBusy
		}
	case http.StatusNotFound:
		return classifyCinderNotFound(resp)
	}
	return nil
}

// unknownRouteMessage is the message of both services for a call that they do not support, at all or in the requested
// microversion. It comes as "itemNotFound" too (cinder/api/openstack/wsgi.py and nova/api/openstack/wsgi.py, dispatch).
const unknownRouteMessage = "The resource could not be found."

// classifyCinderNotFound classifies a 404 from Cinder. It must be strict, because the driver treats a volume as deleted
// after cloud.ErrNotFound.
func classifyCinderNotFound(resp session.ErrorResponse) error {
	switch {
	case resp.Kind == itemNotFound && resp.Message == unknownRouteMessage:
		return cloud.ErrUnsupported
	case resp.Write() && (strings.HasPrefix(resp.Message, "Volume type ") || strings.HasPrefix(resp.Message, "Group type ")):
		// The object of the call exists, but one that its body names does not.
		return cloud.ErrInvalid
	}
	return classifyNotFound(resp)
}

// itemNotFound is the fault name in the body of a 404 that comes from Cinder or Nova itself, and not from a proxy.
const itemNotFound = "itemNotFound"

// classifyNotFound returns cloud.ErrUnavailable for a 404 that does not come from the service itself, or that is about
// another object than the requested one. It returns nil for a 404 that means that the object does not exist.
func classifyNotFound(resp session.ErrorResponse) error {
	if resp.Known && (resp.Kind != itemNotFound || resp.Message == unknownRouteMessage || namesOtherResource(resp)) {
		return cloud.ErrUnavailable
	}
	return nil
}

// uuid matches an ID of either service.
var uuid = regexp.MustCompile(`[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}`)

// namesOtherResource reports whether an error response names an object other than the requested one, such as its
// project or its type. A write refers to other objects in its body, and its errors may be about them.
func namesOtherResource(resp session.ErrorResponse) bool {
	if resp.Write() && resp.Method != http.MethodDelete {
		return false
	}
	about := slices.DeleteFunc(slices.Clone(resp.Path), func(segment string) bool { return !uuid.MatchString(segment) })
	names := func(segment string) bool { return strings.Contains(resp.Message, segment) }
	return len(about) > 0 && uuid.MatchString(resp.Message) && !slices.ContainsFunc(about, names)
}

// classifyNovaError returns the class of an error from Nova's volume attachments whose status is not enough to classify it, or
// nil (nova/api/openstack/compute/volumes.py).
func classifyNovaError(resp session.ErrorResponse) error {
	switch resp.Status {
	case http.StatusBadRequest:
		if isTransientStateError(resp.Message) {
			return cloud.ErrBusy
		}
	case http.StatusForbidden:
		// nova/exception.py, TooManyDiskDevices
		if strings.HasPrefix(resp.Message, "The maximum allowed number of disk devices") {
			return cloud.ErrQuota
		}
	case http.StatusNotFound:
		return classifyNotFound(resp)
	}
	return nil
}

// mappedServers returns the servers that Nova names when it refuses to attach a volume a second time
// (nova/compute/api.py, _check_volume_already_attached).
func mappedServers(message string) []string {
	_, list, _ := strings.Cut(message, " is already attached to instances: ")
	return uuid.FindAllString(list, -1)
}

// markHypervisorDown adds cloud.ErrHypervisorDown to Nova's 409 for a server whose compute service is down
// (nova/compute/api.py, check_instance_host).
func markHypervisorDown(err error) error {
	refusal, ok := errors.AsType[*cloud.Error](err)
	if ok && errors.Is(err, cloud.ErrBusy) && strings.HasPrefix(refusal.Message, "Service is unavailable at this time") {
		return fmt.Errorf("%w: %w", cloud.ErrHypervisorDown, err)
	}
	return err
}
