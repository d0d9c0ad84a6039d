package loadbalancer

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// assessment is the verdict on a load balancer, with what it was decided from. The zero value keeps the load balancer.
type assessment struct {
	repair.Verdict
	evidence repair.Evidence
	// blueprint is nil if nothing had to be decided, or could be. unchecked is the cause of the latter.
	blueprint *blueprint
	unchecked error
	// leads: this Service creates and deletes the load balancers of a replacement. The others add their own parts.
	leads bool
	// candidate is the replacement that is being built, or nil. lacks is what it does not have yet. guestIsLate: that is
	// only a guest's part, and has not come for guestWait.
	candidate   *tree.Balancer
	lacks       string
	guestIsLate bool
	// failingPort is a port that the candidate cannot take over, because its members fail the health check; or nil.
	failingPort *tree.Key
	// openRequest is the assessment of a request that waits for this repair, or nil.
	openRequest *assessment
}

// assess decides whether the Service's load balancer is kept, failed over or replaced. It writes nothing, and makes no
// call for a healthy load balancer.
func (c *Controller) assess(ctx context.Context, rec *record, seen *observation) {
	b := seen.actual.Balancer
	if b == nil || b.Provisioning == tree.PendingDelete {
		return
	}
	if seen.parts.Failed && seen.ours() {
		c.readTraffic(ctx, b, false) // the grace period begins with the first failure
	}
	inProgress := len(seen.grant.Standby) > 0 || isDisplaced(b)
	wanted := seen.health.Broken || seen.requestsReplacement() || inProgress
	if wanted && seen.ours() {
		var err error
		if seen.repair, err = c.assessSharers(ctx, rec, seen); err != nil {
			seen.repair = assessment{unchecked: err}
		}
		seen.keepRulesOfCandidate()
	}
	seen.explainRepair(&rec.builds)
}

func (c *Controller) assessSharers(ctx context.Context, rec *record, seen *observation) (assessment, error) {
	all, err := c.observeSharers(ctx, seen)
	if err != nil || len(all) == 0 {
		return assessment{}, err
	}
	same, err := c.decide(ctx, rec, seen, all, false)
	if err != nil || !all[0].requestsReplacement() {
		return same, err
	}
	asked, err := c.decide(ctx, rec, seen, all, true)
	if repairGoesFirst(&same, &asked, &rec.builds) {
		asked.unchecked = err
		same.openRequest = &asked
		return same, nil
	}
	return asked, err
}

// repairGoesFirst chooses between a repair with the old settings and a request. Either may be the one that cannot succeed,
// so neither holds up the other.
func repairGoesFirst(same, asked *assessment, history *buildHistory) bool {
	switch {
	case !same.canProceed():
		return false
	case !asked.canProceed():
		return true
	case asked.hasStarted(), same.hasStarted():
		return !asked.hasStarted()
	default:
		return !history.isTurnOfRequest()
	}
}

func (a *assessment) canProceed() bool { return a.Action != repair.Keep && !a.atStandbyLimit() }

// decide collects the evidence, and returns the verdict on a repair or on a request.
func (c *Controller) decide(ctx context.Context, rec *record, seen *observation, all sharers, requested bool) (assessment, error) {
	bp, err := c.newBlueprint(ctx, all, seen.health.InEffect, requested)
	if err != nil {
		return assessment{}, err
	}
	a := assessment{blueprint: bp, leads: all[0] == seen}
	b, e, history := seen.actual.Balancer, &a.evidence, &rec.builds
	*e = repair.Evidence{Requested: requested, Displaced: isDisplaced(b), Disabled: c.options.Config.DisableAutoReplace, Movable: bp.movable()}
	a.findCandidate(seen, history)
	switch {
	case all.neverStarted():
		e.State = repair.NeverStarted
	case seen.health.Broken:
		e.State = repair.Broken
		e.Traffic = c.readTraffic(ctx, b, a.candidate != nil && a.lacks == "" || a.guestIsLate)
		e.Outdated = len(all.leaving()) > 0 || slices.ContainsFunc(all, seen.isOutdatedFor)
		e.Offline = !b.Serves()
		e.NoMembers = all.haveLostMembers(seen.health.InEffect)
		e.CanFailOver = seen.health.CanFailOver && b.Provider != tree.OVN
		e.Untested = hasMonitor(b) && history.needsTest()
	}
	if a.guestIsLate && e.ServesNobody() {
		a.lacks = ""
	}
	if b.VIPQoSPolicyID == history.refusedPolicy {
		bp.balancer.VIPQoSPolicyID = ""
	}
	bp.harm = cmp.Or(bp.harm, a.harmToClients())
	e.Unsafe = bp.harm != nil
	if err := c.checkCandidate(ctx, &a, history); err != nil {
		return assessment{}, err
	}
	e.Replacement = a.progress(history)
	a.Verdict = repair.Decide(*e)
	if a.Action == repair.Keep {
		bp.harm = cmp.Or(bp.harm, bp.invalidGuests.err) // a request would be rejected
	}
	if a.Action == repair.Keep || e.State == repair.NeverStarted {
		a.candidate = nil
	}
	return a, nil
}

// harmToClients returns what the clients of the old load balancer would lose by a replacement, if it has any; else nil.
func (a *assessment) harmToClients() error {
	bp, e := a.blueprint, &a.evidence
	harm := bp.invalidGuests.veto(e.Requested, e.ServesNobody())
	if !e.ServesNobody() {
		harm = cmp.Or(harm, bp.sharers.checkLeaving())
	}
	if e.Requested && e.ServesAsAsked() && bp.automaticAddress != "" {
		harm = cmp.Or(harm, fmt.Errorf("the address %s would change, because %s", bp.automaticAddress, assignsAutomatically))
	}
	return harm
}

func (c *Controller) readTraffic(ctx context.Context, b *tree.Balancer, fresh bool) repair.Traffic {
	return c.health.Traffic(b, fresh, func() (tree.Statistics, error) { return c.readStatistics(ctx, b) })
}

func (c *Controller) readStatistics(ctx context.Context, b *tree.Balancer) (tree.Statistics, error) {
	if api, ok := c.applier.Cloud.(cloudapi.StatisticsCloud); ok {
		return api.Statistics(ctx, b.ID)
	}
	return tree.Statistics{}, cloud.ErrUnsupported
}

// ours reports whether the cluster may repair the load balancer. For any other, plan.Check refers to its owner.
func (seen *observation) ours() bool {
	b := seen.actual.Balancer
	return seen.actual.Owned || seen.query.Cluster.Marked(b.Tags, b.Description)
}

// requestsReplacement reports whether the owner of the load balancer has a request that is not fulfilled yet.
func (seen *observation) requestsReplacement() bool {
	b := seen.actual.Balancer
	arriving := b.Provisioning == tree.PendingCreate || seen.query.Cluster.Awaits(b.Tags)
	return seen.actual.Owned && !arriving && seen.intent.HasOpenRequest(b)
}

// isDisplaced reports whether a load balancer lacks the private address of the one that it has replaced.
func isDisplaced(b *tree.Balancer) bool {
	address := b.Origin().Restores
	return address != "" && !b.HasVIP(address) && b.Provisioning != tree.PendingCreate
}

// isOutdatedFor reports whether the configuration in effect lacks something that a Service needs.
func (seen *observation) isOutdatedFor(one *observation) bool {
	served := one.actual
	if seen.health.Unresponsive || seen.parts.Failed {
		served.Balancer = seen.health.InEffect
	}
	return one.invalid == nil && plan.Lacks(one.desired, served) != ""
}

// neverStarted reports whether the load balancer is in ERROR, and cannot have had a client: Octavia has created none of
// its listeners, or no Service has had an address.
func (all sharers) neverStarted() bool {
	b := all[0].actual.Balancer
	listens := slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.Provisioning != tree.PendingCreate })
	known := b.Serves() || slices.ContainsFunc(all, func(one *observation) bool { return assign.Served(one.query.Service) })
	return b.Provisioning == tree.Failed && (!listens || !known)
}

// haveLostMembers reports whether the Services have members, and the load balancer forwards to none of them, and to no
// other node. inEffect is health.Status.InEffect.
func (all sharers) haveLostMembers(inEffect *tree.Balancer) bool {
	wanted := sets.New[string]()
	for _, one := range all {
		wanted.Insert(lists.Map(membersOf(&one.desired.Balancer), func(m tree.Member) string { return m.Address })...)
	}
	nodes := spec.NodeAddresses(all[0].query.Nodes)
	applied := lists.Filter(membersOf(all[0].actual.Balancer), func(m tree.Member) bool { return m.Provisioning == tree.Active })
	return len(wanted) > 0 && !slices.ContainsFunc(append(applied, membersOf(inEffect)...), func(m tree.Member) bool { return nodes[m.Address] || wanted.Has(m.Address) })
}

func membersOf(b *tree.Balancer) (members []tree.Member) {
	for _, pool := range b.AllPools() {
		members = append(members, pool.Members...)
	}
	return members
}

// writable reports whether the load balancer may be written now. A write to an unresponsive one locks it for minutes,
// during which nobody can fail it over or delete it.
func (seen *observation) writable() bool {
	retry := seen.health.Unresponsive && !seen.health.Paused && seen.repair.candidate == nil
	return !seen.health.Broken || retry
}

// probe returns a write that changes nothing, for parts that stay in ERROR although they were written again; else nil. If
// that fails too, the amphora is unresponsive. Octavia does not replace it: the failed change has taken it out of the
// health checks.
func (r *reconcile) probe(seen *observation) step.Step {
	suspect := seen.parts.Suspect && seen.parts.Pending == 0
	if !suspect || seen.invalid != nil || !seen.writable() {
		return nil
	}
	if probe := plan.Probe(seen.desired, seen.actual); probe != nil && r.record.memory.StepHeld(probe) == nil {
		r.attempts.probeKey = retry.Key(probe)
		return probe
	}
	return nil
}

// judgeProbe updates the health of the load balancer when Octavia has finished a probe.
func (c *Controller) judgeProbe(r *reconcile, seen *observation) {
	b, probed := seen.actual.Balancer, r.attempts.lastProbe()
	if probed == nil || b == nil || b.Provisioning != tree.Active {
		return
	}
	failed := slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.ID == probed.ID && l.Provisioning == tree.Failed })
	goodTLS := seen.parts.TLSProven || certificates.AllStored(seen.actual.Certificates, b)
	if !failed || goodTLS {
		c.health.Probed(b.ID, failed)
		seen.health = c.health.Observe(b)
	}
}
