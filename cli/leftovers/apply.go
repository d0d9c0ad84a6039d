package leftovers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// Cloud has the API calls that a cleanup needs.
type Cloud interface {
	cloudapi.Cloud
	// FindFloatingIP returns the floating IP with an ID, or nil if it does not exist.
	FindFloatingIP(ctx context.Context, id string) (*tree.FloatingIP, error)
	// PortAge returns the time since the port was created. It returns cloud.ErrUnsupported if Neutron does not report
	// the creation time.
	PortAge(ctx context.Context, id string) (time.Duration, error)
	DeletePort(ctx context.Context, id string) error
}

// Remover applies the steps of the Jobs that Find and FindOrphans return. It is safe for concurrent use.
type Remover struct {
	// Allow, if set, is called immediately before each attempt to apply a step. If it returns an error, the step fails.
	// It is not called for a DeleteStrayPort step, which has its own checks in deleteStrayPort.
	Allow func(context.Context, step.Step) error

	cloud   Cloud
	applier *apply.Applier
}

// NewRemover returns a Remover. It makes no API call.
func NewRemover(c Cloud) *Remover {
	ordered := writesFirst{c}
	return &Remover{cloud: ordered, applier: &apply.Applier{Cloud: ordered, Inventory: inventory.New(c)}}
}

// writesFirst is a Cloud whose reads of load balancers and of single floating IPs let other requests pass while they wait
// for the rate limit. However many steps run at once, a write then follows the read that checks it without a long delay.
type writesFirst struct{ Cloud }

// LoadBalancers implements Cloud.
func (c writesFirst) LoadBalancers(ctx context.Context, query cloudapi.BalancerQuery) ([]tree.Balancer, error) {
	return c.Cloud.LoadBalancers(cloud.WithPriority(ctx, cloud.Normal, nil), query)
}

// FindFloatingIP implements Cloud.
func (c writesFirst) FindFloatingIP(ctx context.Context, id string) (*tree.FloatingIP, error) {
	return c.Cloud.FindFloatingIP(cloud.WithPriority(ctx, cloud.Normal, nil), id)
}

// Apply applies one step of a job, and waits until Octavia has finished any change to a load balancer. It returns nil if
// the resource is already deleted, and an error if somebody has started to use the resource since it was read.
func (r *Remover) Apply(ctx context.Context, job Job, s step.Step) error {
	if _, ok := s.(plan.DeleteFloatingIP); ok {
		job.BalancerID = "" // An earlier step has already deleted the load balancer.
	}
	return r.applier.CleanUp(ctx, job.BalancerID, func(b *tree.Balancer) (step.Step, error) {
		current, err := r.recheckStep(ctx, job, s, b)
		if err == nil && current != nil && r.Allow != nil {
			err = r.Allow(ctx, s)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s, err)
		}
		return current, nil
	})
}

// recheckStep checks that a step is still needed and safe, because the cloud might have changed since the job was
// planned. It returns the step to apply, nil if nothing is left to do, or an error if the step is unsafe. b is the
// current state of the job's load balancer, or nil.
//
// For a DeleteStrayPort step, which the applier does not support, recheck deletes the port itself and returns no step.
func (r *Remover) recheckStep(ctx context.Context, job Job, s step.Step, b *tree.Balancer) (step.Step, error) {
	switch s := s.(type) {
	case plan.DeleteFloatingIP:
		return s, checkFloatingIPStillDeletable(ctx, r.cloud, s.ID, job.VIPPortID)
	case plan.DescribeFloatingIP:
		if job.BalancerID == "" {
			return recheckFloatingIPOwner(ctx, r.cloud, s)
		}
	case plan.SetPortGroups:
		return refreshPortStep(ctx, r.cloud, s)
	case DeleteStrayPort: // The applier does not support this step, because reconciling a Service never needs it.
		return nil, cloud.IgnoreNotFound(deleteStrayPort(ctx, r.cloud, s))
	}
	update, _ := s.(plan.UpdateLoadBalancer)
	switch {
	case job.BalancerID == "":
	case b == nil, update.Tags != nil && slices.Equal(b.Tags, update.Tags):
		return nil, nil
	case !slices.Equal(b.Tags, job.Tags):
		return nil, fmt.Errorf("the tags of load balancer %s have changed, so others may use it now; run the command again", b.ID)
	}
	return s, nil
}

// checkFloatingIPStillDeletable returns an error if somebody has attached the floating IP to another port, or marked it
// as kept, since it was listed. vipPortID, if not empty, is the one port to which it is allowed to be attached: the VIP
// port of the load balancer that the job deletes.
func checkFloatingIPStillDeletable(ctx context.Context, c Cloud, id, vipPortID string) error {
	switch f, err := c.FindFloatingIP(ctx, id); {
	case err != nil:
		return err
	case f != nil && f.PortID != "" && f.PortID != vipPortID:
		return fmt.Errorf("it is now attached to port %s", f.PortID)
	case f != nil && (strings.HasPrefix(f.Description, owner.KeptPrefix) || owner.HasKeepRequest(f.Description)):
		return errors.New("it was marked as kept after it was listed")
	}
	return nil
}

// recheckFloatingIPOwner returns the step if it can still be applied. It returns nil if the floating IP is deleted, and
// an error if the floating IP now belongs to another cluster.
func recheckFloatingIPOwner(ctx context.Context, c Cloud, s plan.DescribeFloatingIP) (step.Step, error) {
	f, err := c.FindFloatingIP(ctx, s.ID)
	if err != nil || f == nil {
		return nil, err
	}
	if current := owner.DescribedCluster(f.Description); current != "" && current != owner.DescribedCluster(s.Description) {
		return nil, errors.New("it now belongs to another cluster")
	}
	return s, nil
}

// refreshPortStep updates the step with the port's current security groups and revision. It returns nil if the port is
// deleted, or no longer has any of the groups to remove.
func refreshPortStep(ctx context.Context, c Cloud, s plan.SetPortGroups) (step.Step, error) {
	// A cached list of ports is enough. The cache includes this process's own writes. If somebody else has changed the
	// port, the write fails its revision check and the port is read again.
	ports, err := c.Ports(ctx, time.Hour)
	if err != nil {
		return nil, err
	}
	for _, port := range ports {
		if port.ID == s.PortID && slices.ContainsFunc(port.SecurityGroupIDs, func(id string) bool { return slices.Contains(s.Remove, id) }) {
			s.GroupIDs, s.Revision = port.SecurityGroupIDs, port.Revision
			return s, nil
		}
	}
	return nil, nil
}
