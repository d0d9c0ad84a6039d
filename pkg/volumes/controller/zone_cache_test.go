package controller

import (
	"strconv"
	"testing"
)

func TestZoneCache_Bounded(t *testing.T) {
	p := newZoneCache()
	for i := range 3 * maxCachedZones {
		p.put(strconv.Itoa(i), "a")
		if len(p.zones) > maxCachedZones || p.get(strconv.Itoa(i)) != "a" {
			t.Fatalf("after %d: remembers %d, and %q of the last", i+1, len(p.zones), p.get(strconv.Itoa(i)))
		}
	}
}
