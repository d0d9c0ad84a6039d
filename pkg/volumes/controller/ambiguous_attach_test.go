package controller_test

import (
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	simulator "underlay/sandbox/openstack"
)

const attachPOST = "POST /servers/*/os-volume_attachments"

// TestDetach_LateAttachment: Nova's POST waits until the compute host has time for the server, which
// may be longer than anybody waits for the answer. Until then neither Cinder nor Nova shows it. The Pod is gone by
// then, and nothing would detach the volume.
func TestDetach_LateAttachment(t *testing.T) {
	for name, node := range map[string]func(w *testCloud) string{
		"from the node": func(w *testCloud) string { return w.nodes[0] }, "from all": func(*testCloud) string { return "" },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 2)
				p := w.start()
				v := p.create("pvc-1", 1).GetVolumeId()
				w.cloud.AddFault(simulator.Fault{Match: attachPOST, Nth: 1, Kind: simulator.HangThenAct, Delay: 90 * time.Second})
				refused(w, p.ControllerPublishVolume, publish(v, w.nodes[0]), codes.DeadlineExceeded)
				l := &lifecycle{w: w, p: p, told: map[string]string{}}
				l.detach(v, node(w))
				time.Sleep(10 * time.Minute)
				w.want(v, "available")
				p.attach(v, w.nodes[1])
			})
		})
	}
}

// TestDetach_AttachmentNeverStarts: the answer was lost, and so was the
// request, or the server.
func TestDetach_AttachmentNeverStarts(t *testing.T) {
	for name, test := range map[string]struct {
		then func(w *testCloud)
		most time.Duration
	}{
		"the request was lost":   {func(*testCloud) {}, 6 * time.Minute},
		"the server was deleted": {func(w *testCloud) { w.cloud.DeleteServer(w.nodes[0]) }, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 1)
				p := w.start()
				v := p.create("pvc-1", 1).GetVolumeId()
				w.cloud.AddFault(simulator.Fault{Match: attachPOST, Nth: 1, Kind: simulator.DropBefore})
				refused(w, p.ControllerPublishVolume, publish(v, w.nodes[0]), codes.Aborted)
				test.then(w)
				began := time.Now()
				l := &lifecycle{w: w, p: p, told: map[string]string{}}
				l.detach(v, w.nodes[0])
				if took := time.Since(began); took > test.most {
					t.Errorf("told after %v, want %v at most", took, test.most)
				}
			})
		})
	}
}
