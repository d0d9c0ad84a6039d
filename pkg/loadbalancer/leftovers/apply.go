package leftovers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// Cloud is what a clean-up needs of the cloud.
type Cloud interface {
	cloudapi.Cloud
	// PortAge returns the time since the port was created; cloud.ErrUnsupported if Neutron does not report it.
	PortAge(ctx context.Context, id string) (time.Duration, error)
	DeletePort(ctx context.Context, id string) error
}

// ReadProject reads the project: six list calls. A cloud without Octavia has no load
// balancers.
func ReadProject(ctx context.Context, c Cloud) (p Project, err error) {
	p.Balancers, err = c.LoadBalancers(ctx, cloudapi.BalancerQuery{})
	without := errors.Is(err, cloud.ErrUnsupported)
	if err == nil {
		p.Listeners, err = c.Listeners(ctx, "")
	}
	if err == nil {
		p.Pools, err = c.Pools(ctx, "")
	}
	if err != nil && !without {
		return Project{}, fmt.Errorf("list load balancers: %w", err)
	}
	if p.FloatingIPs, err = c.FloatingIPs(ctx, ""); err != nil {
		return Project{}, fmt.Errorf("list floating IPs: %w", err)
	}
	if p.Groups, err = c.SecurityGroups(ctx, ""); err != nil {
		return Project{}, fmt.Errorf("list security groups: %w", err)
	}
	if p.Ports, err = c.Ports(ctx, 0); err != nil {
		return Project{}, fmt.Errorf("list ports: %w", err)
	}
	return p, nil
}

// Remover applies the steps of jobs. It is safe for concurrent use.
type Remover struct {
	// Allow, if set, is called last before each attempt at a step; an error ends the step.
	Allow func(context.Context, step.Step) error

	cloud   Cloud
	applier *apply.Applier
}

// NewRemover returns a Remover. It makes no call.
func NewRemover(c Cloud) *Remover {
	return &Remover{cloud: c, applier: &apply.Applier{Cloud: c, Inventory: inventory.New(c)}}
}

// Apply applies one step of a job and returns when it is done: for a load
// balancer, when Octavia has finished. It returns nil for an object that is
// deleted already, and an error for one that is in use since it was read.
func (r *Remover) Apply(ctx context.Context, job Job, s step.Step) error {
	if _, ok := s.(plan.DeleteFloatingIP); ok {
		job.BalancerID = "" // an earlier step has deleted it
	}
	return r.applier.CleanUp(ctx, job.BalancerID, func(b *tree.Balancer) (step.Step, error) {
		now, err := r.recheck(ctx, job, s, b)
		if err == nil && now != nil && r.Allow != nil {
			err = r.Allow(ctx, s)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s, err)
		}
		return now, nil
	})
}

// recheck compares a step with the cloud as it is now; b is the job's load balancer. It returns the step
// to apply, nil if nothing is left to do, or an error if the step may not be applied any more.
func (r *Remover) recheck(ctx context.Context, job Job, s step.Step, b *tree.Balancer) (step.Step, error) {
	switch s := s.(type) {
	case plan.DeleteFloatingIP:
		return s, checkUnattached(ctx, r.cloud, s.ID, job.VIPPortID)
	case plan.DescribeFloatingIP:
		if job.BalancerID == "" {
			return unlessRemarked(ctx, r.cloud, s)
		}
	case plan.SetPortGroups:
		return onCurrentPort(ctx, r.cloud, s)
	case DeleteStrayPort: // no plan of a Service has it, so the applier does not know it
		return nil, cloud.IgnoreNotFound(deleteStray(ctx, r.cloud, s))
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

// checkUnattached returns nil if the floating IP is on no port, or still on that of the
// deleted load balancer: somebody may have attached it elsewhere since it was read.
func checkUnattached(ctx context.Context, c Cloud, id, vipPortID string) error {
	all, err := c.FloatingIPs(ctx, "")
	if err != nil {
		return err
	}
	switch f := lists.First(all, func(f tree.FloatingIP) bool { return f.ID == id }); {
	case f != nil && f.PortID != "" && f.PortID != vipPortID:
		return fmt.Errorf("it is now attached to port %s", f.PortID)
	case f != nil && strings.HasPrefix(f.Description, owner.KeptPrefix):
		return errors.New("it was marked as kept after it was listed")
	}
	return nil
}

// unlessRemarked returns the step; nil if the floating IP is gone, and an error if it is another cluster's by now.
func unlessRemarked(ctx context.Context, c Cloud, s plan.DescribeFloatingIP) (step.Step, error) {
	all, err := c.FloatingIPs(ctx, "")
	f := lists.First(all, func(f tree.FloatingIP) bool { return f.ID == s.ID })
	if err != nil || f == nil {
		return nil, err
	}
	if now := owner.DescribedCluster(f.Description); now != "" && now != owner.DescribedCluster(s.Description) {
		return nil, errors.New("it now belongs to another cluster")
	}
	return s, nil
}

// onCurrentPort returns the step for the port as it is now; nil if the port or its groups are gone.
func onCurrentPort(ctx context.Context, c Cloud, s plan.SetPortGroups) (step.Step, error) {
	ports, err := c.Ports(ctx, time.Hour) // reflects every write; a port that changed is read again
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
