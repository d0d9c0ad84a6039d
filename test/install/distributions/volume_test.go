//go:build linux

package distributions

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
)

// stored runs both services of the CSI driver of a distribution, and has a volume made, brought to the
// node, taken from it and deleted, as the sidecars ask for it.
func (te *testbed) stored(ctx context.Context, d *distribution, member *sandbox.Member) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	node, nodes, err := te.startDriver(ctx, d, csiNode, member)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, node.end(err)) }()
	defer nodes.Close()
	controller, controllers, err := te.startDriver(ctx, d, csiController, member)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, controller.end(err)) }()
	defer controllers.Close()
	info, err := csi.NewNodeClient(nodes).NodeGetInfo(ctx, &csi.NodeGetInfoRequest{})
	if err != nil {
		return fmt.Errorf("ask the node service who it is: %w", err)
	}
	if info.GetNodeId() != member.ServerID {
		return fmt.Errorf("the node service says %s, and the server is %s", info.GetNodeId(), member.ServerID)
	}
	return te.liveAVolume(ctx, csi.NewControllerClient(controllers), info)
}

// liveAVolume goes through the life of a volume.
func (te *testbed) liveAVolume(ctx context.Context, driver csi.ControllerClient, node *csi.NodeGetInfoResponse) error {
	mount := &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{FsType: "ext4"}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
	}
	request := &csi.CreateVolumeRequest{
		Name: "pvc-0f8b6c1e", CapacityRange: &csi.CapacityRange{RequiredBytes: 1 << 30}, VolumeCapabilities: []*csi.VolumeCapability{mount},
		Parameters: map[string]string{
			"csi.storage.k8s.io/pvc/name": claim, "csi.storage.k8s.io/pvc/namespace": metav1.NamespaceDefault, "csi.storage.k8s.io/pv/name": "pvc-0f8b6c1e",
		},
	}
	if topology := node.GetAccessibleTopology(); topology != nil {
		request.AccessibilityRequirements = &csi.TopologyRequirement{Requisite: []*csi.Topology{topology}, Preferred: []*csi.Topology{topology}}
	}
	created, err := driver.CreateVolume(ctx, request)
	if err != nil {
		return fmt.Errorf("create a volume: %w", err)
	}
	id := created.GetVolume().GetVolumeId()
	if _, err := driver.ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{VolumeId: id, NodeId: node.GetNodeId(), VolumeCapability: mount}); err != nil {
		return fmt.Errorf("publish the volume: %w", err)
	}
	if attached := te.Cloud.Volume(id).Attachments; len(attached) != 1 {
		return fmt.Errorf("the published volume has the attachments %v", attached)
	}
	if _, err := driver.ControllerUnpublishVolume(ctx, &csi.ControllerUnpublishVolumeRequest{VolumeId: id, NodeId: node.GetNodeId()}); err != nil {
		return fmt.Errorf("unpublish the volume: %w", err)
	}
	if _, err := driver.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: id}); err != nil {
		return fmt.Errorf("delete the volume: %w", err)
	}
	return nil
}

// startDriver runs one of the two services, and connects to its socket.
func (te *testbed) startDriver(ctx context.Context, d *distribution, p program, member *sandbox.Member) (*container, *grpc.ClientConn, error) {
	which, err := d.find(p)
	if err != nil {
		return nil, nil, err
	}
	// A server asks the metadata service who it is; this machine is none.
	added := []string{"--metadata-url=" + simulator.MetadataURL(te.URL, member.ServerID)}
	if slices.ContainsFunc(which.container.Args, func(arg string) bool { return strings.HasPrefix(arg, "--http-endpoint") }) {
		ports, err := kube.FreePorts(ctx, 1)
		if err != nil {
			return nil, nil, err
		}
		added = append(added, fmt.Sprintf("--http-endpoint=127.0.0.1:%d", ports[0]))
	}
	c, err := te.run(ctx, d, which, member.Name, added...)
	if err != nil {
		return nil, nil, err
	}
	socket := filepath.Join(c.root, strings.TrimPrefix(c.environment["CSI_ENDPOINT"], "unix://"))
	connection, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, nil, errors.Join(err, c.end(err))
	}
	identity := csi.NewIdentityClient(connection)
	if err := until(ctx, "the CSI driver answers", c, func() (string, error) {
		_, err := identity.Probe(ctx, &csi.ProbeRequest{})
		return "", err
	}); err != nil {
		return nil, nil, errors.Join(err, connection.Close(), c.end(err))
	}
	return c, connection, nil
}
