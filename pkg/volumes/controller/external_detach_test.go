package controller_test

import (
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

func TestExternalDetach(t *testing.T) {
	list := func(w *testCloud, p *process) { must(w, p.ListVolumes, &csi.ListVolumesRequest{}) }
	// Another process stands for any client of Nova.
	detachExternally := func(w *testCloud, v string) { w.start().detach(v, w.nodes[0]) }
	for name, c := range map[string]struct {
		between func(w *testCloud, p *process, v string)
		want    bool
	}{
		"soon after the attachment": {func(w *testCloud, _ *process, v string) { detachExternally(w, v) }, true},
		"hours later": {func(w *testCloud, p *process, v string) {
			for range 12 {
				time.Sleep(10 * time.Minute)
				list(w, p)
			}
			detachExternally(w, v)
			time.Sleep(10 * time.Minute)
			list(w, p)
		}, true},
		"still attached": {func(w *testCloud, p *process, _ string) { list(w, p) }, false},
		"detached by Kubernetes": {func(w *testCloud, p *process, v string) {
			list(w, p)
			p.detach(v, w.nodes[0])
		}, false},
		"another replica was the leader": {func(w *testCloud, _ *process, v string) {
			detachExternally(w, v)
			time.Sleep(30 * time.Minute)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 1)
				p := w.start()
				v := p.create("pvc-1", 1).GetVolumeId()
				p.attach(v, w.nodes[0])
				c.between(w, p, v)
				p.attach(v, w.nodes[0])
				if got := p.hasEvent("VolumeDetachedExternally"); got != c.want {
					t.Errorf("got the event: %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestExternalDetach_DeletedServerIsNotReported(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 2)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		p.attach(v, w.nodes[0])
		w.cloud.DeleteServer(w.nodes[0])
		if _, err := once(w, p.ControllerPublishVolume, publish(v, w.nodes[0])); err == nil {
			t.Fatal("attached the volume to a deleted server")
		}
		p.detach(v, w.nodes[0])
		p.attach(v, w.nodes[1])
		if p.hasEvent("VolumeDetachedExternally") {
			t.Error("the deletion of a server was reported as a detachment")
		}
	})
}
