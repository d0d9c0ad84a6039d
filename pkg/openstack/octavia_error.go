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

// conflicts are prefixes or parts of Octavia's 409 messages for calls that can never succeed. Any other 409 means that
// the load balancer is busy.
var conflicts = []string{
	"Another Listener on this Load Balancer", "Another member on this pool", "This pool already has a health monitor",
	"This listener already has a default pool", "Already an entity with that specified id", "A record of",
	"is in use by L7 policy", "is in use and cannot be modified",
}

// octaviaClass returns the class of a response whose status means something different in Octavia than in other
// services, or nil.
func octaviaClass(resp session.ErrorResponse) error {
	if resp.Name == opBalancerCreate.Name {
		if class := classifyCreateError(resp); class != nil {
			return class
		}
	}
	switch resp.Status {
	case http.StatusNotFound:
		return classifyOctaviaNotFound(resp)
	case http.StatusConflict:
		return octaviaConflict(resp)
	case http.StatusRequestEntityTooLarge: // a full quota is a 403 here (octavia/api/app.py, _wrap_app)
		return cloud.ErrTooLarge
	case http.StatusServiceUnavailable:
		// "Project busy": another call of the project had the lock (a check of the
		// quota). Nothing was done.
		if strings.HasPrefix(resp.Message, "Project busy") {
			return cloud.ErrBusy
		}
	}
	return nil
}

// neutronConflictText is the only text that amphora in 2023.2 to 2025.1 returns when Neutron has a conflict (409) over
// the port of a new load balancer's VIP; neutronBadRequestText is the same for a request that Neutron rejects (400),
// such as an address that is not in the subnet.
const (
	neutronConflictText   = "ConflictException: 409"
	neutronBadRequestText = "BadRequestException: 400"
)

// vipErrorClasses classify failures to create the VIP port of a new load balancer, by a part of Octavia's message. ovn,
// and amphora before 2023.2 and from 2025.2, pass Neutron's message on (neutron_lib/exceptions/__init__.py,
// neutron/ipam/exceptions.py).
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

// classifyCreateError returns the class of Octavia's error for a new load balancer. A provider that reports an error
// aborts the transaction: nothing was created (octavia/api/v2/controllers/load_balancer.py, post).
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

// explainRefusal adds what Octavia's refusal of a new load balancer leaves out: Neutron's likely reasons, or the
// setting to change.
func explainRefusal(err error) error {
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

// explainListenerSize adds the remedy to Octavia's refusal of a listener that is too large. Its lists can only be written
// as a whole, so no smaller request can replace that one.
func explainListenerSize(err error) error {
	if cloudErr, ok := errors.AsType[*cloud.Error](err); ok && errors.Is(err, cloud.ErrTooLarge) {
		cloudErr.Message += " (the source ranges, certificate references and tags of a port must fit into one request, which is 114,688 bytes by default; " +
			"use fewer, or ask your OpenStack administrator to raise max_request_body_size of Octavia)"
	}
	return err
}

// classifyOctaviaNotFound distinguishes a 404 for the object of the call from one for an object in its body, and from a
// path that this Octavia does not serve. Octavia names the missing object by ID, so a message without the ID comes from
// a gateway and says nothing about the object.
func classifyOctaviaNotFound(resp session.ErrorResponse) error {
	about := slices.ContainsFunc(resp.Path, func(segment string) bool {
		return len(segment) >= shortestID && strings.Contains(resp.Message, segment)
	})
	switch {
	case !resp.Known || about:
		return nil // the usual case
	case resp.Write() && strings.HasSuffix(resp.Message, "not found."):
		return cloud.ErrInvalid
	case resp.Kind != "":
		return cloud.ErrUnsupported
	}
	return cloud.ErrUnavailable
}

// shortestID is the length of a UUID: no other segment of a path is so long.
const shortestID = 32

// octaviaConflict classifies a 409. A new load balancer cannot be busy, so the conflict is then its address, its port
// or a Neutron quota.
func octaviaConflict(resp session.ErrorResponse) error {
	contains := func(part string) bool { return strings.Contains(resp.Message, part) }
	switch {
	case resp.IsQuota() || contains("No more IP addresses"):
		return cloud.ErrQuota
	case resp.Name == opBalancerCreate.Name, slices.ContainsFunc(conflicts, contains):
		return cloud.ErrInvalid
	}
	return nil
}
