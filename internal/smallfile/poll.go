package smallfile

import (
	"context"
	"time"

	"underlay/internal/poll"
)

// pollPeriod is the time between two readings of Poll.
const pollPeriod = 5 * time.Second

// Poll calls read every five seconds until ctx ends. It calls stable after each reading that equals the previous one, and
// so skips the states of a file that an editor writes in several steps. The first reading is compared with initial.
func Poll[T comparable](ctx context.Context, initial T, read func() T, stable func(T)) {
	for previous := initial; poll.Sleep(ctx, pollPeriod) == nil; {
		current := read()
		if current == previous {
			stable(current)
		}
		previous = current
	}
}
