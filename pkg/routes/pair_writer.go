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
	"underlay/internal/neutron"
	"underlay/internal/step"
)

const (
	// maxParallelPortWrites bounds how many ports are updated at the same time. Port updates are slow in Neutron, and
	// more parallel requests would only queue up there.
	maxParallelPortWrites = 8
	// portBatchTimeout bounds the time for one update of a port's address pairs, including all retries.
	portBatchTimeout = 2 * time.Minute
	// pairAttempts is the maximum number of attempts to write a port's address pairs while other clients keep changing
	// the port.
	pairAttempts = 6
)

// pairChange is one caller's request for one port. It has the prefixes to allow, and the prefixes to remove.
type pairChange struct {
	node           string
	ensure, remove []netip.Prefix
}

// pairWriter writes allowed address pairs. Each port has its own queue, so that the IPv4 and IPv6 pairs of a node share
// one write, and no write overwrites another.
type pairWriter struct {
	api   PortAPI
	queue *batch.Keyed[string, pairChange]
	hooks pairHooks

	mu sync.Mutex
	// ports caches the ports by ID, so that a write finds its port's revision without searching the shared port list.
	ports   map[string]neutron.Port
	backoff backoff.Keyed[portRevision]
}

// pairHooks are the callbacks of pairWriter into the controller.
type pairHooks struct {
	// onLimitReached is called for a port that has reached its limit of address pairs.
	onLimitReached func(ctx context.Context, node string, port neutron.Port, err error)
	// beforeRemove is called before pairs are removed. afterWrite is called after a write has taken effect.
	beforeRemove func(from writeTarget)
	afterWrite   func(ctx context.Context, before neutron.Port, c pairChange)
}

// noPairHooks do nothing. They are for a pairWriter that does not belong to a Controller.
var noPairHooks = pairHooks{
	onLimitReached: func(context.Context, string, neutron.Port, error) {},
	beforeRemove:   func(writeTarget) {},
	afterWrite:     func(context.Context, neutron.Port, pairChange) {},
}

// portRevision is the backoff key of a port that rejected a write. It includes the revision, so that the write is retried
// as soon as the port has changed.
type portRevision struct {
	id       string
	revision int
}

func newPairWriter(api PortAPI, hooks pairHooks) *pairWriter {
	p := &pairWriter{api: api, hooks: hooks, ports: map[string]neutron.Port{}}
	p.queue = batch.NewKeyed(p.commit, batch.Parallel(maxParallelPortWrites), batch.Timeout(portBatchTimeout))
	return p
}

// setPorts replaces the cached ports with those of the shared port list. That list already has the results of all
// earlier writes.
func (p *pairWriter) setPorts(ports []neutron.Port) {
	byID := make(map[string]neutron.Port, len(ports))
	for _, port := range ports {
		byID[port.ID] = port
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ports = byID
}

// commit merges the changes for one port and writes them. It may retry, but makes at most one successful write.
func (p *pairWriter) commit(ctx context.Context, portID string, changes []pairChange) []error {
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
		p.hooks.beforeRemove(writeTarget{id: portID})
	}
	err := p.write(ctx, portID, all)
	if errors.Is(err, cloud.ErrNotFound) && len(all.ensure) == 0 {
		err = nil // a deleted port has no pairs to remove
	}
	if err == nil {
		return nil
	}
	return slices.Repeat([]error{fmt.Errorf("allow pod CIDRs on port %s: %w", portID, err)}, len(changes))
}

func (p *pairWriter) write(ctx context.Context, portID string, c pairChange) error {
	port, err := p.cachedPort(ctx, portID)
	// unanswered is the state of the port before a write that got no response, and that may have succeeded.
	var unanswered *neutron.Port
	for attempt := 1; err == nil; attempt++ {
		merged := mergePairs(port.AddressPairs, c.ensure, c.remove)
		if !port.PortSecurity || slices.Equal(merged, port.AddressPairs) {
			if unanswered != nil && port.PortSecurity {
				p.hooks.afterWrite(ctx, *unanswered, c)
			}
			return nil
		}
		err = p.backoff.Active(portRevision{portID, port.Revision})
		if full := errors.Is(err, cloud.ErrQuota); err != nil && (!full || len(merged) > len(port.AddressPairs)) {
			// The backoff applies. The only exception is a port at its limit of pairs, which still accepts a change that does
			// not increase their number.
			return err
		}
		var written neutron.Port
		written, err = p.api.SetAddressPairs(ctx, portID, port.Revision, merged)
		if err == nil {
			p.cachePort(written)
			p.backoff.Reset(portRevision{portID, port.Revision})
			klog.FromContext(ctx).Info("Applied", "step", setPairsStep(portID, c).String())
			p.hooks.afterWrite(ctx, port, c)
			return nil
		}
		if errors.Is(err, cloud.ErrAmbiguous) {
			unanswered = new(port)
		}
		if port, err = p.handleWriteError(ctx, port, c, attempt, err); err != nil {
			return err
		}
	}
	return err
}

// handleWriteError decides how to continue after a failed write. It returns either the port as just read, for another
// attempt, or the final error.
func (p *pairWriter) handleWriteError(ctx context.Context, port neutron.Port, c pairChange, attempt int, err error) (neutron.Port, error) {
	busy := errors.Is(err, cloud.ErrBusy) || errors.Is(err, cloud.ErrAmbiguous)
	invalid := errors.Is(err, cloud.ErrInvalid)
	if errors.Is(err, cloud.ErrNotFound) {
		p.evictPort(port.ID)
	}
	if busy && attempt < pairAttempts || invalid {
		if pauseErr := waitBeforeRetry(ctx, attempt); pauseErr != nil {
			return neutron.Port{}, cloud.Join(err, pauseErr)
		}
		again, readErr := p.api.Port(ctx, port.ID)
		if readErr != nil {
			return neutron.Port{}, cloud.Join(err, readErr)
		}
		p.cachePort(again)
		// If the write was rejected as invalid, port security may have been turned off in the meantime.
		if busy || !again.PortSecurity {
			return again, nil
		}
		port = again
	}
	if errors.Is(err, cloud.ErrQuota) {
		p.hooks.onLimitReached(ctx, c.node, port, err)
		err = fmt.Errorf("the port already has %s: %w", step.Count(len(port.AddressPairs), "address pair"), err)
	}
	backOffIfPermanent(&p.backoff, portRevision{port.ID, port.Revision}, err)
	return neutron.Port{}, err
}

func (p *pairWriter) cachedPort(ctx context.Context, portID string) (neutron.Port, error) {
	p.mu.Lock()
	port, ok := p.ports[portID]
	p.mu.Unlock()
	if ok {
		return port, nil
	}
	port, err := p.api.Port(ctx, portID)
	if err == nil {
		p.cachePort(port)
	}
	return port, err
}

func (p *pairWriter) cachePort(port neutron.Port) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ports[port.ID] = port
}

func (p *pairWriter) evictPort(portID string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.ports, portID)
}

func setPairsStep(portID string, c pairChange) SetPairs {
	s := SetPairs{PortID: portID, Node: c.node}
	for _, prefix := range c.ensure {
		s.Add = append(s.Add, prefix.String())
	}
	for _, prefix := range c.remove {
		s.Remove = append(s.Remove, prefix.String())
	}
	return s
}
