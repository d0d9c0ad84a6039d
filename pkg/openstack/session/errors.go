package session

import (
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"underlay/internal/cloud"
)

// classByErrorType classifies the error types for which the status code alone is misleading. Neutron's types are the
// exceptions in neutron_lib/exceptions/*.py, each of which has the status of its base class. Nova's are the fault names
// in nova/api/openstack/wsgi.py.
var classByErrorType = map[string]error{
	// A limit that an operator has to raise; Neutron returns 400 or 409.
	"RoutesExhausted":             cloud.ErrQuota,
	"OverQuota":                   cloud.ErrQuota,
	"AllowedAddressPairExhausted": cloud.ErrQuota,
	"IpAddressGenerationFailure":  cloud.ErrQuota,
	"overLimit":                   cloud.ErrQuota,

	// A 409 for a permanent conflict, not for a transient state.
	"AddressPairAndPortSecurityRequired":         cloud.ErrInvalid,
	"PortSecurityAndIPRequiredForSecurityGroups": cloud.ErrInvalid,
	"PortSecurityPortHasSecurityGroup":           cloud.ErrInvalid,
	"RouterInterfaceInUseByRoute":                cloud.ErrInvalid,
	"RouterInUse":                                cloud.ErrInvalid,
	"NetworkInUse":                               cloud.ErrInvalid,
	"SubnetInUse":                                cloud.ErrInvalid,
	"PortInUse":                                  cloud.ErrInvalid,
	"IpAddressAlreadyAllocated":                  cloud.ErrInvalid,
	"MacAddressInUse":                            cloud.ErrInvalid,
	"SecurityGroupInUse":                         cloud.ErrInvalid,
	"SecurityGroupRuleExists":                    cloud.ErrInvalid,
	"SecurityGroupConflict":                      cloud.ErrInvalid, // stateful and stateless on one port
	"IpAddressGenerationFailureNoMatchingSubnet": cloud.ErrInvalid,

	// A 404 for an object other than the one that the call is about.
	"ExternalGatewayForFloatingIPNotFound": cloud.ErrInvalid,
}

// classByStatus are the classes of the statuses that mean the same in every service
// and for every call.
var classByStatus = map[int]error{
	http.StatusUnauthorized:          cloud.ErrDenied,
	http.StatusForbidden:             cloud.ErrDenied,
	http.StatusNotFound:              cloud.ErrNotFound,
	http.StatusGone:                  cloud.ErrUnsupported, // Nova, for an API that was removed
	http.StatusMethodNotAllowed:      cloud.ErrUnsupported,
	http.StatusNotAcceptable:         cloud.ErrUnsupported,
	http.StatusNotImplemented:        cloud.ErrUnsupported,
	http.StatusRequestTimeout:        cloud.ErrUnavailable,
	http.StatusConflict:              cloud.ErrBusy,
	http.StatusPreconditionFailed:    cloud.ErrBusy,
	http.StatusRequestEntityTooLarge: cloud.ErrQuota, // Nova and Cinder: overLimit
	http.StatusTooManyRequests:       cloud.ErrUnavailable,
}

// ErrorResponse is an error response, with the call that caused it.
type ErrorResponse struct {
	Operation
	// Path are the segments of the call's URL below the version.
	Path   []string
	Status int
	Fault
}

// Classify converts an error from gophercloud to a *cloud.Error. All such conversions happen here.
func (c *Call) Classify(err error) error {
	if err == nil {
		return nil
	}
	var cloudErr *cloud.Error
	if errors.As(err, &cloudErr) {
		return c.fromLayer(cloudErr)
	}
	var answer gophercloud.ErrUnexpectedResponseCode
	if errors.As(err, &answer) {
		return c.fromResponse(answer)
	}
	return c.fromTransportError(err)
}

// fromLayer returns an error that a transport layer has already classified. It drops the wrapping by net/http, which is
// less precise and exposes the URL. A layer does not know about earlier attempts, so fromLayer changes the class to
// cloud.ErrAmbiguous if one of them may have written something.
func (c *Call) fromLayer(cloudErr *cloud.Error) *cloud.Error {
	if !errors.Is(cloudErr.Class, cloud.ErrUnavailable) {
		return cloudErr
	}
	out := *cloudErr // it may be shared
	out.Class = c.unavailable(false)
	return &out
}

// fromTransportError classifies a call that got no response, or an unreadable one.
func (c *Call) fromTransportError(err error) *cloud.Error {
	out := &cloud.Error{Class: cloud.ErrUnavailable, Request: c.Name, Cause: err}
	var where *url.Error
	if errors.As(err, &where) {
		if u, parseErr := url.Parse(where.URL); parseErr == nil {
			out.Request = requestName(c.Method, u)
		}
		out.Cause = where.Err
	}
	sent := true // the response could not be read
	var sending *sendError
	if errors.As(err, &sending) {
		sent, out.Cause = sending.sent, sending
	}
	if c.Write() && (sent || c.ambiguous.Load()) {
		out.Class = cloud.ErrAmbiguous
	}
	out.Message = shorten(c.session.secrets.redact(out.Cause.Error()))
	return out
}

// fromResponse classifies a status and body. The client library's error has the
// whole body in its text, so it is not kept as the cause.
func (c *Call) fromResponse(answer gophercloud.ErrUnexpectedResponseCode) *cloud.Error {
	fault := readFault(answer.Body)
	out := &cloud.Error{
		Request: answer.Method, Status: answer.Actual, Type: fault.Kind,
		Message:    readFault(c.session.secrets.redactJSON(answer.Body)).Message,
		RequestID:  requestID(answer.ResponseHeader),
		RetryAfter: retryAfter(answer.ResponseHeader, time.Now()),
	}
	u, err := url.Parse(answer.URL)
	if err == nil {
		out.Request = requestName(answer.Method, u)
	}
	out.Class = c.classOf(answer.Actual, fault, out.RetryAfter)
	if out.Message == "" && !fault.Known {
		out.Message = "the response did not come from the service itself"
	}
	if err == nil && errors.Is(out.Class, cloud.ErrDenied) {
		c.explainDenial(out, answer.Method, u.Path)
	}
	return out
}

func (c *Call) classOf(status int, fault Fault, after time.Duration) error {
	if status == http.StatusRequestEntityTooLarge && after > 0 {
		return c.unavailable(false) // a rate limit, which Nova and Cinder call overLimit, too
	}
	if class := c.serviceSpecificClass(status, fault); class != nil {
		return class
	}
	switch {
	case (status == http.StatusNotFound || status == http.StatusGone) && !fault.Known:
		// A proxy without a backend returns 404 too. Only the service itself can say that an object is gone.
		return c.unavailable(false)
	case status == http.StatusForbidden && fault.IsQuota():
		return cloud.ErrQuota
	case status >= http.StatusInternalServerError && status != http.StatusNotImplemented:
		return c.unavailable(status != http.StatusServiceUnavailable || after == 0)
	}
	if class, ok := classByStatus[status]; ok {
		if errors.Is(class, cloud.ErrUnavailable) {
			return c.unavailable(status == http.StatusRequestTimeout)
		}
		return class
	}
	return cloud.ErrInvalid
}

// serviceSpecificClass classifies an error by the service's error type or its ClassifyError function. It returns nil if
// the status code alone decides.
func (c *Call) serviceSpecificClass(status int, fault Fault) error {
	if class, ok := classByErrorType[fault.Kind]; ok && status < http.StatusInternalServerError {
		return class
	}
	if c.service.ClassifyError == nil {
		return nil
	}
	return c.service.ClassifyError(ErrorResponse{Operation: c.Operation, Path: c.path, Status: status, Fault: fault})
}

// unavailable returns cloud.ErrAmbiguous for a write that may have taken effect, in this attempt (unsure) or an earlier
// one. Otherwise it returns cloud.ErrUnavailable.
func (c *Call) unavailable(unsure bool) error {
	if c.Write() && (unsure || c.ambiguous.Load()) {
		return cloud.ErrAmbiguous
	}
	return cloud.ErrUnavailable
}
