//go:build linux

package device

import "testing"

// QEMU cannot give a disk a name of 16 bytes, so test/guests lacks this case.
func TestIdentity_WWNInPage(t *testing.T) {
	page := []byte("\x00\x83\x00\x14" + "\x01\x03\x00\x10" + "\x6a\xeb\x2c\x4d\x5e\x6f\x4a\x1b\x8c\x2d\x3e\x4f\x5a\x6b\x7c\x8d")
	for id, want := range map[string]bool{
		"6aeb2c4d-5e6f-4a1b-8c2d-3e4f5a6b7c8d": true,
		"6aeb2c4d-5e6f-4a1b-8c2d-3e4f5a6b7c8e": false,
		"6aeb":                                 false,
		"no-uuid":                              false,
	} {
		if got := hasWWN(page, id); got != want {
			t.Errorf("%s: got %t, want %t", id, got, want)
		}
	}
}
