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

func TestVolumeZone_ReportedAfterRestart(t *testing.T) {
	for _, zoneLabel := range []string{"nova", "rack-a"} {
		t.Run(zoneLabel, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				z := newDisks(t).addZonedNode("n1")
				z.setZone(zoneLabel)
				z.node.Labels[cloud.VolumeZoneKey] = "nova"
				z.refreshFor(10 * time.Minute)
				z.move("east", "second")
				z.refreshFor(10 * time.Minute)
				z.again()
				before, writes := z.count("NodeVolumeZoneOutdated"), z.writes
				if z.refreshFor(10 * time.Minute); z.count("NodeVolumeZoneOutdated") == before || z.writes != writes {
					t.Errorf("got the events %q and %d writes, want another report and no write", z.events, z.writes-writes)
				}
				z.node.Labels[cloud.VolumeZoneKey] = "east"
				if z.refreshFor(10 * time.Minute); z.node.Labels["topology.openstack.org/former-zone"] != "" {
					t.Errorf("got the labels %v, want no former zone after the correction", z.node.Labels)
				}
			})
		})
	}
}

// The zone of a shelved server is unknown, which does not mean that the label was corrected.
func TestVolumeZone_ReportedAfterShelving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := newDisks(t).addZonedNode("n1")
		z.node.Labels[cloud.VolumeZoneKey] = "nova"
		z.refreshFor(10 * time.Minute)
		z.move("east", "second")
		z.refreshFor(10 * time.Minute)
		z.move("east", "")
		z.refreshFor(10 * time.Minute)
		z.move("east", "third")
		before := z.count("NodeVolumeZoneOutdated")
		if z.refreshFor(time.Hour); z.count("NodeVolumeZoneOutdated") == before {
			t.Errorf("got the events %q, want another report", z.events)
		}
	})
}
