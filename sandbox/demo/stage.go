package demo

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"underlay/internal/step"
	sandbox "underlay/sandbox/cluster"
)

// stage is one thing that happens to the cluster.
type stage struct {
	title string
	do    func(ctx context.Context) error
	// onlyVolume: the stage changes neither nodes nor the Service, and is complete when do returns.
	onlyVolume bool
}

func nodeName(n int) string { return fmt.Sprintf("node-%d", n) }

func (d *demo) stages() []stage {
	join := func(from, to int) func(context.Context) error {
		return func(ctx context.Context) error {
			for n := from; n <= to; n++ {
				d.joined = n
				if _, err := d.cluster.Join(ctx, nodeName(n)); err != nil {
					return err
				}
			}
			return nil
		}
	}
	first := d.options.Nodes
	newcomer, leaver := nodeName(first+1), nodeName(min(2, first))
	return []stage{
		{title: "Add " + step.Count(first, "node"), do: join(1, first)},
		{title: "Create a volume: " + volumeName, onlyVolume: true, do: func(ctx context.Context) error { return d.provision(ctx, leaver) }},
		{title: "Add a node: " + newcomer, do: join(first+1, first+1)},
		{title: "Create a Service of type LoadBalancer: " + serviceName, do: d.serve},
		{title: "Delete the server of a node: " + leaver, do: func(ctx context.Context) error { return d.cluster.Leave(ctx, leaver) }},
	}
}

// actTimeout bounds the few calls that begin a stage. The stage's own time, to be
// right again, starts after them: a slow API server takes nothing of it.
const actTimeout = 30 * time.Second

// startStage looks at the world, and then does what the stage is about.
func (d *demo) startStage(ctx context.Context, stage stage) (sandbox.Observation, error) {
	ctx, cancel := context.WithTimeout(ctx, actTimeout)
	defer cancel()
	before, err := d.cluster.Observe(ctx)
	if err != nil {
		return sandbox.Observation{}, err
	}
	d.earlierCalls = len(d.cluster.Cloud.Calls())
	return before, stage.do(ctx)
}

// runStage does one stage, shows what happens, and ends when everything is right.
func (d *demo) runStage(ctx context.Context, stage stage) error {
	d.screen.section(stage.title)
	began := time.Now()
	before, err := d.startStage(ctx, stage)
	if err != nil {
		return fmt.Errorf("stage %q: %w", stage.title, err)
	}
	if stage.onlyVolume {
		d.screen.Done("Cinder shows the volume in use on " + d.volume.node.Name + ".")
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.options.StageTimeout)
	defer cancel()
	last := before
	err = d.cluster.Settle(ctx, func(now sandbox.Observation) {
		d.screen.events(time.Since(began), changes(last, now))
		last = now
		_ = d.showServiceChanges(ctx, began) // it is told until it is right, below
		if problems := now.Problems(1); len(problems) > 0 {
			d.screen.Status("waiting: " + problems[0])
		}
	})
	d.screen.Status("")
	if err == nil && d.volume != nil {
		err = d.volume.failOver(ctx, last, began)
	}
	if table := tableOf(before, last); !d.serving || !sameRoutes(before, last) {
		d.screen.routeTable(table)
	}
	if err == nil && d.serving {
		err = d.settleService(ctx, began)
	}
	if err != nil {
		d.screen.Quote(d.controller.LogTail(10))
		return fmt.Errorf("stage %q: %w", stage.title, err)
	}
	d.screen.Done(d.summary(last))
	return nil
}

// summary returns the result of a stage with its API calls.
func (d *demo) summary(o sandbox.Observation) string {
	reads, routerWrites, portWrites, balancerWrites := 0, 0, 0, 0
	for _, call := range d.cluster.Cloud.Calls()[d.earlierCalls:] {
		switch {
		case call.Method == http.MethodGet || call.Method == http.MethodHead:
			reads++
		case strings.Contains(call.Pattern, "/routers/"):
			routerWrites++
		case strings.Contains(call.Pattern, "/ports/"):
			portWrites++
		case call.Service == "load-balancer" || strings.Contains(call.Pattern, "/floatingips"):
			balancerWrites++
		}
	}
	routes, pairs := 0, 0
	for _, route := range o.Routes {
		if route.Ours {
			routes++
		}
	}
	for _, node := range o.Nodes {
		pairs += len(node.Pairs)
	}
	text := fmt.Sprintf("%s, %s and %s, as expected. OpenStack API calls: %s, %s, %s",
		step.Count(len(o.Nodes), "node"), step.Count(routes, "route"), step.Count(pairs, "address pair"),
		step.Count(reads, "read"), step.Count(routerWrites, "router write"), step.Count(portWrites, "port write"))
	if d.serving {
		text += ", " + step.Count(balancerWrites, "load balancer write")
	}
	return text
}
