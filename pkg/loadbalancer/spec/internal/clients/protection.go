package clients

import (
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// A Service requests a protection with source ranges, with TLS, or by being internal. A port is not opened while a
// requested protection cannot be provided. Each check returns its findings, and admitPorts decides what follows from
// that.

// missingProtection is a protection that the Service requests, or may request, and that cannot be provided.
type missingProtection struct {
	// problem is reported for a port that is refused.
	problem problem.Problem
	// warning is reported for a port that is served without the protection.
	warning problem.Notice
	// affects reports whether a port lacks the protection. If it is nil, all ports do.
	affects func(*Port) bool
	// widens reports whether a port that already serves would be less protected than it is now. It may be nil.
	widens func(*Port) bool
	// unenforced is true if the cloud cannot restrict the clients. allow-unenforced-ranges in cloud.conf accepts that.
	unenforced bool
	// unknownKey is true if the protection is only guessed from an unknown key.
	unknownKey bool
}

// problemWith returns the problem, and reports whether the Service's source ranges can be applied despite it.
func (m *missingProtection) problemWith(ranges problem.RangesState) problem.Problem {
	p := m.problem
	p.Ranges = ranges
	return p
}

const adviceAllowUnenforced = "; allow-unenforced-ranges=true in cloud.conf allows such a Service with a warning"

// findings are the result of a check.
type findings struct {
	problem.Report
	missing []missingProtection
}

func (f *findings) add(others ...findings) {
	for _, other := range others {
		f.Add(other.Report)
		f.missing = append(f.missing, other.missing...)
	}
}

func (f *findings) addMissing(missing missingProtection) {
	if missing.unenforced {
		missing.problem.Advice += adviceAllowUnenforced
	}
	f.missing = append(f.missing, missing)
}

func (k UnknownKey) missing() missingProtection {
	return missingProtection{problem: k.Problem, warning: k.Warning, unknownKey: true}
}

func (s *service) checkUnknownKeys() findings {
	return findings{missing: lists.Map(s.UnknownKeys, UnknownKey.missing)}
}

// forAllPorts returns a function for missingProtection.widens that has the same result for all ports.
func forAllPorts(result bool) func(*Port) bool { return func(*Port) bool { return result } }

// unenforcedRestriction describes a restriction of clients that the cloud does not enforce, because of cause.
func (s *service) unenforcedRestriction(reason, cause, advice string, affects func(*Port) bool) missingProtection {
	key := s.Ranges.Key
	if key == "" {
		key = "the restriction of clients"
	}
	return missingProtection{
		problem: problem.Problem{Key: key, Message: "cannot be enforced: " + cause, Advice: advice},
		warning: problem.Notice{Reason: reason, Exposed: true, Message: key + " is not enforced: " + cause + "; " + advice},
		affects: affects, widens: forAllPorts(s.losesListenerRestriction()), unenforced: true,
	}
}

// gate decides which ports can be opened with the restrictions of a policy.
type gate struct {
	*service
	policy Policy
}

// admitPorts returns the policy with the decision for each port that lacks a protection:
//
//	the port would get wider          → the Service is invalid, so that the port stays as it is
//	it does not serve yet             → it is refused, and gets no listener
//	it serves, or cloud.conf consents → it is served and repaired, with a warning
//
// If all ports are refused, the Service is invalid too, so that no load balancer is created.
func (g *gate) admitPorts(all []missingProtection, invalid bool) (policy Policy, report problem.Report) {
	if policy = g.policy; len(all) == 0 {
		return policy, report
	}
	var refusals problem.Problems
	refused, widens := map[tree.Key]bool{}, false
	for _, missing := range lists.Pointers(all) {
		consented := missing.unenforced && g.Config.AllowUnenforcedRanges
		for _, p := range lists.Pointers(g.Ports) {
			switch {
			case missing.affects != nil && !missing.affects(p):
			case !consented && g.wouldWiden(missing, p):
				widens = true
				report.Problems = append(report.Problems, missing.problemWith(g.rangesDespiteWidening(missing)))
			case !consented && !g.serves(p):
				refused[p.Key] = true
				refusals = append(refusals, missing.problemWith(problem.RangesKnown))
			default:
				report.Notices = append(report.Notices, missing.warning)
			}
		}
	}
	admitted := lists.Filter(g.Ports, func(p Port) bool { return !refused[p.Key] })
	if len(admitted) == 0 || invalid || widens {
		report.Problems = append(report.Problems, refusals...)
	} else if len(refused) > 0 {
		ports := lists.Filter(lists.Map(g.Ports, func(p Port) tree.Key { return p.Key }), func(key tree.Key) bool { return refused[key] })
		policy.Refusal = &RefusedPortsError{Ports: ports, Err: refusals.Join()}
	}
	if len(admitted) > 0 {
		policy.Omitted = refused
	}
	if !widens {
		policy.AdmittedPorts = append([]tree.Key{}, lists.Map(admitted, func(p Port) tree.Key { return p.Key })...)
	}
	return policy, report
}

// rangesDespiteWidening reports whether the source ranges can be applied while a port would get wider. They can if only its
// encryption is at stake.
func (g *gate) rangesDespiteWidening(missing *missingProtection) problem.RangesState {
	if missing.unknownKey || missing.unenforced || g.becomesExternal() {
		return problem.RangesUnknown
	}
	return problem.RangesKnown
}

// wouldWiden reports whether applying the Service's settings would take a protection from a port that has it now.
func (g *gate) wouldWiden(missing *missingProtection, p *Port) bool {
	if missing.unknownKey && g.liftsProtection(p) {
		return true
	}
	return g.serves(p) && (g.becomesExternal() || missing.widens != nil && missing.widens(p))
}

// liftsProtection reports whether the port now restricts its clients or terminates TLS, and would no longer do so.
func (g *gate) liftsProtection(p *Port) bool {
	l := g.ownListener(p)
	if l == nil {
		return false
	}
	if l.Protocol == tree.TerminatedHTTPS && !p.TerminatesTLS {
		return true
	}
	clients := g.currentClients(p)
	// A managed group has no rules for an IP family that the members lack.
	families := lists.Filter(g.Placement.Families, func(family v1.IPFamily) bool { return !g.means.ManagedGroup || len(clients.In(family)) > 0 })
	restricted := !clients.HasAll(families...)
	return restricted && !g.restrictsClients(p) && !g.policy.ipv4.appliesTo(p)
}

// restrictsClients reports whether the port's listener is meant to block some clients.
func (g *gate) restrictsClients(p *Port) bool {
	families := g.Placement.Families
	return p.HasManualCIDRs || g.policy.ranges.BlocksSomeClients(families...) || g.listenerRanges(p).BlocksSomeClients(families...)
}

// listenerRanges returns the clients that the port's listener allows.
func (g *gate) listenerRanges(p *Port) source.Ranges {
	if !g.means.Listeners {
		return g.policy.ranges
	}
	return g.policy.ipv4.applyTo(p, g.policy.ranges)
}

// RefusedPortsError means that some ports of a Service are not opened, because a protection is missing.
type RefusedPortsError struct {
	Ports []tree.Key
	// Err has a Problem for each missing protection.
	Err error
}

// Error lists the ports and the missing protections.
func (e *RefusedPortsError) Error() string {
	ports := strings.Join(lists.Abridged(lists.Map(e.Ports, tree.Key.String), 5), ", ")
	return "not opening " + ports + ": " + e.Err.Error()
}

// checkTLSToMembers checks that each port can encrypt the traffic to its members, if the Service requests that.
func (s *service) checkTLSToMembers() (result findings) {
	seen := map[TLSConflict]bool{}
	for _, p := range lists.Pointers(s.Ports) {
		if p.TLSConflict == nil || seen[*p.TLSConflict] {
			continue
		}
		c := *p.TLSConflict
		seen[c] = true
		message := c.Cause + ", so the members would get plain text"
		result.addMissing(missingProtection{
			problem: problem.Problem{Key: c.Key, Message: message, Advice: c.Advice},
			warning: problem.Notice{Reason: problem.SettingNotSupported, Message: c.Key + " " + c.Cause + ", so the members get requests in plain text; " + c.Advice},
			affects: func(p *Port) bool { return p.TLSConflict != nil && *p.TLSConflict == c },
			widens:  func(p *Port) bool { return c.Setting != "" && s.membersGotTLS(p, c.Setting) },
		})
	}
	return result
}

// membersGotTLS reports whether the traffic to the members of a port that serves was encrypted so far. name is the setting
// that requests it.
func (s *service) membersGotTLS(p *Port, name string) bool {
	switch l := s.actualListener(p.Key); {
	case l != nil && name == setting.TLSToMembers && !l.Protocol.ParsesHTTP(): // it passes TLS through
		return true
	case l != nil && l.Pool != nil:
		return ptr.Deref(l.Pool.Settings.TLSEnabled, false)
	default: // pool-enable-tls is also recorded while it has no effect, but then the admitted ports are too
		return s.hadProtection(name) && (name == setting.TLSToMembers || !s.Last.AdmittedPorts.HasValue())
	}
}
