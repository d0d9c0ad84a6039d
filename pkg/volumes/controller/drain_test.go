package controller_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	simulator "underlay/sandbox/openstack"
)

// attachedVolumes adds volumes to the first server.
func (tc *testCloud) attachedVolumes(p *process, count int) []string {
	volumes := make([]string, count)
	for i := range volumes {
		volumes[i] = p.create(fmt.Sprint("pvc-", i), 1).GetVolumeId()
		p.attach(volumes[i], tc.nodes[0])
	}
	return volumes
}

// drain moves volumes from one server to four others. It returns the number of all calls, and the mean and the longest wait.
func drain(t *testing.T, count, others int, pace time.Duration) (calls int, mean, longest time.Duration) {
	t.Helper()
	w := newCloud(t, 5)
	for i := range others {
		w.cloud.AddVolume(simulator.VolumeSpec{Name: fmt.Sprint("other-", i)})
	}
	p := w.start()
	volumes := w.attachedVolumes(p, count)
	w.cloud.SetLatency(simulator.LatencyProfile{Read: 80 * time.Millisecond, Write: 350 * time.Millisecond})
	w.cloud.SetVolumePace(simulator.VolumePace{Attach: pace, Detach: pace, Forget: time.Second / 2})
	w.cloud.ResetCalls()
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var turn, waited atomic.Int64
	each(count, func(i int) {
		_, err := p.ControllerUnpublishVolume(ctx, unpublish(volumes[i], w.nodes[0]))
		if err == nil {
			_, err = p.ControllerPublishVolume(ctx, publish(volumes[i], w.nodes[1+turn.Add(1)%4]))
		}
		if err != nil {
			t.Error(err)
		}
		waited.Add(int64(time.Since(began)))
	})
	return len(w.cloud.Calls()), time.Duration(waited.Load() / int64(count)), time.Since(began)
}

// cinder-csi-plugin makes 479 calls. A poll of every volume every 700 ms gives a mean wait of 48.4 s; the
// order of goroutines changes it by about 0.1 s.
func TestBudget_Drain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		calls, mean, longest := drain(t, 20, 990, 4*time.Second)
		t.Logf("%d calls, mean wait %v, longest %v", calls, mean, longest)
		if calls >= 479 || mean > 48600*time.Millisecond {
			t.Error("want fewer than 479 calls and a mean wait of at most 48.6s")
		}
		if longest < 21*4*time.Second {
			t.Error("the simulated server detached several volumes at a time")
		}
	})
}

func TestDetach_QueueInterrupted(t *testing.T) {
	for name, tt := range map[string]struct {
		happen   func(*testCloud)
		failures int64
	}{
		"Nova gives up on one": {func(w *testCloud) { w.cloud.FailNextVolumeWork(simulator.DetachVolume, "") }, 1},
		"server deleted":       {func(w *testCloud) { w.cloud.DeleteServer(w.nodes[0]) }, 0},
		"polls fail": {func(w *testCloud) {
			w.cloud.AddFault(simulator.Fault{Match: "GET /servers/*/os-volume_attachments", Kind: simulator.FailBefore, Times: 4})
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 1)
				p := w.start()
				volumes := w.attachedVolumes(p, 3) // too few for a list
				time.AfterFunc(2*time.Second, func() { tt.happen(w) })
				began := time.Now()
				var failures atomic.Int64
				each(len(volumes), func(i int) {
					if _, err := once(w, p.ControllerUnpublishVolume, unpublish(volumes[i], w.nodes[0])); err != nil {
						failures.Add(1)
						return
					}
					w.want(volumes[i], "available")
				})
				if took := time.Since(began); failures.Load() != tt.failures || took > 35*time.Second {
					t.Errorf("%d failures after %v, want %d within 35s", failures.Load(), took, tt.failures)
				}
			})
		})
	}
}

func TestAttach_OneAtATimePerServer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		first, second := p.create("first", 1).GetVolumeId(), p.create("second", 1).GetVolumeId()
		began := time.Now()
		for _, volume := range []string{first, second} {
			if err := p.client.Attach(t.Context(), w.nodes[0], volume); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took < 3*time.Second {
			t.Errorf("Nova answered the second request after %v, while it was attaching the first volume", took)
		}
		w.want(first, "in-use")
	})
}

func TestBudget_DrainInASmallProject(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		if calls, _, _ := drain(t, 20, 0, 4*time.Second); calls > 300 {
			t.Errorf("%d calls, want at most 300: one list serves all volumes", calls)
		}
	})
}
