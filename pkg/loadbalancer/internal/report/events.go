package report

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
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// AnnounceProblems records events for the observed problems, before the controller tries to fix them.
func (r *Reporter) AnnounceProblems(ctx context.Context, observed *observe.Observation, work Work) {
	service := observed.Kube.Service
	r.warnOfRestoredSecurityGroup(observed)
	for _, n := range observed.Notices {
		r.recordEventByReason(service, n.Reason, n.Message)
	}
	if id := observed.Actual.MissingID; id != "" && !observed.Actual.Owned && assign.Served(service) {
		r.events.Event(service, signals.Gone, id, fmt.Sprintf("Load balancer %s no longer exists; Underlay is recreating it", id))
	}
	for _, other := range observed.Assigned.Unproven {
		r.events.Event(service, signals.NameTaken, other.ID, fmt.Sprintf(
			"Load balancer %s (%s) has this Service's name, but Underlay cannot confirm that it belongs to this cluster, and does not modify it", other.Name, other.ID))
	}
	b := observed.Actual.Balancer
	if b == nil {
		return
	}
	if limit := observed.Desired.ClientLimit; limit != "" && observed.InvalidErr == nil {
		r.events.Event(service, signals.ClientsLimited, limit, limit)
	}
	// Report a failed change without waiting for the reconcile to end, because with a dead amphora each retry takes ten
	// minutes.
	if observed.Children.Failed && len(work.Done) > 0 && !work.RevertsTLS {
		r.events.Event(service, signals.Incomplete, b.ID, fmt.Sprintf(
			"Load balancer %s (%s) is ACTIVE, but Octavia could not apply a change, and has left listeners, pools or members in ERROR", b.Name, b.ID))
	}
	if len(observed.Actual.NeverCreated) > 0 {
		if parts := strings.Join(plan.NeverCreated(observed.Desired, observed.Actual), ", "); parts != "" {
			r.events.Event(service, signals.Incomplete, parts, fmt.Sprintf(
				"Load balancer %s (%s) is ACTIVE, but Octavia has not created %s. Underlay is recreating them", b.Name, b.ID, parts))
		}
	}
	if !work.Changed && observed.Actual.Owned {
		logOtherClusterName(ctx, &r.reported, observed)
	}
}

// logOtherClusterName logs once that the load balancer's name comes from a different --cluster-name.
func logOtherClusterName(ctx context.Context, reported *reportedState, observed *observe.Observation) {
	name := observed.Actual.Balancer.Name
	if name == observed.Desired.BalancerName || name == reported.loggedBalancerName {
		return
	}
	reported.loggedBalancerName = name
	if cluster := owner.ClusterOfBalancerName(name); cluster != "" {
		klog.FromContext(ctx).Info("The load balancer was created under another --cluster-name; it keeps its name, and stays the Service's",
			"then", cluster, "now", observed.Kube.Cluster.Name)
	}
}

// recordEventByReason records the event in signals.Events that has this reason. It does nothing for an unknown reason.
func (r *Reporter) recordEventByReason(service *v1.Service, reason, message string) {
	topic := message
	if reason == spec.PodsOutsidePodCIDR {
		topic = "" // do not deduplicate by message: it lists pods, so it changes often
	}
	if i := slices.IndexFunc(signals.Events, func(e telemetry.Event) bool { return e.Reason == reason }); i >= 0 {
		r.events.Event(service, signals.Events[i], topic, message)
	}
}

// recordChangeEvents records events for the changes that a reconcile has made.
func (r *Reporter) recordChangeEvents(result Result, waiters Waiters) {
	observed, done := result.Observed, result.Done
	b := observed.Actual.Balancer
	if b == nil {
		return
	}
	served := certificates.Served(observed.Actual.Certificates, b)
	r.warnOfChangedPrivateVIP(observed, done)
	r.warnOfExternalIPs(r.service, done)
	if observed.Desired.FloatingIP == nil && plan.Has[plan.DetachFloatingIP](done) {
		r.reportUnreleasedFloatingIPs(observed)
	}
	if len(done) > 0 && !observed.Children.Failed {
		r.recordRenewalOrDriftRepair(result, served, waiters.Current)
	}
	addedMonitor := plan.Has[plan.CreateMonitor](done) && !plan.Has[plan.CreateLoadBalancer](done) && !result.Repaired
	if addedMonitor && observe.UsesNodesWithLocalPolicy(r.service) && b.Provider != tree.OVN {
		r.recordEventByReason(r.service, spec.UnwatchedTraffic,
			"a pool has a new health monitor; for about a minute, nodes without a pod still receive requests, so some requests are slow")
	}
	if !result.Changed {
		r.warnIfUnhealthy(b)
	}
	r.warnOfExpiringCertificates(served)
}

// resetResolvedEvents resets event deduplication for resolved problems, so that a recurring problem gets a new event.
func (r *Reporter) resetResolvedEvents(observed *observe.Observation, failure error) {
	warnings := lists.Map(observed.Notices, func(n spec.Notice) string { return n.Reason })
	resolved := lists.Filter(r.reported.warningReasons, func(reason string) bool { return !slices.Contains(warnings, reason) })
	if failure == nil && r.reported.failed {
		resolved = append(resolved, signals.NotSynced.Reason, signals.Failed.Reason, signals.Incomplete.Reason, signals.MembersRefused.Reason)
	}
	r.events.ResetAll(r.service, resolved...)
	r.reported.warningReasons = warnings
}

// recordRenewalOrDriftRepair records an event if the reconcile renewed a certificate or repaired drift. These changes
// happen without an edit of the Service. served lists the certificates from Secrets that the load balancer uses.
func (r *Reporter) recordRenewalOrDriftRepair(result Result, served []tree.Certificate, hasWaiter bool) {
	service := r.service
	done := result.Done
	steps := plan.Describe(done)
	renewed := slices.ContainsFunc(served, func(certificate tree.Certificate) bool { return renewsCertificate(done, certificate) })
	drifted := !result.Changed && !r.reported.failed && !plan.Has[plan.StoreCertificate](done)
	switch {
	case renewed && !hasWaiter:
		r.events.Event(service, signals.CertificateReplaced, steps+served[0].Digest, steps)
	case drifted && result.Err == nil:
		r.recordDriftRepair(steps)
	}
}

// renewsCertificate reports whether the steps store the certificate and install it on an existing load balancer.
func renewsCertificate(steps []step.Step, certificate tree.Certificate) bool {
	var store step.Step = plan.StoreCertificate{PendingRef: certificate.PendingRef()}
	return slices.Contains(steps, store) && slices.ContainsFunc(steps, func(s step.Step) bool {
		return !step.Is[plan.CreateLoadBalancer](s) && slices.Contains(plan.Refs(s), certificate.Ref)
	})
}

// warnIfUnhealthy records an event when the load balancer's operating status changes to one that indicates a problem.
func (r *Reporter) warnIfUnhealthy(b *tree.Balancer) {
	before := r.reported.operatingStatus
	r.reported.operatingStatus = b.Operating
	var bad bool
	switch b.Operating {
	case tree.Degraded:
		bad = !observe.UsesNodesWithLocalPolicy(r.service) // with policy Local, nodes without a pod always fail the health check
	case tree.Offline:
		bad = before != "" // a new load balancer is OFFLINE until its first heartbeat
	default:
		bad = b.Operating == tree.Unhealthy
	}
	if bad && b.Operating != before {
		r.events.Event(r.service, signals.Unhealthy, string(b.Operating), fmt.Sprintf(
			"The operating status of load balancer %s (%s) is %s", b.Name, b.ID, b.Operating))
	}
}

// expiryWarningPeriod is how long before a certificate expires the Service gets a Warning event. A short-lived
// certificate gets the event closer to its expiry.
const expiryWarningPeriod = 14 * 24 * time.Hour

// warnOfExpiringCertificates records one event when a certificate in use is about to expire, and another when it has
// expired.
func (r *Reporter) warnOfExpiringCertificates(served []tree.Certificate) {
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
		if !r.reported.expiryWarnings[topic] {
			r.events.Event(r.service, signals.CertificateExpires, topic, fmt.Sprintf(
				"The certificate that the load balancer serves from Secret %s %s %s, and the Secret has no newer one that can be used",
				certificate.Secret, verb, certificate.Expires.Format(time.DateTime+" MST")))
		}
	}
	r.reported.expiryWarnings = reported
}
