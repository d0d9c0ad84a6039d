package status

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Service is the status of one Service.
type Service struct {
	Service   string   `json:"service"`
	Addresses []string `json:"addresses"`
	// Balancer is the ID of the load balancer, "" if there is none.
	Balancer     string   `json:"loadBalancer"`
	Provisioning string   `json:"provisioningStatus"`
	Operating    string   `json:"operatingStatus"`
	Listeners    []string `json:"listeners"`
	Healthy      int      `json:"healthyMembers"`
	Members      int      `json:"members"`
	// Failed are the parts in ERROR.
	Failed []string `json:"partsInError,omitempty"`
	// Refused is why the Service cannot have the load balancer that it names.
	Refused string `json:"refused,omitempty"`
	// FloatingIP is one on the load balancer of an internal Service. Exposed: every client can connect there.
	FloatingIP string `json:"behindFloatingIP,omitempty"`
	Exposed    bool   `json:"exposed,omitempty"`
	// ScaledToZero: it has no pod because none is wanted.
	ScaledToZero bool `json:"scaledToZero,omitempty"`
	// Faults are why it loses all connections, or some.
	Faults []Fault `json:"notServing,omitempty"`
}

func newService(found explain.ServiceSurvey) Service {
	s := Service{
		Service: found.Service.Namespace + "/" + found.Service.Name, Addresses: addressesOf(found.Service), Listeners: []string{},
		ScaledToZero: found.ScaledToZero,
	}
	for _, hop := range found.Outages {
		s.Faults = append(s.Faults, newFault(hop))
	}
	if found.Unread != nil {
		s.Provisioning = Unknown
		return s
	}
	h := found.Assignment
	if h.Refused != nil {
		s.Refused = h.Refused.Error()
	}
	if h.Balancer == nil {
		return s
	}
	s.Balancer, s.Provisioning, s.Operating = h.Balancer.ID, string(h.Balancer.Provisioning), string(h.Balancer.Operating)
	s.FloatingIP, s.Exposed = h.FloatingIP, h.Open
	for _, l := range lists.Pointers(h.Listeners) {
		s.addListener(l, found.Monitors)
	}
	if found.UnreadMembers != nil {
		s.Operating = Unknown
	}
	return s
}

func addressesOf(service *v1.Service) []string {
	addresses := []string{}
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		addresses = append(addresses, cmp.Or(ingress.Hostname, ingress.IP))
	}
	return addresses
}

// addListener adds a listener with its parts. Octavia can leave these in ERROR under an ACTIVE load balancer, and goes
// on reporting them as ONLINE.
func (s *Service) addListener(l *tree.Listener, monitors []tree.Monitor) {
	key := l.Key().String()
	s.Listeners = append(s.Listeners, key)
	note := func(failed bool, part string) {
		if failed {
			s.Failed = append(s.Failed, part+" "+key)
		}
	}
	note(l.Provisioning == tree.Failed, "listener")
	if l.Pool == nil {
		return
	}
	note(l.Pool.Provisioning == tree.Failed, "pool of")
	note(slices.ContainsFunc(monitors, func(m tree.Monitor) bool { return m.ID == l.Pool.MonitorID && m.Provisioning == tree.Failed }), "health monitor of")
	failed := 0
	for _, m := range lists.Pointers(l.Pool.Members) {
		s.Members++
		switch {
		case m.Provisioning == tree.Failed:
			failed++
		case m.Operating == tree.Online, m.Operating == tree.NoMonitor:
			s.Healthy++
		}
	}
	note(failed > 0, step.Count(failed, "member")+" of")
}
