package status

import (
	"bytes"
	"context"
	"io"
	"testing"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"

	"underlay/cli/connect"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

// living is the shared fixture, with methods that run the command.
type living struct{ *tooltest.Living }

func newLiving(t *testing.T) *living { return &living{tooltest.NewLiving(t)} }

// newHealthy is a cluster without a fault.
func newHealthy(t *testing.T) *living {
	w := newLiving(t)
	w.Monitored()
	w.Healthy()
	return w
}

func withOrphans(t *testing.T) (*living, simulator.LoadBalancerState) {
	w, web := tooltest.WithOrphans(t)
	return &living{w}, web
}

func (w *living) options() Options { return Options{Target: w.Target()} }

func quiet(ctx context.Context) context.Context { return klog.NewContext(ctx, logr.Discard()) }

func run(ctx context.Context, o Options, out io.Writer) error { return Run(quiet(ctx), out, o) }

func (w *living) open() *connect.Cluster {
	w.T.Helper()
	cluster, err := w.Target().Read(w.T.Context())
	w.must(err)
	return cluster
}

// read returns a status of which all could be read.
func (w *living) read(o Options) *Report {
	w.T.Helper()
	cluster, err := o.Target.Open(w.T.Context())
	w.must(err)
	r, err := Read(quiet(w.T.Context()), cluster, o)
	w.must(err)
	return r
}

// text is read, as the command prints it.
func (w *living) text(o Options) string {
	w.T.Helper()
	var out bytes.Buffer
	w.must(run(w.T.Context(), o, &out))
	return out.String()
}

func (w *living) must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}
