package confwatch_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/telemetry"
	"underlay/pkg/config/confwatch"
)

// program is a running watch.
type program struct {
	t    *testing.T
	stop func()

	mu     sync.Mutex
	edit   confwatch.Edit
	down   bool
	events []string
}

func start(t *testing.T) *program {
	ctx, cancel := context.WithCancel(t.Context())
	p := &program{t: t, stop: cancel}
	go confwatch.Watch{Program: "the driver", Read: p.read, Record: p.record}.Run(ctx)
	return p
}

func (p *program) read() confwatch.Edit {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.edit
}

func (p *program) record(ctx context.Context, e telemetry.Event, message string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down || ctx.Err() != nil {
		return errors.New("no answer")
	}
	p.events = append(p.events, e.Reason+": "+message)
	return nil
}

func (p *program) set(edit confwatch.Edit, down bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.edit, p.down = edit, down
}

// want lets time pass, and compares the new events with their beginnings.
func (p *program) want(within time.Duration, want ...string) {
	p.t.Helper()
	time.Sleep(within)
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	got := p.events
	if p.events = nil; len(got) != len(want) {
		p.t.Fatalf("got %q, want %q", got, want)
	}
	for i := range want {
		if !strings.HasPrefix(got[i], want[i]) {
			p.t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
}

var edited = confwatch.Edit{Keys: []string{"[A] b", "[C]"}}

const restart = "RestartNeeded: Restart the driver to apply the edit of cloud.conf: [A] b, [C]"

func TestWatch_WarnsWhileEditWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t)
		p.want(time.Hour)
		p.set(edited, false)
		p.want(10*time.Second, restart)
		p.want(confwatch.Lifetime, restart)
		p.set(confwatch.Edit{}, false)
		p.want(time.Hour, confwatch.Ended.Reason)
		p.stop()
		p.want(time.Minute)
	})
}

func TestWatch_StopEndsWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t)
		p.set(edited, true)
		p.want(time.Minute)
		p.set(edited, false)
		p.want(5*time.Second, restart)
		p.stop()
		p.want(0, confwatch.Ended.Reason)
	})
}

func TestWatch_Mistakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, line := start(t), []string{"cloud.conf:7"}
		p.set(confwatch.Edit{Errors: line}, false) // half of a file that is being written
		p.want(6 * time.Second)
		p.set(confwatch.Edit{}, false)
		p.want(time.Minute)

		p.set(confwatch.Edit{Keys: edited.Keys, Errors: line}, false)
		p.want(time.Minute, "CloudConfFaulty: cloud.conf has an error at cloud.conf:7, so the driver would not start again")
		p.set(confwatch.Edit{Keys: edited.Keys, Warnings: line}, false)
		p.want(time.Minute, restart+". Besides, cloud.conf has a new warning at cloud.conf:7")
		p.set(confwatch.Edit{Warnings: line}, false)
		p.want(time.Minute, "CloudConfFaulty: cloud.conf has a new warning at cloud.conf:7, and the edit has no effect")
	})
}
