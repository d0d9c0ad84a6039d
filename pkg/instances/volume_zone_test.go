package instances_test

import (
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/cloud"
)

func (z *zonedNode) refreshFor(d time.Duration) {
	for range d / (5 * time.Minute) {
		time.Sleep(5 * time.Minute)
		z.describe(z.node)
	}
}

func TestVolumeZone_ReportedOnlyAfterMove(t *testing.T) {
	for name, tt := range map[string]struct {
		zoneLabel, volumeZone, newZone string
		restart, reported              bool
	}{
		"a move":                              {zoneLabel: "nova", volumeZone: "nova", newZone: "east", reported: true},
		"a move during a restart":             {zoneLabel: "nova", volumeZone: "nova", newZone: "east", restart: true, reported: true},
		"a move with an operator's zone":      {zoneLabel: "rack-a", volumeZone: "nova", newZone: "east", restart: true, reported: true},
		"a migration within the zone":         {zoneLabel: "nova", volumeZone: "nova", newZone: "nova"},
		"an operator's zone":                  {zoneLabel: "rack-a", volumeZone: "nova", newZone: "nova"},
		"an operator's zone in both labels":   {zoneLabel: "rack-a", volumeZone: "rack-a", newZone: "nova"},
		"a move with an operator's CSI label": {zoneLabel: "nova", volumeZone: "storage", newZone: "east"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				z := newDisks(t).addZonedNode("n1")
				z.setZone(tt.zoneLabel)
				z.node.Labels[cloud.VolumeZoneKey] = tt.volumeZone
				z.refreshFor(10 * time.Minute)
				z.move(tt.newZone, "second")
				if tt.restart {
					z.again()
				}
				z.refreshFor(2 * time.Hour)
				// The event is repeated before it expires.
				reports := z.count("NodeVolumeZoneOutdated")
				if tt.reported && reports < 2 || !tt.reported && reports > 0 {
					t.Errorf("got the events %q, want repeated reports: %t", z.events, tt.reported)
				}
				z.node.Labels[cloud.VolumeZoneKey] = tt.newZone
				if z.refreshFor(2 * time.Hour); z.count("NodeVolumeZoneOutdated") != reports {
					t.Errorf("got the events %q, want none after the correction", z.events)
				}
			})
		})
	}
}
