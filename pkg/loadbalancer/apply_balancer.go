package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

func (a *applier) applyBalancer(ctx context.Context, s step.Step) error {
	switch s := s.(type) {
	case plan.CreateLoadBalancer:
		made, err := a.createBalancer(ctx, &s.Desired)
		if err == nil {
			a.trackCreated(&s.Desired, &made)
		}
		a.createErr = err
		return a.markBusy(made.ID, workCreate, err)
	case plan.UpdateLoadBalancer:
		return a.markBusy(s.ID, workChange, a.cloud.UpdateLoadBalancer(ctx, s.ID, BalancerChange{
			Name: s.Name, Description: s.Description, Tags: s.Tags, VIPSecurityGroupIDs: s.VIPSecurityGroupIDs, AdminUp: s.AdminUp,
		}))
	case plan.DeleteLoadBalancer:
		if s.For != nil {
			if err := a.checkReplacement(ctx, s.ID, s.For.Desired); err != nil {
				return err
			}
		}
		return a.markBusy(s.ID, workDelete, ignoreNotFound(a.cloud.DeleteLoadBalancer(ctx, s.ID, s.Cascade)))
	case plan.FailoverLoadBalancer:
		err := a.cloud.FailoverLoadBalancer(ctx, s.ID)
		if a.denied = !cloud.Unauthenticated(err) && (errors.Is(err, cloud.ErrDenied) || errors.Is(err, cloud.ErrUnsupported)); a.denied {
			err = fmt.Errorf("%w; ask the cloud's operators to fail it over, or delete it so that all its Services get new ones: openstack loadbalancer delete --cascade %s", err, text.Quote(s.ID))
		}
		return a.markBusy(s.ID, workFailover, err)
	default:
		return fmt.Errorf("apply step %v: not a load balancer step", s)
	}
}

// createBalancer creates the load balancer with the Service's previous addresses. If the cloud refuses those, or keeps
// failing, it uses any address. If only the members exceed the quota, it omits them, and another round adds as many as
// fit.
func (a *applier) createBalancer(ctx context.Context, desired *tree.Balancer) (tree.Balancer, error) {
	log := klog.FromContext(ctx).WithValues("service", a.info.owner.String())
	*desired = a.withoutAutomatic(ctx, *desired)
	free, kept := desired.WithoutKeptAddresses()
	if kept && a.states.createKeepsFailing(a.info) {
		log.Info("Cannot create a load balancer with the Service's previous address; using any address", "address", desired.VIP.Address)
		*desired, kept = free, false
	}
	made, err := a.cloud.CreateLoadBalancer(ctx, *desired)
	if kept && errors.Is(err, cloud.ErrInvalid) {
		log.Info("The cloud refused the Service's previous address; creating the load balancer with any address", "address", desired.VIP.Address, "err", err)
		*desired = free
		made, err = a.cloud.CreateLoadBalancer(ctx, *desired)
	}
	if errors.Is(err, ErrMemberQuota) {
		log.Info("The members exceed the quota; creating the load balancer without them", "err", err)
		*desired = desired.WithoutMembers()
		made, err = a.cloud.CreateLoadBalancer(ctx, *desired)
		a.incomplete = err == nil
	}
	return made, err
}

// withoutAutomatic drops the kept addresses in subnets that assign addresses automatically: there Neutron refuses every
// requested address, free or not (neutron/db/ipam_pluggable_backend.py, _test_fixed_ips_for_port).
func (a *applier) withoutAutomatic(ctx context.Context, b tree.Balancer) tree.Balancer {
	if _, kept := b.WithoutKeptAddresses(); !kept {
		return b
	}
	subnets, err := a.cloud.Subnets(ctx)
	if err != nil {
		klog.FromContext(ctx).Error(err, "Cannot check whether the previous address can be requested again", "service", a.info.owner.String())
		return b
	}
	automatic := func(id string) bool {
		return slices.ContainsFunc(subnets, func(s tree.Subnet) bool { return s.ID == id && s.Automatic })
	}
	if b.VIP.Kept && automatic(b.VIP.SubnetID) {
		b.VIP.Address, b.VIP.Kept = "", false
	}
	b.AdditionalVIPs = slices.Clone(b.AdditionalVIPs)
	for i := range b.AdditionalVIPs {
		if vip := &b.AdditionalVIPs[i]; vip.Kept && automatic(vip.SubnetID) {
			vip.Address, vip.Kept = "", false
		}
	}
	return b
}

// checkReplacement tries to create the replacement of a load balancer in ERROR that still serves traffic. Octavia
// validates the address, which is still in use, last. So a request that it refuses for another reason would also fail
// after the deletion, and leave the Service without a load balancer.
func (a *applier) checkReplacement(ctx context.Context, id string, successor tree.Balancer) error {
	old := a.actual.Balancer
	successor = a.withoutAutomatic(ctx, successor)
	if old == nil || old.ID != id || !serves(old) || successor.VIP.PortID != "" || successor.VIP.Address == "" || successor.VIP.Address != old.VIP.Address {
		return nil
	}
	successor.Listeners = nil
	made, err := a.cloud.CreateLoadBalancer(ctx, successor)
	switch {
	case err == nil:
		return fmt.Errorf("load balancer %s was created while %s still exists: %w", made.ID, id, errReplan)
	case errors.Is(err, ErrAddressTaken), errors.Is(err, cloud.ErrQuota): // deleting the old one frees the address and the quota
		return nil
	default:
		return fmt.Errorf("the load balancer is kept because it still serves traffic and a replacement cannot be created: %w", err)
	}
}

// serves reports whether the load balancer still passes traffic, even if Octavia's last operation failed.
func serves(b *tree.Balancer) bool {
	return b.Operating == tree.Online || b.Operating == tree.Degraded || b.Operating == tree.NoMonitor
}

// trackCreated notes the ids of a new load balancer and its parts.
func (a *applier) trackCreated(desired, made *tree.Balancer) {
	now := *made
	if len(now.Listeners) == 0 {
		now.Listeners = desired.Listeners
	}
	a.actual.Balancer, a.actual.Owned = &now, true
	for i := range made.Listeners {
		pool := made.Listeners[i].Pool
		intent := desired.Listener(made.Listeners[i].Key())
		if pool == nil || pool.ID == "" || intent == nil || intent.Pool == nil {
			continue
		}
		a.created.pools[made.Listeners[i].Key()] = pool.ID
		a.poolCache.setMembers(pool.ID, intent.Pool.Members)
		a.poolCache.setMonitor(pool.ID, intent.Pool.Monitor)
	}
}

func (a *applier) applyListener(ctx context.Context, s step.Step) error {
	switch s := s.(type) {
	case plan.CreateListener:
		return a.createListener(ctx, s)
	case plan.UpdateListener:
		change := ListenerChange{Settings: s.Settings, Name: s.Name, Tags: s.Tags}
		poolID := ""
		if s.Pool != nil {
			var err error
			if poolID, err = a.pool(*s.Pool); err != nil {
				return err
			}
			change.PoolID = &poolID
		}
		err := a.cloud.UpdateListener(ctx, s.ID, change)
		if err == nil {
			a.trackListener(s, s.ID, poolID)
		}
		return a.markPartBusy(s.ID, err)
	case plan.DeleteListener:
		if s.For != nil {
			if err := a.checkListenerReplacement(ctx, *s.For); err != nil {
				return err
			}
		}
		err := ignoreNotFound(a.cloud.DeleteListener(ctx, s.ID))
		if err == nil {
			a.trackListener(s, s.ID, "")
		}
		return a.markPartBusy(s.ID, err)
	default:
		return fmt.Errorf("apply step %v: not a listener step", s)
	}
}

func (a *applier) createListener(ctx context.Context, s plan.CreateListener) error {
	poolID := ""
	if s.Pool != nil {
		var err error
		if poolID, err = a.pool(*s.Pool); err != nil {
			return err
		}
	}
	made, err := a.cloud.CreateListener(ctx, cmp.Or(s.Balancer, a.balancerID()), poolID, s.Desired)
	if err == nil {
		a.trackListener(s, made.ID, poolID)
	}
	return a.markPartBusy("", err)
}

// checkListenerReplacement tries to create a listener while the old one still has its port. Octavia reads its
// certificates before it checks the port (octavia/api/v2/controllers/listener.py, post), so a request that it refuses
// for another reason would also fail after the deletion, and leave the port without a listener.
func (a *applier) checkListenerReplacement(ctx context.Context, s plan.CreateListener) error {
	err := a.createListener(ctx, s)
	var told *cloud.Error
	switch {
	case err == nil:
		return fmt.Errorf("a second listener was created for %s: %w", s.Desired.Key(), errReplan)
	case errors.Is(err, cloud.ErrBusy):
		return err // it has not read the certificate yet
	case errors.As(err, &told) && (told.Status == http.StatusConflict || errors.Is(err, cloud.ErrQuota)):
		return nil
	default:
		return fmt.Errorf("the existing listener is kept: %w", err)
	}
}

func (a *applier) applyPool(ctx context.Context, s step.Step) error {
	switch s := s.(type) {
	case plan.CreatePool:
		made, err := a.cloud.CreatePool(ctx, cmp.Or(s.Balancer, a.balancerID()), s.Desired)
		if err != nil {
			return err
		}
		a.created.pools[s.Key] = made.ID
		a.poolCache.setMembers(made.ID, nil)
		a.poolCache.setMonitor(made.ID, nil)
		return a.markPartBusy("", nil)
	case plan.DeletePool:
		err := a.markPartBusy(s.ID, ignoreNotFound(a.cloud.DeletePool(ctx, s.ID)))
		a.poolCache.forget(s.ID)
		return err
	case plan.UpdatePool:
		id, err := a.pool(s.Pool)
		if err != nil {
			return err
		}
		err = a.cloud.UpdatePool(ctx, id, PoolChange{Settings: s.Settings, Name: s.Name, Tags: s.Tags})
		if err == nil {
			a.poolCache.markWritten(id)
		}
		return a.markPartBusy(id, err)
	case plan.SetMembers:
		id, err := a.pool(s.Pool)
		if err != nil {
			return err
		}
		return a.setMembers(ctx, id, &s)
	default:
		return fmt.Errorf("apply step %v: not a pool step", s)
	}
}

func (a *applier) applyMonitor(ctx context.Context, s step.Step) error {
	switch s := s.(type) {
	case plan.CreateMonitor:
		id, err := a.pool(s.Pool)
		if err != nil {
			return err
		}
		made, err := a.cloud.CreateMonitor(ctx, id, s.Desired)
		if err == nil {
			intent := s.Desired
			intent.ID = made.ID
			a.poolCache.setMonitor(id, &intent)
		}
		return a.markPartBusy(id, err)
	case plan.UpdateMonitor:
		err := a.markPartBusy(s.ID, a.cloud.UpdateMonitor(ctx, s.ID, s.Change))
		if id, unmade := a.pool(s.Pool); err == nil && unmade == nil {
			a.poolCache.invalidateMonitor(id)
		}
		return err
	case plan.DeleteMonitor:
		err := a.markPartBusy(s.ID, ignoreNotFound(a.cloud.DeleteMonitor(ctx, s.ID)))
		if id, unmade := a.pool(s.Pool); err == nil && unmade == nil {
			a.poolCache.setMonitor(id, nil)
		}
		return err
	default:
		return fmt.Errorf("apply step %v: not a monitor step", s)
	}
}

// trackFloatingIP applies a change of a floating IP to the known state; gone removes it.
func (a *applier) trackFloatingIP(ip tree.FloatingIP, gone bool) {
	rest := slices.DeleteFunc(slices.Clone(a.actual.FloatingIPs), func(known tree.FloatingIP) bool { return known.ID == ip.ID })
	if !gone {
		rest = append(rest, ip)
	}
	a.actual.FloatingIPs = rest
}
