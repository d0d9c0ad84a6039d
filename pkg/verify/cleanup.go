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
	// podGrace is how long a kubelet has to confirm the end of a pod without a volume.
	podGrace = 20 * time.Second
	// namespaceGrace is how long an empty namespace may take. Kubernetes keeps it for as long as an aggregated API does
	// not answer, which is common while pods have no network.
	namespaceGrace = 30 * time.Second
)

// cleanUp removes the objects of this run and of the abandoned ones, and reports whether nothing is left in the cloud or
// on the nodes.
func (r *run) cleanUp(ctx context.Context, abandoned []runScope) bool {
	r.set(CheckCleanup, Running, "deleting %s", r.scope.describeRoot())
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
		removals = append(removals, &removal{run: r, of: s, began: time.Now()})
	}
	left := []string{r.scope.describeRoot()}
	clean := r.until(ctx, r.cleanupTimeout(), func(ctx context.Context) bool {
		var now []string
		for _, one := range removals {
			now = appendNew(now, one.advance(ctx)...)
		}
		if ctx.Err() != nil {
			return false
		}
		if left = now; len(left) > 0 {
			r.set(CheckCleanup, Running, "deleting %s", strings.Join(left, ", "))
		}
		return len(left) == 0
	})
	switch {
	case !clean:
		r.set(CheckCleanup, Failed, "not gone yet: %s", strings.Join(left, ", "))
		r.noteWhatIsLeft()
	case slices.ContainsFunc(removals, func(one *removal) bool { return one.unfinishedRestore }):
		r.set(CheckCleanup, Failed, "Cinder may keep the volume of an unfinished restore")
		return false
	case slices.ContainsFunc(removals, func(one *removal) bool { return one.stuck }):
		r.set(CheckCleanup, Passed, "only the empty namespace is still terminating")
	case len(abandoned) > 0:
		r.set(CheckCleanup, Passed, "nothing is left, also of %s", step.Count(len(abandoned), "killed run"))
	default:
		r.set(CheckCleanup, Passed, "nothing is left")
	}
	return clean
}

// cleanupTimeout allows for a backup that is in progress, which cannot be deleted before it ends.
func (r *run) cleanupTimeout() time.Duration {
	timeout := max(r.Timeout, podGrace+namespaceGrace)
	if r.SnapshotClass != "" {
		return max(timeout, r.SnapshotTimeout)
	}
	return timeout
}

func (r *run) noteWhatIsLeft() {
	if r.scope.shared() {
		kinds := "pod,service,pvc"
		if r.SnapshotClass != "" {
			kinds += ",volumesnapshot"
		}
		r.note("See what is left with `kubectl -n %s get %s -l %s=%s`. The next run in this namespace removes it.", r.scope.namespace, kinds, instanceLabel, r.scope.id)
		return
	}
	r.note("See what is left with `kubectl describe namespace %s`. Kubernetes continues the deletion once the namespace is Terminating; until then the next run removes it.", r.scope.namespace)
}

// removal is the removal of one run's objects. They are deleted directly, since the namespace controller waits five
// seconds first.
type removal struct {
	*run
	of           runScope
	began, empty time.Time
	// deleting: the deletion has begun. stuck: the run's namespace is empty, and stays.
	deleting, stuck bool
	// unfinishedRestore: the deletion began while Cinder was restoring a snapshot.
	snapshotsGone, unfinishedRestore bool
}

// advance deletes what is not being deleted yet, and returns what is still there.
func (m *removal) advance(ctx context.Context) []string {
	if m.provisioning(ctx) {
		return []string{"the volume, once it exists"}
	}
	if m.restoring(ctx) {
		return []string{"the restored volume, once it exists"}
	}
	if !m.deleting && !m.of.shared() {
		err := m.Kubernetes.CoreV1().Namespaces().Delete(ctx, m.of.namespace, metav1.DeleteOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			return []string{fmt.Sprintf("%s (%v)", m.of.describeRoot(), err)}
		}
	}
	m.deleting = true
	if left := slices.Concat(m.balancer(ctx), m.snapshots(ctx), m.volume(ctx), m.pods(ctx)); len(left) > 0 {
		return left
	}
	if m.of.shared() {
		return m.account(ctx)
	}
	return m.namespace(ctx)
}

func (m *removal) namespace(ctx context.Context) []string {
	if m.empty.IsZero() {
		m.empty = time.Now()
	}
	_, err := m.Kubernetes.CoreV1().Namespaces().Get(ctx, m.of.namespace, metav1.GetOptions{})
	gone := apierrors.IsNotFound(err)
	m.stuck = !gone && time.Since(m.empty) > namespaceGrace
	if gone || m.stuck {
		return nil
	}
	return []string{"the namespace"}
}

// account deletes the anchor in a shared namespace, last, so that the next run finds what a killed cleanup has left.
// The anchor owns the copies of secrets, so Kubernetes deletes those that are not known here.
func (m *removal) account(ctx context.Context) []string {
	core := m.Kubernetes.CoreV1()
	if m.of == m.scope {
		for _, name := range m.copiedSecrets {
			_ = core.Secrets(m.of.namespace).Delete(ctx, name, metav1.DeleteOptions{})
		}
	}
	err := core.ServiceAccounts(m.of.namespace).Delete(ctx, m.of.id, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return []string{fmt.Sprintf("%s (%v)", m.of.describeRoot(), err)}
	}
	return nil
}

// mayHave reports whether there may be what an option of this run asks for. Another run may have had any.
func (m *removal) mayHave(asked bool) bool { return asked || m.of != m.scope }

// provisioning reports whether Cinder may be creating the volume. Its PersistentVolume would appear after the claim is
// gone, and nobody would see it deleted.
func (m *removal) provisioning(ctx context.Context) bool {
	worthWaiting := m.seen.volume.failure == "" && time.Since(m.began) <= podGrace
	if !m.mayHave(m.Volume) || m.deleting || !worthWaiting {
		return false
	}
	claim, err := m.Kubernetes.CoreV1().PersistentVolumeClaims(m.of.namespace).Get(ctx, m.of.claimName(), metav1.GetOptions{})
	return err == nil && claim.Spec.VolumeName == "" && claim.Annotations[provisionerAnnotation] != ""
}

// absent reports whether a read proves that there is nothing. What this user may not read, it has not created.
func absent(err error) bool { return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) }

// In what follows a failed deletion is repeated at the next call, and by Kubernetes once the anchor is deleted.

// balancer relies on the finalizer: the Service stays until its load balancer and floating IP are gone.
func (m *removal) balancer(ctx context.Context) []string {
	if !m.mayHave(m.Balancer) {
		return nil
	}
	services := m.Kubernetes.CoreV1().Services(m.of.namespace)
	service, err := services.Get(ctx, m.of.serviceName(), metav1.GetOptions{})
	if absent(err) {
		return nil
	}
	if err == nil && service.DeletionTimestamp == nil {
		_ = services.Delete(ctx, m.of.serviceName(), metav1.DeleteOptions{})
	}
	return []string{"the load balancer"}
}

// volume relies on the provisioner: the PersistentVolume stays until the volume is gone.
func (m *removal) volume(ctx context.Context) []string {
	if !m.mayHave(m.Volume) {
		return nil
	}
	left := []string{"the volume"}
	claims := m.Kubernetes.CoreV1().PersistentVolumeClaims(m.of.namespace)
	names, claimed := []string{m.of.claimName()}, false
	if m.mayHave(m.SnapshotClass != "") {
		names = append(names, m.of.restoredClaim())
	}
	for _, name := range names {
		claim, err := claims.Get(ctx, name, metav1.GetOptions{})
		if err == nil && claim.DeletionTimestamp == nil {
			_ = claims.Delete(ctx, name, metav1.DeleteOptions{})
		}
		claimed = claimed || !absent(err)
	}
	if claimed {
		return left
	}
	volumes, err := m.Kubernetes.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil && !absent(err) {
		return left
	}
	if err == nil && slices.ContainsFunc(volumes.Items, func(pv v1.PersistentVolume) bool {
		claim := pv.Spec.ClaimRef
		return claim != nil && claim.Namespace == m.of.namespace && slices.Contains(names, claim.Name)
	}) {
		return left
	}
	_ = m.Kubernetes.StorageV1().StorageClasses().Delete(ctx, m.of.id, metav1.DeleteOptions{})
	return nil
}

func (m *removal) pods(ctx context.Context) []string {
	pods := m.Kubernetes.CoreV1().Pods(m.of.namespace)
	var ofRun metav1.ListOptions
	if m.of.shared() {
		ofRun.LabelSelector = labels.Set{managedByLabel: managerName, instanceLabel: m.of.id}.String()
	}
	list, err := pods.List(ctx, ofRun)
	if err != nil && !absent(err) {
		return []string{"the pods"}
	}
	if err != nil || len(list.Items) == 0 {
		return nil
	}
	each(list.Items, func(pod v1.Pod) {
		switch {
		case pod.DeletionTimestamp == nil:
			_ = pods.Delete(ctx, pod.Name, metav1.DeleteOptions{})
		case time.Since(m.began) > podGrace && len(pod.Spec.Volumes) == 0:
			_ = pods.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0))
		}
	})
	return []string{"the pods"}
}
