package app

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

	"github.com/spf13/cobra"

	"underlay/internal/cloud"
	"underlay/pkg/locate"
)

// defaultPatience is the default of request-timeout in cloud.conf.
const defaultPatience = time.Minute

// slowNotice is the silence after which the user is told what the command waits for.
const slowNotice = 5 * time.Second

func (o *clusterOptions) patienceFlag(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&o.patience, "timeout", 0, "Give up on a service that is silent for this long. Default: request-timeout of cloud.conf, at least 1m.")
}

// silentError means that no answer came for a time.
type silentError struct{ after time.Duration }

func (e silentError) Error() string {
	return fmt.Sprintf("the cloud did not answer for %s: try again, or wait longer with --timeout %s", e.after, 4*e.after)
}

// waiter ends reads that get no answers. Those that get some may take as long as they need.
type waiter struct {
	patience time.Duration
	stderr   io.Writer
	noticed  sync.Once
}

func (o *clusterOptions) waiter(s *clusterState) *waiter {
	_, stderr := o.streams()
	w := &waiter{patience: o.patience, stderr: stderr}
	if w.patience <= 0 {
		w.patience = max(s.config.Metadata.RequestTimeout, defaultPatience)
	}
	return w
}

// run calls read. The error is a silentError if it was ended for want of an answer.
func (w *waiter) run(ctx context.Context, read func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	end := time.AfterFunc(w.patience, func() { cancel(silentError{w.patience}) })
	notice := time.AfterFunc(slowNotice, func() {
		if ctx.Err() == nil {
			w.noticed.Do(func() { line(w.stderr, "Waiting for the cloud, up to %s (--timeout).", w.patience) })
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

// login gets a token. If that fails, no other call is worth making, and each would count against the account.
func (w *waiter) login(ctx context.Context, c *locate.Cloud) error {
	return c.Explain(w.run(ctx, func(ctx context.Context) error {
		_, err := c.Client.Project(ctx)
		return err
	}))
}

// distinct joins errors, with the first one only of those that have the same cause, and with advice.
func distinct(c *locate.Cloud, errs ...error) error {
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
