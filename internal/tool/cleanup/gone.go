package cleanup

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"underlay/internal/snapshot"
	"underlay/internal/tool/connect"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/loadbalancer/tree"
)

// firstAnswerTimeout is how long the command waits for the API server of a deleted cluster.
const firstAnswerTimeout = 5 * time.Second

// noConnectionError is a timeout while connecting to the API server, as opposed to one during the login or the request.
type noConnectionError struct{ error }

func (e noConnectionError) Unwrap() error { return e.error }

// identifyCluster returns the ID of a cluster. It returns in time even if the kubeconfig's credential plugin, which client-go
// runs without a context, waits for a login.
func identifyCluster(ctx context.Context, client kubernetes.Interface) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, firstAnswerTimeout)
	defer cancel()
	began := time.Now()
	var connecting, connected atomic.Bool
	uid, err := connect.ClusterUID(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		// After a slow login, too little time is left to conclude anything from a timeout.
		GetConn: func(string) { connecting.CompareAndSwap(false, time.Since(began) < firstAnswerTimeout/2) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}), snapshotOfCluster(client))
	if snapshot.TimedOut(err) && connecting.Load() && !connected.Load() {
		err = noConnectionError{err}
	}
	return uid, err
}

// isSlow reports whether the login or the API server took too long.
func isSlow(err error) bool { return snapshot.TimedOut(err) && !isUnreachable(err) }

// hasResponded reports whether the error is a response of the API server.
func hasResponded(err error) bool {
	_, isStatus := errors.AsType[*apierrors.StatusError](err)
	return isStatus
}

// isLoginFailure reports whether the credentials have expired, or the credential plugin has failed. client-go has no
// error type for the latter.
func isLoginFailure(err error) bool {
	return apierrors.IsUnauthorized(err) || strings.Contains(err.Error(), "getting credentials")
}

// isUnreachable reports whether no connection could be made, or a server with another certificate has the address.
func isUnreachable(err error) bool {
	_, network := errors.AsType[*net.OpError](err)
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	_, timeout := errors.AsType[noConnectionError](err)
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	noConnection := network || timeout || closed
	return noConnection || certificate
}

// mayHaveNodes reports whether the project has a server that may be a node of the kubeconfig's cluster. Stopped servers of
// the selected cluster do not count: a teardown may stop them first, and no controller manager runs on them.
func (o *job) mayHaveNodes(project leftovers.Project, selected leftovers.Life) bool {
	candidates := selected.Servers()
	// --context says that the cluster uses this project, so any server may be its node.
	if o.Target.Context != "" || selected.Unread {
		candidates = sets.KeySet(project.Servers)
	}
	stopped := selected.Servers().Intersection(sets.New(project.Stopped...))
	return !stopped.IsSuperset(candidates)
}

// hasDetachedAddress reports whether the API server's address is a floating IP of the project that has no port.
func hasDetachedAddress(k *connect.Kube, project leftovers.Project) bool {
	if k.REST == nil {
		return false
	}
	server, _, err := rest.DefaultServerUrlFor(k.REST)
	return err == nil && slices.ContainsFunc(project.FloatingIPs, func(ip tree.FloatingIP) bool {
		return ip.Address == server.Hostname() && ip.PortID == ""
	})
}

// isGone reports whether a cluster whose ID could not be read counts as deleted. It does if its address refuses
// connections. An unreachable cluster may also be behind a VPN, so it counts only if the cloud shows that it cannot be
// serving. A login that fails or is slow, and any response of the API server, never count.
func isGone(err error, mayBeServing bool) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || isUnreachable(err) && !mayBeServing
}
