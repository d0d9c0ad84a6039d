// Package lease adds two things to leader election. Fence stops all writes of a process whose Lease
// has run out. Holder releases the Lease on a clean stop, so that a successor starts at once instead
// of waiting until it expires.
//
// k8s.io/cloud-provider runs its leader election with a context that is never cancelled, and
// chooses the identity itself (app/controllermanager.go, leaderElectAndRun). So the process reads
// its identity from the Lease when it becomes the leader.
package lease

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/util/retry"
)

// ErrNotHeld is returned if this process does not hold the Lease.
var ErrNotHeld = errors.New("lease is not held by this process")

// Holder tracks this process as the holder of a Lease. The zero identity holds nothing.
type Holder struct {
	leases coordinationclient.LeaseInterface
	name   string
	// hostPrefix is "<hostname>_": the prefix of the framework's identities.
	hostPrefix string

	mu       sync.Mutex
	identity string
	released bool // or about to be
}

// NewHolder returns a Holder for the named Lease. The identities on this machine are
// "<hostname>_<random>".
func NewHolder(leases coordinationclient.LeaseInterface, name, hostname string) *Holder {
	return &Holder{leases: leases, name: name, hostPrefix: hostname + "_"}
}

// Observe records who holds the Lease. Call it only while this process is known to lead. It returns
// ErrNotHeld if the holder is on another machine.
func (h *Holder) Observe(ctx context.Context) error {
	l, err := h.leases.Get(ctx, h.name, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("get lease %s: %w", h.name, err)
	}
	identity := holderOf(l)
	if !strings.HasPrefix(identity, h.hostPrefix) {
		return fmt.Errorf("observe lease %s held by %q: %w", h.name, identity, ErrNotHeld)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.identity = identity
	return nil
}

// Wrap is a transport.WrapperFunc for the client of the leader election. After Release has begun it
// blocks writes to the Lease: the election cannot be stopped, and would acquire the Lease again at
// its next renewal.
func (h *Holder) Wrap(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		h.mu.Lock()
		released := h.released
		h.mu.Unlock()
		if released && r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/leases/"+h.name) {
			return nil, fmt.Errorf("renew lease %s: %w", h.name, errReleased)
		}
		return next.RoundTrip(r)
	})
}

var errReleased = errors.New("it was released because the process is stopping")

type roundTripper func(*http.Request) (*http.Response, error)

// RoundTrip is http.RoundTripper.
func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// Release releases the Lease if this process still holds it, otherwise it returns ErrNotHeld. The
// process must stop soon afterwards: it no longer renews the Lease (see Wrap) and must not act as
// the leader. The written fields are the same as in client-go's own release
// (tools/leaderelection/leaderelection.go).
func (h *Holder) Release(ctx context.Context) error {
	h.mu.Lock()
	identity := h.identity
	h.released = true
	h.mu.Unlock()
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		l, err := h.leases.Get(ctx, h.name, metav1.GetOptions{})
		if err != nil {
			return fmt.Errorf("get lease %s: %w", h.name, err)
		}
		if identity == "" || holderOf(l) != identity {
			return ErrNotHeld
		}
		now := metav1.NewMicroTime(time.Now())
		released := l.DeepCopy()
		released.Spec.HolderIdentity = new(string)
		released.Spec.LeaseDurationSeconds = new(int32(1))
		released.Spec.AcquireTime, released.Spec.RenewTime = &now, &now
		_, err = h.leases.Update(ctx, released, metav1.UpdateOptions{})
		return err
	})
}

func holderOf(l *coordinationv1.Lease) string {
	if l.Spec.HolderIdentity == nil {
		return ""
	}
	return *l.Spec.HolderIdentity
}
