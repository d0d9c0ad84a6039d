package controller_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	simulator "underlay/sandbox/openstack"
)

// TestReservation_OrphanRemoved: Nova's API reserves the volume in Cinder, and fails before it reaches the
// compute host. The server exists, and does not list the volume.
func TestReservation_OrphanRemoved(t *testing.T) {
	for name, then := range map[string]func(w *testCloud, p *process, v string){
		"attach to the same server": func(w *testCloud, p *process, v string) { p.attach(v, w.nodes[0]) },
		"attach to another":         func(w *testCloud, p *process, v string) { p.attach(v, w.nodes[1]) },
		"delete":                    func(_ *testCloud, p *process, v string) { p.delete(v) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 2)
				p := w.start()
				v := p.create("pvc-1", 1).GetVolumeId()
				w.cloud.ReserveVolumeOutOfBand(w.nodes[0], v)
				w.want(v, "reserved")
				then(w, p, v)
			})
		})
	}
}

// TestReservation_OtherServer: Cinder does not show for which server a volume is reserved,
// Nova does. The reservation is kept, however long that takes.
func TestReservation_OtherServer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 2)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		w.cloud.SetVolumePace(simulator.VolumePace{Attach: time.Hour})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		_, err := p.ControllerPublishVolume(ctx, publish(v, w.nodes[0]))
		cancel()
		if err == nil {
			t.Fatal("an attachment of an hour ended at once")
		}
		refused(w, p.ControllerPublishVolume, publish(v, w.nodes[1]), codes.FailedPrecondition, w.nodes[0])
		time.Sleep(2 * time.Hour)
		p.attach(v, w.nodes[0])
	})
}
