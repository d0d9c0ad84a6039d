package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/telemetry"
	"underlay/pkg/volumes/block"
)

func TestKnownAttachments_ListOlderThanDetachment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var known knownAttachments
		requested := time.Now()
		time.Sleep(time.Second)
		known.set("volume", "server", attachmentReleased)
		known.noteListed(block.Volume{ID: "volume", Attachments: []block.Attachment{{ServerID: "server"}}}, requested)
		known.notePublishing(block.Volume{ID: "volume"}, "server")
		if known.set("volume", "server", attachmentPresent) == attachmentLost {
			t.Error("an outdated list made a requested detachment look like an external one")
		}
	})
}

func TestRestoreRisk_Harm(t *testing.T) {
	for acceptedBy, want := range map[consent]telemetry.Harm{allowInexact: telemetry.DataLoss, allowUnencrypted: telemetry.NoLoss, "": telemetry.PossibleLoss} {
		if got := (restoreRisk{acceptedBy: acceptedBy}).event().Harm; got != want {
			t.Errorf("risk accepted by %q: got the harm %q, want %q", acceptedBy, got, want)
		}
	}
}
