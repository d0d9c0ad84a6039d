package alerts

import (
	"context"
	"reflect"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/controller"
	"underlay/pkg/volumes/csimetrics"
)

// startDriver starts a CSI controller with the access rules of an earlier release.
func (c *cluster) startDriver() {
	csimetrics.Register()
	cfg, options := c.configure("test/openstack/scenario/testdata/access-rules-csi-0.5.0.json")
	connection, err := session.New(cfg.Global, options)
	must(c.t, err)
	client := storage.New(connection, storage.Options{})
	go client.Run(c.t.Context())
	c.driver, err = controller.New(map[string]controller.Cloud{"": client}, "", "kubernetes", controller.LogOnly{}, controller.Options{})
	must(c.t, err)
}

// call makes one attempt with the sidecars' timeout, and counts it as the gRPC server does. A socket would stop
// virtual time.
func call[Request, Response any](rpc func(context.Context, *Request) (Response, error), request *Request) (Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	began := time.Now()
	response, err := rpc(ctx, request)
	csimetrics.ObserveCall(strings.TrimSuffix(reflect.TypeFor[Request]().Name(), "Request"), err, time.Since(began))
	return response, err
}

// retry repeats a call until it succeeds. It always waits for the sidecars' longest backoff, the worst case for an alert.
func retry[Request, Response any](c *cluster, rpc func(context.Context, *Request) (Response, error), request *Request) Response {
	for ; ; sleep(5) {
		response, err := call(rpc, request)
		if err == nil {
			return response
		}
		c.t.Log(err)
	}
}

var readWriteOnce = &csi.VolumeCapability{
	AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{}},
	AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
}

func claim(name string) *csi.CreateVolumeRequest {
	return &csi.CreateVolumeRequest{
		Name: "pvc-" + name, Parameters: map[string]string{"csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pvc/name": name},
		CapacityRange: &csi.CapacityRange{RequiredBytes: 1 << 30}, VolumeCapabilities: []*csi.VolumeCapability{readWriteOnce},
	}
}

func (c *cluster) createVolume(name string) string {
	return retry(c, c.driver.CreateVolume, claim(name)).GetVolume().GetVolumeId()
}

func (c *cluster) attach(id string, server int) {
	retry(c, c.driver.ControllerPublishVolume, &csi.ControllerPublishVolumeRequest{VolumeId: id, NodeId: c.servers[server].ID, VolumeCapability: readWriteOnce})
}

func (c *cluster) detach(id string, server int) {
	retry(c, c.driver.ControllerUnpublishVolume, &csi.ControllerUnpublishVolumeRequest{VolumeId: id, NodeId: c.servers[server].ID})
}

func (c *cluster) deleteVolume(id string) {
	retry(c, c.driver.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: id})
}

// snapshot takes a snapshot or an incremental backup, and waits until it is ready.
func (c *cluster) snapshot(kind, name, volumeID string) string {
	request := &csi.CreateSnapshotRequest{Name: name, SourceVolumeId: volumeID, Parameters: map[string]string{
		"type": kind, "csi.storage.k8s.io/volumesnapshot/namespace": "shop", "csi.storage.k8s.io/volumesnapshot/name": name,
	}}
	if kind == "backup" {
		request.Parameters["incremental"] = "true"
	}
	for ; ; sleep(5) {
		if s := retry(c, c.driver.CreateSnapshot, request).GetSnapshot(); s.GetReadyToUse() {
			return s.GetSnapshotId()
		}
	}
}

func (c *cluster) deleteSnapshot(id string) {
	retry(c, c.driver.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: id})
}

// runJobs uses a new volume on the last server every five minutes.
func (c *cluster) runJobs(count int) {
	for range count {
		id := c.createVolume("job-" + time.Now().Format("1504"))
		c.attach(id, 2)
		sleep(5)
		c.detach(id, 2)
		c.deleteVolume(id)
	}
}
