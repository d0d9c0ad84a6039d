package status

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/report"
	"underlay/internal/testing/skip"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// commands read a whole cluster, and return how many faults and unread hops they have found.
var commands = map[string]func(context.Context, *explain.Reader) (int, error){
	"status": func(ctx context.Context, reader *explain.Reader) (int, error) {
		r, err := Of(ctx, reader, "")
		if err != nil {
			return 0, err
		}
		r.show(io.Discard, &report.Page{}, connect.Options{})
		return len(r.Outages) + len(r.Warnings), nil
	},
	"explain": func(ctx context.Context, reader *explain.Reader) (int, error) {
		overview, err := reader.Cluster(ctx)
		if err != nil {
			return 0, err
		}
		return len(overview.Findings), nil
	},
}

// Each pool costs a call, and each page of a list. At the client's default rate, and with answers that take 200 ms, both
// commands end within two minutes.
func TestScale_BudgetOfCalls(t *testing.T) {
	const cloudLists, kubeLists = 30, 15
	sizes := []tooltest.Size{{Services: 30, Nodes: 3}, {Services: 3, Nodes: 30}, {Services: 1000, Nodes: 3}, {Services: 3, Nodes: 1000}}
	for _, size := range sizes {
		t.Run(size.String(), func(t *testing.T) {
			if size.Services*size.Nodes > 100 {
				skip.Large(t)
			}
			synctest.Test(t, func(t *testing.T) {
				w := tooltest.NewLarge(t, size)
				w.Cloud.SetLatency(simulator.LatencyProfile{Read: 200 * time.Millisecond})
				for name, command := range commands {
					w.Cloud.ResetCalls()
					w.Kube.ClearActions()
					reader, progress := w.Reader(openstack.Options{}), 0.0
					reader.Progress = func(done, total int) { progress = float64(done) / float64(total) }
					began := time.Now()
					faults, err := command(quiet(t.Context()), reader)
					took, calls, kubeCalls := time.Since(began), len(w.Cloud.Calls()), len(w.Kube.Actions())
					t.Logf("%s: %s, %d calls to OpenStack, %d to Kubernetes", name, took, calls, kubeCalls)
					if err != nil || faults > 0 || progress != 1 {
						t.Errorf("%s: got %v, %d faults, and a progress of %v", name, err, faults, progress)
					}
					if calls > cloudLists+2*size.Services || kubeCalls > kubeLists || took > 2*time.Minute {
						t.Errorf("%s is over its budget", name)
					}
				}
			})
		})
	}
}

// BenchmarkCluster reports the processor time of a command without that of the simulator. With "refusing", the nodes'
// group has no rule and the router no route, so that every path has faults.
func BenchmarkCluster(b *testing.B) {
	sizes := []tooltest.Size{{Services: 100, Nodes: 3}, {Services: 1000, Nodes: 3}, {Services: 3, Nodes: 100}, {Services: 3, Nodes: 1000}}
	for _, size := range sizes {
		for _, state := range []string{"healthy", "refusing"} {
			b.Run(size.String()+"/"+state, func(b *testing.B) {
				w := tooltest.NewLarge(b, size)
				if state == "refusing" {
					w.Refuse()
				}
				options := w.Replaying()
				for _, name := range []string{"explain", "status"} {
					b.Run(name, func(b *testing.B) {
						measure(b, func() {
							faults, err := commands[name](quiet(b.Context()), w.Reader(options))
							if err != nil || (faults > 0) != (state == "refusing") {
								b.Fatalf("got %v and %d faults", err, faults)
							}
						})
					})
				}
			})
		}
	}
}

// measure runs a command once, so that the cloud's answers are recorded, and then reports its processor time.
func measure(b *testing.B, command func()) {
	command()
	began := tooltest.ProcessorTime()
	for b.Loop() {
		command()
	}
	b.ReportMetric(float64((tooltest.ProcessorTime()-began).Milliseconds())/float64(b.N), "cpu-ms/op")
}
