package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"k8s.io/klog/v2"
	netutils "k8s.io/utils/net"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// ErrFailoverDenied means that the cloud does not allow the controller to fail over load balancers.
var ErrFailoverDenied = errors.New("ask your OpenStack administrator to fail it over")

// ErrAfterRefusal wraps the error of a second attempt to create a load balancer, made without listeners after Octavia
// rejected the first. It is used only if Stale is true for that error. The first attempt might have leaked a VIP port.
var ErrAfterRefusal = errors.New("without its listeners, which were refused")

// applyOctaviaStep makes the API call of an Octavia step. pool is the ID of the pool that the step changes, if any.
func (r *jobRun) applyOctaviaStep(ctx context.Context, s step.Step, pool string) error {
	switch s := s.(type) {
	case plan.CreateLoadBalancer:
		return r.createBalancer(ctx, s.Desired)
	case plan.UpdateLoadBalancer:
		err := r.recordChange(r.Cloud.UpdateLoadBalancer(ctx, s.ID, cloudapi.BalancerChange{
			Name: s.Name, Description: s.Description, Tags: s.Tags, VIPSecurityGroupIDs: s.VIPSecurityGroupIDs,
		}))
		r.wroteBalancerFields = err == nil
		return err
	case plan.DeleteLoadBalancer:
		return r.recordOperation(inventory.Delete, cloud.IgnoreNotFound(r.Cloud.DeleteLoadBalancer(ctx, s.ID, s.Cascade)))
	case plan.FailoverLoadBalancer:
		err := r.Cloud.FailoverLoadBalancer(ctx, s.ID)
		if !cloud.Unauthenticated(err) && (errors.Is(err, cloud.ErrDenied) || errors.Is(err, cloud.ErrUnsupported)) {
			return fmt.Errorf("%w; %w", err, ErrFailoverDenied)
		}
		// A failover changes the statuses of all child resources, so the rest of the plan is outdated.
		r.stopped = true
		return r.recordOperation(inventory.Failover, err)
	case plan.CreateListener:
		return r.createListener(ctx, s)
	case plan.UpdateListener:
		change := cloudapi.ListenerChange{Settings: s.Settings, Name: s.Name, Tags: s.Tags}
		if s.Pool != nil {
			change.PoolID = new(r.poolID(s.Pool))
		}
		return r.recordChange(r.Cloud.UpdateListener(ctx, s.ID, change))
	case plan.DeleteListener:
		if err := r.checkCanRecreateListener(ctx, s.For); err != nil {
			return err
		}
		return r.recordOperation(inventory.Change, cloud.IgnoreNotFound(r.Cloud.DeleteListener(ctx, s.ID)))
	default:
		return r.applyPoolStep(ctx, s, pool)
	}
}

func (r *jobRun) applyPoolStep(ctx context.Context, s step.Step, pool string) error {
	switch s := s.(type) {
	case plan.CreatePool:
		created, err := r.Cloud.CreatePool(ctx, r.targetBalancerID, s.Desired)
		r.createdPoolIDs[s.Key] = created.ID
		return r.recordChange(err)
	case plan.UpdatePool:
		return r.recordChange(r.Cloud.UpdatePool(ctx, pool, cloudapi.PoolChange{Settings: s.Settings, Name: s.Name, Tags: s.Tags}))
	case plan.DeletePool:
		return r.recordOperation(inventory.Change, cloud.IgnoreNotFound(r.Cloud.DeletePool(ctx, s.ID)))
	case plan.SetMembers:
		return r.setMembers(ctx, pool, &s)
	case plan.CreateMonitor:
		_, err := r.Cloud.CreateMonitor(ctx, pool, s.Desired)
		return r.recordChange(err)
	case plan.UpdateMonitor:
		return r.recordChange(r.Cloud.UpdateMonitor(ctx, s.ID, s.Change))
	case plan.DeleteMonitor:
		return r.recordOperation(inventory.Change, cloud.IgnoreNotFound(r.Cloud.DeleteMonitor(ctx, s.ID)))
	default:
		return fmt.Errorf("apply step %v: unknown step type", s)
	}
}

func (r *jobRun) poolID(ref *plan.PoolRef) string {
	if ref == nil {
		return ""
	}
	return cmp.Or(ref.ID, r.createdPoolIDs[ref.Key])
}

// createBalancer creates the load balancer. If Octavia rejects the request, it retries with simpler requests:
//   - with fewer members or listeners, if the request was too large;
//   - without listeners, which the next plan adds one by one;
//   - with any VIP address instead of the Service's previous address.
//
// Each request with a rejected listener leaks a VIP port (octavia/api/v2/controllers/load_balancer.py, post), so callers
// should set Job.Bare on later attempts.
func (r *jobRun) createBalancer(ctx context.Context, desired tree.Balancer) error {
	log, populated := klog.FromContext(ctx), len(desired.Listeners) > 0
	desired = r.withoutSLAACAddresses(ctx, desired)
	if r.Bare || countMembersAndCIDRs(desired.Listeners) > maxEntriesInCreate {
		desired.Listeners = nil
	}
	if r.AnyAddress {
		desired, _ = desired.WithoutKeptAddresses()
	}
	created, err := r.Cloud.CreateLoadBalancer(ctx, desired)
	tooLarge := errors.Is(err, cloud.ErrTooLarge)
	for fewer := range smallerListenerLists(desired.Listeners) {
		if !errors.Is(err, cloud.ErrTooLarge) {
			break
		}
		desired.Listeners = fewer
		created, err = r.Cloud.CreateLoadBalancer(ctx, desired)
	}
	if isContentRejected(err) && len(desired.Listeners) > 0 && !errors.Is(err, cloudapi.ErrAddressTaken) {
		log.Info("Octavia refused the load balancer; creating it without listeners", "err", err)
		desired.Listeners = nil
		if created, err = r.Cloud.CreateLoadBalancer(ctx, desired); Stale(err) {
			err = fmt.Errorf("%w: %w", ErrAfterRefusal, err)
		}
	}
	if free, kept := desired.WithoutKeptAddresses(); kept && errors.Is(err, cloud.ErrInvalid) {
		log.Info("The cloud refused the Service's previous address; creating the load balancer with any address", "address", desired.VIP.Address, "err", err)
		created, err = r.Cloud.CreateLoadBalancer(ctx, free)
	}
	if err != nil {
		return err
	}
	r.Inventory.Created(created)
	r.balancer, r.targetBalancerID, r.addedOrChanged = &created, created.ID, true
	// If anything was left out, a new plan has to add it before the remaining steps can run.
	r.stopped = tooLarge || populated && len(desired.Listeners) == 0
	for i := range created.Listeners {
		if l := &created.Listeners[i]; l.Pool != nil {
			r.createdPoolIDs[l.Key()] = l.Pool.ID
		}
	}
	return r.recordOperation(inventory.Create, nil)
}

// maxEntriesInCreate limits the number of members and source ranges in the request that creates a load balancer. A
// larger request takes hundreds of megabytes to encode, and far exceeds Octavia's default size limit.
const maxEntriesInCreate = 50_000

func countMembersAndCIDRs(listeners []tree.Listener) (entries int) {
	for i := range listeners {
		l := &listeners[i]
		if entries += len(l.Settings.AllowedCIDRs); l.Pool != nil {
			entries += len(l.Pool.Members)
		}
	}
	return entries
}

// withoutSLAACAddresses returns a copy of b that does not try to reuse old VIP addresses in SLAAC subnets. In such
// a subnet Neutron rejects every requested address, even a free one (neutron/db/ipam_pluggable_backend.py,
// _test_fixed_ips_for_port).
func (r *jobRun) withoutSLAACAddresses(ctx context.Context, b tree.Balancer) tree.Balancer {
	if !slices.ContainsFunc(b.VIPs(), func(vip tree.VIP) bool { return vip.Kept && netutils.IsIPv6String(vip.Address) }) {
		return b
	}
	subnets, err := r.Cloud.Subnets(ctx)
	if err != nil {
		klog.FromContext(ctx).Error(err, "Cannot check whether the previous address can be requested again")
		return b
	}
	b, _ = b.WithoutKeptAddressesIn(func(id string) bool {
		return slices.ContainsFunc(subnets, func(s neutron.Subnet) bool { return s.ID == id && s.Automatic })
	})
	return b
}

func (r *jobRun) createListener(ctx context.Context, s plan.CreateListener) error {
	_, err := r.Cloud.CreateListener(ctx, r.targetBalancerID, r.poolID(s.Pool), s.Desired)
	return r.recordChange(err)
}

// checkCanRecreateListener guards against deleting a listener and then failing to recreate it. It sends the create
// request s while the old listener still has the port. Octavia reads the certificates first, so a port conflict shows
// that they are usable (octavia/api/v2/controllers/listener.py, post).
func (r *jobRun) checkCanRecreateListener(ctx context.Context, s *plan.CreateListener) error {
	if s == nil {
		return nil
	}
	err := r.createListener(ctx, *s)
	var apiErr *cloud.Error
	switch {
	case err == nil:
		return fmt.Errorf("a second listener was created for %s: %w", s.Desired.Key(), ErrOutdated)
	case errors.Is(err, cloud.ErrBusy):
		return err // Octavia has not read the certificate yet, so the test is inconclusive.
	case errors.As(err, &apiErr) && (apiErr.Status == http.StatusConflict || errors.Is(err, cloud.ErrQuota)):
		return nil
	default:
		return fmt.Errorf("the existing listener is kept: %w", err)
	}
}
