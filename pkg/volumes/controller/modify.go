package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// modifyRequest is a parsed ControllerModifyVolumeRequest.
type modifyRequest struct {
	volumeType string
	migrate    bool
	metadata   map[string]string
}

// ControllerModifyVolume changes the type and the metadata of a volume.
func (s *Service) ControllerModifyVolume(ctx context.Context, r *csi.ControllerModifyVolumeRequest) (*csi.ControllerModifyVolumeResponse, error) {
	if r.GetVolumeId() == "" {
		return nil, invalidArgument("the request has no volume id")
	}
	desired := modifyRequest{metadata: map[string]string{}}
	unknown, invalid := attributesClass.read(r.GetMutableParameters(), &desired)
	if invalid != nil {
		return nil, invalid
	}
	ctx, p, done, err := s.begin(ctx, r.GetSecrets(), "volume "+r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer done()
	v, err := p.volume(ctx, r.GetVolumeId())
	if err != nil {
		return nil, readError(ctx, "read volume "+r.GetVolumeId(), err)
	}
	if err := s.checkNotHandedOver(ctx, v); err != nil {
		return nil, err
	}
	// An unknown parameter is refused, because the PVC would otherwise report a VolumeAttributesClass that was not
	// fully applied.
	if err := s.refuseUnknown(ctx, volumeSubject(v), unknown); err != nil {
		return nil, err
	}
	if err := s.report(ctx, operation{"ControllerModifyVolume", "modify " + v.ID, eventNotModified, volumeSubject(v)}, p.modify(ctx, v, desired)); err != nil {
		return nil, err
	}
	return &csi.ControllerModifyVolumeResponse{}, nil
}

func (p *project) modify(ctx context.Context, v block.Volume, desired modifyRequest) error {
	v, err := p.awaitActionable(ctx, verdict.Modify, v)
	if err != nil {
		return err
	}
	// The type is changed first, so that nothing has changed if the retype is refused.
	if err := p.retype(ctx, v, desired); err != nil {
		return err
	}
	if err := p.endRetypeConfirmation(ctx, v, desired); err != nil {
		return err
	}
	missing := maps.Clone(desired.metadata)
	maps.DeleteFunc(missing, func(key, value string) bool { return v.Metadata[key] == value && value != "" })
	if len(missing) > 0 {
		if err := p.SetMetadata(ctx, v.ID, missing); err != nil {
			return volumeWriteError(ctx, "set metadata of volume "+v.ID, v.ID, err)
		}
		klog.FromContext(ctx).Info("Set the volume metadata", "volume", v.ID, "keys", slices.Sorted(maps.Keys(missing)))
	}
	return nil
}

// retype changes the volume type if it differs, and waits for the result.
func (p *project) retype(ctx context.Context, v block.Volume, desired modifyRequest) error {
	if desired.volumeType == "" || desired.volumeType == v.Type {
		return nil
	}
	t, err := p.Type(ctx, desired.volumeType)
	if errors.Is(err, cloud.ErrNotFound) {
		return invalidArgument("there is no volume type %q", desired.volumeType)
	}
	if err != nil {
		return readError(ctx, "read volume type "+desired.volumeType, err)
	}
	if t.Name == v.Type {
		return nil
	}
	if err := checkStaysEncrypted(v, desired); err != nil {
		return err
	}
	if err := p.checkRetype(ctx, v, t); err != nil {
		return err
	}
	if begun, known := p.startedRetypes.LoadAndDelete(v.ID); known && begun == t.Name {
		return p.retypeError(ctx, v.ID, t.Name, desired) // an earlier call requested it and did not see the result
	}
	if err := p.refusedRequests.check(ctx, retypeKey(v.ID, t.Name, desired)); err != nil {
		return err
	}
	if err := p.Retype(ctx, v.ID, t.Name, desired.migrate); err != nil {
		refusal := finalError(volumeWriteError(ctx, "retype volume "+v.ID+" to "+t.Name, v.ID, err))
		if v.GroupID != "" && isAnyOf(err, cloud.ErrBusy, cloud.ErrInvalid) { // cinder/volume/api.py, retype
			return withRemedy(refusal, verdict.LeaveGroup(v.GroupID))
		}
		return refusal
	}
	p.startedRetypes.Store(v.ID, t.Name)
	klog.FromContext(ctx).Info("Volume is being retyped", "volume", v.ID, "from", v.Type, "to", t.Name)
	seen, err := p.awaitVolume(ctx, v.ID, func(v block.Volume) bool {
		return verdict.Decide(verdict.Modify, verdict.Facts{Status: string(v.Status)}).Action != verdict.Wait
	})
	if err != nil {
		return err
	}
	if p.startedRetypes.Delete(v.ID); seen.Type == t.Name {
		return nil
	}
	return p.retypeError(ctx, v.ID, t.Name, desired)
}

func retypeKey(id, volumeType string, desired modifyRequest) string {
	return fmt.Sprint("retype ", id, " to ", volumeType, " ", desired.migrate)
}

// retypeError returns the gRPC error for a retype that Cinder started and could not complete.
func (p *project) retypeError(ctx context.Context, id, volumeType string, desired modifyRequest) error {
	advice := ""
	if !desired.migrate {
		advice = "; a type on another backend needs migrationPolicy: on-demand"
	}
	// The code must be final: after Aborted, external-resizer would keep requesting this type even
	// if the claim names another one since.
	err := withRemedy(status.Errorf(codes.FailedPrecondition, "Cinder began to retype volume %s to %s and gave up%s: %s", id, volumeType, advice, p.failureReason(ctx, id)),
		verdict.ChangeClass())
	p.refusedRequests.add(retypeKey(id, volumeType, desired), err, pauseAfterFailure, nil)
	return err
}

// checkRetype returns an error if Cinder cannot retype the volume. An attached volume cannot gain
// or lose multiattach. A volume that has a snapshot with metadata, as all snapshots of this driver,
// gets the new type in Cinder 2025.1 and then stays in "retyping" until an administrator resets it
// (cinder/volume/manager.py, retype; cinder/objects/snapshot.py, obj_what_changed).
func (p *project) checkRetype(ctx context.Context, v block.Volume, t block.Type) error {
	if len(v.Attachments) > 0 && t.Multiattach != v.Multiattach && t.ExtraSpecs != nil {
		return withRemedy(status.Errorf(codes.FailedPrecondition, "volume %s is attached, and Cinder enables or disables multiattach only on detached volumes", v.ID), verdict.NeedsDetachedVolume())
	}
	id := v.ID
	for marker := ""; ; {
		page, next, err := p.SnapshotPage(ctx, id, marker, 0)
		if err != nil {
			return readError(ctx, "list snapshots of volume "+id, err)
		}
		for _, s := range page {
			if len(s.Metadata) > 0 {
				return withRemedy(status.Errorf(codes.FailedPrecondition,
					"volume %s has snapshot %s with metadata, and Cinder never finishes retyping such a volume", id, snapshotLabel(s)), deleteSnapshotFirst(s))
			}
		}
		if marker = next; marker == "" {
			return nil
		}
	}
}
