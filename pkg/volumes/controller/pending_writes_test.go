package controller_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/status"
)

// delayingGateway is a gateway that holds the first request of a kind back for more than a minute, and
// passes it on whether or not its client is still there.
type delayingGateway struct {
	next         http.RoundTripper
	method, path string
	held         atomic.Bool
}

func (g *delayingGateway) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != g.method || !strings.Contains(r.URL.Path, g.path) || g.held.Swap(true) {
		return g.next.RoundTrip(r)
	}
	later := r.Clone(context.WithoutCancel(r.Context()))
	if r.Body != nil {
		sent, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		later.Body = io.NopCloser(bytes.NewReader(sent))
	}
	type answer struct {
		response *http.Response
		err      error
	}
	answers := make(chan answer, 1)
	go func() {
		time.Sleep(70 * time.Second)
		response, err := g.next.RoundTrip(later)
		answers <- answer{response, err}
	}()
	select {
	case a := <-answers:
		return a.response, a.err
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// retryUntilDone asks as a sidecar with little patience does until it is done.
func retryUntilDone[Q, A any](w *testCloud, call func(context.Context, Q) (A, error), request Q) A {
	w.t.Helper()
	for range 20 {
		answer, err := within(w, 15*time.Second, func(ctx context.Context) (A, error) { return call(ctx, request) })
		if err == nil {
			return answer
		}
		if !isRetriable(status.Code(err)) {
			w.t.Fatalf("a final answer: %v", err)
		}
		time.Sleep(time.Second)
	}
	w.t.Fatal("never done")
	panic("unreachable")
}

// TestPendingWrite_Late is not forgotten when its caller has given up, and not sent twice.
func TestPendingWrite_Late(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		p.connection.next = &delayingGateway{next: p.connection.next, method: http.MethodPost, path: "/volumes"}
		v := retryUntilDone(w, p.CreateVolume, createRequest("pvc-1", 1)).GetVolume().GetVolumeId()
		p.connection.next = &delayingGateway{next: p.connection.next, method: http.MethodPost, path: "/snapshots"}
		retryUntilDone(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "s", SourceVolumeId: v})
		time.Sleep(5 * time.Minute)
		if left := w.left(); len(left) != 2 {
			t.Errorf("there is\n%s\nwant one volume and one snapshot", strings.Join(left, "\n"))
		}
	})
}

// TestPendingWrite_LateDetach takes no volume from a Pod that has it again.
func TestPendingWrite_LateDetach(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		p.attach(v, w.nodes[0])
		p.connection.next = &delayingGateway{next: p.connection.next, method: http.MethodDelete, path: "/os-volume_attachments/"}
		retryUntilDone(w, p.ControllerUnpublishVolume, unpublish(v, w.nodes[0]))
		retryUntilDone(w, p.ControllerPublishVolume, publish(v, w.nodes[0]))
		time.Sleep(5 * time.Minute)
		w.want(v, "in-use")
	})
}
