package storage

import (
	"errors"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
)

// quotaMessages are parts of Cinder's messages for an exceeded quota (cinder/exception.py), with the quota's name.
var quotaMessages = []struct{ part, quota string }{
	{"is larger than maximum allowed limit", "per-volume-gigabytes"},
	{"exceeds allowed Backup gigabytes quota", "backup-gigabytes"},
	{"Maximum number of volumes allowed", "volumes"},
	{"Maximum number of snapshots allowed", "snapshots"},
	{"Maximum number of backups allowed", "backups"},
}

// withQuota wraps a quota error in a block.QuotaError if Cinder's message identifies the quota.
func withQuota(err error) error {
	refusal, ok := errors.AsType[*cloud.Error](err)
	if !ok || !errors.Is(err, cloud.ErrQuota) {
		return err
	}
	for _, m := range quotaMessages {
		if strings.Contains(refusal.Message, m.part) {
			return &block.QuotaError{Quota: m.quota, Err: err}
		}
	}
	return err
}
