package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/internal/cloud"
	"underlay/internal/keylock"
	"underlay/internal/telemetry"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/csimetrics"
	"underlay/pkg/volumes/verdict"
)

// gib is one GiB in bytes. Cinder's sizes are whole GiB.
const gib = int64(1) << 30

// Claim names a PersistentVolumeClaim.
type Claim struct{ Namespace, Name string }

// Claims reads the annotations of a claim. It returns cloud.ErrNotFound if the claim does not
// exist.
type Claims interface {
	Annotations(ctx context.Context, claim Claim) (map[string]string, error)
}

// Options are the optional settings of a Service.
type Options struct {
	// Topology is true if volumes are bound to availability zones (--with-topology).
	Topology bool
	// AdditionalTopology is added to the topology of every volume.
	AdditionalTopology map[string]string
	// IgnoreVolumeZone lets Cinder choose the zone of volumes ([BlockStorage] ignore-volume-az).
	IgnoreVolumeZone bool
	// Claims reads annotations of claims; nil without an API server.
	Claims Claims
	// IgnoreAffinity is true if the affinity annotations of PVCs are ignored, as they are without --pvc-annotations.
	IgnoreAffinity bool
	// PersistentVolumes tell whether a volume was handed over to this cluster; nil without an API server.
	PersistentVolumes PersistentVolumes
	// Identity tells the ID of this cluster; nil without an API server.
	Identity Identity
	// Nodes tell which zones have nodes; nil without an API server.
	Nodes Nodes
	// StorageClasses tell whether a requested topology is that of the class; nil without an API server.
	StorageClasses StorageClasses
	// Pods tell whether a blocked detachment keeps a Pod from starting; nil without an API server.
	Pods Pods
}

// Service implements csi.ControllerServer and csi.GroupControllerServer. It is safe for concurrent
// use, also with other replicas on the same cloud.
type Service struct {
	csi.UnimplementedControllerServer
	csi.UnimplementedGroupControllerServer

	options Options
	// defaultCloud is the key in projects for requests that select no cloud.
	defaultCloud string
	cluster      string
	clusterID    *clusterID
	events       EventRecorder
	projects     map[string]*project
	locks        keylock.Locks     // by object, so that one RPC at a time works on it
	blocked      blockedOperations // how long each RPC has been failing with the same remedy
	failures     csimetrics.Failures
	attachments  knownAttachments
	// classesFailingSince is when reads of StorageClasses began to fail. It is nil after a successful read.
	classesFailingSince atomic.Pointer[time.Time]
}

var (
	_ csi.ControllerServer      = (*Service)(nil)
	_ csi.GroupControllerServer = (*Service)(nil)
)

// project is one cloud with its pollers and caches.
type project struct {
	Cloud
	volumes            *poller[block.Volume]
	snapshots          *poller[block.Snapshot]
	backups            *poller[block.Backup]
	snapshotZones      *zoneCache
	ambiguousAttaches  *ambiguousAttaches
	unfinishedDetaches unfinishedDetaches
	detachQueues       *detachQueues
	migrationWaits     atomic.Int32
	writes             *pendingWrites
	startedRetypes     sync.Map // the requested types by volume ID, until their outcome is known
	// reportedBackups has the IDs of backups that a response to CreateSnapshot contained.
	reportedBackups sync.Map
	// deletedSnapshots has the IDs of snapshots whose deletion was requested recently. They cannot be the IDs of
	// backups.
	deletedSnapshots recentIDs
	postponed        postponedDeletions
	// backupLocks are held from a check until the write that depends on it. The key is the volume ID for creating or
	// deleting a backup, the zone for creating one, and the backup ID for restoring one.
	backupLocks keylock.Locks
	// restoreDenied is true if the credentials did not allow the last restore into an existing volume.
	restoreDenied   atomic.Bool
	refusedRequests refusedRequests
	// discards has the IDs of unscheduled backups that the driver has tried to delete, and the zones in which that
	// failed for lack of a backup service.
	discards recentIDs
	// lastOutages has, for each zone, the creation time of the last unscheduled backup whose deletion was taken as
	// proof that the backup service runs again.
	lastOutages sync.Map
	// awaitedBackups records when this process began to wait for each backup to be scheduled; see backup_scheduling.go.
	awaitedBackups recentIDs
	restores       restoreRecords
	// These record, by createRequest.key, properties of a volume type that the driver can learn only by creating a
	// volume. They let it reject the retry of a rejected request without creating another volume.
	encryptingTypes, plainTypes, singleAttachTypes recentIDs
	// unconfirmedGroups has the names of group snapshots for which confirmWriteOrder has yet to check that the volumes
	// were not attached in the meantime.
	unconfirmedGroups recentIDs
	// emptyBackups maps backup IDs to volume IDs, for unscheduled backups that still exist after their VolumeSnapshots
	// were deleted.
	emptyBackups sync.Map
}

// New returns a Service. It makes no API call.
//
// clouds are the projects by name. A request selects one with the key "cloud" in its secrets, and otherwise uses
// defaultCloud. cluster (--cluster) is written into the metadata of everything that the Service creates. Without an API
// server, pass LogOnly as events.
func New(clouds map[string]Cloud, defaultCloud, cluster string, events EventRecorder, o Options) (*Service, error) {
	if clouds[defaultCloud] == nil {
		return nil, fmt.Errorf("create controller service: the default cloud %q is not configured", defaultCloud)
	}
	if events == nil {
		return nil, errors.New("create controller service: there is no event recorder")
	}
	telemetry.RegisterWarnings(Events())
	s := &Service{options: o, defaultCloud: defaultCloud, cluster: cluster, clusterID: newClusterID(o.Identity), events: events, projects: map[string]*project{}}
	for name, c := range clouds {
		s.projects[name] = newProject(c)
	}
	return s, nil
}

func newProject(c Cloud) *project {
	return &project{
		Cloud:             c,
		snapshotZones:     newZoneCache(),
		detachQueues:      newDetachQueues(c),
		ambiguousAttaches: newAmbiguousAttaches(), writes: &pendingWrites{},
		volumes: newPoller(resource[block.Volume]{
			name: "volume", id: func(v block.Volume) string { return v.ID }, get: c.Volume, list: c.VolumePage,
		}),
		snapshots: newPoller(resource[block.Snapshot]{
			name: "snapshot", id: func(s block.Snapshot) string { return s.ID }, get: c.Snapshot,
			list: func(ctx context.Context, marker string, limit int) ([]block.Snapshot, string, error) {
				return c.SnapshotPage(ctx, "", marker, limit)
			},
		}),
		backups: newPoller(resource[block.Backup]{
			name: "backup", id: func(b block.Backup) string { return b.ID }, get: c.Backup,
			list: func(ctx context.Context, marker string, limit int) ([]block.Backup, string, error) {
				return c.BackupPage(ctx, "", marker, limit)
			},
		}),
	}
}

// project returns the cloud that the secrets of a request select.
func (s *Service) project(secrets map[string]string) (*project, error) {
	name := s.defaultCloud
	if named := secrets[block.SecretCloud]; named != "" {
		name = named
	}
	p, ok := s.projects[name]
	if !ok {
		return nil, invalidArgument("the secret names the cloud %q, but the configured clouds are %v", name, slices.Sorted(maps.Keys(s.projects)))
	}
	return p, nil
}

// begin is called at the start of every RPC that changes something. It selects the cloud, locks the object of the RPC,
// and shortens the deadline to leave time for the response. The caller must call done.
func (s *Service) begin(ctx context.Context, secrets map[string]string, what string) (_ context.Context, p *project, done func(), err error) {
	if p, err = s.project(secrets); err != nil {
		return ctx, nil, nil, err
	}
	unlock, err := s.lock(what)
	if err != nil {
		return ctx, nil, nil, err
	}
	ctx, cancel := withResponseMargin(ctx)
	return ctx, p, func() { cancel(); unlock() }, nil
}

// lock locks the object of an RPC. If another RPC holds the lock, it returns Aborted immediately, because the outcome
// of that RPC is not known yet. The sidecar then retries.
func (s *Service) lock(object string) (unlock func(), err error) {
	unlock, ok := s.locks.TryLock(object)
	if !ok {
		return nil, aborted("another request for %s is in progress", object)
	}
	return unlock, nil
}

// volume reads a volume. One that does not exist has StatusGone.
func (p *project) volume(ctx context.Context, id string) (block.Volume, error) {
	v, err := p.Volume(ctx, id)
	if errors.Is(err, cloud.ErrNotFound) {
		return block.Volume{ID: id, Status: block.StatusGone}, nil
	}
	return v, err
}

// awaitVolume waits until settled is true for the volume. A volume that no longer exists is
// returned with StatusGone. On a timeout, the error has the last known status and its remedy.
func (p *project) awaitVolume(ctx context.Context, id string, settled func(block.Volume) bool) (block.Volume, error) {
	v, err := p.volumes.await(ctx, id, settled)
	return volumeWaitResult(ctx, id, v, err)
}

// volumeWaitResult converts the result of waiting for a volume. "Not found" becomes a volume with StatusGone. Any other
// error becomes a gRPC error, which includes the volume's last status if that is known.
func volumeWaitResult(ctx context.Context, id string, v block.Volume, err error) (block.Volume, error) {
	switch {
	case errors.Is(err, cloud.ErrNotFound):
		return block.Volume{ID: id, Status: block.StatusGone}, nil
	case err != nil && v.Status != "":
		return v, withRemedy(readError(ctx, fmt.Sprintf("volume %s is still %s", id, v.Status), err), verdict.OfVolume(v))
	case err != nil:
		return v, readError(ctx, "wait for volume "+id, err)
	default:
		return v, nil
	}
}

// awaitVolumeFor is like awaitVolume, but waits no longer than timeout. If that passes, it returns the volume as last
// seen, sets timedOut, and returns no error.
func (p *project) awaitVolumeFor(ctx context.Context, v block.Volume, timeout time.Duration, settled func(block.Volume) bool) (_ block.Volume, timedOut bool, err error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	now, err := p.awaitVolume(limited, v.ID, settled)
	if err == nil || limited.Err() == nil || ctx.Err() != nil {
		return now, false, err
	}
	if now.Status == "" {
		now = v
	}
	return now, true, nil
}

// sameCluster reports whether the metadata of an existing object (actual) name the same cluster as those of a request
// (desired). The cluster IDs are compared only if both have one, because an earlier call may not have been able to read
// the ID.
func sameCluster(actual, desired map[string]string) bool {
	cluster, ok := actual[block.MetadataCluster]
	actualID, desiredID := actual[block.MetadataClusterID], desired[block.MetadataClusterID]
	otherID := actualID != "" && desiredID != "" && actualID != desiredID
	return ok && cluster == desired[block.MetadataCluster] && !otherID
}

// failureReason returns Cinder's messages about a failed operation, or "". All distinct messages
// are included: the newest is often only "no valid backend", after the actual reasons.
func (p *project) failureReason(ctx context.Context, id string) string {
	messages, err := p.Messages(ctx, id)
	if err != nil {
		return ""
	}
	var texts []string
	for _, m := range messages {
		if !slices.Contains(texts, m.Text) {
			texts = append(texts, m.Text)
		}
	}
	return strings.Join(texts, " ")
}

// ControllerGetCapabilities lists the capabilities of this service.
func (s *Service) ControllerGetCapabilities(context.Context, *csi.ControllerGetCapabilitiesRequest) (*csi.ControllerGetCapabilitiesResponse, error) {
	answer := &csi.ControllerGetCapabilitiesResponse{}
	for _, c := range []csi.ControllerServiceCapability_RPC_Type{
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME,
		csi.ControllerServiceCapability_RPC_PUBLISH_UNPUBLISH_VOLUME,
		csi.ControllerServiceCapability_RPC_LIST_VOLUMES,
		csi.ControllerServiceCapability_RPC_LIST_VOLUMES_PUBLISHED_NODES,
		csi.ControllerServiceCapability_RPC_GET_VOLUME,
		csi.ControllerServiceCapability_RPC_GET_CAPACITY,
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_SNAPSHOT,
		csi.ControllerServiceCapability_RPC_LIST_SNAPSHOTS,
		csi.ControllerServiceCapability_RPC_GET_SNAPSHOT,
		csi.ControllerServiceCapability_RPC_CLONE_VOLUME,
		csi.ControllerServiceCapability_RPC_EXPAND_VOLUME,
		csi.ControllerServiceCapability_RPC_SINGLE_NODE_MULTI_WRITER,
		csi.ControllerServiceCapability_RPC_MODIFY_VOLUME,
		csi.ControllerServiceCapability_RPC_GET_VOLUME_HEALTH,
		csi.ControllerServiceCapability_RPC_LIST_VOLUME_HEALTH,
	} {
		answer.Capabilities = append(answer.Capabilities, &csi.ControllerServiceCapability{
			Type: &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: c}},
		})
	}
	return answer, nil
}

// GroupControllerGetCapabilities lists the capabilities of this service for groups.
func (s *Service) GroupControllerGetCapabilities(context.Context, *csi.GroupControllerGetCapabilitiesRequest) (*csi.GroupControllerGetCapabilitiesResponse, error) {
	return &csi.GroupControllerGetCapabilitiesResponse{Capabilities: []*csi.GroupControllerServiceCapability{{
		Type: &csi.GroupControllerServiceCapability_Rpc{Rpc: &csi.GroupControllerServiceCapability_RPC{
			Type: csi.GroupControllerServiceCapability_RPC_CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT,
		}},
	}}}, nil
}
