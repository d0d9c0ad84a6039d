package poll

import (
	"slices"
	"time"
)

// maxDurations is how many durations are kept for a kind of work.
const maxDurations = 8

// durations has the last durations of each kind of work.
type durations map[OperationKind][]time.Duration

func (d durations) add(kind OperationKind, took time.Duration) {
	d[kind] = append(d[kind], took)
	d[kind] = d[kind][max(len(d[kind])-maxDurations, 0):]
}

// expected returns a little less than the shortest known duration, or 0.
func (d durations) expected(kind OperationKind) time.Duration {
	if len(d[kind]) == 0 {
		return 0
	}
	return slices.Min(d[kind]) * 9 / 10
}
