package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/pkg/probe"
)

const sparsePath = mountPath + "/sparse"

// The diagnosis has a specific cause for each of these failures of the snapshot check.
var (
	errNoSnapshotController = errors.New("the VolumeSnapshot got no status")
	errNoAccess             = errors.New("access was denied")
	errTimedOut             = errors.New("not done")
	errNotMounted           = errors.New("the restored volume could not be read")
	errDataDiffers          = errors.New("the restored data differs")
	errIncremental          = errors.New("incremental backup")
)

// snapshotOutcome is how the snapshot check has ended.
type snapshotOutcome struct {
	// err is why the check has failed, and object names what the check was creating or deleting at the time.
	err    error
	object string
}

// snapshotCheck holds the state of the snapshot check. The check takes a snapshot of the run's volume, changes the
// data, and takes a second snapshot. It then deletes the second snapshot, restores the first, and compares the data. If
// the class requests incremental backups, it also restores the second snapshot before deleting it.
type snapshotCheck struct {
	*run
	// writer is the node that has written the test file, and blocks are the numbers of the blocks that it wrote.
	writer *node
	blocks []int64
	// comparer and restoredVolume name the pod and the PersistentVolume of the last restore.
	comparer, restoredVolume string
	// progress names the current step.
	progress string
}

// checkSnapshots runs the snapshot check. It must run after the volume check, whose volume it uses.
func (r *run) checkSnapshots(ctx context.Context) {
	switch {
	case ctx.Err() != nil:
		return
	case r.observed.volume.failure != "":
		r.setState(CheckSnapshot, Skipped, "the volume does not work")
		return
	}
	c := &snapshotCheck{run: r}
	for _, s := range c.steps() {
		c.progress = s.name
		c.showProgress("")
		err := s.do(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			r.observed.snapshot = snapshotOutcome{err: fmt.Errorf("%s: %w", c.progress, err), object: s.object}
			r.setState(CheckSnapshot, Failed, "could not %s", c.progress)
			return
		}
	}
	if c.snapshotClass.isIncremental() {
		r.setState(CheckSnapshot, Passed, "restored both backups, one with zeroed blocks; all %d MiB match", len(c.blocks))
		return
	}
	r.setState(CheckSnapshot, Passed, "restored the first of two; all %d MiB match", len(c.blocks))
}

// snapshotStep is a step of the check, and the object that it creates or deletes.
type snapshotStep struct {
	name, object string
	do           func(context.Context) error
}

func (c *snapshotCheck) steps() []snapshotStep {
	steps := []snapshotStep{
		{"copy the class", objectSnapshotClass, c.copyClass},
		{"write data", objectProbes, c.writeData},
		{"take the first snapshot", objectSnapshot, c.takeFirst},
		// If the first snapshot is a Cinder backup, it is still in progress during this step. That tests that the backup
		// does not include later changes.
		{"change the data", objectProbes, c.changeData},
		{"finish the first snapshot", objectSnapshot, c.finishFirst},
		{"take the second snapshot", objectSnapshot, c.takeSecond},
	}
	if c.snapshotClass.isIncremental() {
		steps = append(steps, []snapshotStep{
			{"restore the second snapshot", objectClaim, c.restoreIntoClaimStep(c.scope.secondSnapshotName())},
			{"restore the second snapshot", objectProbes, c.compareSecond},
			{"delete the restored volume", objectClaim, c.deleteRestored},
		}...)
	}
	return append(steps, []snapshotStep{
		{"delete the second snapshot", objectSnapshot, c.deleteSecond},
		{"restore the first snapshot", objectClaim, c.restoreIntoClaimStep(c.scope.firstSnapshotName())},
		{"restore the first snapshot", objectProbes, c.compareFirst},
	}...)
}

// showProgress reports the current step, and the reason why it is waiting, which may be "".
func (c *snapshotCheck) showProgress(reason string) {
	if reason != "" {
		reason = ": " + reason
	}
	c.setState(CheckSnapshot, Running, "%s%s", c.progress, reason)
}

// copyClass creates a copy of the VolumeSnapshotClass with the deletion policy Delete, because the original might retain
// its snapshots.
func (c *snapshotCheck) copyClass(ctx context.Context) error {
	class := *c.snapshotClass
	class.ObjectMeta, class.DeletionPolicy = c.classMeta(), "Delete"
	return c.snapshotClasses().create(ctx, &class)
}

// writeData writes the data that the first snapshot must preserve.
func (c *snapshotCheck) writeData(ctx context.Context) error {
	task := probe.Task{Write: sparsePath, Sparse: true}
	j, err := c.runVolumeProbe(ctx, roleFiller, task, time.Now().Add(c.Timeout), []*node{c.observed.volumeNode})
	if err != nil {
		return err
	}
	if len(j.result.Blocks) == 0 {
		return c.imageTooOld(j.node, "write data with gaps")
	}
	c.writer, c.blocks = j.node, j.result.Blocks
	return nil
}

func (c *snapshotCheck) changeData(ctx context.Context) error {
	task := probe.Task{Run: c.changedDataSeed(), Write: sparsePath, Sparse: true, Blocks: c.blocks, Zeros: c.snapshotClass.isIncremental()}
	j, err := c.runVolumeProbe(ctx, roleChanger, task, time.Now().Add(c.Timeout), []*node{c.writer})
	if err == nil && task.Zeros && !j.result.Zeros {
		return c.imageTooOld(j.node, "overwrite blocks with zeros")
	}
	return err
}

func (c *snapshotCheck) changedDataSeed() string { return c.scope.id + "-changed" }

func (c *snapshotCheck) takeFirst(ctx context.Context) error {
	return c.takeSnapshot(ctx, c.scope.firstSnapshotName(), func(s *snapshotStatus) bool { return s.CreationTime != nil || s.ReadyToUse })
}

func (c *snapshotCheck) finishFirst(ctx context.Context) error {
	return c.awaitSnapshot(ctx, c.scope.firstSnapshotName(), isReady)
}

func (c *snapshotCheck) takeSecond(ctx context.Context) error {
	return c.takeSnapshot(ctx, c.scope.secondSnapshotName(), isReady)
}

func isReady(s *snapshotStatus) bool { return s.ReadyToUse }

func (c *snapshotCheck) takeSnapshot(ctx context.Context, name string, reached func(*snapshotStatus) bool) error {
	snapshot := &volumeSnapshot{ObjectMeta: c.objectMeta(name)}
	snapshot.SetGroupVersionKind(snapshotVersion.WithKind("VolumeSnapshot"))
	snapshot.Spec.Class, snapshot.Spec.Source.Claim = c.scope.id, c.scope.claimName()
	if err := c.volumeSnapshots(c.scope.namespace).create(ctx, snapshot); err != nil {
		return err
	}
	return c.awaitSnapshot(ctx, name, reached)
}

func (c *snapshotCheck) awaitSnapshot(ctx context.Context, name string, reached func(*snapshotStatus) bool) error {
	began := time.Now()
	return c.await(ctx, func(ctx context.Context) (bool, waitReason, error) {
		switch snapshot, err := c.volumeSnapshots(c.scope.namespace).get(ctx, name); {
		case apierrors.IsForbidden(err):
			return false, waitReason{}, fmt.Errorf("%w: %w", errNoAccess, err)
		case apierrors.IsNotFound(err):
			return false, waitReason{}, err
		case err != nil:
			return false, waitReason{message: err.Error()}, nil //nolint:nilerr // the next poll may succeed
		case snapshot.Status != nil:
			return reached(snapshot.Status), snapshot.Status.waitReason(), nil
		case time.Since(began) > min(c.Timeout, c.SnapshotTimeout/2):
			return false, waitReason{}, fmt.Errorf("%w in %s", errNoSnapshotController, time.Since(began).Round(time.Second))
		}
		return false, waitReason{message: "waiting for the snapshot controller"}, nil
	})
}

func (c *snapshotCheck) deleteSecond(ctx context.Context) error {
	name := c.scope.secondSnapshotName()
	return c.await(ctx, func(ctx context.Context) (bool, waitReason, error) {
		switch gone, err := c.deleteSnapshots(ctx, c.scope.namespace, name); {
		case apierrors.IsForbidden(err):
			return false, waitReason{}, fmt.Errorf("%w: %w", errNoAccess, err)
		case err != nil:
			return false, waitReason{message: err.Error()}, nil //nolint:nilerr // the next poll may succeed
		case gone:
			return true, waitReason{}, nil
		}
		return false, waitReason{message: c.latestWarningsIn(ctx, c.scope.namespace, reasonIs("SnapshotNotDeleted"))[name]}, nil
	})
}

func (c *snapshotCheck) restoreIntoClaimStep(snapshot string) func(context.Context) error {
	source := &v1.TypedLocalObjectReference{APIGroup: &snapshotVersion.Group, Kind: "VolumeSnapshot", Name: snapshot}
	return func(ctx context.Context) error {
		return c.createClaimFromSource(ctx, c.scope.restoredClaimName(), source)
	}
}

// deleteRestored deletes the restored claim and its pod, so that the next restore can reuse their names and their quota.
func (c *snapshotCheck) deleteRestored(ctx context.Context) error {
	core := c.Kubernetes.CoreV1()
	return c.await(ctx, func(ctx context.Context) (bool, waitReason, error) {
		podErr := core.Pods(c.scope.namespace).Delete(ctx, c.comparer, metav1.DeleteOptions{})
		claimErr := core.PersistentVolumeClaims(c.scope.namespace).Delete(ctx, c.scope.restoredClaimName(), metav1.DeleteOptions{})
		if apierrors.IsForbidden(podErr) || apierrors.IsForbidden(claimErr) {
			return false, waitReason{}, fmt.Errorf("%w: %w", errNoAccess, errors.Join(podErr, claimErr))
		}
		_, volumeErr := core.PersistentVolumes().Get(ctx, c.restoredVolume, metav1.GetOptions{})
		return isAbsent(podErr) && isAbsent(claimErr) && isAbsent(volumeErr), waitReason{}, nil
	})
}

func (c *snapshotCheck) compareFirst(ctx context.Context) error {
	return c.compareRestored(ctx, probe.Task{Read: sparsePath, Blocks: c.blocks})
}

func (c *snapshotCheck) compareSecond(ctx context.Context) error {
	err := c.compareRestored(ctx, probe.Task{Run: c.changedDataSeed(), Read: sparsePath, Blocks: c.blocks, Zeros: true})
	if errors.Is(err, errDataDiffers) {
		return fmt.Errorf("%w: %w", errIncremental, err)
	}
	return err
}

// compareRestored waits for the restored volume, and runs a probe that compares its data. It creates the pod before it
// waits, because the StorageClass may create the volume only once a pod uses the claim.
func (c *snapshotCheck) compareRestored(ctx context.Context, task probe.Task) error {
	nodes := c.nodesForRestoredVolume(ctx)
	j := &job{pod: c.newVolumePod(roleComparer, c.scope.restoredClaimName(), task, nodes)}
	c.comparer = j.pod.Name
	if err := c.createPod(ctx, j.pod); err != nil {
		return err
	}
	err := c.await(ctx, func(ctx context.Context) (bool, waitReason, error) {
		claim, err := c.Kubernetes.CoreV1().PersistentVolumeClaims(c.scope.namespace).Get(ctx, c.scope.restoredClaimName(), metav1.GetOptions{})
		if err != nil {
			return false, waitReason{message: err.Error()}, nil //nolint:nilerr // the next poll may succeed
		}
		why := c.restoreWaitReason(ctx, c.scope)
		if why.message == "" && claim.Annotations[provisionerAnnotation] == "" {
			why.message = c.latestWarnings(ctx)[j.pod.Name] // the scheduler's warning
		}
		c.restoredVolume = claim.Spec.VolumeName
		return c.restoredVolume != "", why, nil
	})
	if err != nil {
		return err
	}
	c.progress = "compare the restored data"
	c.awaitJobs(ctx, roleComparer, []*job{j}, c.Timeout, func(int) {
		c.showProgress(c.latestWarningsIn(ctx, c.scope.namespace, reasonIs("FailedMount"))[j.pod.Name])
	})
	switch {
	case j.err != nil:
		return fmt.Errorf("%w: %w", errNotMounted, j.err)
	case j.result.FileError != "":
		return fmt.Errorf("%w: %s", errDataDiffers, j.result.FileError)
	}
	return nil
}

// nodesForRestoredVolume returns the candidate nodes for the restored volume. The node that wrote the file comes first,
// because newVolumePod keeps only the nodes that use the same image as the first. Another image might not be able to
// read the file.
func (c *snapshotCheck) nodesForRestoredVolume(ctx context.Context) []*node {
	if mode := c.class.VolumeBindingMode; mode != nil && *mode == storagev1.VolumeBindingWaitForFirstConsumer {
		return []*node{c.writer} // a snapshot can be restored only in the zone of its volume
	}
	// With immediate binding the provisioner chooses the volume's zone, so the pod may have to run on any node.
	others := lists.Filter(c.nodesWithDriver(ctx), func(n *node) bool { return n != c.writer })
	return append([]*node{c.writer}, others...)
}

// await polls until a step is done. It fails after the snapshot timeout, or sooner if the CSI driver keeps returning
// errors that a retry cannot resolve.
func (c *snapshotCheck) await(ctx context.Context, poll func(context.Context) (done bool, why waitReason, err error)) error {
	var latest waitReason
	var failure error
	notRefused := time.Now()
	if c.pollUntil(ctx, c.SnapshotTimeout, func(ctx context.Context) bool {
		done, why, err := poll(ctx)
		if ctx.Err() != nil {
			return false
		}
		if latest, failure = why, err; done || err != nil {
			return true
		}
		c.showProgress(why.message)
		switch {
		case !why.refused:
			notRefused = time.Now()
		case time.Since(notRefused) > permanentErrorTimeout:
			failure = errors.New(why.message)
			return true
		}
		sleep(ctx, time.Second) // poll less often, because the steps of the snapshot check take minutes
		return false
	}) {
		return failure
	}
	return fmt.Errorf("%w after %s: %s", errTimedOut, c.SnapshotTimeout, cmp.Or(latest.message, "no error was reported"))
}
