package spec

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// A Service requests a protection with source ranges, with TLS, or by being internal. A port is not opened while a
// requested protection cannot be provided. Each check records what it finds with addMissingProtection, and admitPorts
// decides what follows from that.

// missingProtection is a protection that the Service requests, or may request, and that cannot be provided.
type missingProtection struct {
	// problem is reported for a port that is refused.
	problem problem.Problem
	// warning is reported for a port that is served without the protection.
	warning problem.Notice
	// affects reports whether a port lacks the protection. If it is nil, all ports do.
	affects func(*port.Port) bool
	// widens reports whether a port that already serves would be less protected than it is now. It may be nil.
	widens func(*port.Port) bool
	// unenforced is true if the cloud cannot restrict the clients. allow-unenforced-ranges in cloud.conf accepts that.
	unenforced bool
	// unknownKey is true if the protection is only guessed from an unknown key.
	unknownKey bool
}

// problemWith returns the problem, and reports whether the Service's source ranges can be applied despite it.
func (m *missingProtection) problemWith(ranges problem.RangesState) problem.Problem {
	problem := m.problem
	problem.Ranges = ranges
	return problem
}

const adviceAllowUnenforced = "; allow-unenforced-ranges=true in cloud.conf allows such a Service with a warning"

func (intent *Intent) addMissingProtection(missing missingProtection) {
	if missing.unenforced {
		missing.problem.Advice += adviceAllowUnenforced
	}
	intent.missingProtections = append(slices.Clip(intent.missingProtections), missing)
}

// forAllPorts returns a function for missingProtection.widens that has the same result for all ports.
func forAllPorts(result bool) func(*port.Port) bool { return func(*port.Port) bool { return result } }

// unenforcedRestriction describes a restriction of clients that the cloud does not enforce, because of cause.
func (r *resolver) unenforcedRestriction(reason, cause, advice string, affects func(*port.Port) bool) missingProtection {
	key := r.ranges.Key
	if key == "" {
		key = "the restriction of clients"
	}
	return missingProtection{
		problem: problem.Problem{Key: key, Message: "cannot be enforced: " + cause, Advice: advice},
		warning: problem.Notice{Reason: reason, Message: key + " is not enforced: " + cause + "; " + advice},
		affects: affects, widens: forAllPorts(r.losesListenerRestriction()), unenforced: true,
	}
}

// admitPorts decides what happens to each port that lacks a protection:
//
//	the port would get wider          → the Service is invalid, so that the port stays as it is
//	it does not serve yet             → it is refused, and removed from r.ports
//	it serves, or cloud.conf consents → it is served and repaired, with a warning
//
// If all ports are refused, the Service is invalid too, so that no load balancer is created.
func (r *resolver) admitPorts() {
	if len(r.missingProtections) == 0 {
		return
	}
	var refusals problem.Problems
	refused, widens := map[tree.Key]bool{}, false
	for _, missing := range lists.Pointers(r.missingProtections) {
		consented := missing.unenforced && r.config.AllowUnenforcedRanges
		for _, p := range lists.Pointers(r.ports) {
			switch {
			case missing.affects != nil && !missing.affects(p):
			case !consented && r.wouldWiden(missing, p):
				widens = true
				r.report.Problems = append(r.report.Problems, missing.problemWith(r.rangesDespiteWidening(missing)))
			case !consented && !r.serves(p):
				refused[p.Key] = true
				refusals = append(refusals, missing.problemWith(problem.RangesKnown))
			default:
				r.report.Notices = append(r.report.Notices, missing.warning)
			}
		}
	}
	admitted := lists.Filter(r.ports, func(p port.Port) bool { return !refused[p.Key] })
	if len(admitted) == 0 || len(r.report.Problems) > 0 {
		r.report.Problems = append(r.report.Problems, refusals...)
	} else if len(refused) > 0 {
		ports := lists.Filter(lists.Map(r.ports, func(p port.Port) tree.Key { return p.Key }), func(key tree.Key) bool { return refused[key] })
		r.desired.Refusal = &RefusedPortsError{Ports: ports, Err: refusals.Join()}
	}
	if len(admitted) > 0 {
		r.ports = admitted
	}
	if !widens {
		r.desired.AdmittedPorts = append([]tree.Key{}, lists.Map(admitted, func(p port.Port) tree.Key { return p.Key })...)
	}
}

// rangesDespiteWidening reports whether the source ranges can be applied while a port would get wider. They can if only its
// encryption is at stake.
func (r *resolver) rangesDespiteWidening(missing *missingProtection) problem.RangesState {
	if missing.unknownKey || missing.unenforced || r.becomesExternal() {
		return problem.RangesUnknown
	}
	return problem.RangesKnown
}

// wouldWiden reports whether applying the Service's settings would take a protection from a port that has it now.
func (r *resolver) wouldWiden(missing *missingProtection, p *port.Port) bool {
	if missing.unknownKey && r.liftsProtection(p) {
		return true
	}
	return r.serves(p) && (r.becomesExternal() || missing.widens != nil && missing.widens(p))
}

// ownListener returns the Service's existing listener for the port, or nil.
func (r *resolver) ownListener(p *port.Port) *tree.Listener {
	if l := r.actualListener(p.Key); l != nil && r.owner().Owns(l.Tags, l.Name, l.Pool) {
		return l
	}
	return nil
}

// RefusedPortsError means that some ports of a Service are not opened, because a protection is missing.
type RefusedPortsError struct {
	Ports []tree.Key
	// Err has a Problem for each missing protection.
	Err error
}

func (e *RefusedPortsError) Error() string {
	ports := strings.Join(lists.Abridged(lists.Map(e.Ports, tree.Key.String), 5), ", ")
	return "not opening " + ports + ": " + e.Err.Error()
}

// serves reports whether clients could already reach the port through a load balancer of this cloud, even if its
// listener or the whole load balancer has since been deleted.
func (r *resolver) serves(p *port.Port) bool {
	if r.servingPorts == nil {
		r.servingPorts = r.findServingPorts()
	}
	return r.servingPorts[p.Key.String()]
}

// findServingPorts returns the ports for which serves is true, written as in "TCP/80".
func (r *resolver) findServingPorts() map[string]bool {
	var ports []string
	if r.isReachable() {
		builder := r.newListenerBuilder()
		for _, p := range lists.Pointers(r.ports) {
			// A pool without a listener shows that the listener was deleted. A pool of another protocol may instead
			// have been created for a listener with TLS that was never added.
			if builder.existing.ByKey[p.Key] != nil || builder.existingPool(p) != nil {
				ports = append(ports, p.Key.String())
			}
		}
	}
	switch recorded := r.lastApplied.AdmittedPorts; {
	case !r.hasIngress:
	case recorded.HasValue():
		ports = append(ports, recorded.Value().Items()...)
	case r.hasLostBalancer(): // and no port was refused at the last reconcile
		ports = lists.Map(r.ports, func(p port.Port) string { return p.Key.String() })
	}
	serving := map[string]bool{}
	for _, port := range ports {
		serving[port] = true
	}
	return serving
}

// hasLostBalancer reports whether the Service has no load balancer, or is a guest that has yet to join a recreated one.
func (r *resolver) hasLostBalancer() bool {
	b := r.facts.Balancer
	if b == nil {
		return true
	}
	joined := slices.ContainsFunc(b.Tags, r.owner().HasBalancerName) || len(r.ownListeners()) > 0
	return r.facts.Shared && r.lastApplied.SharedWith.Is(b.Label()) && !joined
}

// isReachable reports whether clients can reach the Service's listeners. That is false while a new Service waits for its
// floating IP.
func (r *resolver) isReachable() bool {
	atVIP := r.internal || r.publicIPv4Network() != "" || r.mayHaveGlobalVIP()
	return atVIP || r.exemptions.HasFloatingIP || r.wasPublished()
}

// wasPublished reports whether the Service has had an address, even if its status has been cleared since.
func (r *resolver) wasPublished() bool {
	recorded := r.lastApplied.Exists() && !r.lastApplied.IsCopyFromOtherService(r.namespacedName())
	return r.hasIngress || recorded || r.Adopted(r.facts.Balancer, r.facts.Shared)
}

// RecordingPorts returns a copy of the intent whose Settings method also returns the ports that are served while a
// protection is missing. Only those are opened again if their listeners are lost. desired is the result of Resolve.
func (intent Intent) RecordingPorts(desired tree.Desired) Intent {
	if desired.AdmittedPorts != nil {
		intent.applied.AdmittedPorts.Set(cmp.Or(stored.ListOf(lists.Map(desired.AdmittedPorts, tree.Key.String)), stored.NoPort))
	}
	return intent
}

// checkTLSToMembers checks that each port that decrypts or parses requests can encrypt them again, if the Service
// requests that. A pool that uses the PROXY protocol does not.
func (r *resolver) checkTLSToMembers() {
	conflict := lists.Find(lists.Pointers(r.ports), (*port.Port).DropsTLSToMembers)
	if conflict == nil {
		return
	}
	key, proxyKey := conflict.Annotations.Text(setting.TLSToMembers, "").Key, conflict.RequestedBy[setting.ProxyProtocol]
	const advice = "turn one of them off, for the port or for the Service"
	r.addMissingProtection(missingProtection{
		problem: problem.Problem{Key: key, Message: "cannot be used together with " + proxyKey + ", which would send requests to the members in plain text", Advice: advice},
		warning: problem.Notice{Reason: problem.SettingNotSupported, Message: key + " has no effect together with " + proxyKey + ", so the members get requests in plain text; " + advice},
		affects: (*port.Port).DropsTLSToMembers,
		widens: func(p *port.Port) bool {
			switch l := r.actualListener(p.Key); {
			case l != nil && !l.Protocol.ParsesHTTP(): // it passes TLS through
				return true
			case l != nil && l.Pool != nil:
				return ptr.Deref(l.Pool.Settings.TLSEnabled, false)
			default:
				return r.hadProtection(setting.TLSToMembers)
			}
		},
	})
}

// ListenersOfOthers returns the listeners of b that do not belong to the Service.
func (intent Intent) ListenersOfOthers(b *tree.Balancer) []tree.Listener {
	o := intent.owner()
	return lists.Filter(b.Listeners, func(l tree.Listener) bool { return !o.Owns(l.Tags, l.Name, l.Pool) })
}

// AsNewService returns a copy of the input in which the Service has just been created from its manifest. shared is true
// if the Service uses the load balancer of another Service, so that its manifest has the load-balancer-id annotation.
func (in Input) AsNewService(shared bool) Input {
	in.Service, in.Settings, in.actual = in.Service.DeepCopy(), "", tree.Actual{}
	in.Service.Status = v1.ServiceStatus{}
	delete(in.Service.Annotations, setting.LoadBalancerAddress)
	delete(in.Service.Annotations, setting.LoadBalancerSettings)
	if !shared {
		delete(in.Service.Annotations, setting.LoadBalancerID)
	}
	return in
}
