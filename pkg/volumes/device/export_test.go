//go:build linux

package device

import "testing"

// AnswerSCSI puts a function in the place of all SCSI disks until the test ends.
func AnswerSCSI(t *testing.T, answer func(path string, command []byte, length uint32) ([]byte, error)) {
	send = answer
	t.Cleanup(func() { send = sendByIoctl })
}

// Refresh is the last step of Find, whose other steps need a block device.
var Refresh = Host.refresh
