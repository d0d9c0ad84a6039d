package controller

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRestoreRecords_OnlyUnusedOnesExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var records restoreRecords
		records.update("slow", func(r *restoreRecord) { r.restarted = true })
		records.update("abandoned", func(r *restoreRecord) { r.failedBackupID = "backup" })
		if !records.hasFailed("backup") || records.hasFailed("other") {
			t.Error("the failure does not belong to its backup alone")
		}
		for range 3 {
			time.Sleep(forgetAfter / 2)
			records.get("slow")
		}
		records.update("new", func(r *restoreRecord) { r.notReducible = true })
		if !records.get("slow").restarted || records.hasFailed("backup") {
			t.Errorf("got %+v, want only the records that are in use", records.byName)
		}
	})
}
