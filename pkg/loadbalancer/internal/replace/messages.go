package replace

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/internal/advice"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// repairReasonTexts explains each repair.Reason to the user. Messages insert the text after the word "because".
var repairReasonTexts = map[repair.Reason]string{
	repair.NothingToDo:       "this Service is not allowed to replace it",
	repair.HasTraffic:        "it accepts connections",
	repair.MayHaveTraffic:    "it may still accept connections",
	repair.AddressCannotMove: "it may still have clients, and its address cannot move to another load balancer",
	repair.ReplacementUnsafe: "it cannot be replaced safely",
	repair.TurnedOff:         "cloud.conf has disable-auto-replace=true",
	repair.CreateFailed:      "it has never started",
	repair.UserRequest:       "the Service requests a replacement",
	repair.RestoreAddress:    "it has a temporary private address",
	repair.NoMembersLeft:     "none of its members exists any longer",
	repair.NoTraffic:         "its statistics show no traffic",
	repair.NeedsChange:       "a Service needs an update that it cannot accept",
	repair.MayBeDown:         "it may be down",
}

func (a *Assessment) reasonText() string {
	if a.assessErr != nil {
		return cloud.Text(a.assessErr)
	}
	return repairReasonTexts[a.Reason]
}

// describeAction returns a sentence that tells the user what the controller does with the load balancer, and why.
func (a *Assessment) describeAction() string {
	switch {
	case a.Action == repair.Keep:
		return "Underlay keeps it, because " + a.reasonText()
	case a.Action == repair.FailOver:
		return "Underlay requests a failover"
	case a.evidence.State == repair.NeverStarted:
		return "Underlay deletes and recreates it, because " + a.reasonText()
	default:
		return "Underlay builds a replacement, because " + a.reasonText()
	}
}

// describeCreateReason tells the user why a new load balancer is created, and which settings change.
func (a *Assessment) describeCreateReason() string {
	old, next := a.replacement.old, &a.replacement.balancer
	parts := []string{"replaces " + old.ID + ", because " + a.reasonText()}
	add := func(name, from, to string) {
		if from != to {
			parts = append(parts, fmt.Sprintf("%s changes from %s to %s", name, text.Short(cmp.Or(from, "the default")), text.Short(cmp.Or(to, "the default"))))
		}
	}
	if !sameProvider(next.Provider, old.Provider) {
		add("the provider", old.Provider, next.Provider)
	}
	add("the flavor", old.FlavorID, next.FlavorID)
	add("the zone", old.AvailabilityZone, next.AvailabilityZone)
	return strings.Join(parts, "; ")
}

// Impact returns what the decision means for the Service, with the messages that tell the user whether the load balancer is
// being repaired, and why.
func (a *Assessment) Impact() observe.Repair {
	impact := observe.Repair{Facts: a.evidence, Action: a.describeAction(), HasCandidate: a.candidate != nil}
	if a.hasCandidate() {
		impact.CandidateGroup = a.observationOnCandidate(a.observed).Desired.SecurityGroup
	}
	if rs := a.replacement; rs != nil && rs.neverServed {
		impact.NeverServed, impact.Remarks = true, a.formerSettingsNotices()
	}
	if a.hasBalancerToRepair() {
		a.addMessages(&impact)
	}
	return impact
}

func (a *Assessment) addMessages(impact *observe.Repair) {
	observed, history, b := a.observed, a.history, a.observed.Actual.Balancer
	// notReplaced adds a NotReplaced warning. isAdvice is true if the warning is only informational (see spec.Notice).
	notReplaced := func(isAdvice bool, format string, args ...any) {
		impact.Warnings = slices.Insert(impact.Warnings, 0, spec.Notice{Reason: signals.NotReplaced.Reason, Advice: isAdvice, Message: fmt.Sprintf(format, args...)})
	}
	if request := a.postponedUserRequest; request != nil {
		notReplaced(false, "the requested replacement of load balancer %s is postponed until it has been repaired with its current settings: %s", b.ID, request.postponementReason())
	}
	switch {
	case observed.Health.Broken && (managedByCluster(observed) || observed.Health.Unresponsive):
		impact.BrokenErr = fmt.Errorf("load balancer %s %s. %s%s", b.Label(), observed.DescribeBrokenState(), a.describeAction(), a.adviceForBrokenBalancer(observed.AddAnnotationAdvice(history.err)))
	case !observed.Actual.Owned && observed.Kube.Request() != "":
		notReplaced(true, "annotation %s has no effect, because the Service does not own load balancer %s; set it on the owner, or remove it", spec.Replace, b.ID)
	case a.assessErr != nil:
		notReplaced(!requestsReplacement(observed), "load balancer %s is not replaced yet: %s", b.ID, a.reasonText())
	case a.leadsReplacement && a.Reason == repair.ReplacementUnsafe:
		notReplaced(!a.evidence.Requested, "load balancer %s is not replaced: %s. Fix this%s", b.ID, a.replacement.unsafeErr, a.blockedReplacementHint())
	case a.leadsReplacement && a.hasTooManyUnusedBalancers():
		notReplaced(!a.evidence.Requested, "load balancer %s is not replaced yet. %s", b.ID, a.tooManyUnusedBalancersMessage())
	case a.leadsReplacement && a.Action != repair.Keep && history.err != nil:
		notReplaced(!a.evidence.Requested, "load balancer %s is still in use. %s. %s%s", b.ID, a.describeAction(), describeFailedAttempt(observed.AddAnnotationAdvice(history.err)), a.blockedReplacementHint())
	case a.leadsReplacement && a.oldBalancerBlocksVIP():
		old := a.balancerWithOriginalVIP()
		notReplaced(true, "load balancer %s works, but cannot get the private address %s back while the unused load balancer %s is %s. If this persists, ask your OpenStack administrator to delete it",
			b.ID, old.VIP.Address, old.ID, old.Provisioning)
	case a.leadsReplacement && a.Action != repair.Keep:
		impact.Progress = fmt.Sprintf("load balancer %s is being replaced, because %s", b.ID, a.reasonText())
	}
}

// postponementReason explains why the replacement that the user requested has to wait for an automatic repair. Call it on
// Assessment.postponedUserRequest.
func (a *Assessment) postponementReason() string {
	switch {
	case a.assessErr != nil:
		return cloud.Text(a.assessErr)
	case a.replacement.unsafeErr != nil:
		return a.replacement.unsafeErr.Error()
	default:
		return "no load balancer with the new settings has started yet"
	}
}

func (a *Assessment) tooManyUnusedBalancersMessage() string {
	ids := lists.Map(a.replacement.services[0].Assigned.Standby, func(b *tree.Balancer) string { return b.ID })
	return "Octavia has neither started nor deleted the load balancers of earlier attempts. If this persists, ask your OpenStack administrator to delete them: " + strings.Join(ids, ", ")
}

// oldBalancerBlocksVIP reports whether the Service cannot get its original private VIP back, because the load balancer
// that was replaced still exists with that VIP after several minutes.
func (a *Assessment) oldBalancerBlocksVIP() bool {
	held := a.Reason == repair.RestoreAddress && a.candidate == nil && a.balancerWithOriginalVIP() != nil
	return held && time.Since(a.history.candidateChangedAt) > 3*time.Minute
}

// blockedReplacementHint returns the text that follows advice such as "Fix this" in a warning about a blocked
// replacement. If the user requested the replacement, the text suggests removing the annotation instead. Otherwise it
// names the address that the replacement would restore.
func (a *Assessment) blockedReplacementHint() string {
	if a.evidence.Requested {
		return ", or remove the annotation " + spec.Replace
	}
	return ", so that it gets the address " + a.replacement.old.Origin().Restores + " back"
}

func describeFailedAttempt(err error) string {
	next := "Check the settings, and ask your OpenStack administrator for the cause"
	if errors.Is(err, cloud.ErrQuota) {
		next = "Raise the quota to make room for a second load balancer"
	}
	return fmt.Sprintf("The last attempt failed and will be retried: %s. %s", cloud.Text(err), next)
}

// adviceForBrokenBalancer returns the end of the message about a broken load balancer: what happens next, and what the
// user can do.
func (a *Assessment) adviceForBrokenBalancer(lastFailure error) string {
	const askOperators = ". Ask your OpenStack administrator to repair it"
	rs := a.replacement
	switch {
	case rs == nil:
		return askOperators
	case a.hasTooManyUnusedBalancers():
		return ". " + a.tooManyUnusedBalancersMessage()
	case a.Action != repair.Keep && lastFailure != nil:
		return ". " + describeFailedAttempt(lastFailure)
	case a.Action != repair.Keep:
		return ""
	case rs.unsafeErr != nil:
		return askOperators + ". Do not delete it: " + rs.unsafeErr.Error()
	}
	next := askOperators
	if a.Reason != repair.TurnedOff && a.evidence.Traffic != repair.NotReported {
		next = fmt.Sprintf(", and replaces it if its statistics show no traffic for %.0f minutes", health.GracePeriod.Minutes()) + next
	}
	if a.evidence.Traffic == repair.Unreadable {
		next = ", and the credential lacks the access rule GET /v2.0/lbaas/loadbalancers/*/stats for its statistics" + askOperators
	}
	if !a.acceptsReplacementRequest() {
		return next
	}
	return next + "; otherwise, " + a.manualReplacement().Clause(a.repairTarget())
}

// acceptsReplacementRequest reports whether the controller would act on the annotation that requests a replacement.
func (a *Assessment) acceptsReplacementRequest() bool {
	if a.evidence.Unsafe || !a.replacement.services[0].Actual.Owned {
		return false
	}
	return a.replacement.slaacAddress == "" || !a.evidence.WorksAsDesired()
}

// manualReplacement returns the repair that requests a replacement.
func (a *Assessment) manualReplacement() advice.Repair {
	cost := "the load balancer's Services are down until the new one has started"
	switch {
	case a.evidence.AddressMovable:
		cost = "open connections are closed"
	case a.replacement.slaacAddress != "":
		cost += ", and its IPv6 address changes"
	}
	s := a.replacement.services[0].Kube.Service
	return advice.NewRepair("request a replacement with the annotation "+spec.Replace+"="+a.replacement.old.ID,
		text.Commandf("kubectl annotate service --overwrite -n %s %s %s", s.Namespace, s.Name, spec.Replace+"="+a.replacement.old.ID),
		cost, "docs/how-to/update-a-load-balancer.md#change-the-flavor-zone-or-provider")
}

// repairTarget describes the Services of a broken load balancer. They are known to fail only if it has no current member
// and accepts no connections. The status ERROR does not prove that, nor does a lack of traffic alone.
func (a *Assessment) repairTarget() advice.Target {
	return advice.Target{Fails: a.evidence.OnlyStaleMembers && a.evidence.Traffic != repair.Flowing, RepairedAutomatically: a.Action != repair.Keep}
}
