package connect_test

import (
	"context"
	"errors"
	"io"
	"net/http/httptrace"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/connect"
)

func TestWatchdog_WhatCountsAsProgress(t *testing.T) {
	respond := func(ctx context.Context, _ *connect.Watchdog) {
		httptrace.ContextClientTrace(ctx).GotFirstResponseByte()
	}
	for name, c := range map[string]struct {
		reading bool
		event   func(context.Context, *connect.Watchdog)
		want    time.Duration
	}{
		"response while reading": {true, respond, 100 * time.Second},
		"response to a poll":     {false, respond, time.Minute},
		"successful step":        {false, func(_ context.Context, w *connect.Watchdog) { w.EndStep(true, func() {}) }, 100 * time.Second},
		"failed step":            {false, func(_ context.Context, w *connect.Watchdog) { w.EndStep(false, func() {}) }, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, began := connect.NewWatchdog(io.Discard), time.Now()
			ctx, stop := w.Watch(t.Context(), time.Minute)
			defer stop()
			if w.ShowReading(io.Discard); !c.reading {
				w.ShowSteps(io.Discard, 2)
			}
			time.Sleep(40 * time.Second)
			c.event(ctx, w)
			<-ctx.Done()
			err := connect.WithCause(ctx, connect.WithCause(ctx, ctx.Err()))
			if got := time.Since(began); got != c.want || strings.Count(err.Error(), "--timeout of 1m0s; run the command again") != 1 {
				t.Errorf("%s: got %v after %s, want a timeout after %s", name, err, got, c.want)
			}
		})
	}
}

func TestWatchdog_LimitCountsFromItsOwnStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, stalled := connect.NewWatchdog(io.Discard), errors.New("stalled")
		time.Sleep(time.Hour)
		began := time.Now()
		ctx, cancel := w.Limit(t.Context(), time.Minute, stalled)
		defer cancel()
		if <-ctx.Done(); time.Since(began) != time.Minute || !errors.Is(context.Cause(ctx), stalled) {
			t.Errorf("got %v after %s", context.Cause(ctx), time.Since(began))
		}
	})
}

func TestWatchdog_StatusInPipe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stdout, stderr strings.Builder
		w := connect.NewWatchdog(&stderr)
		ctx, stop := w.Watch(t.Context(), time.Hour)
		w.ShowReading(&stdout)
		httptrace.ContextClientTrace(ctx).GotFirstResponseByte()
		time.Sleep(3 * time.Second)
		w.Hide()
		time.Sleep(time.Minute)
		w.ShowSteps(&stdout, 3)
		w.EndStep(true, func() {})
		w.EndStep(false, func() {})
		time.Sleep(3 * time.Second)
		stop()
		want := "   … Reading resources: 1 API response\n   … 1 of 3 steps done, 1 failed or skipped\n"
		if stderr.String() != want || stdout.Len() > 0 {
			t.Errorf("got %q on stderr and %q on stdout, want only %q on stderr", &stderr, &stdout, want)
		}
	})
}
