package handover

import (
	"fmt"
	"slices"
	"strings"

	"underlay/cli/explain"
	"underlay/cli/finding"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// checkPathsToPods adds a note for each fault that package explain finds between the new cluster's nodes and the pods
// of a move's Services. It returns a refusal if no connection would get through. If the old cluster no longer runs, it
// refuses nothing, because that cluster serves no clients either.
//
// It skips a Service without a ready pod, which has no path to check yet. checkNewServices handles that case.
func (p *planner) checkPathsToPods(m *Move) string {
	for _, o := range m.To {
		if !p.New.hasReadyPod(serviceFromKey(o.key())) {
			continue
		}
		if why := p.incompleteSurveyReason(); why != "" {
			m.note("the path to the pods of Service %s is not fully checked: %s", o.key(), why)
		}
		for _, hop := range p.outagesBehindBalancer(o) {
			state := "is " + string(hop.State)
			if hop.State != explain.Broken && hop.MayBlockAll() || !hop.Faulty() {
				state = "may lose connections"
			}
			why := fmt.Sprintf("Service %s %s in this cluster (%s: %s). %s", o.key(), state, finding.Label(hop.Hop), hop.Evidence, strings.TrimSuffix(hop.Cause, "."))
			if lost := p.Old == nil && p.oldClusterActivity == ""; lost || !hop.MayBlockAll() {
				m.note("%s", why)
			} else if refusal := p.refuseUnlessNamed(o, m, why, "Correct that"); refusal != "" {
				return fmt.Sprintf("%s. To see the fix, run: %s", refusal, p.NewKubectl.withFlags(text.Commandf("underlay explain %s", o.key())))
			}
		}
	}
	return ""
}

// incompleteSurveyReason returns why package explain could not check the whole path to the pods, or "" if no read has
// failed.
func (p *planner) incompleteSurveyReason() string {
	if p.SurveyErr != nil {
		return p.SurveyErr.Error()
	}
	if p.Survey == nil {
		return ""
	}
	if unread := lists.Filter(p.Survey.Unread, explain.BehindBalancer); len(unread) > 0 {
		return "a read has failed for " + strings.Join(unread, ", ")
	}
	return ""
}

// outagesBehindBalancer returns the known and the likely faults between a Service's nodes and its pods. Moving another load balancer to the
// Service does not correct these faults.
func (p *planner) outagesBehindBalancer(o Object) []explain.Hop {
	if p.Survey == nil {
		return nil
	}
	for _, s := range p.Survey.Services {
		if s.Service.Namespace == o.Namespace && s.Service.Name == o.Name {
			return lists.Filter(slices.Concat(s.Outages, s.Unconfirmed), func(h explain.Hop) bool { return explain.BehindBalancer(h.Hop) })
		}
	}
	return nil
}
