package backoff

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Jitter draws random durations. Its seed is the time of the first draw, so processes differ from each other, while a
// test in virtual time gets the same durations in every run. The zero value is ready, and safe for concurrent use.
type Jitter struct {
	mu     sync.Mutex
	random *rand.Rand
}

// Below returns a duration in [0, ceiling). The ceiling must be positive.
func (j *Jitter) Below(ceiling time.Duration) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.random == nil {
		j.random = rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0))
	}
	return time.Duration(j.random.Int64N(int64(ceiling)))
}
