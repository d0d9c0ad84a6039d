package controller_test

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

// finishingBackup is an attempt that fails until the backup of a volume is ready.
func finishingBackup(w *testCloud, p *process, volume string) attempt {
	return func() error {
		answer, err := once(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "of " + volume, SourceVolumeId: volume, Parameters: fullBackup})
		if err == nil && !answer.GetSnapshot().GetReadyToUse() {
			return errors.New("the backup is not ready")
		}
		return err
	}
}

// Nine backups compete for the only free volume of the default quota.
func TestTemporaryQuota_BackupsTakeTurns(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, first string) {
		p.backUp("shows the driver", first, fullBackup)
		volumes := []string{first}
		for i := range 8 {
			volumes = append(volumes, p.create(fmt.Sprint("data-", i), 1).GetVolumeId())
		}
		w.cloud.SetVolumeQuota("", "volumes", 10)
		w.setBackupDuration(time.Minute)
		var all sync.WaitGroup
		for _, volume := range volumes {
			all.Go(func() {
				if err := repeatFor(20*time.Minute, finishingBackup(w, p, volume)); err != nil {
					w.t.Error(err)
				}
			})
		}
		all.Wait()
	})
}

func TestTemporaryQuota_VolumeTypeIsBrieflyFull(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		call := withStatus("POST /volumes", http.StatusRequestEntityTooLarge, backingUpToCeph)(w, p, volume)
		_ = repeatFor(3*time.Minute, call)
		w.cloud.ClearFaults()
		if err := repeatFor(3*time.Minute, call); err != nil {
			w.t.Error(err)
		}
	})
}

// An encrypted volume needs a temporary volume only until another backup shows that the driver is not Ceph.
func TestTemporaryQuota_DriverBecomesKnown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, p := newEncryptingCloud(t)
		secret := must(w, p.CreateVolume, insisting(createRequest("secret", 1), "luks")).GetVolume().GetVolumeId()
		plain := p.create("plain", 1).GetVolumeId()
		w.cloud.SetVolumeQuota("", "volumes", 2)
		if err := repeatFor(5*time.Minute, finishingBackup(w, p, secret)); err == nil {
			t.Fatal("the backup has started without a temporary volume")
		}
		p.backUp("of plain", plain, fullBackup)
		if err := repeatFor(10*time.Minute, finishingBackup(w, p, secret)); err != nil {
			t.Error(err)
		}
	})
}
