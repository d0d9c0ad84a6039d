package observe

import (
	"time"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Observation is the actual and the desired state of one Service. Other packages read its fields, and change it only
// through its methods.
type Observation struct {
	Kube KubeState
	// Assigned describes the cloud resources that the Service is allowed to use.
	Assigned assign.Grant
	// Intent holds the Service's parsed settings, from which desired is computed.
	Intent  spec.Intent
	Actual  tree.Actual
	Desired tree.Desired
	// certificates is the Set from which actual.Certificates was read.
	certificates *certificates.Set
	// Children summarizes the state of the load balancer's listeners, pools, members and health monitors.
	Children retry.Parts
	// Notices are the warnings to record as events on the Service.
	Notices []spec.Notice
	// InvalidErr describes the Service's invalid settings.
	InvalidErr error
	// ReliableValues marks the desired members and source ranges as safe to apply although other settings are invalid (see
	// InvalidErr).
	ReliableValues plan.Certain
	references     referenceChecker
	// DeniedErr describes the requested resources that the Service cannot have now, such as another Service's port.
	DeniedErr error
	// ProjectBalancers lists all load balancers of the project, without their child resources.
	ProjectBalancers []*tree.Balancer
	// projectGroups lists all security groups of the project. It is nil if they were not read.
	projectGroups []*neutron.SecurityGroup
	Health        health.Status
	// Repair is set by AddRepair. Until then, it describes a load balancer that needs no repair.
	Repair Repair
	// replaced is the load balancer whose replacement this observation simulates, or nil.
	replaced *tree.Balancer
	// NodeSearchWait is the time until the health checks show whether other nodes must be tried, or 0.
	NodeSearchWait time.Duration
}

// BalancerID returns the ID of the Service's load balancer, or "".
func (observed *Observation) BalancerID() string {
	if observed.Actual.Balancer == nil {
		return ""
	}
	return observed.Actual.Balancer.ID
}

// BlockingError returns the problems that no step can fix, such as invalid settings and conflicts with other Services.
func (observed *Observation) BlockingError() error {
	switch {
	case observed.Desired.Gone:
		return cloud.Join(observed.InvalidErr, observed.Assigned.Refused, plan.CheckDeletion(observed.Desired, observed.Actual))
	case observed.InvalidErr != nil:
		return cloud.Join(observed.InvalidErr, observed.Assigned.Refused)
	default:
		return cloud.Join(observed.Assigned.Refused, observed.DeniedErr, observed.Repair.BrokenErr, plan.Check(observed.Desired, observed.Actual))
	}
}

// PlanSteps returns the API calls that lead from the actual to the desired state. It skips updates of a load balancer that
// cannot accept them, except during deletion.
func (observed *Observation) PlanSteps() []step.Step {
	steps := plan.Plan(observed.Desired, observed.Actual)
	switch {
	case observed.MayUpdateBalancer(), observed.Desired.Gone:
		return steps
	case observed.LacksConfigNeededBy(observed):
		// Some of the Service's settings are not applied yet, and the load balancer cannot be updated. Skip all other
		// steps as well: attaching a floating IP or a security group could expose a port that is not restricted yet.
		return nil
	default:
		return plan.Beside(steps, &observed.Actual)
	}
}

// RestrictionAndMemberSteps returns the steps that restrict client access and update pool members. These run even if other
// changes are blocked.
func (observed *Observation) RestrictionAndMemberSteps() (restrictions, members []step.Step) {
	actual := observed.Actual
	if !observed.MayUpdateBalancer() {
		// The load balancer must not be updated. The planner does not update one that is in ERROR, so give it a copy
		// with that status.
		actual.Balancer = new(*actual.Balancer)
		actual.Balancer.Provisioning = tree.Failed
	}
	return plan.Essentials(observed.Desired, actual, observed.ReliableValues)
}

// RemovesFloatingIPFirst reports whether the first step removes the floating IP of a Service that became internal.
func (observed *Observation) RemovesFloatingIPFirst(steps []step.Step) bool {
	return len(steps) > 0 && plan.Closes(&observed.Desired, steps[0])
}

// TargetBalancerID returns the ID of the load balancer that the first step applies to. It returns "" if there are no
// steps, or if that load balancer does not exist yet.
func (observed *Observation) TargetBalancerID(steps []step.Step) (id string) {
	if len(steps) > 0 {
		id, _ = plan.NewTargets(&observed.Actual).Of(steps[0])
	}
	return id
}

// AddNotices adds warnings about the Service.
func (observed *Observation) AddNotices(notices ...spec.Notice) {
	observed.Notices = append(observed.Notices, notices...)
}

// KeepMembers makes members the desired members of the pools, by port.
func (observed *Observation) KeepMembers(members map[tree.Key][]tree.Member) {
	for key, kept := range members {
		if l := observed.Desired.Balancer.Listener(key); l != nil && l.Pool != nil {
			l.Pool.Members = kept
		}
	}
}

// CanPlanFully reports whether all changes can be planned for the Service. It is false if the Service is invalid, or
// waits for a shared load balancer to be recreated. In those cases, only access restrictions and member updates are
// applied.
func (observed *Observation) CanPlanFully() bool {
	valid := observed.InvalidErr == nil || observed.Desired.Gone
	waits := observed.Assigned.Role != assign.Member && observed.Actual.Balancer == nil
	return valid && !waits
}

// AwaitsBalancerCreation reports whether the Service can get a load balancer, and that has yet to be created.
func (observed *Observation) AwaitsBalancerCreation() bool {
	b := observed.Actual.Balancer
	missing := b == nil || b.Provisioning == tree.PendingCreate || b.Provisioning == tree.PendingDelete
	return missing && !observed.Desired.Gone && observed.CanPlanFully()
}

// WithBalancer returns a copy of observed for planning on b instead of the serving load balancer. Pass nil to plan for
// a load balancer that has yet to be created.
func (observed *Observation) WithBalancer(b *tree.Balancer) *Observation {
	onSpare := *observed
	onSpare.Children = retry.Parts{}
	onSpare.Actual.Balancer, onSpare.Actual.Former, onSpare.Actual.NeverCreated = nil, nil, nil
	if b != nil {
		onSpare.Actual.Balancer = new(*b)
		// Clear the name so that messages show the ID, because the old and the new load balancer can have the same name.
		onSpare.Actual.Balancer.Name = ""
		onSpare.Actual.Aliases = map[string][]string{b.ID: observed.Actual.Aliases[observed.BalancerID()]}
	}
	return &onSpare
}

// WithDesired returns a copy of observed with another desired state.
func (observed *Observation) WithDesired(desired tree.Desired) *Observation {
	other := *observed
	other.Desired = desired
	return &other
}
