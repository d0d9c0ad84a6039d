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

	"underlay/internal/poll"
	"underlay/internal/snapshot"
	"underlay/pkg/migration"
)

const (
	// leaseName is the default of --leader-elect-resource-name.
	leaseName = "cloud-controller-manager"
	leasePoll = 500 * time.Millisecond
	// minWatch covers two default retry periods. The clocks may differ, so a Lease that looks expired is watched too.
	minWatch = 5 * time.Second
	// maxWatch bounds the wait for one renewal, whatever the duration of the Lease.
	maxWatch = time.Minute
	// renewalsOfLife: a controller manager that was just told to stop may renew once more.
	renewalsOfLife = 2
)

// runningManager returns how the cluster's controller manager shows that it runs, or "" if it is stopped. An error means
// that neither is known. A killed controller manager leaves a fresh Lease, so a held Lease is watched until it is
// renewed or runs out.
func runningManager(ctx context.Context, client kubernetes.Interface) (string, error) {
	leases, unlisted := findLeases(ctx, client)
	var unread []error
	for _, lease := range leases {
		renewed, err := isRenewed(ctx, client, lease)
		if renewed {
			return fmt.Sprintf("it renews the Lease %s/%s", lease.Namespace, lease.Name), nil
		}
		unread = append(unread, err)
	}
	// A Pod may run without leader election, or be about to take over.
	managers, unsearched := findManagers(ctx, client)
	for _, manager := range managers {
		if manager.Ready > 0 && manager.Meta.DeletionTimestamp == nil {
			return manager.String() + " is ready", nil
		}
	}
	// Without the right to search, a Lease that nobody renews is the proof. One that does not exist is none.
	if err := cmp.Or(unsearched, unlisted); err != nil && !hasLease(ctx, client, leases) {
		unread = append(unread, err)
	}
	return "", errors.Join(unread...)
}

// findManagers returns the controller managers that should have Pods, without those that serve other clusters. With an
// error, there may be more.
func findManagers(ctx context.Context, client kubernetes.Interface) ([]*migration.Running, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var managers []*migration.Running
	found, err := migration.Search(ctx, client)
	for _, workload := range found.Of(migration.ControllerManager) {
		manager, _ := workload.Open(ctx, client) // unreadable flags have their defaults
		if manager.Other(ctx) == "" {
			managers = append(managers, manager)
		}
	}
	return managers, err
}

// findLeases returns the default Lease, those named like it, and those that the flags of a workload name. With an error,
// there may be more.
func findLeases(ctx context.Context, client kubernetes.Interface) ([]migration.Lease, error) {
	leases := []migration.Lease{{Namespace: metav1.NamespaceSystem, Name: leaseName}}
	add := func(lease *migration.Lease) {
		if lease != nil && !slices.Contains(leases, *lease) {
			leases = append(leases, *lease)
		}
	}
	managers, unsearched := findManagers(ctx, client)
	for _, manager := range managers {
		add(manager.Lease())
	}
	listed := snapshot.New(snapshot.Options{Kubernetes: client, Paged: true}).Leases(ctx, metav1.NamespaceSystem)
	for _, lease := range listed.Value {
		if strings.HasPrefix(lease.Name, leaseName) {
			add(&migration.Lease{Namespace: lease.Namespace, Name: lease.Name})
		}
	}
	return leases, cmp.Or(unsearched, listed.Err)
}

// hasLease reports whether one of the Leases is seen to exist.
func hasLease(ctx context.Context, client kubernetes.Interface, leases []migration.Lease) bool {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return slices.ContainsFunc(leases, func(lease migration.Lease) bool {
		_, err := client.CoordinationV1().Leases(lease.Namespace).Get(ctx, lease.Name, metav1.GetOptions{})
		return err == nil
	})
}

func isRenewed(ctx context.Context, client kubernetes.Interface, lease migration.Lease) (bool, error) {
	last, err := readHeld(ctx, client, lease)
	for range renewalsOfLife {
		if last == nil {
			break
		}
		last, err = awaitRenewal(ctx, client, lease, last)
	}
	return last != nil, err
}

// awaitRenewal returns the Lease after its next renewal, or nil if it is released or runs out first.
func awaitRenewal(ctx context.Context, client kubernetes.Interface, lease migration.Lease, last *coordinationv1.LeaseSpec) (*coordinationv1.LeaseSpec, error) {
	duration := time.Duration(ptr.Deref(last.LeaseDurationSeconds, 0)) * time.Second
	left := min(time.Until(last.RenewTime.Add(duration)), duration, maxWatch)
	deadline := time.Now().Add(max(left, minWatch))
	for time.Now().Before(deadline) {
		if err := poll.Sleep(ctx, leasePoll); err != nil {
			return nil, err
		}
		now, err := readHeld(ctx, client, lease)
		if now == nil || !now.RenewTime.Equal(last.RenewTime) {
			return now, err
		}
	}
	return nil, nil
}

// readHeld returns nil for a Lease that does not exist or has no holder.
func readHeld(ctx context.Context, client kubernetes.Interface, lease migration.Lease) (*coordinationv1.LeaseSpec, error) {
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
