package volumes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"k8s.io/klog/v2"

	"underlay/pkg/volumes/csimetrics"
)

// Options configure Serve.
type Options struct {
	// Endpoint is the socket of the driver as unix://PATH.
	Endpoint string
	// Version is the driver's own.
	Version string
	// Topology is true if volumes and nodes have availability zones.
	Topology bool
	// The CSI services of this process. A service that is nil is not served.
	Controller csi.ControllerServer
	Groups     csi.GroupControllerServer
	Node       csi.NodeServer
	// Register has the paths for registering the driver with the kubelet. If it is nil, a sidecar has to do that.
	Register *Registration
	// HTTP is the address of /healthz and /metrics, e.g. ":9808"; "" is none.
	HTTP string
}

// stopTimeout is how long calls in progress may take to finish after the stop. It is less than the
// 30 s that a Pod gets by default.
const stopTimeout = 20 * time.Second

// Serve serves until ctx ends, and then lets calls in progress finish. It returns early if a socket cannot be served or
// the kubelet refuses the driver. /healthz accepts connections by the time the driver responds on its socket.
func Serve(ctx context.Context, o Options) error {
	csimetrics.Register()
	path, err := SocketPath(o.Endpoint)
	if err != nil {
		return err
	}
	var web net.Listener
	if o.HTTP != "" {
		if web, err = new(net.ListenConfig).Listen(ctx, "tcp", o.HTTP); err != nil {
			return fmt.Errorf("listen for /healthz and /metrics: %w", err)
		}
		defer func() { _ = web.Close() }()
	}
	s := &serving{ended: make(chan error, 3)}
	defer s.stop(ctx)
	if err := s.driver(path, newServer(ctx, o)); err != nil {
		return err
	}
	if o.Register != nil {
		if err := s.registration(*o.Register); err != nil {
			return err
		}
	}
	if web != nil {
		if err := s.http(web, path); err != nil {
			return err
		}
	}
	klog.FromContext(ctx).Info("Serving", "socket", path, "version", o.Version, "controller", o.Controller != nil, "node", o.Node != nil, "http", o.HTTP)
	select {
	case <-ctx.Done():
		return nil
	case err := <-s.ended:
		return err
	}
}

// newServer returns the server with all services. Its calls use the logger of ctx.
func newServer(ctx context.Context, o Options) *grpc.Server {
	log := klog.FromContext(ctx)
	server := grpc.NewServer(grpc.ChainUnaryInterceptor(
		func(ctx context.Context, r any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			return next(klog.NewContext(ctx, log), r)
		},
		logCalls,
	))
	csi.RegisterIdentityServer(server, newIdentity(o))
	if o.Controller != nil {
		csi.RegisterControllerServer(server, o.Controller)
	}
	if o.Groups != nil {
		csi.RegisterGroupControllerServer(server, o.Groups)
	}
	if o.Node != nil {
		csi.RegisterNodeServer(server, o.Node)
	}
	return server
}

// serving has the running servers.
type serving struct {
	ended   chan error
	servers []*grpc.Server
	web     *http.Server
	conn    *grpc.ClientConn
}

func (s *serving) driver(path string, server *grpc.Server) error {
	l, err := listen(path)
	if err != nil {
		return err
	}
	s.run(server, l)
	return nil
}

func (s *serving) registration(r Registration) error {
	l, err := listen(r.socket())
	if err != nil {
		return fmt.Errorf("register with the kubelet: %w", err)
	}
	s.run(r.server(s.ended), l)
	return nil
}

func (s *serving) run(server *grpc.Server, l net.Listener) {
	s.servers = append(s.servers, server)
	go func() {
		if err := server.Serve(l); err != nil {
			s.ended <- fmt.Errorf("serve on %s: %w", l.Addr(), err)
		}
	}()
}

func (s *serving) http(l net.Listener, path string) error {
	conn, err := dial(path)
	if err != nil {
		return fmt.Errorf("connect to the driver's own socket: %w", err)
	}
	s.conn = conn
	s.web = &http.Server{Handler: health(conn), ReadHeaderTimeout: probeTimeout, WriteTimeout: 2 * probeTimeout}
	go func() {
		if err := s.web.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.ended <- fmt.Errorf("serve /healthz and /metrics: %w", err)
		}
	}()
	return nil
}

// stop stops all servers. Calls in progress get stopTimeout to finish.
func (s *serving) stop(ctx context.Context) {
	if s.web != nil {
		_ = s.web.Close()
	}
	if s.conn != nil {
		_ = s.conn.Close()
	}
	done := make(chan struct{})
	go func() {
		for _, server := range s.servers {
			server.GracefulStop()
		}
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(stopTimeout):
		klog.FromContext(ctx).Info("Stopped calls that were still in progress", "after", stopTimeout)
		for _, server := range s.servers {
			server.Stop()
		}
	}
}
