package handover

import (
	"fmt"
	"strings"

	"underlay/internal/finding"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/explain"
)

// judgePaths notes where explain finds that the new cluster loses connections behind the load balancer of a move's
// Services. It returns a refusal if none would get through, unless the old cluster is lost and serves nobody either.
// A Service without a ready pod has no path yet; refuseServices judges that.
func (p *planner) judgePaths(m *Move) string {
	for _, o := range m.To {
		if !p.New.hasReadyPod(serviceOf(o.key())) {
			continue
		}
		if why := p.whyUnjudged(); why != "" {
			m.note("the path to the pods of Service %s is not fully checked: %s", o.key(), why)
		}
		for _, hop := range p.outagesOf(o) {
			why := fmt.Sprintf("Service %s is %s in this cluster (%s: %s). %s", o.key(), hop.State, finding.Label(hop.Hop), hop.Evidence, strings.TrimSuffix(hop.Cause, "."))
			if lost := p.Old == nil && p.running == ""; lost || hop.State != explain.Broken {
				m.note("%s", why)
			} else if refusal := p.unlessNamed(o, m, why, "Correct that"); refusal != "" {
				return fmt.Sprintf("%s. To see the fix, run: %s", refusal, p.NewKubectl.complete(text.Commandf("underlay explain %s", o.key())))
			}
		}
	}
	return ""
}

// whyUnjudged returns what explain could not read, or "".
func (p *planner) whyUnjudged() string {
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

// outagesOf returns the faults of a Service that another load balancer does not end.
func (p *planner) outagesOf(o Object) []explain.Hop {
	if p.Survey == nil {
		return nil
	}
	for _, s := range p.Survey.Services {
		if s.Service.Namespace == o.Namespace && s.Service.Name == o.Name {
			return lists.Filter(s.Outages, func(h explain.Hop) bool { return explain.BehindBalancer(h.Hop) })
		}
	}
	return nil
}
