package controller

import (
	"context"

	"k8s.io/klog/v2"

	"underlay/internal/telemetry"
)

// EventRecorder records events in Kubernetes. It must not block, and handles its own errors.
type EventRecorder interface {
	// Event records an event. It may drop one that has the same subject, reason and topic as a recent one.
	Event(ctx context.Context, subject Subject, event telemetry.Event, topic, message string)
}

// LogOnly is the EventRecorder of a process without an API server. Events are always logged too.
type LogOnly struct{}

// Event only counts the event.
func (LogOnly) Event(_ context.Context, _ Subject, event telemetry.Event, _, _ string) { event.Count() }

// applyFixAdvice is the advice for every event whose message ends with a remedy.
const applyFixAdvice = "Apply the fix in the message. The request is retried automatically."

var (
	eventOrphan = telemetry.Event{
		Reason: "VolumeAttachmentOrphaned", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "Cinder still showed the volume as attached to a server that no longer exists in Nova. The attachment is removed, and the volume can be used elsewhere.",
		Advice:  "None. If it happens often, ask your OpenStack administrator why servers are deleted without detaching their volumes.",
	}
	eventHeld = telemetry.Event{
		Reason: "VolumeHeld", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Attached, Harm: telemetry.PossibleLoss,
		Meaning: "The volume cannot be detached from a server or used elsewhere. The server is locked or in a state that prevents detaching, " +
			"its hypervisor is down, its guest does not release the disk, or Nova and Cinder disagree about the attachment.",
		Advice: applyFixAdvice + " Until then, no other server may write to the volume.",
	}
	eventNotAttached = telemetry.Event{
		Reason: "VolumeNotAttached", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Attached, Harm: telemetry.PossibleLoss,
		Meaning: "The volume cannot be attached to the node of its Pod without intervention. The cause is the status of the volume or the node's server.",
		Advice:  applyFixAdvice,
	}
	eventDetachedExternally = telemetry.Event{
		Reason: "VolumeDetachedExternally", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Expired, Harm: telemetry.DataLoss,
		Meaning: "The volume was detached outside Kubernetes while a node used it, and is attached again. The pod's mount no longer works, and its last writes may be lost.",
		Advice:  "Run `underlay explain pvc NAMESPACE/PVC`. A pod that gets I/O errors must be recreated to mount the volume again. Check its data afterwards.",
	}
	eventNotCreated = telemetry.Event{
		Reason: "VolumeNotCreated", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Bound, Harm: telemetry.NoLoss,
		Meaning: "The volume cannot be created without intervention: a quota is exhausted, Cinder keeps failing, a restore may be wrong, or the volume or its source stays in a status for too long.",
		Advice:  applyFixAdvice,
	}
	eventVolumeNotDeleted = telemetry.Event{
		Reason: "VolumeNotDeleted", Type: "Warning", Object: "PersistentVolume", Harm: telemetry.NoLoss,
		Meaning: "The volume cannot be deleted without intervention: Cinder has failed, or snapshots, clones, a group or a server need it. It still incurs costs.",
		Advice:  applyFixAdvice,
	}
	eventNotExtended = telemetry.Event{
		Reason: "VolumeNotExtended", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Resized, Harm: telemetry.NoLoss,
		Meaning: "The volume cannot be resized without intervention. The data and the old size are unchanged.",
		Advice:  applyFixAdvice,
	}
	eventNotModified = telemetry.Event{
		Reason: "VolumeNotModified", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Modified, Harm: telemetry.NoLoss,
		Meaning: "The type or metadata of the VolumeAttributesClass cannot be applied to the volume without intervention.",
		Advice:  applyFixAdvice,
	}
	eventSnapshotNotCreated = telemetry.Event{
		Reason: "SnapshotNotCreated", Type: "Warning", Object: "VolumeSnapshot or VolumeGroupSnapshotContent", Harm: telemetry.NoLoss,
		Meaning: "A snapshot, backup or group snapshot has failed or takes far longer than usual, the status of a volume, a group or a quota prevents it, or a group snapshot may not keep the order of writes.",
		Advice:  applyFixAdvice,
	}
	eventSnapshotNotDeleted = telemetry.Event{
		Reason: "SnapshotNotDeleted", Type: "Warning", Object: "VolumeSnapshot, VolumeSnapshotContent or VolumeGroupSnapshotContent", Harm: telemetry.NoLoss,
		Meaning: "A snapshot, backup or group snapshot cannot be deleted without intervention: Cinder has failed, or restored volumes or later backups need it. It still incurs costs.",
		Advice:  applyFixAdvice,
	}
	eventZoneHasNoNode = telemetry.Event{
		Reason: "VolumeZoneHasNoNode", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Schedulable, Harm: telemetry.NoLoss,
		Meaning: "The parameter `availability` of the StorageClass placed the volume in a zone that has no node for the PVC. The Pod stays Pending until a node is added in that zone.",
		Advice:  "If volumes attach across zones, set `ignore-volume-az=true` in `[BlockStorage]`, and create the PVC again. Otherwise correct the StorageClass, or add a node in that zone.",
	}
	eventInOtherZone = telemetry.Event{
		Reason: "VolumeInOtherZone", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "The volume is not in the zone that Kubernetes preferred, because its source is in another zone or Cinder does not offer that zone. Its Pod can only run in the volume's zone.",
		Advice:  "None, if the Pod runs. Otherwise restore a backup, which works in every zone.",
	}
	eventRestoreUncertain = telemetry.Event{
		Reason: "RestoredDataUncertain", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Expired, Harm: telemetry.DataLoss,
		Meaning: "A backup was restored although its volume may have wrong data, be too short or be unencrypted. " +
			"You accepted that risk with an annotation of the PVC or with `sparseRestore`, or the volume was in use already. The message names the risk.",
		Advice: "Check the restored data before you rely on it, and follow the steps in the message.",
	}
	eventRestoreRestarted = telemetry.Event{
		Reason: "RestoreRestarted", Type: "Normal", Object: "PersistentVolumeClaim",
		Meaning: "Cinder did not finish the restore of a backup, or it was begun in a way that can return wrong data. " +
			"The volume, which no PersistentVolume uses, is deleted, and the backup is restored again.",
		Advice: "None.",
	}
	eventNotMultiattach = telemetry.Event{
		Reason: "VolumeNotMultiattach", Type: "Warning", Object: "PersistentVolumeClaim", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "The PVC is `ReadOnlyMany`, but its volume type does not support multiattach. A Pod on a second node does not start.",
		Advice:  "None, if all its Pods run on one node. Otherwise create the PVC with a StorageClass whose `type` supports multiattach.",
	}
	eventDuplicate = telemetry.Event{
		Reason: "VolumeDuplicateRemoved", Type: "Normal", Object: "PersistentVolumeClaim",
		Meaning: "The cloud executed a request to create the volume twice, for example because a response was lost. The empty duplicate is deleted.",
		Advice:  "None.",
	}
	eventHandedOver = telemetry.Event{
		Reason: "VolumeHandedOver", Type: "Normal", Object: "PersistentVolume",
		Meaning: "The volume was handed over to another cluster. The PersistentVolume is removed, and the volume stays.",
		Advice:  "None.",
	}
	eventUnknownParameter = telemetry.Event{
		Reason: "UnknownParameter", Type: "Warning", Object: "PersistentVolumeClaim, VolumeSnapshot or VolumeGroupSnapshotContent", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "The driver does not recognize a parameter or a PVC annotation. The message suggests the correct name. " +
			"The request is refused if the parameter's name suggests a volume type, encryption or a backup, or if it is in a VolumeAttributesClass. Otherwise it is ignored.",
		Advice: "Correct the name. Parameters are immutable, so recreate the object that has them. Existing volumes are not affected.",
	}
)

// Events returns all events of the controller service.
func Events() []telemetry.Event {
	return []telemetry.Event{
		eventOrphan, eventHeld, eventNotAttached, eventNotCreated, eventVolumeNotDeleted, eventNotExtended, eventNotModified,
		eventSnapshotNotCreated, eventSnapshotNotDeleted, eventDuplicate, eventHandedOver, eventUnknownParameter, eventZoneHasNoNode,
		eventInOtherZone, eventRestoreUncertain, eventRestoreRestarted, eventNotMultiattach, eventDetachedExternally,
	}
}

// recordEvent logs the message and records the event. If the subject cannot be found in Kubernetes, the message appears
// only in the log.
func (s *Service) recordEvent(ctx context.Context, subject Subject, event telemetry.Event, topic, message string) {
	klog.FromContext(ctx).Info("Event", "reason", event.Reason, "on", subject.String(), "message", message)
	s.events.Event(ctx, subject, event, topic, message)
}
