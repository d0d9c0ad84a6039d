package storage

import (
	"strings"
	"testing"
)

// The IDs end up in a command that an operator copies.
func FuzzMappedServers(f *testing.F) {
	const id = "4f1c6d4e-0000-4000-8000-000000000000"
	for _, list := range []string{"", id, id + " " + id, id + "; reboot"} {
		f.Add(list)
	}
	f.Fuzz(func(t *testing.T, list string) {
		const server = "0aeb2c4d-5e6f-4a1b-8c2d-3e4f5a6b7c8d"
		got := mappedServers("Invalid volume: volume " + id + " is already attached to instances: " + server + " " + list)
		if len(got) == 0 || got[0] != server || strings.Trim(strings.Join(got, ""), "0123456789abcdefABCDEF-") != "" {
			t.Errorf("got %q", got)
		}
	})
}
