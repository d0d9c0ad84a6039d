package verify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"underlay/internal/step"
)

const (
	// podDeleteTimeout is how long the cleanup waits for a kubelet to confirm the end of a pod without a volume. After
	// that, the pod is force-deleted.
	podDeleteTimeout = 20 * time.Second
	// namespaceDeleteTimeout is how long the cleanup waits for an empty namespace to disappear. Kubernetes keeps a
	// namespace for as long as an aggregated API does not answer, which is common while pods have no network.
	namespaceDeleteTimeout = 30 * time.Second
)

// cleanUp removes the objects of this run, and those in abandoned, which earlier runs left when they were killed. It
// reports whether nothing is left in the cloud or on the nodes.
func (r *run) cleanUp(ctx context.Context, abandoned []runScope) bool {
	r.setState(CheckCleanup, Running, "deleting %s", r.scope.describeRoot())
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-r.GiveUp:
			cancel()
		case <-ctx.Done():
		}
	}()
	var removals []*removal
	for _, s := range append([]runScope{r.scope}, abandoned...) {
		removals = append(removals, &removal{run: r, target: s, began: time.Now()})
	}
	if r.hostRun != nil {
		removals = append(removals, &removal{run: r.hostRun, target: r.hostRun.scope, began: time.Now()})
	}
	left := []string{r.scope.describeRoot()}
	clean := r.pollUntil(ctx, r.cleanupTimeout(), func(ctx context.Context) bool {
		var now []string
		for _, one := range removals {
			now = appendNew(now, one.advance(ctx)...)
		}
		if ctx.Err() != nil {
			return false
		}
		if left = now; len(left) > 0 {
			r.setState(CheckCleanup, Running, "deleting %s", strings.Join(left, ", "))
		}
		return len(left) == 0
	})
	switch {
	case !clean:
		r.setState(CheckCleanup, Failed, "not gone yet: %s", strings.Join(left, ", "))
		r.addLeftoversNote()
	case slices.ContainsFunc(removals, func(one *removal) bool { return one.unfinishedRestore }):
		r.setState(CheckCleanup, Failed, "Cinder may keep the volume of an unfinished restore")
		return false
	case slices.ContainsFunc(removals, func(one *removal) bool { return one.namespaceStuck }):
		r.setState(CheckCleanup, Passed, "only the empty namespace is still terminating")
	case len(abandoned) > 0:
		var killed []string
		for _, s := range abandoned {
			killed = appendNew(killed, strings.TrimSuffix(s.id, hostNamespaceSuffix))
		}
		r.setState(CheckCleanup, Passed, "nothing is left, also of %s", step.Count(len(killed), "killed run"))
	default:
		r.setState(CheckCleanup, Passed, "nothing is left")
	}
	return clean
}

// cleanupTimeout returns how long the cleanup may take. With the snapshot check it is longer, because a backup in
// progress cannot be deleted before it ends.
func (r *run) cleanupTimeout() time.Duration {
	timeout := max(r.Timeout, podDeleteTimeout+namespaceDeleteTimeout)
	if r.SnapshotClass != "" {
		return max(timeout, r.SnapshotTimeout)
	}
	return timeout
}

func (r *run) addLeftoversNote() {
	if r.scope.shared() {
		kinds := "pod,service,pvc"
		if r.SnapshotClass != "" {
			kinds += ",volumesnapshot"
		}
		r.addNote("See what is left with `kubectl -n %s get %s -l %s=%s`. The next run in this namespace removes it.", r.scope.namespace, kinds, instanceLabel, r.scope.id)
		return
	}
	r.addNote("See what is left with `kubectl describe namespace %s`. Kubernetes continues the deletion once the namespace is Terminating; until then the next run removes it.", r.scope.namespace)
	if r.hostRun != nil {
		r.addNote("The same applies to namespace %s, if it still exists.", r.hostRun.scope.namespace)
	}
}

// removal tracks the deletion of one run's objects. It deletes each object itself, because the namespace controller
// waits five seconds before it empties a deleted namespace.
type removal struct {
	*run
	target            runScope
	began, emptySince time.Time
	// deleting is true once the deletion has begun. namespaceStuck is true if the run's namespace is empty but still
	// exists after namespaceDeleteTimeout.
	deleting, namespaceStuck bool
	// snapshotsGone is true once the snapshots and the run's copy of the VolumeSnapshotClass are deleted.
	// unfinishedRestore is true if the deletion began while Cinder was restoring a snapshot.
	snapshotsGone, unfinishedRestore bool
}

// advance requests the deletion of each object that is not being deleted yet, and returns descriptions of the objects
// that still exist.
func (m *removal) advance(ctx context.Context) []string {
	if m.waitsForProvisioning(ctx) {
		return []string{"the volume, once it exists"}
	}
	if m.waitsForRestore(ctx) {
		return []string{"the restored volume, once it exists"}
	}
	if !m.deleting && !m.target.shared() {
		err := m.Kubernetes.CoreV1().Namespaces().Delete(ctx, m.target.namespace, metav1.DeleteOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			return []string{fmt.Sprintf("%s (%v)", m.target.describeRoot(), err)}
		}
	}
	m.deleting = true
	if left := slices.Concat(m.deleteBalancer(ctx), m.deleteSnapshotsAndClass(ctx), m.deleteVolume(ctx), m.deletePods(ctx)); len(left) > 0 {
		return left
	}
	if m.target.shared() {
		return m.deleteAccount(ctx)
	}
	return m.awaitNamespace(ctx)
}

func (m *removal) awaitNamespace(ctx context.Context) []string {
	if m.emptySince.IsZero() {
		m.emptySince = time.Now()
	}
	_, err := m.Kubernetes.CoreV1().Namespaces().Get(ctx, m.target.namespace, metav1.GetOptions{})
	gone := apierrors.IsNotFound(err)
	m.namespaceStuck = !gone && time.Since(m.emptySince) > namespaceDeleteTimeout
	if gone || m.namespaceStuck {
		return nil
	}
	return []string{"the namespace"}
}

// deleteAccount deletes the ServiceAccount that represents a run in a namespace that existed before it. The account is
// deleted last, because a later run needs it to find the leftovers if this cleanup is killed. The names of another
// run's copied Secrets are not known here, but the account owns these Secrets, so Kubernetes deletes them.
func (m *removal) deleteAccount(ctx context.Context) []string {
	core := m.Kubernetes.CoreV1()
	if m.target == m.scope {
		for _, name := range m.copiedSecrets {
			_ = core.Secrets(m.target.namespace).Delete(ctx, name, metav1.DeleteOptions{})
		}
	}
	err := core.ServiceAccounts(m.target.namespace).Delete(ctx, m.target.id, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return []string{fmt.Sprintf("%s (%v)", m.target.describeRoot(), err)}
	}
	return nil
}

// mayHaveObjectsOfCheck reports whether the run that is being removed may have the objects of an optional check. For
// this run, that depends on whether the check was requested. The options of a killed run are unknown, so it may have
// had any check.
func (m *removal) mayHaveObjectsOfCheck(requested bool) bool { return requested || m.target != m.scope }

// waitsForProvisioning reports whether the removal should wait because Cinder may be creating the volume. Otherwise the
// PersistentVolume would appear after its claim is gone, and the cleanup could not confirm its deletion.
func (m *removal) waitsForProvisioning(ctx context.Context) bool {
	worthWaiting := m.observed.volume.failure == "" && time.Since(m.began) <= podDeleteTimeout
	if !m.mayHaveObjectsOfCheck(m.Volume) || m.deleting || !worthWaiting {
		return false
	}
	claim, err := m.Kubernetes.CoreV1().PersistentVolumeClaims(m.target.namespace).Get(ctx, m.target.claimName(), metav1.GetOptions{})
	return err == nil && claim.Spec.VolumeName == "" && claim.Annotations[provisionerAnnotation] != ""
}

// isAbsent reports whether an error proves that the object does not exist. Forbidden counts too, on the assumption that a
// user who may not read an object has not created it.
func isAbsent(err error) bool { return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) }

// The following methods return the names of what still exists. They ignore a failed deletion, because the next call
// repeats it, and so does Kubernetes once the run's namespace or ServiceAccount is deleted.

// deleteBalancer deletes the Service. Its finalizer keeps the Service until its load balancer and floating IP are gone,
// so only the Service has to be watched.
func (m *removal) deleteBalancer(ctx context.Context) []string {
	if !m.mayHaveObjectsOfCheck(m.Balancer) {
		return nil
	}
	services := m.Kubernetes.CoreV1().Services(m.target.namespace)
	service, err := services.Get(ctx, m.target.serviceName(), metav1.GetOptions{})
	if isAbsent(err) {
		return nil
	}
	if err == nil && service.DeletionTimestamp == nil {
		_ = services.Delete(ctx, m.target.serviceName(), metav1.DeleteOptions{})
	}
	return []string{"the load balancer"}
}

// deleteVolume deletes the claims, waits for their PersistentVolumes to disappear, and then deletes the copy of the
// StorageClass. The provisioner keeps a PersistentVolume until its Cinder volume is gone.
func (m *removal) deleteVolume(ctx context.Context) []string {
	if !m.mayHaveObjectsOfCheck(m.Volume) {
		return nil
	}
	left := []string{"the volume"}
	claims := m.Kubernetes.CoreV1().PersistentVolumeClaims(m.target.namespace)
	names, claimed := []string{m.target.claimName()}, false
	if m.mayHaveObjectsOfCheck(m.SnapshotClass != "") {
		names = append(names, m.target.restoredClaimName())
	}
	for _, name := range names {
		claim, err := claims.Get(ctx, name, metav1.GetOptions{})
		if err == nil && claim.DeletionTimestamp == nil {
			_ = claims.Delete(ctx, name, metav1.DeleteOptions{})
		}
		claimed = claimed || !isAbsent(err)
	}
	if claimed {
		return left
	}
	volumes, err := m.Kubernetes.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil && !isAbsent(err) {
		return left
	}
	if err == nil && slices.ContainsFunc(volumes.Items, func(pv v1.PersistentVolume) bool {
		claim := pv.Spec.ClaimRef
		return claim != nil && claim.Namespace == m.target.namespace && slices.Contains(names, claim.Name)
	}) {
		return left
	}
	_ = m.Kubernetes.StorageV1().StorageClasses().Delete(ctx, m.target.id, metav1.DeleteOptions{})
	return nil
}

func (m *removal) deletePods(ctx context.Context) []string {
	pods := m.Kubernetes.CoreV1().Pods(m.target.namespace)
	var ofRun metav1.ListOptions
	if m.target.shared() {
		ofRun.LabelSelector = labels.Set{managedByLabel: managerName, instanceLabel: m.target.id}.String()
	}
	list, err := pods.List(ctx, ofRun)
	if err != nil && !isAbsent(err) {
		return []string{"the pods"}
	}
	if err != nil || len(list.Items) == 0 {
		return nil
	}
	forEachParallel(list.Items, func(pod v1.Pod) {
		switch {
		case pod.DeletionTimestamp == nil:
			_ = pods.Delete(ctx, pod.Name, metav1.DeleteOptions{})
		case time.Since(m.began) > podDeleteTimeout && len(pod.Spec.Volumes) == 0:
			_ = pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0))
		}
	})
	return []string{"the pods"}
}
