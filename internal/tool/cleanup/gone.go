package cleanup

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/snapshot"
	"underlay/internal/tool/connect"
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

// isGone reports whether a cluster whose ID could not be read counts as deleted. It does if its address refuses
// connections. An unreachable cluster may also be behind a VPN, so it counts only if no server may be one of its nodes.
// A login that fails or is slow, and any response of the API server, never count.
func isGone(err error, mayHaveNodes bool) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || isUnreachable(err) && !mayHaveNodes
}
