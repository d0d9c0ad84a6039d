package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// creation is the state of one CreateVolume call.
type creation struct {
	s       *Service
	p       *project
	request *createRequest
	// requested is true after this call has sent its POST, which it sends once.
	requested bool
	// restoreRequested is true after this call has sent the POST that restores a backup into the volume.
	restoreRequested bool
	// facts is nil until this call has read the backup to restore.
	facts *restoreFacts
	// preferredZone is the zone that the driver requested from Cinder although any zone is acceptable. anyZone is true
	// after that request has failed, and lets Cinder choose.
	preferredZone string
	anyZone       bool
}

// CreateVolume creates a volume, or finds the one that an earlier call with this name has created,
// and waits until it is available.
func (s *Service) CreateVolume(ctx context.Context, r *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	o, err := s.readCreateRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	ctx, p, done, err := s.begin(ctx, r.GetSecrets(), "the volume name "+o.name)
	if err != nil {
		return nil, err
	}
	defer done()
	if err := p.writes.wait(ctx, "create volume "+o.name); err != nil {
		return nil, readError(ctx, "wait", err)
	}
	s.addClusterID(ctx, o.metadata)
	c := &creation{s: s, p: p, request: o}
	v, err := c.run(ctx)
	c.rememberFailure(v, err)
	if err := s.report(ctx, operation{"CreateVolume", "create " + o.name, eventNotCreated, claimSubject(o.metadata)}, err); err != nil {
		return nil, err
	}
	c.warnOfZone(ctx, v)
	c.warnOfSingleAttachment(ctx, v, r.GetVolumeCapabilities())
	topology, err := c.accessibleTopology(ctx, v)
	if err != nil {
		return nil, err
	}
	return &csi.CreateVolumeResponse{Volume: s.describeCreated(o, v, r.GetVolumeContentSource(), topology)}, nil
}

// warnOfZone records an event if the volume is not in the zone that Kubernetes prefers. That is no error: the Pod may
// run in the volume's zone instead, and an autoscaler may add the first node there.
func (c *creation) warnOfZone(ctx context.Context, v block.Volume) {
	zones := c.request.zones
	if !c.s.usesCinderZones() || c.request.regional || len(zones) == 0 {
		return
	}
	subject := claimSubject(c.request.metadata)
	switch {
	case !inZones(v.AvailabilityZone, zones):
		c.s.recordEvent(ctx, subject, eventZoneHasNoNode, v.ID, fmt.Sprintf(
			"Only nodes in zone %q can use volume %s, but the nodes for this PVC are in %v. If all zones reach the same storage, "+
				"set ignore-volume-az in [BlockStorage] and recreate the PVC; otherwise correct availability in the StorageClass, or add a node there", v.AvailabilityZone, v.ID, zones))
	case !inZones(v.AvailabilityZone, zones[:1]) && c.request.zone == "":
		reason := "Cinder does not offer that zone"
		if v.SourceVolumeID != "" || v.SourceSnapshotID != "" {
			reason = "a clone or a restored snapshot stays in the zone of its source"
		}
		c.s.recordEvent(ctx, subject, eventInOtherZone, v.ID, fmt.Sprintf(
			"Volume %s is in zone %q instead of the preferred zone %q, because %s. A Pod that cannot run in %[2]q stays Pending", v.ID, v.AvailabilityZone, zones[0], reason))
	}
}

// warnOfSingleAttachment records an event if a ReadOnlyMany PVC can be used on only one node. That is no error, because
// all its Pods may run there. ReadWriteMany is refused in this case.
func (c *creation) warnOfSingleAttachment(ctx context.Context, v block.Volume, capabilities []*csi.VolumeCapability) {
	if !v.Multiattach && slices.ContainsFunc(capabilities, func(c *csi.VolumeCapability) bool { return manyNodes(c.GetAccessMode().GetMode()) }) {
		c.s.recordEvent(ctx, claimSubject(c.request.metadata), eventNotMultiattach, v.ID, fmt.Sprintf(
			"The PVC is ReadOnlyMany, but volume type %q does not support multiattach, so its Pods can run on only one node at a time. "+
				"For several nodes, recreate it with a StorageClass of a multiattach type", v.Type))
	}
}

// run looks up the volume and takes the next step, until the volume is available or has failed.
func (c *creation) run(ctx context.Context) (block.Volume, error) {
	for {
		v, duplicates, err := c.find(ctx)
		if err != nil {
			return v, err
		}
		rule := verdict.Decide(verdict.CreateVolume, verdict.Facts{Status: string(v.Status)})
		if rule.Action != verdict.Act {
			if c.request.regional, err = c.isRegional(ctx, v.AvailabilityZone); err != nil {
				return v, abortedBy(err, "volume %s (%s) exists, and its topology is not known yet", v.Name, v.ID)
			}
		}
		if rule.Action != verdict.Act && rule.Action != verdict.Clear {
			if err := c.checkExisting(ctx, v); err != nil {
				return v, err
			}
		}
		switch rule.Action {
		case verdict.Done:
			var ready bool
			if ready, err = c.checkRestored(ctx, v); ready {
				return v, c.finish(ctx, v, duplicates)
			}
		case verdict.Act:
			err = c.create(ctx)
		case verdict.Wait:
			err = c.wait(ctx, v.ID)
		case verdict.Clear:
			err = c.deleteFailed(ctx, v)
		default:
			err = volumeRefusal(rule, v, "")
		}
		if err != nil {
			return v, err
		}
	}
}

// checkExisting returns an error if an existing volume does not match the request. If an earlier call began to restore
// a backup into the volume, it also reads c.facts.
func (c *creation) checkExisting(ctx context.Context, v block.Volume) error {
	if err := c.compare(ctx, v); err != nil {
		return err
	}
	if c.facts != nil || !c.s.isRestored(c.request, v) {
		return nil
	}
	backup, err := c.p.volumeCopy(ctx, c.request.sourceSnapshotID)
	if err != nil {
		return err
	}
	if !backup.isBackup && backup.status != block.SnapshotGone {
		return status.Errorf(codes.AlreadyExists, "volume %s (%s) exists, and was not created from snapshot %s", v.Name, v.ID, backup.id)
	}
	if v.Encrypted {
		c.rememberEncryption(v)
	}
	c.keepRestoreState()
	c.facts, err = c.p.readRestoreFacts(ctx, backup)
	return err
}

// keepRestoreState renews the entries that this process has about a restore, which would otherwise expire. A restore
// can take hours.
func (c *creation) keepRestoreState() {
	c.p.plainTypes.hasAndRenew(c.request.key())
	c.p.encryptingTypes.hasAndRenew(c.request.key())
	c.restoreRecord()
}

// finish completes the metadata of an available volume, and deletes its duplicates.
func (c *creation) finish(ctx context.Context, v block.Volume, duplicates []block.Volume) error {
	if err := c.completeMetadata(ctx, v); err != nil {
		return err
	}
	return c.deleteDuplicates(ctx, v, duplicates)
}

// create sends the POST and waits for the result.
func (c *creation) create(ctx context.Context) error {
	if c.requested {
		return aborted("volume %s was deleted by another client while it was being created", c.request.name)
	}
	// Without a final error, external-provisioner would repeat a failing restore even after the PVC is deleted.
	if why := c.restoreRecord().unreportedFailure; why != "" {
		c.recordRestore(func(r *restoreRecord) { r.unreportedFailure = "" })
		return c.failed(codes.FailedPrecondition, why)
	}
	if err := c.p.refusedRequests.check(ctx, c.attemptKey()); err != nil {
		return err
	}
	request, err := c.volumeRequest(ctx)
	if err != nil {
		return err
	}
	if request.SourceBackupID != "" {
		unlock, err := c.p.lockRestore(ctx, request.SourceBackupID)
		if err != nil {
			return err
		}
		defer unlock()
	}
	c.requested = true
	v, err := sendPendingWrite(ctx, c.p.writes, "create volume "+c.request.name, func(ctx context.Context) (block.Volume, error) {
		return c.p.CreateVolume(ctx, request)
	})
	if c.isReducedSizeRefused(request, err) {
		c.restartAtRequestedSize()
		return nil
	}
	if errors.Is(err, cloud.ErrInvalid) && c.retryInAnyZone() {
		return nil
	}
	if errors.Is(err, cloud.ErrNotFound) {
		return writeError(ctx, "create volume "+c.request.name+" (its type, its source or a volume of its affinity does not exist)", err)
	}
	if err != nil {
		return writeError(ctx, "create volume "+c.request.name, err)
	}
	klog.FromContext(ctx).Info("Volume requested", "volume", v.ID, "name", v.Name, "sizeGiB", v.SizeGiB, "zone", v.AvailabilityZone)
	if c.facts != nil {
		c.rememberEncryption(v)
	}
	return c.wait(ctx, v.ID)
}

// wait waits until Cinder has finished creating the volume.
func (c *creation) wait(ctx context.Context, id string) error {
	v, err := c.p.awaitVolume(ctx, id, creationSettled)
	if err != nil && v.Status == block.StatusCreating {
		// A volume with a source gets a longer grace period than an empty one, and Cinder does not always report the
		// source yet.
		v.SourceVolumeID, v.SourceSnapshotID = c.request.sourceVolumeID, c.request.sourceSnapshotID
		return withRemedy(err, verdict.OfVolume(v))
	}
	return err
}

// creationSettled reports whether the creation of a volume has succeeded or failed.
func creationSettled(v block.Volume) bool {
	return verdict.Decide(verdict.CreateVolume, verdict.Facts{Status: string(v.Status)}).Action != verdict.Wait
}

// deleteFailed deletes a volume that Cinder failed to create, and returns the reason. The error is
// final only after the volume is gone.
func (c *creation) deleteFailed(ctx context.Context, v block.Volume) error {
	why, restoreFailed := c.p.failureReason(ctx, v.ID), v.Status == block.StatusErrorRestoring
	if c.s.isRestored(c.request, v) {
		c.recordRestore(func(r *restoreRecord) { r.failedBackupID = c.request.sourceSnapshotID })
		why = cmp.Or(why, c.restoreFailure(ctx))
	}
	why = cmp.Or(why, "Cinder reports no reason")
	if err := c.p.deleteAndWait(ctx, v); err != nil {
		if restoreFailed {
			c.recordRestore(func(r *restoreRecord) { r.unreportedFailure = why })
		}
		return abortedBy(err, "volume %s (%s) failed: %s; it is not deleted yet", v.Name, v.ID, why)
	}
	klog.FromContext(ctx).Info("Deleted a volume that Cinder could not create", "volume", v.ID, "name", v.Name, "reason", why)
	if !restoreFailed && c.retryInAnyZone() {
		return nil
	}
	if !restoreFailed && c.awaitsExtension(v) { // Cinder's scheduler can have a minimum size
		c.restartAtRequestedSize()
		return nil
	}
	code := codes.FailedPrecondition
	if !restoreFailed && c.canReschedule(ctx, v) {
		code = codes.ResourceExhausted
	}
	return c.failed(code, why)
}

func (c *creation) failed(code codes.Code, why string) error {
	return withRemedy(status.Errorf(code, "Cinder could not create volume %s: %s", c.request.name, why), verdict.CinderFails())
}

// retryInAnyZone reports whether the volume should be requested again without a zone. If so, it resets c for that
// request.
func (c *creation) retryInAnyZone() bool {
	if c.preferredZone == "" || c.anyZone {
		return false
	}
	c.anyZone, c.requested = true, false
	return true
}

// canReschedule reports whether the volume could be created if the Pod were scheduled to another node. Only then may
// the RPC return ResourceExhausted, after which external-provisioner has a new node selected without backoff
// (lib/controller, ProvisioningReschedule). If the node does not determine the zone, a PVC that cannot be served would
// create a volume every few seconds. That is the case with a single zone, a regional zone, or the zone of a source.
func (c *creation) canReschedule(ctx context.Context, v block.Volume) bool {
	if !c.s.usesCinderZones() || c.request.zone != "" || c.request.regional || v.SourceVolumeID+v.SourceSnapshotID != "" {
		return false
	}
	cinderZones, err := c.p.Zones(ctx)
	return err != nil || len(cinderZones) > 1
}

// deleteAndWait deletes a volume that was never used, and waits until it is gone.
func (p *project) deleteAndWait(ctx context.Context, v block.Volume) error {
	for requested := false; ; {
		rule := verdict.Decide(verdict.DeleteVolume, volumeFacts(v))
		switch {
		case rule.Action == verdict.Done:
			return nil
		case rule.Action == verdict.Act && !requested:
			requested = true
			// ErrBusy may mean that an earlier DELETE, whose response was lost, is in progress: the
			// loop checks.
			if err := p.DeleteVolume(ctx, v.ID); err != nil && !isAnyOf(err, cloud.ErrNotFound, cloud.ErrBusy) {
				return writeError(ctx, "delete volume "+v.ID, err)
			}
		case rule.Action == verdict.Act:
			return notDeleted(v)
		case rule.Action == verdict.Wait:
		default:
			return volumeRefusal(rule, v, "")
		}
		var err error
		if v, err = p.awaitVolume(ctx, v.ID, deletionSettled); err != nil {
			return err
		}
	}
}

// deleteUnsuitable deletes a volume that turned out to be unsuitable before it was returned. It returns refusal once the
// volume is gone, and a retriable error until then.
func (p *project) deleteUnsuitable(ctx context.Context, v block.Volume, refusal error) error {
	if err := p.deleteAndWait(ctx, v); err != nil {
		return abortedBy(err, "%s; volume %s is not deleted yet", status.Convert(refusal).Message(), v.ID)
	}
	return refusal
}

// deletionSettled reports whether the deletion of a volume has succeeded or failed.
func deletionSettled(v block.Volume) bool {
	return verdict.Decide(verdict.DeleteVolume, verdict.Facts{Status: string(v.Status)}).Action != verdict.Wait
}

// volumeFacts returns the input of verdict.Decide for operations, such as delete and expand, that depend on the
// volume's status and on whether it is attached, but not on which server has it.
func volumeFacts(v block.Volume) verdict.Facts {
	f := verdict.Facts{Status: string(v.Status), Attachment: verdict.NotAttached}
	if len(v.Attachments) > 0 {
		f.Attachment = verdict.AttachedElsewhere
	}
	return f
}

// isAnyOf reports whether the error has one of the classes.
func isAnyOf(err error, classes ...error) bool {
	return slices.ContainsFunc(classes, func(class error) bool { return errors.Is(err, class) })
}
