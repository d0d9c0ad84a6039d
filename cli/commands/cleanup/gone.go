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
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"underlay/cli/connect"
	"underlay/cli/leftovers"
	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// identifyTimeout limits the first request to the API server, which never responds if the cluster is deleted.
const identifyTimeout = 5 * time.Second

// noConnectionError is a timeout while connecting to the API server, as opposed to one during the login or the request.
type noConnectionError struct{ error }

func (e noConnectionError) Unwrap() error { return e.error }

// identifyCluster returns the ID of a cluster. It returns in time even if the kubeconfig's credential plugin, which client-go
// runs without a context, waits for a login.
func identifyCluster(ctx context.Context, client kubernetes.Interface) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	began := time.Now()
	var connecting, connected atomic.Bool
	uid, err := connect.ClusterUID(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		// After a slow login, too little time is left to conclude anything from a timeout.
		GetConn: func(string) { connecting.CompareAndSwap(false, time.Since(began) < identifyTimeout/2) },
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

// isUnreachable reports whether no connection could be made, or a server with a different certificate now has the API
// server's address.
func isUnreachable(err error) bool {
	_, network := errors.AsType[*net.OpError](err)
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	_, timeout := errors.AsType[noConnectionError](err)
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	noConnection := network || timeout || closed
	return noConnection || certificate
}

// isLocalFailure reports whether the connection failed before it left this machine, or at a proxy. A closed SSH tunnel
// refuses connections just as the address of a deleted cluster does.
func isLocalFailure(err error) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	if !ok {
		return false
	}
	address, _ := failure.Addr.(*net.TCPAddr)
	toThisMachine := address != nil && (address.IP.IsLoopback() || address.IP.IsUnspecified())
	return failure.Op == "proxyconnect" || toThisMachine && errors.Is(err, syscall.ECONNREFUSED)
}

// isRefused reports whether the API server's own address refuses connections.
func isRefused(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) && !isLocalFailure(err) }

// isGone reports whether a cluster whose ID could not be read is treated as deleted. k is nil if the kubeconfig is
// invalid.
//
//   - If the API server's address refuses connections, the cluster is deleted.
//   - If the API server responds, or the login fails or is slow, the cluster is not deleted.
//   - If the API server is unreachable or the kubeconfig is invalid, the cluster may be behind a VPN or a tunnel. It is
//     deleted only if the API server's floating IP is unattached, or the project has no server that may be one of its
//     nodes.
func (o *job) isGone(k *connect.Kube, readErr error, project leftovers.Project) bool {
	switch {
	case isRefused(readErr):
		return true
	case k != nil && !isUnreachable(readErr):
		return false
	}
	address := floatingIPOf(k, project)
	if address != nil && address.PortID == "" {
		return true
	}
	neverContacted := k == nil || isLocalFailure(readErr)
	addressInUse := address != nil && o.Target.Context != ""
	return !o.mayHaveNodes(project, neverContacted || addressInUse)
}

// mayHaveNodes reports whether the project has a server that may be a node of the kubeconfig's cluster. mayBeUp is true
// if nothing suggests that the cluster's API server is gone. Stopped servers of the selected cluster do not count,
// because a teardown may stop them first, and no controller manager runs on them.
//
// The weaker the evidence that the cluster was deleted, the more servers count as possible nodes. An unrelated server,
// such as a bastion host, blocks the cleanup only if there is no evidence at all.
func (o *job) mayHaveNodes(project leftovers.Project, mayBeUp bool) bool {
	lives := leftovers.Lives(project)
	selected := lives[o.selector().Key()]
	explicitCluster := o.Target.Context != "" || o.Target.Kubeconfig != "" // The user says that this cluster uses the project.
	serversUnknown := !selected.HadServers
	noEvidence := mayBeUp && serversUnknown
	weakEvidence := mayBeUp || serversUnknown
	candidates := selected.Servers()
	switch {
	case selected.Unread, explicitCluster && (noEvidence || candidates.Len() > 0):
		candidates = sets.KeySet(project.Servers)
	case noEvidence, explicitCluster && weakEvidence:
		candidates = serversWithPods(project, o.CIDRs)
		for _, life := range lives {
			candidates = candidates.Union(life.Servers()).Union(life.Heirs)
		}
	}
	stopped := selected.Servers().Intersection(sets.New(project.Stopped...))
	return !stopped.IsSuperset(candidates)
}

// floatingIPOf returns the floating IP of the project that is the API server's address, or nil.
func floatingIPOf(k *connect.Kube, project leftovers.Project) *tree.FloatingIP {
	if k == nil || k.REST == nil {
		return nil
	}
	server, _, err := rest.DefaultServerUrlFor(k.REST)
	if err != nil {
		return nil
	}
	return lists.First(project.FloatingIPs, func(ip tree.FloatingIP) bool { return ip.Address == server.Hostname() })
}
