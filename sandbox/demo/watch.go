package demo

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	sandbox "underlay/sandbox/cluster"
)

// watch shows what happens, and does what the user types, until the context
// ends or the controller manager does.
func (d *demo) watch(ctx context.Context) error {
	typed := lines(ctx, d.in)
	began := time.Now()
	last, err := d.cluster.Observe(ctx)
	for err == nil {
		now, problem := d.cluster.Observe(ctx)
		if problem == nil { // else the API server is busy for a moment
			d.screen.events(time.Since(began), changes(last, now))
			if !sameRoutes(last, now) {
				d.screen.routeTable(tableOf(last, now))
				d.screen.Line("")
			}
			last = now
			_, _ = d.publishEndpoints(ctx, now), d.showServiceChanges(ctx, began) // what fails is done the next time
			d.keepVolumeAttached(ctx, now, began)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-d.controller.Done():
			return fmt.Errorf("the cloud controller manager exited unexpectedly: %w", d.controller.Err())
		case line, more := <-typed:
			if !more { // the input has ended; the demo goes on
				typed = nil
				continue
			}
			err = d.runInput(ctx, line, last)
		case <-time.After(300 * time.Millisecond):
		}
	}
	return err
}

// keepVolumeAttached moves the volume when its node leaves. After an error it leaves the volume to the user, who may
// have changed it with the openstack command.
func (d *demo) keepVolumeAttached(ctx context.Context, now sandbox.Observation, began time.Time) {
	if d.volume == nil {
		return
	}
	limited, cancel := context.WithTimeout(ctx, actTimeout)
	defer cancel()
	if err := d.volume.failOver(limited, now, began); err != nil && ctx.Err() == nil {
		d.screen.Note(err.Error())
		d.volume = nil
	}
}

// runInput does what a typed line says.
func (d *demo) runInput(ctx context.Context, line string, now sandbox.Observation) error {
	switch strings.TrimSpace(line) {
	case "+":
		d.joined++
		_, err := d.cluster.Join(ctx, nodeName(d.joined))
		return err
	case "-":
		for i := len(now.Nodes) - 1; i >= 0; i-- {
			if now.Nodes[i].Booted {
				return d.cluster.Leave(ctx, now.Nodes[i].Name)
			}
		}
		d.screen.Note("There are no nodes to remove.")
	case "":
	default:
		d.screen.Note("Enter + to add a node, or - to remove one.")
	}
	return nil
}

// lines reads lines until the input or the context ends.
func lines(ctx context.Context, in io.Reader) <-chan string {
	out := make(chan string)
	go func() {
		defer close(out)
		for scanner := bufio.NewScanner(in); scanner.Scan(); {
			select {
			case out <- scanner.Text():
			case <-ctx.Done():
				return
			}
		}
	}()
	return out
}
