package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	"underlay/internal/advice"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/tree"
)

// missingHop returns the hop for a part of a load balancer that does not exist or could not be read.
func (f *serviceFacts) missingHop(hop string) Hop {
	if f.balancer.Err != nil {
		return unknown(hop, f.balancer.Err)
	}
	return none(hop, "there is no load balancer")
}

func (f *serviceFacts) vipHop() Hop {
	b := f.balancer.Value
	switch {
	case b == nil:
		return f.missingHop(hopVIP)
	case b.VIP.PortID == "" || b.Provisioning == tree.PendingCreate:
		return ok(hopVIP, b.VIP.Address)
	case f.vipPortGone.Value && f.preview.Value.NeverStarted: // AllocateVIP.revert in octavia/controller/worker/v2/tasks/network_tasks.py
		return affected(hopVIP, "Octavia removed the port of "+b.VIP.Address+", because the load balancer did not start", "")
	case f.vipPortGone.Value && f.preview.Err != nil && b.Provisioning == tree.Failed && !b.Serves():
		return affected(hopVIP, "port "+b.VIP.PortID+" of "+b.VIP.Address+" does not exist", "")
	case f.vipPortGone.Value:
		return broken(hopVIP, "port "+b.VIP.PortID+" of "+b.VIP.Address+" does not exist", "The VIP port was deleted, so nothing responds at this address.", f.missingVIPPortFix()...)
	}
	var hops []Hop
	for _, vip := range f.vips() {
		hops = append(hops, f.vipPortHop(vip))
	}
	return mergeParallel(hops)
}

// whenActive returns fix if the load balancer is ACTIVE, and otherwise the advice to wait. In any other state, Octavia
// rejects changes to its parts with status 409 (MUTABLE_STATUSES in octavia/common/constants.py).
func (f *serviceFacts) whenActive(fix ...text.Command) []text.Command {
	b := f.balancer.Value
	if b.Provisioning == tree.Active {
		return fix
	}
	return []text.Command{
		text.Commandf("# Octavia rejects changes while the load balancer is %s. When it is ACTIVE, run:", b.Provisioning),
		text.Commandf("underlay explain %s -n %s", "svc/"+f.service.Name, f.service.Namespace),
	}
}

// missingVIPPortFix returns the fix for a load balancer whose VIP port was deleted.
func (f *serviceFacts) missingVIPPortFix() []text.Command {
	b := f.balancer.Value
	if b.Provisioning.Pending() {
		return f.whenActive()
	}
	// The controller manager fails over or replaces a load balancer only if it is in ERROR.
	t := f.repairTarget(serviceRepair{mends: balancerDown, reconciled: b.Provisioning == tree.Failed && !f.config.LoadBalancer.DisableAutoReplace})
	switch {
	case b.Provider != tree.OVN: // the ovn provider does not support failover
		fix := advice.NewRepair("have an administrator fail over load balancer "+b.ID,
			text.Commandf("openstack loadbalancer failover --wait %s", b.ID),
			"the amphorae are replaced, which closes their connections", manualVIPPort).
			FollowedBy("# on most clouds, only administrators can run that command", seeManual(manualVIPPort)).Lines(t)
		if f.whyNotDelete != nil {
			fix = append(fix, text.Commandf("# do not delete the load balancer: %s", f.whyNotDelete))
		}
		return fix
	case f.whyNotDelete != nil:
		return []text.Command{text.Commandf("# the Service needs a new load balancer, but do not delete this one yet: %s", f.whyNotDelete)}
	}
	return advice.NewRepair("delete load balancer "+b.ID+", which Underlay then recreates",
		text.Commandf("openstack loadbalancer delete --cascade %s", b.ID), "the Service has no load balancer until Underlay has created a new one", manualVIPPort).Lines(t)
}

func (f *serviceFacts) vipPortHop(vip tree.VIP) Hop {
	port := f.portIndex.Port(vip.PortID)
	if b := f.balancer.Value; b.Provider == tree.OVN && vip.Address != b.VIP.Address { // it has a port of its own, which Octavia does not report
		port = lists.Find(f.portIndex.WithAddress(vip.Address), func(p *neutron.Port) bool { return strings.HasSuffix(p.Name, b.ID) })
	}
	switch {
	case port == nil && cmp.Or(f.ports.Err, f.vipPortGone.Err) != nil:
		return unknown(hopVIP, cmp.Or(f.ports.Err, f.vipPortGone.Err))
	case port == nil:
		return ok(hopVIP, vip.Address+" (the port belongs to another project)")
	case subnetOf(port, vip.Address) == "":
		return broken(hopVIP, "port "+port.ID+" no longer has the address "+vip.Address, "The addresses of the port were changed.",
			text.Commandf("openstack port set --fixed-ip ip-address=%s %s", vip.Address, port.ID))
	}
	bound := port.ID
	if f.balancer.Value.Provider != tree.OVN {
		bound = "" // the VIP port of amphorae only reserves the address, and is always disabled
	}
	return mergeWorst(ok(hopVIP, vip.Address), f.disabledHop(hopVIP, bound, port.NetworkID), f.vipGroupsHop(vip, port))
}

func (f *serviceFacts) balancerHop(m *backends) Hop {
	b := f.balancer.Value
	if f.balancer.Err != nil {
		return unknown(hopBalancer, f.balancer.Err)
	}
	if b == nil {
		return f.noBalancerHop()
	}
	evidence := fmt.Sprintf("%s, %s, %s", b.ID, b.Provisioning, b.Operating)
	switch {
	case b.Provisioning.Pending() && f.stuck(b.UpdatedAt):
		return broken(hopBalancer, evidence+" since "+b.UpdatedAt, "An Octavia operation has been pending for more than ten minutes and blocks all changes. Only your OpenStack administrator can reset it.",
			text.Commandf("openstack loadbalancer show %s", b.ID), "# send this ID to your OpenStack administrator").unlessServing(b.Serves())
	case f.service.DeletionTimestamp != nil:
		return f.deletionHop(b.ID)
	case b.Provisioning == tree.Failed:
		return broken(hopBalancer, evidence, f.causeOfError(), f.failedBalancerFix()...).unlessServing(b.Serves())
	case b.Provisioning.Pending():
		return waiting(hopBalancer, evidence+": an Octavia operation is in progress")
	case b.AdminUp != nil && !*b.AdminUp:
		return broken(hopBalancer, evidence+", disabled", "The load balancer was disabled.", text.Commandf("openstack loadbalancer set --enable --wait %s", b.ID))
	}
	return f.operatingHop(m, evidence)
}

// failedBalancerFix returns the fix for a load balancer whose status is ERROR or OFFLINE. It has no failover, because such
// a load balancer may still forward traffic.
func (f *serviceFacts) failedBalancerFix() []text.Command {
	b := f.balancer.Value
	fix := []text.Command{text.Commandf("openstack loadbalancer status show %s", b.ID), "# send this ID to your OpenStack administrator"}
	if b.Provider == tree.OVN || f.preview.Value.NeverStarted {
		return fix
	}
	return append(fix, seeManual(manualFailover))
}

// reasonFailed is the reason of the LoadBalancerReady condition after a failure in the cloud.
const reasonFailed = "Failed"

// causeOfError says what the controller manager will do about a load balancer in ERROR. It prefers the Service's condition
// to the dry run, because a running controller manager has observed the load balancer's statistics for several minutes.
func (f *serviceFacts) causeOfError() string {
	ready := meta.FindStatusCondition(f.service.Status.Conditions, loadbalancer.ConditionReady)
	switch verdict := f.preview.Value.Repair; {
	case ready != nil && !f.controllerHop.Faulty() && ready.Reason == reasonFailed:
		return "The controller manager reports: " + ready.Message
	case verdict != "":
		return "The " + verdict + "."
	}
	return "The last operation on the load balancer failed. Octavia's logs show the reason."
}

// unlessServing downgrades a fault to a warning if traffic passes despite it.
func (h Hop) unlessServing(serves bool) Hop { return h.degradedIf(serves).losslessIf(serves) }

// isChanging reports whether Octavia or the controller manager is changing the load balancer, and is not stuck. The load
// balancer must exist. It is ACTIVE between the steps of a change.
func (f *serviceFacts) isChanging() bool {
	b := f.balancer.Value
	betweenSteps := b.Provisioning == tree.Active && f.isProvisioning()
	return (b.Provisioning.Pending() || betweenSteps) && !f.stuck(b.UpdatedAt)
}

// operatingHop checks the operating status of a load balancer that is provisioned and enabled.
func (f *serviceFacts) operatingHop(m *backends, evidence string) Hop {
	b := f.balancer.Value
	// The status of a shared load balancer may be caused by another Service.
	alone := f.isOnlyUser()
	// An amphora reports a listener at its connection limit as DEGRADED
	// (octavia/amphorae/drivers/health/heartbeat_udp.py).
	limited := slices.ContainsFunc(f.assignment.Listeners, func(l tree.Listener) bool { return ptr.Deref(l.Settings.ConnectionLimit, -1) >= 0 })
	switch {
	case f.scaledToZero() && b.Operating != tree.Offline:
		return ok(hopBalancer, evidence)
	case m.anyFailing():
		return affected(hopBalancer, evidence, "")
	case b.Operating == tree.Degraded && alone && limited && !slices.ContainsFunc(m.all, func(b backend) bool { return b.member.Operating == tree.Unhealthy }):
		return broken(hopBalancer, evidence, "All members are healthy, so a listener has reached its connection limit, and new clients have to wait.",
			text.Commandf("openstack loadbalancer stats show %s", b.ID), "# raise the limit in the annotation loadbalancer.openstack.org/connection-limit").asIndependentFault()
	case (b.Operating == tree.Offline || b.Operating == tree.Unhealthy && alone) && f.awaitsHeartbeat():
		return waiting(hopBalancer, evidence+": the load balancer has just changed, and Octavia is waiting for its next heartbeat")
	case b.Operating == tree.Offline:
		return affected(hopBalancer, evidence, "Octavia's health manager receives no heartbeats from the load balancer: its amphorae no longer exist or cannot reach Octavia.", f.failedBalancerFix()...)
	case b.Operating == tree.Unhealthy && alone:
		return affected(hopBalancer, evidence, "Octavia reports that the load balancer is not working, although no member is unhealthy.", f.failedBalancerFix()...)
	}
	return ok(hopBalancer, evidence)
}

// awaitsHeartbeat reports whether the load balancer has changed within Octavia's default heartbeat_timeout. Until its
// next heartbeat, its operating status is that from before the change.
func (f *serviceFacts) awaitsHeartbeat() bool {
	age, known := f.age(f.balancer.Value.UpdatedAt)
	return known && age < time.Minute
}

// deletionHop checks a Service that is being deleted and still has a load balancer.
func (f *serviceFacts) deletionHop(id string) Hop {
	evidence := "the Service is being deleted, and " + id + " still exists"
	if !f.controllerHop.Faulty() && f.now.Sub(f.service.DeletionTimestamp.Time) < time.Minute {
		return waiting(hopBalancer, evidence)
	}
	return f.notReconciledHop(hopBalancer, evidence, "The Service is not removed until the controller manager has deleted its load balancer.", "DeleteLoadBalancerFailed")
}

// noBalancerHop explains why the Service has no load balancer. It looks for the cause in the Service's configuration
// first, and then in its events.
func (f *serviceFacts) noBalancerHop() Hop {
	evidence := "the load balancer has not been created"
	if id := f.assignment.MissingID; id != "" {
		evidence = id + " does not exist"
	}
	failed := latestMessage(f.warnings.Value, "SyncLoadBalancerFailed") != "" || f.controllerHop.Faulty() || f.preview.Value.Err != nil
	switch invalid := f.preview.Value.InvalidErr; {
	case f.service.DeletionTimestamp != nil:
		return waiting(hopBalancer, evidence+": the Service is being deleted")
	case invalid != nil:
		return broken(hopBalancer, evidence, "The Service's configuration is invalid: "+strings.Join(strings.Fields(invalid.Error()), " "),
			f.describeCommand(), correctManifest)
	case f.assignment.Refused != nil:
		return broken(hopBalancer, evidence, "The Service was rejected: "+f.assignment.Refused.Error(), f.describeCommand(), correctManifest)
	case !failed && f.now.Sub(f.service.CreationTimestamp.Time) < time.Minute:
		return waiting(hopBalancer, evidence+": the Service is new")
	}
	return f.notReconciledHop(hopBalancer, evidence, "The Service is not being reconciled: the controller manager is not running, or its log shows the reason.")
}

// stuck reports whether an operation that began at the given time should have finished.
func (f *serviceFacts) stuck(since string) bool {
	age, _ := f.age(since)
	return age > stuckAfter
}

// age returns the time since one of Octavia's timestamps. known is false if the timestamp cannot be parsed.
func (f *serviceFacts) age(since string) (_ time.Duration, known bool) {
	at := cloud.ParseTime(since)
	if at.IsZero() {
		return 0, false
	}
	return f.now.Sub(at), true
}
