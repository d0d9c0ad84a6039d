//go:build linux

package metadata_test

import (
	"strings"
	"testing"
	"time"

	"underlay/pkg/volumes/metadata"
)

func TestDiskAddress(t *testing.T) {
	const (
		ours  = `{"type": "disk", "bus": "scsi", "address": "0:0:0:1", "serial": "volume-1", "tags": ["a"]}`
		other = `{"type": "disk", "bus": "scsi", "address": "0:0:0:2", "serial": "volume-2"}`
		card  = `{"type": "nic", "bus": "pci", "address": "0000:00:03.0", "mac": "fa:16:3e:00:00:01", "vlan": 7}`
	)
	for name, tc := range map[string]struct{ server, devices, err string }{
		"listed":              {"server-1", "[" + card + "," + other + "," + ours + "]", ""},
		"not listed":          {"server-1", "[" + other + "]", "does not list"},
		"no devices":          {"server-1", "null", "does not list"},
		"odd devices":         {"server-1", "{}", "read the devices"},
		"two addresses":       {"server-1", "[" + ours + "," + strings.Replace(ours, "0:1", "0:3", 1) + "]", "no unique address"},
		"a shared address":    {"server-1", "[" + ours + "," + strings.Replace(other, "0:2", "0:1", 1) + "]", "no unique address"},
		"a server other than": {"server-2", "[" + ours + "]", "a server other than"},
	} {
		t.Run(name, func(t *testing.T) {
			// The first answer is from before the attachment, and must not be used again.
			url, _ := serve(t, answer, `{"uuid": "`+tc.server+`", "devices": `+tc.devices+`}`)
			r := metadata.New(metadata.Options{Order: []string{metadata.Service}, URL: url})
			if _, err := r.Read(t.Context()); err != nil {
				t.Fatal(err)
			}
			got, err := r.DiskAddress(t.Context(), "volume-1")
			if tc.err != "" {
				if err == nil || !strings.Contains(err.Error(), tc.err) {
					t.Errorf("got %v, %v; want %q", got, err, tc.err)
				}
				return
			}
			if err != nil || got.String() != "scsi-0:0:0:1" || time.Since(got.AsOf) < 15*time.Second {
				t.Errorf("got %+v, %v; want the address, as old as Nova's cache", got, err)
			}
		})
	}
}
