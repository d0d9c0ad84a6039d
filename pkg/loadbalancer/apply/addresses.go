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

// vip returns the VIP that a floating IP maps to, or the zero value if the load balancer does not exist yet.
func (r *jobRun) vip() tree.VIP {
	if r.balancer == nil {
		return tree.VIP{}
	}
	return r.balancer.Public()
}

func (r *jobRun) applyFloatingIPStep(ctx context.Context, s step.Step) error {
	switch s := s.(type) {
	case plan.CreateFloatingIP:
		return r.recordIfUnreachable(r.createFloatingIP(ctx, s), s.Intent.NetworkID)
	case plan.AttachFloatingIP:
		id, vip := cmp.Or(s.ID, r.createdFloatingIPID), r.vip()
		if vip.PortID == "" || id == "" {
			return ErrOutdated
		}
		return r.recordIfUnreachable(r.updateFloatingIP(ctx, id, &vip, nil), s.NetworkID)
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
	intent, vip := s.Intent, r.vip()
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
	// Neutron checks the quota before it looks for a router, so a quota error can hide that the network has no router
	// and needs no floating IP.
	if intent.Optional && !s.Unattached && errors.Is(err, cloud.ErrQuota) {
		return fmt.Errorf("%w; if clients reach the load balancer's network without a floating IP, set floating-network-id to %s", err, r.balancer.VIP.NetworkID)
	}
	return err
}

// recordIfUnreachable tells the inventory if err says that no router connects the load balancer to the external
// network. It returns err unchanged.
func (r *jobRun) recordIfUnreachable(err error, networkID string) error {
	if errors.Is(err, cloudapi.ErrNoGateway) {
		r.Inventory.Unreachable(r.vip().SubnetID, networkID)
	}
	return err
}

func (r *jobRun) updateFloatingIP(ctx context.Context, id string, to *tree.VIP, description *string) error {
	var updated tree.FloatingIP
	api, observed, err := r.floatingIPPrecondition(ctx, id)
	switch {
	case err != nil:
		return err
	case observed != nil:
		updated, err = api.UpdateUnchangedFloatingIP(ctx, *observed, to, description)
	default:
		updated, err = r.Cloud.UpdateFloatingIP(ctx, id, to, description)
	}
	if err == nil {
		r.Inventory.FloatingIPs.Put(updated)
	}
	return err
}

func (r *jobRun) deleteFloatingIP(ctx context.Context, id string) error {
	api, observed, err := r.floatingIPPrecondition(ctx, id)
	switch {
	case err != nil:
		return err
	case observed != nil:
		err = api.DeleteUnchangedFloatingIP(ctx, *observed)
	default:
		err = r.Cloud.DeleteFloatingIP(ctx, id)
	}
	if cloud.IgnoreNotFound(err) != nil {
		return err
	}
	r.Inventory.FloatingIPs.Remove(id)
	return nil
}

// floatingIPPrecondition returns the cached floating IP that Job.Guard has just checked, so that the write can require
// it to be unchanged. The floating IP is nil if the write is unconditional: the job has no Guard, the cloud does not
// support conditional writes, or the floating IP belongs to another project.
func (r *jobRun) floatingIPPrecondition(ctx context.Context, id string) (cloudapi.ConditionalCloud, *tree.FloatingIP, error) {
	api, conditional := r.Cloud.(cloudapi.ConditionalCloud)
	if !conditional || r.Guard == nil {
		return nil, nil, nil
	}
	const anyAge = 24 * time.Hour
	all, err := r.Inventory.FloatingIPs.Since(ctx, time.Now().Add(-anyAge))
	return api, lists.Find(all, func(f *tree.FloatingIP) bool { return f.ID == id }), err
}
