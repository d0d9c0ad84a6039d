package connect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptrace"
	"slices"
	"strconv"
	"sync"
	"time"

	"underlay/cli/locate"
	"underlay/cli/report"
	"underlay/cli/snapshot"
	"underlay/internal/cloud"
)

// defaultPatience is the default of request-timeout in cloud.conf.
const defaultPatience = time.Minute

// slowNotice is the silence after which the user is told what the command waits for.
const slowNotice = 5 * time.Second

// silentError means that no answer came for a time.
type silentError struct{ after time.Duration }

func (e silentError) Error() string {
	return fmt.Sprintf("OpenStack did not respond for %s: try again, or wait longer with --timeout %s", e.after, 4*e.after)
}

// Waiter ends reads that get no answers. Those that get some may take as long as they need.
type Waiter struct {
	patience time.Duration
	stderr   io.Writer
	noticed  sync.Once
}

// NewWaiter returns a Waiter that says on stderr what it waits for. A patience of 0 is the request-timeout of cloud.conf,
// and at least a minute.
func NewWaiter(s *Cluster, patience time.Duration, stderr io.Writer) *Waiter {
	if patience <= 0 {
		patience = max(s.Config.Metadata.RequestTimeout, defaultPatience)
	}
	return &Waiter{patience: patience, stderr: stderr}
}

// Run calls read. The error is a silentError if it was ended for want of an answer.
func (w *Waiter) Run(ctx context.Context, read func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	end := time.AfterFunc(w.patience, func() { cancel(silentError{w.patience}) })
	notice := time.AfterFunc(slowNotice, func() {
		if ctx.Err() == nil {
			w.noticed.Do(func() {
				report.Line(w.stderr, "Waiting up to %s for OpenStack to respond (see --timeout).", w.patience)
			})
		}
	})
	defer end.Stop()
	defer notice.Stop()
	err := read(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: func() {
		end.Reset(w.patience)
		notice.Reset(slowNotice)
	}}))
	if silent := (silentError{}); err != nil && errors.As(context.Cause(ctx), &silent) {
		return silent
	}
	return err
}

// Login gets a token. If that fails, no other call is worth making, and each would count against the account.
func (w *Waiter) Login(ctx context.Context, c *locate.Cloud) error {
	return c.Explain(w.Run(ctx, func(ctx context.Context) error {
		_, err := c.Client.Project(ctx)
		snapshot.Record(ctx, snapshot.Keystone, err)
		return err
	}))
}

// Distinct joins errors, with the first one only of those that have the same cause, and with advice.
func Distinct(c *locate.Cloud, errs ...error) error {
	var kept []error
	var causes []string
	for _, err := range leaves(errs) {
		cause := err.Error()
		if answer := (*cloud.Error)(nil); errors.As(err, &answer) {
			cause = strconv.Itoa(answer.Status) + answer.Message
		}
		if !slices.Contains(causes, cause) {
			causes, kept = append(causes, cause), append(kept, c.Explain(err))
		}
	}
	return errors.Join(kept...)
}

// leaves returns the errors that are not nil, with those of errors.Join one by one.
func leaves(errs []error) (all []error) {
	for _, err := range errs {
		joined, several := err.(interface{ Unwrap() []error })
		_, one := err.(*cloud.Error) //nolint:errorlint // this error itself, whose parts are class and cause
		switch {
		case several && !one:
			all = append(all, leaves(joined.Unwrap())...)
		case err != nil:
			all = append(all, err)
		}
	}
	return all
}
