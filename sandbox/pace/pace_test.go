package pace

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPace_SlowAnswers(t *testing.T) {
	for answer, want := range map[time.Duration]int{0: 100, 100 * time.Millisecond: 15, time.Second: 4, time.Minute: 1} {
		synctest.Test(t, func(t *testing.T) {
			got := 0
			for range For(10*time.Second - time.Millisecond) {
				time.Sleep(answer)
				got++
			}
			if got != want {
				t.Errorf("answers after %s: got %d polls in ten seconds, want %d", answer, got, want)
			}
		})
	}
}
