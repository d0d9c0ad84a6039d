package volumes

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"google.golang.org/grpc"
	"k8s.io/klog/v2"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"

	"underlay/internal/advice"
	"underlay/pkg/volumes/block"
)

// Registration registers the driver with the kubelet without a sidecar. The kubelet connects to
// every socket that appears in its directory of plugins
// (k8s.io/kubelet/pkg/apis/pluginregistration/v1).
type Registration struct {
	// Folder is the kubelet's directory of registration sockets, as this process sees it.
	Folder string
	// Path is the driver's socket, as the kubelet sees it.
	Path string
}

// errRefused makes the process exit, so that it registers again after its restart.
var errRefused = errors.New("the kubelet refused the registration")

// registrar implements registration.RegistrationServer.
type registrar struct {
	registration.UnimplementedRegistrationServer
	path string
	// refused receives the error if the kubelet refuses the driver. It is buffered.
	refused chan<- error
}

// GetInfo returns the socket of the driver.
func (r *registrar) GetInfo(context.Context, *registration.InfoRequest) (*registration.PluginInfo, error) {
	return &registration.PluginInfo{
		Type: registration.CSIPlugin, Name: block.DriverName, Endpoint: r.path,
		// The version of the registration protocol, not of the CSI specification.
		SupportedVersions: []string{"1.0.0"},
	}, nil
}

// NotifyRegistrationStatus receives the result of the registration.
func (r *registrar) NotifyRegistrationStatus(ctx context.Context, s *registration.RegistrationStatus) (*registration.RegistrationStatusResponse, error) {
	if s.GetPluginRegistered() {
		klog.FromContext(ctx).Info("Registered with the kubelet", "socket", r.path)
		return &registration.RegistrationStatusResponse{}, nil
	}
	err := fmt.Errorf("%w: %s", errRefused, s.GetError())
	// pkg/volume/csi/nodeinfomanager of Kubernetes.
	if strings.Contains(s.GetError(), "topology value collision") {
		relabel := advice.NewRepair("remove the old label from the node",
			"kubectl label node NODE KEY-", "new Pods that require the old value no longer fit this node", block.ManualMount).
			Requires("# if the driver's value is right, remove the old one")
		err = fmt.Errorf("%w; %s", err, relabel.Clause(advice.Target{Fails: true})) // no Pod of this node can mount a volume
	}
	select {
	case r.refused <- err:
	default: // already reported
	}
	return &registration.RegistrationStatusResponse{}, nil
}

// socket returns the path of the registration socket. It has the same name as that of
// node-driver-registrar, so that there is never a second one.
func (r Registration) socket() string {
	return filepath.Join(r.Folder, block.DriverName+"-reg.sock")
}

// server returns the server for the registration.
func (r Registration) server(refused chan<- error) *grpc.Server {
	s := grpc.NewServer()
	registration.RegisterRegistrationServer(s, &registrar{path: r.Path, refused: refused})
	return s
}
