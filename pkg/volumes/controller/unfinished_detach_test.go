package controller_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/pkg/volumes/block"
)

// withStalledGuest runs a test with a volume whose guest does not run. detach is one call of external-attacher.
func withStalledGuest(t *testing.T, test func(t *testing.T, w *testCloud, p *process, volume string, detach func() error)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		p.attach(v, w.nodes[0])
		w.cloud.SetGuestStalled(w.nodes[0], true)
		test(t, w, p, v, func() error {
			_, err := within(w, 3*time.Minute, func(ctx context.Context) (*csi.ControllerUnpublishVolumeResponse, error) {
				return p.ControllerUnpublishVolume(ctx, unpublish(v, w.nodes[0]))
			})
			return err
		})
	})
}

func TestDetach_NovaGivesUpAfterTheCall(t *testing.T) {
	for _, pause := range []time.Duration{time.Second, 5 * time.Minute} {
		withStalledGuest(t, func(t *testing.T, w *testCloud, p *process, volume string, detach func() error) {
			for range 4 {
				if detach() == nil {
					t.Fatal("the volume is detached from a stalled guest")
				}
				time.Sleep(pause)
				if err := detach(); err == nil || !strings.Contains(err.Error(), "guest may not be releasing") {
					t.Fatalf("after %s: got %v, want the guest named", pause, err)
				}
			}
			p.wantEvent("VolumeHeld", string(block.ManualHeld))
			w.cloud.SetGuestStalled(w.nodes[0], false)
			p.detach(volume, w.nodes[0])
			w.want(volume, "available")
		})
	}
}

func TestAttach_AfterLateEjection(t *testing.T) {
	withStalledGuest(t, func(t *testing.T, w *testCloud, p *process, volume string, detach func() error) {
		node := w.nodes[0]
		if detach() == nil {
			t.Fatal("the volume is detached from a stalled guest")
		}
		time.Sleep(time.Minute)
		w.cloud.SetGuestStalled(node, false)
		w.want(volume, "in-use")
		if w.cloud.GuestHasDisk(node, volume) {
			t.Fatal("the guest has not ejected the disk")
		}
		p.attach(volume, node)
		if !w.cloud.GuestHasDisk(node, volume) {
			t.Fatal("the volume is published, and the guest has no disk")
		}
		w.cloud.ResetCalls()
		p.attach(volume, node)
		if got := w.cloud.Count("DELETE *"); got > 0 {
			t.Error("a repeated call has detached the published volume")
		}
	})
}
