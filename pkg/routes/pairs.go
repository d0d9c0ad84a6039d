package routes

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/batch"
	"underlay/internal/cloud"
	"underlay/internal/step"
)

const (
	// portWrites bounds how many ports are written at the same time. Neutron's
	// port update is its slow call: more in parallel only queue up there.
	portWrites = 8
	// portTime bounds one port's batch with all its retries.
	portTime = 2 * time.Minute
	// pairAttempts bounds the attempts of one write to a port that others are changing.
	pairAttempts = 6
)

// pairChange is one caller's request for one port: prefixes to allow, and prefixes of nodes that left.
type pairChange struct {
	node           string
	ensure, remove []netip.Prefix
}

// portPairs writes allowed address pairs. All writes of one port pass through
// its own queue, so that two families of one node are one write and none
// overwrites the other.
type portPairs struct {
	api   PortAPI
	group *batch.Keyed[string, pairChange]
	hooks pairHooks

	mu sync.Mutex
	// ports returns a write its port's revision without a search of the shared list.
	ports   map[string]Port
	backoff backoff.Keyed[portRevision]
}

// pairHooks are the callbacks of portPairs into the controller.
type pairHooks struct {
	// exhausted is called for a port that has reached its limit of pairs.
	exhausted func(ctx context.Context, node string, port Port, err error)
	// removing is called before pairs are removed, and written after a write has taken effect.
	removing func(from writeTarget)
	written  func(ctx context.Context, before Port, c pairChange)
}

// noPairHooks are for ports that no Controller writes.
var noPairHooks = pairHooks{
	exhausted: func(context.Context, string, Port, error) {},
	removing:  func(writeTarget) {},
	written:   func(context.Context, Port, pairChange) {},
}

// portRevision identifies the revision at which a port refused a write: a port that has changed is retried at once.
type portRevision struct {
	id       string
	revision int
}

func newPortPairs(api PortAPI, hooks pairHooks) *portPairs {
	p := &portPairs{api: api, hooks: hooks, ports: map[string]Port{}}
	p.group = batch.NewKeyed(p.commit, batch.Parallel(portWrites), batch.Timeout(portTime))
	return p
}

// setPorts indexes the shared list of ports, which has the results of all earlier writes.
func (p *portPairs) setPorts(ports []Port) {
	byID := make(map[string]Port, len(ports))
	for _, port := range ports {
		byID[port.ID] = port
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ports = byID
}

// commit executes one port's batch with at most one write that succeeds.
func (p *portPairs) commit(ctx context.Context, portID string, changes []pairChange) []error {
	all := pairChange{}
	for _, c := range changes {
		all.ensure = append(all.ensure, c.ensure...)
		all.remove = append(all.remove, c.remove...)
		if c.node != "" {
			all.node = c.node
		}
	}
	all.ensure = sortedUnique(all.ensure, netip.Prefix.Compare)
	all.remove = sortedUnique(all.remove, netip.Prefix.Compare)
	if len(all.remove) > 0 {
		p.hooks.removing(writeTarget{id: portID})
	}
	err := p.write(ctx, portID, all)
	if errors.Is(err, cloud.ErrNotFound) && len(all.ensure) == 0 {
		err = nil // a port that is gone allows nothing
	}
	if err == nil {
		return nil
	}
	return slices.Repeat([]error{fmt.Errorf("allow pod CIDRs on port %s: %w", portID, err)}, len(changes))
}

func (p *portPairs) write(ctx context.Context, portID string, c pairChange) error {
	port, err := p.seen(ctx, portID)
	var unanswered *Port // the port before a write whose answer was lost
	for attempt := 1; err == nil; attempt++ {
		merged := mergePairs(port.AddressPairs, c.ensure, c.remove)
		if !port.PortSecurity || slices.Equal(merged, port.AddressPairs) {
			if unanswered != nil && port.PortSecurity {
				p.hooks.written(ctx, *unanswered, c)
			}
			return nil
		}
		err = p.backoff.Active(portRevision{portID, port.Revision})
		if full := errors.Is(err, cloud.ErrQuota); err != nil && (!full || len(merged) > len(port.AddressPairs)) {
			return err // a full port still accepts a change that does not increase its pairs
		}
		var written Port
		written, err = p.api.SetAddressPairs(ctx, portID, port.Revision, merged)
		if err == nil {
			p.remember(written)
			p.backoff.Reset(portRevision{portID, port.Revision})
			klog.FromContext(ctx).Info("Applied", "step", setPairs(portID, c).String())
			p.hooks.written(ctx, port, c)
			return nil
		}
		if errors.Is(err, cloud.ErrAmbiguous) {
			unanswered = new(port)
		}
		if port, err = p.recover(ctx, port, c, attempt, err); err != nil {
			return err
		}
	}
	return err
}

// recover handles a failed write: it returns the port to retry with, or the error.
func (p *portPairs) recover(ctx context.Context, port Port, c pairChange, attempt int, err error) (Port, error) {
	busy := errors.Is(err, cloud.ErrBusy) || errors.Is(err, cloud.ErrAmbiguous)
	invalid := errors.Is(err, cloud.ErrInvalid)
	if errors.Is(err, cloud.ErrNotFound) {
		p.forget(port.ID)
	}
	if busy && attempt < pairAttempts || invalid {
		if pauseErr := pause(ctx, attempt); pauseErr != nil {
			return Port{}, cloud.Join(err, pauseErr)
		}
		again, readErr := p.api.Port(ctx, port.ID)
		if readErr != nil {
			return Port{}, cloud.Join(err, readErr)
		}
		p.remember(again)
		// Refused as invalid: port security may have been turned off meanwhile.
		if busy || !again.PortSecurity {
			return again, nil
		}
		port = again
	}
	if errors.Is(err, cloud.ErrQuota) {
		p.hooks.exhausted(ctx, c.node, port, err)
		err = fmt.Errorf("the port already has %s: %w", step.Count(len(port.AddressPairs), "address pair"), err)
	}
	recordError(&p.backoff, portRevision{port.ID, port.Revision}, err)
	return Port{}, err
}

func (p *portPairs) seen(ctx context.Context, portID string) (Port, error) {
	p.mu.Lock()
	port, ok := p.ports[portID]
	p.mu.Unlock()
	if ok {
		return port, nil
	}
	port, err := p.api.Port(ctx, portID)
	if err == nil {
		p.remember(port)
	}
	return port, err
}

func (p *portPairs) remember(port Port) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ports[port.ID] = port
}

func (p *portPairs) forget(portID string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.ports, portID)
}

func setPairs(portID string, c pairChange) SetPairs {
	s := SetPairs{PortID: portID, Node: c.node}
	for _, prefix := range c.ensure {
		s.Add = append(s.Add, prefix.String())
	}
	for _, prefix := range c.remove {
		s.Remove = append(s.Remove, prefix.String())
	}
	return s
}
