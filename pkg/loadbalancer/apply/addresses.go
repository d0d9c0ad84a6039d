package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// floatingIPTargetVIP returns the VIP that a floating IP maps to, or the zero value if the load balancer does not exist
// yet.
func (r *jobRun) floatingIPTargetVIP() tree.VIP {
	if r.balancer == nil {
		return tree.VIP{}
	}
	return r.balancer.Public()
}

func (r *jobRun) applyFloatingIPStep(ctx context.Context, s step.Step) error {
	switch s := s.(type) {
	case plan.CreateFloatingIP:
		return r.recordIfNoRouter(r.createFloatingIP(ctx, s), s.Intent.NetworkID)
	case plan.AttachFloatingIP:
		id, vip := cmp.Or(s.ID, r.createdFloatingIPID), r.floatingIPTargetVIP()
		if vip.PortID == "" || id == "" {
			return ErrOutdated
		}
		return r.recordIfNoRouter(r.updateFloatingIP(ctx, id, &vip, nil), s.NetworkID)
	case plan.MoveFloatingIP:
		return r.updateFloatingIP(ctx, s.ID, &s.To, nil)
	case plan.DetachFloatingIP:
		return r.updateFloatingIP(ctx, s.ID, &tree.VIP{}, nil)
	case plan.DescribeFloatingIP:
		return r.updateFloatingIP(ctx, s.ID, nil, &s.Description)
	case plan.DeleteFloatingIP:
		return r.deleteFloatingIP(ctx, s.ID)
	default:
		return fmt.Errorf("apply step %v: not a floating IP step", s)
	}
}

// createFloatingIP creates a floating IP, trying the requested subnets in order until one has a free address.
func (r *jobRun) createFloatingIP(ctx context.Context, s plan.CreateFloatingIP) error {
	intent, vip := s.Intent, r.floatingIPTargetVIP()
	if s.Unattached {
		vip = tree.VIP{}
	} else if vip.PortID == "" {
		return ErrOutdated
	}
	subnets := intent.SubnetIDs
	if len(subnets) == 0 {
		subnets = []string{""}
	}
	var failures []error
	for _, subnet := range subnets {
		created, err := r.Cloud.CreateFloatingIP(ctx, cloudapi.FloatingIPRequest{
			NetworkID: intent.NetworkID, SubnetID: subnet, Address: intent.Address, PortID: vip.PortID, FixedIP: vip.Address, Description: intent.Description,
		})
		if err == nil {
			r.createdFloatingIPID = created.ID
			r.Inventory.FloatingIPs.Put(created)
			return nil
		}
		failures = append(failures, err)
		subnetSpecific := errors.Is(err, cloud.ErrQuota) || errors.Is(err, cloud.ErrInvalid)
		if !subnetSpecific || errors.Is(err, cloudapi.ErrNoGateway) {
			break
		}
	}
	err := cloud.Join(failures...)
	// The Service might not need a floating IP at all, so add a hint to the quota error. Neutron checks the quota
	// first, and therefore reports it even if the VIP's network has no router and could not use a floating IP.
	if intent.Optional && !s.Unattached && errors.Is(err, cloud.ErrQuota) {
		return fmt.Errorf("%w; if clients reach the load balancer's network without a floating IP, set floating-network-id to %s", err, r.balancer.VIP.NetworkID)
	}
	return err
}

// recordIfNoRouter caches the fact that no router connects the VIP's subnet to the external network, if err says so.
// It returns err unchanged.
func (r *jobRun) recordIfNoRouter(err error, networkID string) error {
	if errors.Is(err, cloudapi.ErrNoGateway) {
		r.Inventory.Unreachable(r.floatingIPTargetVIP().SubnetID, networkID)
	}
	return err
}

// updateFloatingIP attaches a floating IP to the VIP to, or detaches it if to is the zero VIP, and sets its
// description. A nil argument leaves the attachment or the description unchanged.
func (r *jobRun) updateFloatingIP(ctx context.Context, id string, to *tree.VIP, description *string) error {
	var updated tree.FloatingIP
	observed, err := r.floatingIPPrecondition(ctx, id)
	switch {
	case err != nil:
		return err
	case observed != nil:
		updated, err = r.Cloud.UpdateUnchangedFloatingIP(ctx, *observed, to, description)
	default:
		updated, err = r.Cloud.UpdateFloatingIP(ctx, id, to, description)
	}
	if err == nil {
		r.Inventory.FloatingIPs.Put(updated)
	}
	return err
}

func (r *jobRun) deleteFloatingIP(ctx context.Context, id string) error {
	observed, err := r.floatingIPPrecondition(ctx, id)
	switch {
	case err != nil:
		return err
	case observed != nil:
		err = r.Cloud.DeleteUnchangedFloatingIP(ctx, *observed)
	default:
		err = r.Cloud.DeleteFloatingIP(ctx, id)
	}
	if cloud.IgnoreNotFound(err) != nil {
		return err
	}
	r.Inventory.FloatingIPs.Remove(id)
	return nil
}

// floatingIPPrecondition returns the cached floating IP for a compare-and-swap write, which fails if the
// floating IP has changed since Job.Guard checked it. A nil floating IP means that the write has to be unconditional.
// For example, a floating IP of another project is not in the cache.
func (r *jobRun) floatingIPPrecondition(ctx context.Context, id string) (*tree.FloatingIP, error) {
	if r.Guard == nil {
		return nil, nil
	}
	const anyAge = 24 * time.Hour
	all, err := r.Inventory.FloatingIPs.Since(ctx, time.Now().Add(-anyAge))
	return lists.Find(all, func(f *tree.FloatingIP) bool { return f.ID == id }), err
}
