package openstack

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/openstack/session"
)

// Octavia's errors have no type, so they are distinguished by their messages (octavia/common/exceptions.py).

// permanentConflicts are substrings of Octavia's 409 messages for calls that can never succeed. Any other 409 means
// that the load balancer is busy.
var permanentConflicts = []string{
	"Another Listener on this Load Balancer", "Another member on this pool", "This pool already has a health monitor",
	"This listener already has a default pool", "Already an entity with that specified id", "A record of",
	"is in use by L7 policy", "is in use and cannot be modified",
}

// classifyOctaviaError returns the class of a response whose status means something different in Octavia than in other
// services, or nil.
func classifyOctaviaError(resp session.ErrorResponse) error {
	if resp.Name == opBalancerCreate.Name {
		if class := classifyCreateError(resp); class != nil {
			return class
		}
	}
	switch resp.Status {
	case http.StatusNotFound:
		return classifyOctaviaNotFound(resp)
	case http.StatusConflict:
		return classifyOctaviaConflict(resp)
	case http.StatusRequestEntityTooLarge: // a full quota is a 403 here (octavia/api/app.py, _wrap_app)
		return cloud.ErrTooLarge
	case http.StatusServiceUnavailable:
		// "Project busy" means that another call held the project's lock for a quota check. Octavia has not changed
		// anything.
		if strings.HasPrefix(resp.Message, "Project busy") {
			return cloud.ErrBusy
		}
	}
	return nil
}

// In 2023.2 to 2025.1, the amphora provider hides Neutron's message when it cannot create the VIP port of a new load
// balancer. It returns only neutronConflictText for a conflict (409), and only neutronBadRequestText for an invalid
// request (400), such as an address that is not in the subnet.
const (
	neutronConflictText   = "ConflictException: 409"
	neutronBadRequestText = "BadRequestException: 400"
)

// vipErrorClasses classify a failure to create the VIP port of a new load balancer by a substring of Octavia's message.
// The ovn provider passes on Neutron's message, and so does the amphora provider before 2023.2 and from 2025.2
// (neutron_lib/exceptions/__init__.py, neutron/ipam/exceptions.py).
var vipErrorClasses = []struct {
	part  string
	class error
}{
	{"already allocated", cloudapi.ErrAddressTaken},
	{"The IP address", cloudapi.ErrAddressTaken}, // … is in use
	{neutronConflictText, cloudapi.ErrAddressTaken},
	{"No more IP addresses", cloud.ErrQuota},
	{"Quota exceeded", cloud.ErrQuota},
	{"cannot be directly assigned", cloud.ErrInvalid}, // the subnet assigns addresses automatically
	{"is not a valid IP", cloud.ErrInvalid},
	{"No valid service subnet", cloud.ErrInvalid},
	{"Invalid input for", cloud.ErrInvalid},
	{"could not be found", cloud.ErrInvalid},
	{"Port security must be enabled", cloud.ErrInvalid},
	{neutronBadRequestText, cloud.ErrInvalid},
	{"NotFoundException: 404", cloud.ErrInvalid},
}

// classifyCreateError returns the error class for a failed creation of a load balancer, or nil. An error from the
// provider aborts Octavia's transaction, so nothing was created (octavia/api/v2/controllers/load_balancer.py, post).
func classifyCreateError(resp session.ErrorResponse) error {
	provider := strings.HasPrefix(resp.Message, "Provider '") && strings.Contains(resp.Message, "reports error")
	if resp.Status != http.StatusConflict && (resp.Status != http.StatusInternalServerError || !provider) {
		return nil
	}
	for _, refusal := range vipErrorClasses {
		if strings.Contains(resp.Message, refusal.part) {
			return refusal.class
		}
	}
	if provider {
		return cloudapi.ErrProvider
	}
	return nil
}

// explainCreateError adds a hint to the error for a rejected load balancer: Neutron's likely reasons, or the setting to
// change.
func explainCreateError(err error) error {
	var cloudErr *cloud.Error
	if !errors.As(err, &cloudErr) {
		return err
	}
	if strings.Contains(cloudErr.Message, neutronBadRequestText) {
		cloudErr.Message += " (Neutron rejected the VIP port: its address is not in the subnet, or the subnet is not in the network)"
	}
	if strings.Contains(cloudErr.Message, neutronConflictText) {
		cloudErr.Message += " (Neutron could not create the VIP port: its address is in use, the subnet has no free address, or a quota is reached)"
	}
	if strings.HasPrefix(cloudErr.Message, "Provider '") && strings.Contains(cloudErr.Message, "' is not enabled") {
		cloudErr.Message += " (set lb-provider, in cloud.conf or as the Service's annotation, to a name from `openstack loadbalancer provider list`)"
	}
	return err
}

// explainListenerSize adds advice to the error for a listener request that is too large. The request cannot be split,
// because a listener's lists can only be written as a whole.
func explainListenerSize(err error) error {
	if cloudErr, ok := errors.AsType[*cloud.Error](err); ok && errors.Is(err, cloud.ErrTooLarge) {
		cloudErr.Message += " (the source ranges, certificate references and tags of a port must fit into one request, which is 114,688 bytes by default; " +
			"use fewer, or ask your OpenStack administrator to raise max_request_body_size of Octavia)"
	}
	return err
}

// classifyOctaviaNotFound classifies a 404. It can refer to the object in the URL, to an object in the request body, or
// to a path that this Octavia does not serve. Octavia's message always has the ID of the missing object, so a 404
// without the ID of the object in the URL, such as one from a gateway, does not mean that this object is deleted.
func classifyOctaviaNotFound(resp session.ErrorResponse) error {
	namesObject := slices.ContainsFunc(resp.Path, func(segment string) bool {
		return len(segment) >= minIDLength && strings.Contains(resp.Message, segment)
	})
	switch {
	case !resp.Known || namesObject:
		return nil // the usual case
	case resp.Write() && strings.HasSuffix(resp.Message, "not found."):
		return cloud.ErrInvalid
	case resp.Kind != "":
		return cloud.ErrUnsupported
	}
	return cloud.ErrUnavailable
}

// minIDLength is the length of a UUID without hyphens. In a path, only IDs are that long.
const minIDLength = 32

// classifyOctaviaConflict classifies a 409. A load balancer that is being created cannot be busy, so a conflict on
// creation is about its address, its port or a Neutron quota.
func classifyOctaviaConflict(resp session.ErrorResponse) error {
	contains := func(part string) bool { return strings.Contains(resp.Message, part) }
	switch {
	case resp.IsQuota() || contains("No more IP addresses"):
		return cloud.ErrQuota
	case resp.Name == opBalancerCreate.Name, slices.ContainsFunc(permanentConflicts, contains):
		return cloud.ErrInvalid
	}
	return nil
}
