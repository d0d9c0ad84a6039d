package node

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"k8s.io/klog/v2"
	"k8s.io/mount-utils"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/keylock"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/blocking"
	"underlay/pkg/volumes/device"
	"underlay/pkg/volumes/metadata"
)

// Metadata is what the cloud tells a server about itself.
type Metadata interface {
	// Read returns the server ID and the availability zone.
	Read(ctx context.Context) (metadata.Machine, error)
	// DiskAddress returns where the hypervisor has put the disk of a volume.
	DiskAddress(ctx context.Context, volumeID string) (device.Address, error)
}

// Options configure a Service. The zero value works.
type Options struct {
	// AttachLimit is the operator's limit for volumes on a node, see device.Host.AttachLimit.
	AttachLimit int
	// Zone is true if the topology of the node has its availability zone. Segments are added to the
	// topology.
	Zone     bool
	Segments map[string]string
	// Rescan makes the kernel read the size of a device before each expansion, not only if the
	// device looks too small.
	Rescan bool
	// DeviceWait is how long to wait for a device to appear or to grow; 0 means 60 s.
	DeviceWait time.Duration
}

// Service implements csi.NodeServer. It is safe for concurrent use.
type Service struct {
	csi.UnimplementedNodeServer
	host           device.Host
	metadata       Metadata
	options        Options
	tools          device.Tools
	mounter        mount.Interface
	locks          keylock.Locks         // by volume ID
	resizeFailures backoff.Keyed[string] // by volume ID
	// published has the volumes that were published since they were last expanded.
	published   sync.Map
	unmounted   sync.Map                 // an unmountedFilesystem by volume ID, until it is unstaged
	writeProbes blocking.Calls[struct{}] // by staging path
}

const defaultDeviceWait = 60 * time.Second

// New returns a Service. It accesses nothing on the machine.
func New(host device.Host, meta Metadata, o Options) (*Service, error) {
	if err := host.Validate(); err != nil {
		return nil, err
	}
	if meta == nil {
		return nil, errors.New("there is no source of metadata")
	}
	if o.DeviceWait == 0 {
		o.DeviceWait = defaultDeviceWait
	}
	return &Service{host: host, metadata: meta, options: o, tools: device.NewTools(), mounter: device.NewMounter()}, nil
}

// lock locks a volume for one request. If the kubelet retries after a timeout while the first request is still running,
// the second gets Aborted.
func (s *Service) lock(volumeID string) (unlock func(), err error) {
	unlock, ok := s.locks.TryLock(volumeID)
	if !ok {
		return nil, errorf(codes.Aborted, "another request for volume %s is in progress", volumeID)
	}
	return unlock, nil
}

// NodeGetCapabilities returns the capabilities of this service.
func (s *Service) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	answer := &csi.NodeGetCapabilitiesResponse{}
	for _, rpc := range []csi.NodeServiceCapability_RPC_Type{
		csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME,
		csi.NodeServiceCapability_RPC_EXPAND_VOLUME,
		csi.NodeServiceCapability_RPC_GET_VOLUME_STATS,
		csi.NodeServiceCapability_RPC_SINGLE_NODE_MULTI_WRITER,
	} {
		answer.Capabilities = append(answer.Capabilities, &csi.NodeServiceCapability{
			Type: &csi.NodeServiceCapability_Rpc{Rpc: &csi.NodeServiceCapability_RPC{Type: rpc}},
		})
	}
	return answer, nil
}

// NodeGetInfo returns the server ID, the topology and the volume limit of this node.
func (s *Service) NodeGetInfo(ctx context.Context, _ *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	machine, err := s.identify(ctx)
	if err != nil {
		return nil, err
	}
	answer := &csi.NodeGetInfoResponse{
		NodeId:            machine.ID,
		MaxVolumesPerNode: int64(s.attachLimit(ctx)),
	}
	segments := map[string]string{}
	maps.Copy(segments, s.options.Segments)
	if s.options.Zone {
		segments[block.TopologyZone] = cloud.VolumeZoneValue(cmp.Or(machine.Zone, block.DefaultZone))
	}
	if len(segments) > 0 {
		answer.AccessibleTopology = &csi.Topology{Segments: segments}
	}
	return answer, nil
}

// identify returns the metadata of this server, or its ID from the firmware if no zone is needed. A
// zone must not be guessed: the kubelet refuses to change it later.
func (s *Service) identify(ctx context.Context) (metadata.Machine, error) {
	machine, err := s.metadata.Read(ctx)
	if err == nil {
		return machine, nil
	}
	advice := "let the node reach the metadata service, or create the server with a config drive"
	if id, ok := s.host.ServerID(); ok {
		if !s.options.Zone {
			klog.FromContext(ctx).Info("Took the ID of this server from its firmware: there are no metadata", "server", id, "err", err)
			return metadata.Machine{ID: id}, nil
		}
		advice += ", or, if volumes can be attached in every zone, set --with-topology=false for both services"
	}
	return machine, errorf(codes.Unavailable, "read the metadata of this server: %v; %s", err, advice)
}
