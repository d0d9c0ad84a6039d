package demo

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/go-logr/logr"
	"k8s.io/klog/v2"

	"underlay/pkg/config"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	sandbox "underlay/sandbox/cluster"
)

const (
	volumeName = "data"
	volumeGiB  = 10
)

// volume is the demo's Cinder volume. The demo calls the CSI controller as external-provisioner and external-attacher
// would. Mounting needs root, so there is no node plugin.
type volume struct {
	driver  *controller.Service
	cluster *sandbox.Cluster
	screen  *screen
	id      string
	// node has the volume, or is nil.
	node *sandbox.Member
}

func readWriteOnce() *csi.VolumeCapability {
	return &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
	}
}

// withoutLogs keeps the driver's log off the screen.
func withoutLogs(ctx context.Context) context.Context { return klog.NewContext(ctx, logr.Discard()) }

func newDriver(cloudConf string) (*controller.Service, error) {
	cfg, report := config.Read(strings.NewReader(cloudConf), "cloud.conf", config.Env{})
	if err := report.Err(); err != nil {
		return nil, err
	}
	connection, err := session.New(cfg.Global, session.Options{})
	if err != nil {
		return nil, err
	}
	clouds := map[string]controller.Cloud{"": storage.New(connection, storage.Options{})}
	return controller.New(clouds, "", "kubernetes", controller.LogOnly{}, controller.Options{})
}

// provision creates the volume, and attaches it to a node.
func (d *demo) provision(ctx context.Context, node string) error {
	d.screen.Note("The demo calls the real CSI controller in place of the CSI sidecars. Nothing is mounted.")
	d.screen.Line("")
	began := time.Now()
	driver, err := newDriver(d.cluster.CloudConf())
	if err != nil {
		return fmt.Errorf("start the CSI controller: %w", err)
	}
	created, err := driver.CreateVolume(withoutLogs(ctx), &csi.CreateVolumeRequest{
		Name: volumeName, CapacityRange: &csi.CapacityRange{RequiredBytes: volumeGiB << 30}, VolumeCapabilities: []*csi.VolumeCapability{readWriteOnce()},
	})
	if err != nil {
		return fmt.Errorf("create volume %s: %w", volumeName, err)
	}
	d.volume = &volume{driver: driver, cluster: d.cluster, screen: d.screen, id: created.GetVolume().GetVolumeId()}
	d.screen.events(time.Since(began), []change{{node: volumeName, what: "volume", detail: fmt.Sprintf("%d GiB in Cinder", volumeGiB)}})
	return d.volume.attach(ctx, d.cluster.Member(node), began)
}

// attach attaches the volume, and checks that Cinder shows it on that server and on no other.
func (v *volume) attach(ctx context.Context, node *sandbox.Member, began time.Time) error {
	published, err := v.driver.ControllerPublishVolume(withoutLogs(ctx), &csi.ControllerPublishVolumeRequest{
		VolumeId: v.id, NodeId: node.ServerID, VolumeCapability: readWriteOnce(),
	})
	if err != nil {
		return fmt.Errorf("attach volume %s to %s: %w", volumeName, node.Name, err)
	}
	v.node = node
	if attachments := v.cluster.Cloud.Volume(v.id).Attachments; len(attachments) != 1 || attachments[0].ServerID != node.ServerID {
		return fmt.Errorf("volume %s should be attached to %s, but has the attachments %v", volumeName, node.Name, attachments)
	}
	v.screen.events(time.Since(began), []change{{node: volumeName, what: "attached", detail: published.GetPublishContext()[block.PublishDevice] + " on " + node.Name}})
	return nil
}

func (v *volume) detach(ctx context.Context) error {
	if _, err := v.driver.ControllerUnpublishVolume(withoutLogs(ctx), &csi.ControllerUnpublishVolumeRequest{VolumeId: v.id, NodeId: v.node.ServerID}); err != nil {
		return fmt.Errorf("detach volume %s from %s: %w", volumeName, v.node.Name, err)
	}
	v.node = nil
	return nil
}

// failOver attaches the volume to the newest ready node after its own Node was removed, as Kubernetes does for a
// rescheduled Pod.
func (v *volume) failOver(ctx context.Context, now sandbox.Observation, began time.Time) error {
	var next *sandbox.Member
	for _, node := range now.Nodes {
		if v.node != nil && node.ServerID == v.node.ServerID && node.Registered {
			return nil
		}
		if node.Booted && node.Ready {
			next = v.cluster.Member(node.Name)
		}
	}
	if previous := v.node; previous != nil {
		if err := v.detach(ctx); err != nil {
			return err
		}
		v.screen.events(time.Since(began), []change{{node: volumeName, gone: true, what: "detached", detail: "from " + previous.Name}})
	}
	if next == nil {
		return nil
	}
	return v.attach(ctx, next, began)
}
