// Package plan is `underlay plan`: it runs the planners of the controller manager on a cluster, and prints their steps.
package plan

import (
	"context"
	"io"
	"slices"
	"time"

	"underlay/cli/connect"
	"underlay/cli/report"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer"
)

// exitChanges is the exit code when something would change.
const exitChanges = 2

// Options are the flags of `underlay plan`.
type Options struct {
	// Target.Namespace limits the Services that are shown.
	Target connect.Options
	// Patience is how long a service of the cloud may be silent; 0 means the default.
	Patience time.Duration
	JSON     bool
}

// Run prints what would change. It writes nothing. The error has the exit code, for report.ExitCode.
func Run(ctx context.Context, o Options, out io.Writer) error {
	s, err := o.Target.Read(ctx)
	if err != nil {
		return err
	}
	var f *Changes
	w := connect.NewWaiter(s, o.Patience, o.Target.Remarks())
	if err := w.Login(ctx, s.Setup.Cloud); err != nil {
		return err
	}
	err = w.Run(ctx, func(ctx context.Context) (err error) {
		f, err = Predict(ctx, s)
		return err
	})
	if err != nil {
		return connect.Distinct(s.Setup.Cloud, err)
	}
	if o.Target.Namespace != "" {
		f.Services = slices.DeleteFunc(f.Services, func(p loadbalancer.Preview) bool { return p.Service.Namespace != o.Target.Namespace })
	}
	for _, p := range lists.Pointers(f.Services) {
		p.Err = cloud.Join(p.Err, p.HeldBack) // a script that checks manifests goes by the exit code
	}
	if o.JSON {
		if err := f.writeJSON(out); err != nil {
			return err
		}
	} else {
		f.show(out, report.NewPage(out))
	}
	return f.exitError()
}

func (f *Changes) exitError() error {
	switch {
	case f.errorCount()+len(f.Unrouted) > 0:
		return &report.ExitError{Code: 1}
	case f.stepCount() > 0:
		return &report.ExitError{Code: exitChanges}
	default:
		return nil
	}
}
