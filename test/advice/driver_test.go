package advice

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/telemetry"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// never is the pace of work that a service has lost.
const never = 1000 * time.Hour

// rpc is a request that a sidecar repeats.
type rpc func(context.Context) error

func rpcOf[Request, Response any](call func(context.Context, Request) (Response, error), request Request) rpc {
	return func(ctx context.Context) error {
		_, err := call(ctx, request)
		return err
	}
}

func (w *world) try(request rpc, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()
	return request(ctx)
}

// blocked is the problem of a request that fails with a fix in its error.
func (w *world) blocked(request rpc) problem {
	return problem{
		message: func() string {
			fix := fixIn(fmt.Sprint(w.try(request, 3*time.Minute)))
			if fix == "" {
				time.Sleep(time.Minute)
			}
			return fix
		},
		ended: func() bool { return w.try(request, time.Minute) == nil },
		meanwhile: func() { // The cloud works again after a restart of its services, but has lost what it was doing.
			w.cloud.SetVolumePace(simulator.VolumePace{})
			w.cloud.SetComputeServiceDown(w.first, true)
			w.cloud.SetComputeServiceDown(w.first, false)
		},
		byHand: map[string]func(){
			drainTheNode:       func() { w.drain(firstNode) },
			"remove the cause": func() { w.cloud.SetLinkedClones(false) },
		},
	}
}

// blockedMove is the problem of a detachment from the first server, for which a pod on the second node waits.
func (w *world) blockedMove() problem {
	w.addPod("db-1", secondNode)
	return w.blocked(w.unpublish(w.first))
}

// HasWaitingPod implements controller.Pods.
func (w *world) HasWaitingPod(ctx context.Context, _ controller.Subject) (bool, error) {
	pods, err := w.api.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	return err == nil && slices.ContainsFunc(pods.Items, func(p v1.Pod) bool { return p.Status.Phase == v1.PodPending }), err
}

// fixIn returns the fix in the text of an error, or "".
func fixIn(text string) string {
	_, fix, _ := strings.Cut(text, "Fix: ")
	return fix
}

// noEvents discards the driver's events, which repeat its errors.
type noEvents struct{}

func (noEvents) Event(context.Context, controller.Subject, telemetry.Event, string, string) {}

func (w *world) startDriver(options controller.Options) {
	w.storage = storage.New(cloudtest.Client(w.t, w.cloud, session.New, session.Options{}), storage.Options{})
	options.Pods = w
	var err error
	w.driver, err = controller.New(map[string]controller.Cloud{"": w.storage}, "", clusterName, noEvents{}, options)
	w.must(err)
}

const singleWriter = csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER

func capability(mode csi.VolumeCapability_AccessMode_Mode) *csi.VolumeCapability {
	return &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{FsType: "ext4"}}, AccessMode: &csi.VolumeCapability_AccessMode{Mode: mode},
	}
}

// volumeRequest requests a volume. source may be nil.
func volumeRequest(name string, source *csi.VolumeContentSource) *csi.CreateVolumeRequest {
	return &csi.CreateVolumeRequest{
		Name: name, CapacityRange: &csi.CapacityRange{RequiredBytes: 1 << 30}, VolumeCapabilities: []*csi.VolumeCapability{capability(singleWriter)},
		VolumeContentSource: source, Parameters: map[string]string{"csi.storage.k8s.io/pv/name": name},
	}
}

func ofVolume(id string) *csi.VolumeContentSource {
	return &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Volume{Volume: &csi.VolumeContentSource_VolumeSource{VolumeId: id}}}
}

func ofSnapshot(id string) *csi.VolumeContentSource {
	return &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: id}}}
}

func (w *world) createVolume(name string) string { return w.copyVolume(name, nil) }

func (w *world) copyVolume(name string, source *csi.VolumeContentSource) string {
	response, err := w.driver.CreateVolume(w.t.Context(), volumeRequest(name, source))
	w.must(err)
	return response.GetVolume().GetVolumeId()
}

func (w *world) provision(source *csi.VolumeContentSource) rpc {
	return rpcOf(w.driver.CreateVolume, volumeRequest("pvc-new", source))
}

func (w *world) publish(server string) rpc {
	return rpcOf(w.driver.ControllerPublishVolume, &csi.ControllerPublishVolumeRequest{VolumeId: w.volume, NodeId: server, VolumeCapability: capability(singleWriter)})
}

func (w *world) unpublish(server string) rpc {
	return rpcOf(w.driver.ControllerUnpublishVolume, &csi.ControllerUnpublishVolumeRequest{VolumeId: w.volume, NodeId: server})
}

// attach attaches the volume to the first server, without a pod.
func (w *world) attach() { w.must(w.try(w.publish(w.first), time.Minute)) }

func (w *world) deleteVolume() rpc {
	return rpcOf(w.driver.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: w.volume})
}

func (w *world) expand() rpc {
	return rpcOf(w.driver.ControllerExpandVolume, &csi.ControllerExpandVolumeRequest{VolumeId: w.volume, CapacityRange: &csi.CapacityRange{RequiredBytes: 2 << 30}})
}

func (w *world) retype(to simulator.VolumeTypeSpec) rpc {
	w.cloud.AddVolumeType(to)
	return rpcOf(w.driver.ControllerModifyVolume, &csi.ControllerModifyVolumeRequest{VolumeId: w.volume, MutableParameters: map[string]string{"type": to.Name}})
}

// The parameters of VolumeSnapshotClasses.
var (
	asSnapshot    = map[string]string{"type": "snapshot"}
	asBackup      = map[string]string{"type": "backup"}
	asIncremental = map[string]string{"type": "backup", "incremental": "true"}
)

func snapshotRequest(name, volume string, parameters map[string]string) *csi.CreateSnapshotRequest {
	return &csi.CreateSnapshotRequest{Name: name, SourceVolumeId: volume, Parameters: parameters}
}

// snapshot requests a snapshot or backup twice, a minute apart, as the sidecar does until it is ready or has failed.
func (w *world) snapshot(name, volume string, parameters map[string]string) string {
	w.cloud.WriteVolume(volume, name)
	response, err := w.driver.CreateSnapshot(w.t.Context(), snapshotRequest(name, volume, parameters))
	w.must(err)
	time.Sleep(time.Minute)
	_ = w.try(rpcOf(w.driver.CreateSnapshot, snapshotRequest(name, volume, parameters)), time.Minute)
	return response.GetSnapshot().GetSnapshotId()
}

func (w *world) deleteSnapshot(id string) rpc {
	return rpcOf(w.driver.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: id})
}

func groupRequest(volumes ...string) *csi.CreateVolumeGroupSnapshotRequest {
	return &csi.CreateVolumeGroupSnapshotRequest{Name: "group-1", SourceVolumeIds: volumes, Parameters: map[string]string{"groupType": "consistent", "consistency": "backend"}}
}

// snapshotGroup takes a group snapshot, and returns the request that deletes it.
func (w *world) snapshotGroup(volumes ...string) rpc {
	response, err := w.driver.CreateVolumeGroupSnapshot(w.t.Context(), groupRequest(volumes...))
	w.must(err)
	return rpcOf(w.driver.DeleteVolumeGroupSnapshot, &csi.DeleteVolumeGroupSnapshotRequest{GroupSnapshotId: response.GetGroupSnapshot().GetGroupSnapshotId()})
}
