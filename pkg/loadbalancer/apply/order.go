package apply

import (
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// mustRereadCloudBetween reports whether the cloud has to be read between two steps. Octavia applies changes
// asynchronously, so an accepted change can still fail. Nothing is therefore removed, switched or made public until the
// earlier writes are known to have succeeded.
func (r *jobRun) mustRereadCloudBetween(last, next step.Step) bool {
	if step.Is[plan.StoreCertificate](last) {
		// Later steps need the Barbican references of the stored certificates, which only a new plan contains.
		return !step.Is[plan.StoreCertificate](next)
	}
	if plan.WritesTLS(last) {
		return true
	}
	switch s := next.(type) {
	case plan.DeleteListener, plan.DeletePool, plan.DeleteLoadBalancer:
		return r.addedOrChanged
	case plan.UpdateLoadBalancer:
		return r.wroteOctavia
	case plan.UpdateListener:
		return r.addedOrChanged && s.Pool != nil
	case plan.SetPortGroups:
		return r.wroteOctavia && r.lastOperation != inventory.Delete && s.Add == nil
	case plan.CreateFloatingIP, plan.AttachFloatingIP:
		return !r.canAttachFloatingIPNow()
	case plan.DeleteFloatingIP, plan.DetachFloatingIP, plan.DeleteRule, plan.DeleteSecurityGroup, plan.DeleteCertificate:
		return r.wroteOctavia && r.lastOperation != inventory.Delete // A deletion was already verified by waiting for it.
	default:
		return false
	}
}

// canAttachFloatingIPNow reports whether a floating IP can be attached without reading the load balancer again.
//
// Most providers allow attaching it while the load balancer is being created. With ovn, the floating IP would then be
// missing for some Service ports: the provider creates one OVN load balancer per transport protocol, and copies the
// floating IP from the first of them when it creates the next (ovn_octavia_provider/helper.py, _find_ovn_lbs and
// vip_port_update_handler).
func (r *jobRun) canAttachFloatingIPNow() bool {
	if r.balancer != nil && r.balancer.Provider == tree.OVN {
		return !r.wroteOctavia && !r.hasEarlierChangePending()
	}
	return !r.wroteOctavia || r.lastOperation == inventory.Create
}
