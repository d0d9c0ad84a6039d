package controller_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
)

func TestAttach_WaitsForLiveMigration(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		volumes := make([]string, 7)
		each(len(volumes), func(i int) { volumes[i] = p.create(fmt.Sprint("pvc-", i), 1).GetVolumeId() })
		w.cloud.SetServerStatus(w.nodes[0], "MIGRATING")
		refused(w, p.ControllerPublishVolume, publish(volumes[0], w.nodes[0]), codes.Aborted, "migrating")

		time.AfterFunc(20*time.Second, func() { w.cloud.SetServerStatus(w.nodes[0], "ACTIVE") })
		var attached atomic.Int64
		each(len(volumes), func(i int) {
			if _, err := once(w, p.ControllerPublishVolume, publish(volumes[i], w.nodes[0])); err == nil {
				attached.Add(1)
			}
		})
		if got := attached.Load(); got != 5 {
			t.Errorf("%d calls waited and succeeded, want 5, so that the attacher has workers for other servers", got)
		}
	})
}
