package controller

import "underlay/pkg/volumes/block"

// This file has the code that only reads what earlier releases stored in Cinder.

// wasReturnedWithoutMark reports whether a release before 0.4.0 may have returned a restored volume from CreateVolume.
// Those releases wrote the requested metadata after the restore, but not the key block.MetadataRestoredAs.
func (c *creation) wasReturnedWithoutMark(v block.Volume) bool {
	return v.SourceBackupID != "" && c.hasRequestedMetadata(v)
}
