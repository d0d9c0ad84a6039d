package lease_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"underlay/pkg/cloudprovider/lease"
)

const (
	leaseURL = "https://api/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/ccm"
	nodeURL  = "https://api/api/v1/nodes/node-1"
)

// fenced is a client of an API server behind a Fence with the default times of the election.
type fenced struct {
	t         *testing.T
	fence     *lease.Fence
	transport http.RoundTripper
	status    int           // of the next response
	delay     time.Duration // until it arrives
	expiries  int
}

func newFenced(t *testing.T) *fenced {
	f := &fenced{t: t, status: http.StatusOK}
	f.fence = lease.NewFence(10*time.Second, 15*time.Second, func() { f.expiries++ })
	f.transport = f.fence.Wrap(transportFunc(func(*http.Request) (*http.Response, error) {
		time.Sleep(f.delay)
		return &http.Response{StatusCode: f.status, Body: http.NoBody}, nil
	}))
	return f
}

// send gives a request up after half a second.
func (f *fenced) send(method, url string) error {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Second/2)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, url, http.NoBody)
	if err != nil {
		f.t.Fatal(err)
	}
	_, err = f.transport.RoundTrip(r)
	return err
}

func (f *fenced) renew(status int, delay time.Duration) {
	f.t.Helper()
	f.status, f.delay = status, delay
	if err := f.send(http.MethodPut, leaseURL); err != nil {
		f.t.Fatalf("renew: %v", err)
	}
	f.status, f.delay = http.StatusOK, 0
}

func TestFence_Writes(t *testing.T) {
	waits := context.DeadlineExceeded
	for name, tc := range map[string]struct {
		before func(*fenced)
		want   error
	}{
		"a standby":                 {func(*fenced) { time.Sleep(time.Hour) }, waits},
		"a standby that lost":       {func(f *fenced) { f.renew(http.StatusConflict, 0); time.Sleep(time.Hour) }, waits},
		"the creator of the lease":  {func(f *fenced) { f.renew(http.StatusCreated, 0) }, nil},
		"within the renew deadline": {func(f *fenced) { f.renew(http.StatusOK, 0); time.Sleep(9 * time.Second) }, nil},
		"after the renew deadline":  {func(f *fenced) { f.renew(http.StatusOK, 0); time.Sleep(10 * time.Second) }, waits},
		"after the lease duration":  {func(f *fenced) { f.renew(http.StatusOK, 0); time.Sleep(15 * time.Second) }, lease.ErrExpired},
		"paused during a renewal":   {func(f *fenced) { f.renew(http.StatusOK, 30*time.Second) }, lease.ErrExpired},
		"a failed renewal": {func(f *fenced) {
			f.renew(http.StatusOK, 0)
			f.renew(http.StatusInternalServerError, 11*time.Second)
		}, waits},
		"a lease that another took": {func(f *fenced) { f.renew(http.StatusOK, 0); f.renew(http.StatusConflict, 0) }, waits},
		"renewed after a conflict":  {func(f *fenced) { f.renew(http.StatusConflict, 0); f.renew(http.StatusOK, 0) }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFenced(t)
				tc.before(f)
				if err := f.send(http.MethodPatch, nodeURL); !errors.Is(err, tc.want) {
					t.Errorf("write: got %v, want %v", err, tc.want)
				}
				if err := f.send(http.MethodGet, nodeURL); err != nil {
					t.Errorf("read: %v", err)
				}
			})
		})
	}
}

func TestFence_LateRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFenced(t)
		f.renew(http.StatusOK, 0)
		time.Sleep(11 * time.Second)
		waited := make(chan error)
		go func() { waited <- f.fence.Wait(t.Context()) }()
		time.Sleep(2500 * time.Millisecond)
		f.renew(http.StatusOK, 0)
		renewed := time.Now()
		if err := <-waited; err != nil || time.Since(renewed) > 0 {
			t.Errorf("got %v after %v, want the write to go on at once", err, time.Since(renewed))
		}
	})
}

func TestFence_ExpiryIsFinal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFenced(t)
		f.renew(http.StatusOK, 0)
		time.Sleep(11 * time.Second)
		if err := f.fence.Wait(t.Context()); !errors.Is(err, lease.ErrExpired) {
			t.Errorf("waiting write: got %v, want ErrExpired", err)
		}
		if err := f.send(http.MethodPut, leaseURL); !errors.Is(err, lease.ErrExpired) {
			t.Errorf("renewal: got %v, want ErrExpired", err)
		}
		if f.expiries != 1 {
			t.Errorf("got %d calls of onExpiry, want 1", f.expiries)
		}
	})
}
