package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	"underlay/internal/text"
	"underlay/internal/timestamp"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// missingHop is a hop of a load balancer that is not there, or could not be read.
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
	case f.vipPortGone.Value:
		return broken(hopVIP, "port "+b.VIP.PortID+" of "+b.VIP.Address+" does not exist", "The VIP port was deleted, so nothing responds at this address.", f.rebuild()...)
	}
	var hops []Hop
	for _, vip := range f.vips() {
		hops = append(hops, f.vipPortHop(vip))
	}
	return inParallel(hops)
}

// whenActive returns commands that change parts of the load balancer, unless Octavia would answer them with 409
// (MUTABLE_STATUSES in octavia/common/constants.py).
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

// rebuild gives the load balancer a VIP port again.
func (f *serviceFacts) rebuild() []text.Command {
	b := f.balancer.Value
	if b.Provisioning.Pending() {
		return f.whenActive()
	}
	failover := text.Commandf("openstack loadbalancer failover --wait %s", b.ID)
	remove := text.Commandf("openstack loadbalancer delete --cascade %s", b.ID)
	switch {
	case f.irreplaceable != nil && b.Provider == tree.OVN: // it has no failover
		return []text.Command{text.Commandf("# the Service needs a new load balancer, but do not delete this one yet: %s", f.irreplaceable)}
	case f.irreplaceable != nil:
		return []text.Command{failover, text.Commandf("# on most clouds, only administrators can run that command. Do not delete the load balancer: %s", f.irreplaceable)}
	case b.Provider == tree.OVN:
		return []text.Command{"# delete the load balancer, and Underlay creates a new one:", remove}
	}
	return []text.Command{failover, "# on most clouds, only administrators can run that command. Otherwise, delete the load balancer, and Underlay creates a new one:", "# " + remove}
}

func (f *serviceFacts) vipPortHop(vip tree.VIP) Hop {
	port := f.portIndex.Port(vip.PortID)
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
	return worst(ok(hopVIP, vip.Address), f.disabledHop(hopVIP, bound, port.NetworkID), f.vipGroupsHop(vip, port))
}

func (f *serviceFacts) balancerHop(m *backends) Hop {
	b := f.balancer.Value
	if f.balancer.Err != nil {
		return unknown(hopBalancer, f.balancer.Err)
	}
	if b == nil {
		return f.noBalancer()
	}
	evidence := fmt.Sprintf("%s, %s, %s", b.ID, b.Provisioning, b.Operating)
	failover := []text.Command{text.Commandf("openstack loadbalancer failover --wait %s", b.ID), "# if that is denied, send this ID to your OpenStack administrator"}
	if b.Provider == tree.OVN {
		failover = []text.Command{text.Commandf("openstack loadbalancer status show %s", b.ID), "# send this ID to your OpenStack administrator"}
	}
	switch {
	case b.Provisioning.Pending() && f.stuck(b.UpdatedAt):
		return broken(hopBalancer, evidence+" since "+b.UpdatedAt, "An Octavia operation has been pending for more than ten minutes and blocks all changes. Only your OpenStack administrator can reset it.",
			text.Commandf("openstack loadbalancer show %s", b.ID), "# send this ID to your OpenStack administrator")
	case f.service.DeletionTimestamp != nil:
		return f.deletionHop(b.ID)
	case b.Provisioning == tree.Failed:
		return broken(hopBalancer, evidence, "The last operation on the load balancer failed. Octavia's logs show the reason."+f.repairVerdict(), failover...)
	case b.Provisioning.Pending():
		return waiting(hopBalancer, evidence+": an Octavia operation is in progress")
	case b.AdminUp != nil && !*b.AdminUp:
		return broken(hopBalancer, evidence+", disabled", "The load balancer was disabled.", text.Commandf("openstack loadbalancer set --enable --wait %s", b.ID))
	}
	return f.operatingHop(m, evidence, failover)
}

// reasonFailed is that of the condition LoadBalancerReady after a failure in the cloud.
const reasonFailed = "Failed"

// repairVerdict returns the sentences that say what becomes of a broken load balancer, or "". A running controller manager
// has watched the statistics for minutes, so its condition comes before the dry run.
func (f *serviceFacts) repairVerdict() string {
	verdict := f.preview.Value.Repair
	ready := meta.FindStatusCondition(f.service.Status.Conditions, loadbalancer.ConditionReady)
	if ready != nil && !f.running.Faulty() && ready.Reason == reasonFailed {
		return " The controller manager reports: " + ready.Message
	}
	if verdict == "" {
		return ""
	}
	return " The " + verdict
}

// operatingHop checks what Octavia reports of a load balancer that should work.
func (f *serviceFacts) operatingHop(m *backends, evidence string, failover []text.Command) Hop {
	b := f.balancer.Value
	alone := len(f.listeners.Value) == len(f.holding.Listeners) // else its status may be another Service's
	// An amphora reports a full listener as DEGRADED (octavia/amphorae/drivers/health/heartbeat_udp.py).
	limited := slices.ContainsFunc(f.holding.Listeners, func(l tree.Listener) bool { return ptr.Deref(l.Settings.ConnectionLimit, -1) >= 0 })
	switch {
	case f.scaledToZero() && b.Operating != tree.Offline:
		return ok(hopBalancer, evidence)
	case m.failing():
		return affected(hopBalancer, evidence, "")
	case b.Operating == tree.Degraded && alone && limited && !slices.ContainsFunc(m.all, func(b backend) bool { return b.member.Operating == tree.Unhealthy }):
		return broken(hopBalancer, evidence, "All members are healthy, so a listener has reached its connection limit, and new clients have to wait.",
			text.Commandf("openstack loadbalancer stats show %s", b.ID), "# raise the limit in the annotation loadbalancer.openstack.org/connection-limit").asAside()
	case (b.Operating == tree.Offline || b.Operating == tree.Unhealthy && alone) && f.awaitsHeartbeat():
		return waiting(hopBalancer, evidence+": the load balancer has just changed, and Octavia is waiting for its next heartbeat")
	case b.Operating == tree.Offline:
		return affected(hopBalancer, evidence, "Octavia's health manager receives no heartbeats from the load balancer: its amphorae no longer exist or cannot reach Octavia.", failover...)
	case b.Operating == tree.Unhealthy && alone:
		return affected(hopBalancer, evidence, "Octavia reports that the load balancer is not working, although no member is unhealthy.", failover...)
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
	if !f.running.Faulty() && f.now.Sub(f.service.DeletionTimestamp.Time) < time.Minute {
		return waiting(hopBalancer, evidence)
	}
	return f.waitsForController(hopBalancer, evidence, "The Service is not removed until the controller manager has deleted its load balancer.", "DeleteLoadBalancerFailed")
}

// noBalancer finds the reason in the Service, else in its events.
func (f *serviceFacts) noBalancer() Hop {
	evidence := "the load balancer has not been created"
	if id := f.holding.MissingID; id != "" {
		evidence = id + " does not exist"
	}
	_, invalid := spec.Read(spec.Input{
		Service: f.service, Nodes: Pointers(f.nodes.Value), Config: f.config.LoadBalancer, Classes: f.config.LoadBalancerClasses, Cluster: f.cluster, Endpoints: f.endpoints.Value,
	})
	failed := latestMessage(f.warnings.Value, "SyncLoadBalancerFailed") != "" || f.running.Faulty() || f.preview.Value.Err != nil
	switch {
	case f.service.DeletionTimestamp != nil:
		return waiting(hopBalancer, evidence+": the Service is being deleted")
	case invalid != nil:
		return broken(hopBalancer, evidence, "The Service's configuration is invalid: "+strings.Join(strings.Fields(invalid.Error()), " "),
			f.kubectl("edit"))
	case f.holding.Refused != nil:
		return broken(hopBalancer, evidence, "The Service was rejected: "+f.holding.Refused.Error(), f.kubectl("edit"))
	case !failed && f.now.Sub(f.service.CreationTimestamp.Time) < time.Minute:
		return waiting(hopBalancer, evidence+": the Service is new")
	}
	return f.waitsForController(hopBalancer, evidence, "The Service is not being reconciled: the controller manager is not running, or its log shows the reason.")
}

// stuck reports whether an operation that began at the given time should have finished.
func (f *serviceFacts) stuck(since string) bool {
	age, _ := f.age(since)
	return age > stuckAfter
}

// age returns how long ago a timestamp of Octavia is.
func (f *serviceFacts) age(since string) (_ time.Duration, known bool) {
	at := timestamp.Parse(since)
	if at.IsZero() {
		return 0, false
	}
	return f.now.Sub(at), true
}
