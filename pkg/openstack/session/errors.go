package session

import (
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"underlay/internal/cloud"
)

// kinds are the services' error types for which the status alone is not enough. Neutron: neutron-lib exceptions
// (neutron_lib/exceptions/*.py), each with the status of its base class; Nova: the fault names of
// nova/api/openstack/wsgi.py.
var kinds = map[string]error{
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

// statuses are the classes of the statuses that mean the same in every service
// and for every call.
var statuses = map[int]error{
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

// Classify turns what gophercloud returned into a *cloud.Error. It is the only
// place that does.
func (k *Call) Classify(err error) error {
	if err == nil {
		return nil
	}
	var told *cloud.Error
	if errors.As(err, &told) {
		return k.fromLayer(told)
	}
	var answer gophercloud.ErrUnexpectedResponseCode
	if errors.As(err, &answer) {
		return k.fromResponse(answer)
	}
	return k.fromTransportError(err)
}

// fromLayer returns the error of a transport layer, which is more precise than its wrapping and does not expose the
// URL. A layer does not know about earlier attempts, so their outcome is added here.
func (k *Call) fromLayer(told *cloud.Error) *cloud.Error {
	if !errors.Is(told.Class, cloud.ErrUnavailable) {
		return told
	}
	out := *told // it may be shared
	out.Class = k.unavailable(false)
	return &out
}

// fromTransportError classifies a call that got no response, or an unreadable one.
func (k *Call) fromTransportError(err error) *cloud.Error {
	out := &cloud.Error{Class: cloud.ErrUnavailable, Request: k.Name, Cause: err}
	var where *url.Error
	if errors.As(err, &where) {
		if u, parseErr := url.Parse(where.URL); parseErr == nil {
			out.Request = requestName(k.Method, u)
		}
		out.Cause = where.Err
	}
	sent := true // the response could not be read
	var sending *sendError
	if errors.As(err, &sending) {
		sent, out.Cause = sending.sent, sending
	}
	if k.Write() && (sent || k.ambiguous.Load()) {
		out.Class = cloud.ErrAmbiguous
	}
	out.Message = shorten(k.session.secrets.redact(out.Cause.Error()))
	return out
}

// fromResponse classifies a status and body. The client library's error has the
// whole body in its text, so it is not kept as the cause.
func (k *Call) fromResponse(answer gophercloud.ErrUnexpectedResponseCode) *cloud.Error {
	said := readFault(answer.Body)
	out := &cloud.Error{
		Request: answer.Method, Status: answer.Actual, Type: said.Kind,
		Message:    readFault(k.session.secrets.redactJSON(answer.Body)).Message,
		RequestID:  requestID(answer.ResponseHeader),
		RetryAfter: retryAfter(answer.ResponseHeader, time.Now()),
	}
	u, err := url.Parse(answer.URL)
	if err == nil {
		out.Request = requestName(answer.Method, u)
	}
	out.Class = k.classOf(answer.Actual, said, out.RetryAfter)
	if out.Message == "" && !said.Known {
		out.Message = "the response did not come from the service itself"
	}
	if err == nil && errors.Is(out.Class, cloud.ErrDenied) {
		k.explainDenial(out, answer.Method, u.Path)
	}
	return out
}

func (k *Call) classOf(status int, said Fault, after time.Duration) error {
	if status == http.StatusRequestEntityTooLarge && after > 0 {
		return k.unavailable(false) // a rate limit, which Nova and Cinder call overLimit, too
	}
	if class := k.ownClass(status, said); class != nil {
		return class
	}
	switch {
	case (status == http.StatusNotFound || status == http.StatusGone) && !said.Known:
		// A proxy without a backend returns 404 too. Only the service itself can say that an object is gone.
		return k.unavailable(false)
	case status == http.StatusForbidden && said.IsQuota():
		return cloud.ErrQuota
	case status >= http.StatusInternalServerError && status != http.StatusNotImplemented:
		return k.unavailable(status != http.StatusServiceUnavailable || after == 0)
	}
	if class, ok := statuses[status]; ok {
		if errors.Is(class, cloud.ErrUnavailable) {
			return k.unavailable(status == http.StatusRequestTimeout)
		}
		return class
	}
	return cloud.ErrInvalid
}

// ownClass returns the class of an error by the service's own error type, or nil if the status is enough.
func (k *Call) ownClass(status int, said Fault) error {
	if class, ok := kinds[said.Kind]; ok && status < http.StatusInternalServerError {
		return class
	}
	if k.service.ClassifyError == nil {
		return nil
	}
	return k.service.ClassifyError(ErrorResponse{Operation: k.Operation, Path: k.path, Status: status, Fault: said})
}

// unavailable returns the class of a call that the cloud did not execute, or, for a write that it may have executed in
// this attempt or an earlier one, ErrAmbiguous.
func (k *Call) unavailable(unsure bool) error {
	if k.Write() && (unsure || k.ambiguous.Load()) {
		return cloud.ErrAmbiguous
	}
	return cloud.ErrUnavailable
}
