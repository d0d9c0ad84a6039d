package alerts

import (
	"maps"
	"slices"
	"testing"
)

// harmWindow is how long the alerts for a past loss last, in minutes.
const harmWindow = 30

const restoreWarning = `underlay_warnings_total{harm="data",reason="RestoredDataUncertain",`

// withWarning returns a copy of the recording whose process has counted one Warning from this minute on.
func (r recording) withWarning(from int) recording {
	r = slices.Clone(r)
	for minute := from; minute < len(r); minute++ {
		r[minute] = maps.Clone(r[minute])
		r[minute][restoreWarning] = 1
	}
	return r
}

func TestWarningBeforeFirstScrape(t *testing.T) {
	needPromtool(t)
	s := scenario{job: driver, want: lost("RestoredDataUncertain"), within: 5, lasts: harmWindow - 1}
	r := recording{}.then(begins, record(t, "healthy driver").withWarning(0))
	s.verify(t, manifestRules(t), "", append(healthy(t, "", driver), pod{"", driver, r})...)
}

// A Warning from hours ago is in the first scrape of a new Prometheus.
func TestOldWarningRaisesNoAlert(t *testing.T) {
	needPromtool(t)
	const firstScrape = 2 * 60
	r := record(t, "healthy driver").withWarning(begins)
	clear(r[:firstScrape])
	evaluate(t, manifestRules(t), []pod{{"", driver, r}}, firstScrape+harmWindow,
		empty(firstScrape+harmWindow, `count_over_time(ALERTS{alertname="UnderlayTrafficOrDataLost"}[1d])`))
}

func TestStandbyExportsWarningsAtZero(t *testing.T) {
	needPromtool(t)
	if count, exported := record(t, "standby")[1][`underlay_warnings_total{harm="traffic",reason="LoadBalancerGone",`]; count != 0 || !exported {
		t.Errorf("got the count %v and exported %v, want a series at 0", count, exported)
	}
}

func TestRestartWhileServiceIsDown(t *testing.T) {
	needPromtool(t)
	s, r := scenarios["no healthy member"], slices.Clone(record(t, "no healthy member"))
	clear(r[begins+20 : begins+22])
	s.verify(t, manifestRules(t), "", append(healthy(t, "", manager), pod{"", manager, r})...)
}
