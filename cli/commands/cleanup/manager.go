package cleanup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"

	"underlay/cli/migration"
	"underlay/cli/snapshot"
	"underlay/internal/poll"
)

const (
	// leaseName is the default of --leader-elect-resource-name.
	leaseName = "cloud-controller-manager"
	leasePoll = 500 * time.Millisecond
	// minWatch is the shortest time to wait for a renewal, which is more than two default retry periods of leader
	// election. Even a Lease that looks expired is watched for this long, because the clocks may differ.
	minWatch = 5 * time.Second
	// maxWatch bounds the wait for one renewal, whatever the duration of the Lease.
	maxWatch = time.Minute
	// requiredRenewals is the number of renewals that show that a controller manager is running. One is not enough,
	// because a controller manager that is shutting down may renew its Lease once more.
	requiredRenewals = 2
)

// runningManager returns a description of the evidence that the cluster's controller manager is running, or "" if it is
// stopped. It returns an error if that cannot be determined. A controller manager that was killed leaves a recently
// renewed Lease behind, so a held Lease is watched until it is renewed or expires.
func runningManager(ctx context.Context, client kubernetes.Interface) (string, error) {
	leases, leasesErr := findLeases(ctx, client)
	var errs []error
	for _, lease := range leases {
		renewed, err := isRenewed(ctx, client, lease)
		if renewed {
			return fmt.Sprintf("it renews the Lease %s/%s", lease.Namespace, lease.Name), nil
		}
		errs = append(errs, err)
	}
	// A Pod may run without leader election, or be about to take over.
	managers, searchErr := findManagers(ctx, client)
	for _, manager := range managers {
		if manager.Ready > 0 && manager.Meta.DeletionTimestamp == nil {
			return manager.String() + " is ready", nil
		}
	}
	// If the workloads or Leases could not be listed, a Lease that exists and is not renewed still shows that the
	// controller manager is stopped. A missing Lease shows nothing.
	if err := cmp.Or(searchErr, leasesErr); err != nil && !hasLease(ctx, client, leases) {
		errs = append(errs, err)
	}
	return "", errors.Join(errs...)
}

// findManagers returns the controller manager workloads that should have Pods, except those that serve other clusters.
// If it returns an error, the result may be incomplete.
func findManagers(ctx context.Context, client kubernetes.Interface) ([]*migration.Running, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var managers []*migration.Running
	found, err := migration.Search(ctx, client)
	for _, workload := range found.Of(migration.ControllerManager) {
		manager, _ := workload.Open(ctx, client) // Flags that cannot be read get their defaults.
		if manager.Other(ctx) == "" {
			managers = append(managers, manager)
		}
	}
	return managers, err
}

// findLeases returns the default leader election Lease, the Leases whose names begin with its name, and those that the
// flags of a controller manager specify. If it returns an error, the result may be incomplete.
func findLeases(ctx context.Context, client kubernetes.Interface) ([]migration.Lease, error) {
	leases := []migration.Lease{{Namespace: metav1.NamespaceSystem, Name: leaseName}}
	add := func(lease *migration.Lease) {
		if lease != nil && !slices.Contains(leases, *lease) {
			leases = append(leases, *lease)
		}
	}
	managers, searchErr := findManagers(ctx, client)
	for _, manager := range managers {
		add(manager.Lease())
	}
	listed := snapshot.New(snapshot.Options{Kubernetes: client, Paged: true}).Leases(ctx, metav1.NamespaceSystem)
	for _, lease := range listed.Value {
		if strings.HasPrefix(lease.Name, leaseName) {
			add(&migration.Lease{Namespace: lease.Namespace, Name: lease.Name})
		}
	}
	return leases, cmp.Or(searchErr, listed.Err)
}

// hasLease reports whether at least one of the Leases exists and can be read.
func hasLease(ctx context.Context, client kubernetes.Interface, leases []migration.Lease) bool {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return slices.ContainsFunc(leases, func(lease migration.Lease) bool {
		_, err := client.CoordinationV1().Leases(lease.Namespace).Get(ctx, lease.Name, metav1.GetOptions{})
		return err == nil
	})
}

func isRenewed(ctx context.Context, client kubernetes.Interface, lease migration.Lease) (bool, error) {
	last, err := readHeldLease(ctx, client, lease)
	for range requiredRenewals {
		if last == nil {
			break
		}
		last, err = awaitRenewal(ctx, client, lease, last)
	}
	return last != nil, err
}

// awaitRenewal returns the Lease after its next renewal, or nil if it is released or expires first.
func awaitRenewal(ctx context.Context, client kubernetes.Interface, lease migration.Lease, last *coordinationv1.LeaseSpec) (*coordinationv1.LeaseSpec, error) {
	duration := time.Duration(ptr.Deref(last.LeaseDurationSeconds, 0)) * time.Second
	left := min(time.Until(last.RenewTime.Add(duration)), duration, maxWatch)
	deadline := time.Now().Add(max(left, minWatch))
	for time.Now().Before(deadline) {
		if err := poll.Sleep(ctx, leasePoll); err != nil {
			return nil, err
		}
		now, err := readHeldLease(ctx, client, lease)
		if now == nil || !now.RenewTime.Equal(last.RenewTime) {
			return now, err
		}
	}
	return nil, nil
}

// readHeldLease returns the spec of a Lease, or nil if the Lease does not exist or has no holder.
func readHeldLease(ctx context.Context, client kubernetes.Interface, lease migration.Lease) (*coordinationv1.LeaseSpec, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	found, err := client.CoordinationV1().Leases(lease.Namespace).Get(ctx, lease.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read Lease %s/%s: %w", lease.Namespace, lease.Name, err)
	case ptr.Deref(found.Spec.HolderIdentity, "") == "", found.Spec.RenewTime == nil:
		return nil, nil
	}
	return &found.Spec, nil
}
