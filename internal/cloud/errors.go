// Package cloud interprets the responses of OpenStack for all features: errors, timestamps, names and the status of
// hosts. Each class of errors says what the caller may do next.
//
// Errors are classified once, where the API is called (pkg/openstack/session). All other code wraps
// them with fmt.Errorf("verb object: %w", err) and checks them with errors.Is.
package cloud

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"underlay/internal/text"
)

// The classes of error. Each says what the caller may do next.
var (
	// ErrNotFound: the object does not exist (404). For a delete, success.
	ErrNotFound = errors.New("not found")
	// ErrBusy: the object changed under us or is being changed (409 on state,
	// 412 on revision). Observe again, then plan again.
	ErrBusy = errors.New("busy")
	// ErrQuota: a limit of the project or of the object is reached. Trying again does not help until the limit is
	// raised or resources are freed.
	ErrQuota = errors.New("limit reached")
	// ErrDenied: the credentials do not allow the call (401, 403).
	ErrDenied = errors.New("denied")
	// ErrAmbiguous: a write may or may not have happened (the connection
	// broke, timed out, or a proxy answered for the service after the request
	// was sent). Observe before doing anything else.
	ErrAmbiguous = errors.New("outcome unknown")
	// ErrInvalid: the cloud refuses the request as it stands (400, 409 for a permanent conflict). Sending it again
	// unchanged cannot succeed.
	ErrInvalid = errors.New("refused as invalid")
	// ErrTooLarge is an ErrInvalid: the request exceeds the size that the service accepts (413). Smaller ones may succeed.
	ErrTooLarge = fmt.Errorf("%w for its size", ErrInvalid)
	// ErrUnavailable: the cloud did not do it and may do it later (429, 500,
	// 502, 503, 504 on reads, no connection).
	ErrUnavailable = errors.New("unavailable")
	// ErrNoBackupService is an ErrUnavailable: Cinder has no running cinder-backup for the availability zone.
	ErrNoBackupService = fmt.Errorf("backup service %w", ErrUnavailable)
	// ErrUnsupported: this cloud does not have the API or extension.
	ErrUnsupported = errors.New("not supported by this cloud")
)

// Error is a classified error response. It unwraps to its class and its cause.
type Error struct {
	Class error // one of the Err… values above
	// Request names the call without its query, e.g. "PUT /v2.0/routers/<id>/add_extraroutes".
	Request string
	// Status is the HTTP status code, 0 if there was no response.
	Status int
	// Type is the service's own name of the error, e.g. "RoutesExhausted"
	// (NeutronError.type), or "".
	Type string
	// Message is the service's own error message, shortened, without secrets.
	Message string
	// RequestID is the X-Openstack-Request-Id of the answer, or "". Operators
	// of the cloud find the call in their logs by it.
	RequestID string
	// RetryAfter is the pause that the cloud asks for, 0 if it does not.
	RetryAfter time.Duration
	// Barred is true if the credential's access rules deny the call: a new token does not help. Status is 401, or 0 for
	// an optional call that was not sent.
	Barred bool
	// Login is true for a step of a login through OpenID Connect.
	Login bool
	// Cause is the error as the client library gave it; may be nil.
	Cause error
}

// Error returns the request, the class, the message and the request ID, as one line without control characters.
func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %v", e.Request, e.Class)
	if e.Status != 0 {
		fmt.Fprintf(&b, " (%d", e.Status)
		if e.Type != "" {
			fmt.Fprintf(&b, " %s", e.Type)
		}
		b.WriteString(")")
	}
	if e.Message != "" {
		fmt.Fprintf(&b, ": %s", e.Message)
	}
	if e.RequestID != "" {
		fmt.Fprintf(&b, " [%s]", e.RequestID)
	}
	return text.Message(b.String())
}

// Unwrap returns the class and the cause, for errors.Is and errors.As.
func (e *Error) Unwrap() []error {
	if e.Cause == nil {
		return []error{e.Class}
	}
	return []error{e.Class, e.Cause}
}

// ErrAttemptTimeout is the cause of a request that exceeded request-timeout.
var ErrAttemptTimeout = errors.New("timed out before the response was complete")

// Unauthenticated reports whether a service rejected the token, or Keystone issued none. It says
// nothing about the rights of the credentials.
func Unauthenticated(err error) bool {
	var cloudErr *Error
	if !errors.As(err, &cloudErr) {
		return false
	}
	askedForToken := cloudErr.Login || strings.HasSuffix(cloudErr.Request, "/auth/tokens")
	return askedForToken || cloudErr.Status == http.StatusUnauthorized
}

// Forbidden reports whether the roles or the access rules of the credentials do not allow the call.
func Forbidden(err error) bool {
	var cloudErr *Error
	return errors.Is(err, ErrDenied) && (!Unauthenticated(err) || errors.As(err, &cloudErr) && cloudErr.Barred)
}

// IgnoreNotFound returns nil for ErrNotFound, which means that a deletion has nothing to do.
func IgnoreNotFound(err error) error {
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// NotInCatalog reports whether Keystone's catalog has no endpoint for a type of service, such as "load-balancer".
func NotInCatalog(err error, serviceType string) bool {
	var cloudErr *Error
	if !errors.As(err, &cloudErr) || !errors.Is(cloudErr, ErrUnsupported) {
		return false
	}
	return cloudErr.Request == "find "+serviceType && cloudErr.Cause == nil
}
