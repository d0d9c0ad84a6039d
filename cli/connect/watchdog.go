package connect

import (
	"context"
	"fmt"
	"io"
	"net/http/httptrace"
	"strings"
	"sync"
	"time"

	"underlay/cli/report"
	"underlay/internal/step"
)

// Watchdog shows the progress of a command that reads a plan and then runs its steps, and ends contexts when there is no
// progress. While the command reads, each API response is progress. Afterwards only a successful step is, because a step
// that is stuck keeps polling. A Watchdog is safe for concurrent use.
type Watchdog struct {
	stderr io.Writer

	mu           sync.Mutex
	lastProgress time.Time
	// screen is nil while no status is shown.
	screen  *report.Screen
	reading bool
	// responses counts the responses while reading is true.
	responses           int
	done, failed, total int
}

// NewWatchdog returns a Watchdog that shows its status on stderr.
func NewWatchdog(stderr io.Writer) *Watchdog { return &Watchdog{stderr: stderr} }

// Watch returns the context for a whole command, given the value of its --timeout flag. The caller must call stop, which
// also removes the status.
func (w *Watchdog) Watch(ctx context.Context, timeout time.Duration) (_ context.Context, stop func()) {
	ctx, cancel := w.Limit(ctx, timeout, fmt.Errorf("there was no progress within the --timeout of %s; run the command again to continue", timeout))
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: w.recordResponse}), func() {
		cancel()
		w.Hide()
	}
}

// Limit returns a context that ends with cause when timeout has passed both since this call and since the last progress.
func (w *Watchdog) Limit(ctx context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for left := timeout; left > 0; left = timeout - w.idleTime() {
			select {
			case <-ctx.Done():
				return
			case <-time.After(left):
			}
		}
		cancel(cause)
	}()
	return ctx, func() { cancel(nil) }
}

// WithCause adds to err why the context has ended, unless it is still active or err already says so. Many clients report
// only that it was canceled.
func WithCause(ctx context.Context, err error) error {
	cause := context.Cause(ctx)
	if err == nil || cause == nil || strings.Contains(err.Error(), cause.Error()) { // gRPC keeps only the text of an error
		return err
	}
	return fmt.Errorf("%w: %w", err, cause)
}

func (w *Watchdog) idleTime() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.lastProgress)
}

// ShowReading shows the number of API responses until Hide or ShowSteps is called. stdout is where the command prints
// its result.
func (w *Watchdog) ShowReading(stdout io.Writer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reading = true
	w.show(stdout)
}

// ShowSteps shows how many of total steps have ended, until Hide is called.
func (w *Watchdog) ShowSteps(stdout io.Writer, total int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reading, w.total, w.lastProgress = false, total, time.Now()
	w.show(stdout)
}

// EndStep records the end of a step after ShowSteps, and calls write, which may print the step's result. The calls of
// write do not overlap.
func (w *Watchdog) EndStep(succeeded bool, write func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if succeeded {
		w.done, w.lastProgress = w.done+1, time.Now()
	} else {
		w.failed++
	}
	w.screen.Status(w.status())
	w.screen.Above(write)
}

// Hide removes the status. Call it before printing anything, and before a request that may prompt for a login.
func (w *Watchdog) Hide() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.screen != nil {
		w.screen.Close()
	}
	w.screen, w.reading = nil, false
}

func (w *Watchdog) recordResponse() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reading {
		w.responses, w.lastProgress = w.responses+1, time.Now()
		w.screen.Status(w.status())
	}
}

// show requires the lock.
func (w *Watchdog) show(stdout io.Writer) {
	if w.screen == nil {
		w.screen = report.NewStatusScreen(stdout, w.stderr)
	}
	w.screen.Status(w.status())
}

// status requires the lock.
func (w *Watchdog) status() string {
	if w.reading {
		return "Reading resources: " + step.Count(w.responses, "API response")
	}
	status := fmt.Sprintf("%d of %s done", w.done, step.Count(w.total, "step"))
	if w.failed > 0 {
		status += fmt.Sprintf(", %d failed or skipped", w.failed)
	}
	return status
}
