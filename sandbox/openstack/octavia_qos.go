package openstack

// The QoS policy of a VIP: qos_policy_exists in octavia/common/validate.py.

var errNoQoS = lbInvalid("VIP QoS policy is not allowed in this deployment.")

// AddQoSPolicy adds a QoS policy of a project, with "" of the plain member's, and returns its ID. Until the first call,
// Octavia behaves as if Neutron lacked the extension qos. Neutron's API does not show the policy.
//
// Octavia reads a policy with the caller's token, so access rules must allow GET /v2.0/qos/policies/{id}.
// To set the policy as a user would, call EditLoadBalancer with vip_qos_policy_id.
func (c *Cloud) AddQoSPolicy(projectID string) string {
	return adminChange(c, "add QoS policy", func(o *octavia) (string, error) {
		id := newID()
		o.qosPolicies[id] = c.neutron.owner(projectID)
		return id, nil
	})
}

// checkQoSPolicy refuses a policy that the caller cannot read.
func (o *octavia) checkQoSPolicy(c caller, id string) error {
	if len(o.qosPolicies) == 0 {
		return errNoQoS
	}
	project, found := o.qosPolicies[id]
	visible := found && (c.admin || c.project == project)
	if !visible || !o.cloud.neutron.reads(c, "qos/policies", id) {
		return lbMissingPart("qos_policy", id)
	}
	return nil
}

// checkQoSUpdate checks the policy of a PUT, unless the load balancer has it already. Even null needs the extension.
func (o *octavia) checkQoSUpdate(c caller, b *loadBalancer, in lbBody) error {
	switch id := in.text("vip_qos_policy_id"); {
	case in.has("vip_qos_policy_id") && len(o.qosPolicies) == 0:
		return errNoQoS
	case id == "" || id == b.values.text("vip_qos_policy_id"):
		return nil
	default:
		return o.checkQoSPolicy(c, id)
	}
}
