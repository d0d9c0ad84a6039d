//go:build linux

package lab

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// catchSignals keeps SIGINT and SIGTERM from ending the process before Close has cleaned up in the cloud.
func (l *Lab) catchSignals(ctx context.Context) {
	ctx, l.releaseSignals = signal.NotifyContext(context.WithoutCancel(ctx), os.Interrupt, syscall.SIGTERM)
	l.interrupt = ctx.Done()
}

// Interrupted reports whether the process has been asked to end, or the lab is closed.
func (l *Lab) Interrupted() bool {
	select {
	case <-l.interrupt:
		return true
	default:
		return false
	}
}

// Interruptible returns a context that also ends once the lab is Interrupted. It is for waits: a request that creates
// something in the cloud must finish, or Close would not know of it.
func (l *Lab) Interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-l.interrupt:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
