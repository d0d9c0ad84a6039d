package loadbalancer

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// recordObservationEvents records events for the observed problems, before the controller tries to fix them.
func (c *Controller) recordObservationEvents(ctx context.Context, r *reconcile, observed *observation) {
	service := observed.kube.Service
	c.warnOfRestoredSecurityGroup(r, observed)
	for _, n := range observed.notices {
		c.recordEventByReason(service, n.Reason, n.Message)
	}
	if id := observed.actual.MissingID; id != "" && !observed.actual.Owned && assign.Served(service) {
		c.events.Event(service, signals.Gone, id, fmt.Sprintf("Load balancer %s no longer exists; Underlay is recreating it", id))
	}
	for _, other := range observed.assigned.Unproven {
		c.events.Event(service, signals.NameTaken, other.ID, fmt.Sprintf(
			"Load balancer %s (%s) has this Service's name, but Underlay cannot confirm that it belongs to this cluster, and does not modify it", other.Name, other.ID))
	}
	b := observed.actual.Balancer
	if b == nil {
		return
	}
	if limit := observed.desired.ClientLimit; limit != "" && observed.invalidErr == nil {
		c.events.Event(service, signals.ClientsLimited, limit, limit)
	}
	// Report a failed change without waiting for the reconcile to end, because with a dead amphora each retry takes ten
	// minutes.
	if observed.children.Failed && len(r.attempts.done) > 0 && r.state.tls.undo == nil {
		c.events.Event(service, signals.Incomplete, b.ID, fmt.Sprintf(
			"Load balancer %s (%s) is ACTIVE, but Octavia could not apply a change, and has left listeners, pools or members in ERROR", b.Name, b.ID))
	}
	if len(observed.actual.NeverCreated) > 0 {
		if parts := strings.Join(plan.NeverCreated(observed.desired, observed.actual), ", "); parts != "" {
			c.events.Event(service, signals.Incomplete, parts, fmt.Sprintf(
				"Load balancer %s (%s) is ACTIVE, but Octavia has not created %s. Underlay is recreating them", b.Name, b.ID, parts))
		}
	}
	if !r.request.changed && observed.actual.Owned {
		logOtherClusterName(ctx, &r.state.reported, observed)
	}
}

// logOtherClusterName logs once that the load balancer's name comes from a different --cluster-name.
func logOtherClusterName(ctx context.Context, reported *reportedState, observed *observation) {
	name := observed.actual.Balancer.Name
	if name == observed.desired.BalancerName || name == reported.loggedBalancerName {
		return
	}
	reported.loggedBalancerName = name
	if cluster := owner.ClusterOfBalancerName(name); cluster != "" {
		klog.FromContext(ctx).Info("The load balancer was created under another --cluster-name; it keeps its name, and stays the Service's",
			"then", cluster, "now", observed.kube.Cluster.Name)
	}
}

// recordEventByReason records the event in signals.Events that has this reason. It does nothing for an unknown reason.
func (c *Controller) recordEventByReason(service *v1.Service, reason, message string) {
	topic := message
	if reason == spec.PodsOutsidePodCIDR {
		topic = "" // do not deduplicate by message: it lists pods, so it changes often
	}
	if i := slices.IndexFunc(signals.Events, func(e telemetry.Event) bool { return e.Reason == reason }); i >= 0 {
		c.events.Event(service, signals.Events[i], topic, message)
	}
}

func hasStep[S step.Step](steps []step.Step) bool { return slices.ContainsFunc(steps, step.Is[S]) }

// recordEventsAndSummary records events for the changes that a reconcile has made, and stores the new serviceSummary.
// failure is the reconcile's error, if any.
func (c *Controller) recordEventsAndSummary(r *reconcile, observed *observation, failure error) {
	state := r.state
	done := r.attempts.done
	b := observed.actual.Balancer
	if b == nil {
		c.states.setStateAndSummary(state, serviceSummary{service: state.service})
		return
	}
	served := certificates.Served(observed.actual.Certificates, b)
	c.states.setStateAndSummary(state, serviceSummary{
		service: state.service, balancerID: b.ID, certificates: served, poolPorts: portsByPool(b), ignoresLocalPods: !observed.followsPods(),
		selection: observed.desired.Selection,
	})

	c.warnOfChangedPrivateVIP(observed, done)
	c.warnOfExternalIPs(state.service, done)
	if observed.desired.FloatingIP == nil && hasStep[plan.DetachFloatingIP](done) {
		c.reportUnreleasedFloatingIPs(observed)
	}
	if len(done) > 0 && !observed.children.Failed {
		c.recordRenewalOrDriftRepair(r, served, failure)
	}
	addedMonitor := hasStep[plan.CreateMonitor](done) && !hasStep[plan.CreateLoadBalancer](done) && !r.startedRepair
	if addedMonitor && usesNodesWithLocalPolicy(state.service) && b.Provider != tree.OVN {
		c.recordEventByReason(state.service, spec.UnwatchedTraffic,
			"a pool has a new health monitor; for about a minute, nodes without a pod still receive requests, so some requests are slow")
	}
	if !r.request.changed {
		c.warnIfUnhealthy(state, b)
	}
	c.warnOfExpiringCertificates(state, served)
}

// resetResolvedEvents resets event deduplication for resolved problems, so that a recurring problem gets a new event.
func (c *Controller) resetResolvedEvents(state *serviceState, observed *observation, failure error) {
	warnings := lists.Map(observed.notices, func(n spec.Notice) string { return n.Reason })
	resolved := lists.Filter(state.reported.warningReasons, func(reason string) bool { return !slices.Contains(warnings, reason) })
	if failure == nil && state.reported.failed {
		resolved = append(resolved, signals.NotSynced.Reason, signals.Failed.Reason, signals.Incomplete.Reason, signals.MembersRefused.Reason)
	}
	c.events.ResetAll(state.service, resolved...)
	state.reported.warningReasons = warnings
}

// recordRenewalOrDriftRepair records an event if the reconcile renewed a certificate or repaired drift. These changes
// happen without an edit of the Service. served lists the certificates from Secrets that the load balancer uses.
func (c *Controller) recordRenewalOrDriftRepair(r *reconcile, served []tree.Certificate, failure error) {
	service := r.state.service
	done := r.attempts.done
	steps := plan.Describe(done)
	renewed := slices.ContainsFunc(served, func(certificate tree.Certificate) bool { return renewsCertificate(done, certificate) })
	hasWaiter, _ := c.queue.hasWaiters(keyOf(service))
	drifted := !r.request.changed && !r.state.reported.failed && !hasStep[plan.StoreCertificate](done)
	switch {
	case renewed && !hasWaiter:
		c.events.Event(service, signals.CertificateReplaced, steps+served[0].Digest, steps)
	case drifted && failure == nil:
		c.recordDriftRepair(r, steps)
	}
}

// renewsCertificate reports whether the steps store the certificate and install it on an existing load balancer.
func renewsCertificate(steps []step.Step, certificate tree.Certificate) bool {
	var store step.Step = plan.StoreCertificate{PendingRef: certificate.PendingRef()}
	return slices.Contains(steps, store) && slices.ContainsFunc(steps, func(s step.Step) bool {
		return !step.Is[plan.CreateLoadBalancer](s) && slices.Contains(plan.Refs(s), certificate.Ref)
	})
}

func usesNodesWithLocalPolicy(service *v1.Service) bool {
	return service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal && !spec.UsesPodMembers(service)
}

// warnIfUnhealthy records an event when the load balancer's operating status changes to one that indicates a problem.
func (c *Controller) warnIfUnhealthy(state *serviceState, b *tree.Balancer) {
	before := state.reported.operatingStatus
	state.reported.operatingStatus = b.Operating
	var bad bool
	switch b.Operating {
	case tree.Degraded:
		bad = !usesNodesWithLocalPolicy(state.service) // with policy Local, nodes without a pod always fail the health check
	case tree.Offline:
		bad = before != "" // a new load balancer is OFFLINE until its first heartbeat
	default:
		bad = b.Operating == tree.Unhealthy
	}
	if bad && b.Operating != before {
		c.events.Event(state.service, signals.Unhealthy, string(b.Operating), fmt.Sprintf(
			"The operating status of load balancer %s (%s) is %s", b.Name, b.ID, b.Operating))
	}
}

// expiryWarningPeriod is how long before a certificate expires the Service gets a Warning event. A short-lived
// certificate gets the event closer to its expiry.
const expiryWarningPeriod = 14 * 24 * time.Hour

// warnOfExpiringCertificates records one event when a certificate in use is about to expire, and another when it has
// expired.
func (c *Controller) warnOfExpiringCertificates(state *serviceState, served []tree.Certificate) {
	reported := map[string]bool{}
	for _, certificate := range served {
		remaining := time.Until(certificate.Expires)
		// Warn only in the last fifth of the lifetime. cert-manager renews a certificate when a third remains, so a
		// short-lived certificate that is renewed on time causes no warning.
		if remaining > min(expiryWarningPeriod, certificate.Expires.Sub(certificate.Issued)/5) {
			continue
		}
		verb := "expires on"
		if remaining <= 0 {
			verb = "expired on"
		}
		topic := verb + certificate.Ref
		reported[topic] = true
		if !state.reported.expiryWarnings[topic] {
			c.events.Event(state.service, signals.CertificateExpires, topic, fmt.Sprintf(
				"The certificate that the load balancer serves from Secret %s %s %s, and the Secret has no newer one that can be used",
				certificate.Secret, verb, certificate.Expires.Format(time.DateTime+" MST")))
		}
	}
	state.reported.expiryWarnings = reported
}
