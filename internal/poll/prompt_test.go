package poll_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/poll"
)

// openPrompt is open with a kind of Prompt work. The poller has already seen a build that took learned, unless that is 0.
func (s *site) openPrompt(t *testing.T, prompt poll.OperationKind, learned time.Duration) *poll.Poller[bool] {
	p := poll.New(poll.Source[bool]{
		Name: "thing", Read: s.read, Prompt: prompt,
		Typical: func(poll.OperationKind, bool, bool) bool { return true },
	})
	s.began = time.Now()
	if learned > 0 {
		if prompt == "" {
			learned -= poll.MaxInterval // The time until the first poll counts too.
		}
		if _, err := p.AwaitSince(t.Context(), "earlier", build, time.Now().Add(-learned), ready); err != nil {
			t.Fatal(err)
		}
	}
	s.began, s.reads = time.Now(), nil
	return p
}

func TestPrompt_DelayAndReads(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		learned, from, to, delay time.Duration
		reads                    int
	}{
		"first and quick":           {0, s, 2 * s, poll.MinInterval, 3},
		"first":                     {0, 10 * s, 80 * s, 4 * s, 27},
		"first and slow":            {0, 290 * s, 310 * s, 8 * s, 64},
		"as expected":               {75 * s, 70 * s, 75 * s, 2 * s, 19},
		"sooner than expected":      {75 * s, 10 * s, 60 * s, 10 * s, 11},
		"much sooner than expected": {75 * s, s, 4 * s, 2 * s, 2},
	} {
		for work := c.from; work <= c.to; work += 500 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				site := &site{ready: map[string]time.Duration{"a": work}}
				if _, err := site.openPrompt(t, build, c.learned).Await(t.Context(), "a", build, ready); err != nil {
					t.Fatal(err)
				}
				if delay := time.Since(site.began) - work; delay > c.delay || len(site.reads) > c.reads {
					t.Errorf("%s, %v of work: got a delay of %v and %d reads, want at most %v and %d", name, work, delay, len(site.reads), c.delay, c.reads)
				}
			})
		}
	}
}

func TestPrompt_AgeDoesNotPostponeTheFirstPoll(t *testing.T) {
	for alone, want := range map[bool]time.Duration{true: 0, false: poll.MinInterval} {
		synctest.Test(t, func(t *testing.T) {
			s := &site{}
			p := s.openPrompt(t, build, 0)
			old := time.Now().Add(-time.Minute)
			if !alone {
				go p.AwaitSince(t.Context(), "other", "", old, ready)
				synctest.Wait()
			}
			if _, err := p.AwaitSince(t.Context(), "a", build, old, ready); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(s.began); took != want {
				t.Errorf("alone %v: got the first read after %v, want %v", alone, took, want)
			}
		})
	}
}

// The first of many waits is alone when it begins, which can cost one read.
func TestPrompt_ManyWaitsKeepTheirIntervals(t *testing.T) {
	for _, learned := range []time.Duration{0, 75 * time.Second} {
		reads := map[poll.OperationKind]int{}
		for _, prompt := range []poll.OperationKind{"", build} {
			synctest.Test(t, func(t *testing.T) {
				s := &site{ready: map[string]time.Duration{}}
				for i := range 20 {
					s.ready[fmt.Sprint(i)] = 75 * time.Second
				}
				p := s.openPrompt(t, prompt, learned)
				var all sync.WaitGroup
				for id := range s.ready {
					all.Go(func() {
						if _, err := p.Await(t.Context(), id, build, ready); err != nil {
							t.Error(err)
						}
					})
				}
				all.Wait()
				reads[prompt] = len(s.reads)
			})
		}
		if reads[build] > reads[""]+1 {
			t.Errorf("after a build of %v: got %d reads, and %d without Prompt", learned, reads[build], reads[""])
		}
	}
}
