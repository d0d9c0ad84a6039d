package probe

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// Outward is what a probe saw of Task.Service and Task.Keystone.
type Outward struct {
	// Service and KeystoneName are how the lookups failed: NoSuchName, Refused by the name server, or Timeout, which is
	// also for a name server that has got no answer itself.
	Service      Failure `json:"service,omitempty"`
	KeystoneName Failure `json:"keystoneName,omitempty"`
	Keystone     Path    `json:"keystone,omitzero"`
}

func (t *Task) outward(ctx context.Context) *Outward {
	seen := &Outward{}
	var both sync.WaitGroup
	if t.Service != "" {
		both.Go(func() { seen.Service = lookUp(ctx, t.Service, t.Timeout) })
	}
	if t.Keystone != "" {
		both.Go(func() { seen.KeystoneName, seen.Keystone = t.toKeystone(ctx) })
	}
	both.Wait()
	return seen
}

func (t *Task) toKeystone(ctx context.Context) (name Failure, path Path) {
	host, _, _ := net.SplitHostPort(t.Keystone) // the tool has joined them
	if name = lookUp(ctx, host, t.Timeout); name != "" {
		return name, Path{TCP: NoSuchName}
	}
	return "", t.toOutside(ctx, t.Keystone)
}

// lookUp resolves a name with the pod's search domains. An IP address needs no name server.
func lookUp(ctx context.Context, name string, timeout time.Duration) Failure {
	return persistBy(ctx, timeout, lookupFailureOf, func(ctx context.Context) error {
		_, err := net.DefaultResolver.LookupHost(ctx, name)
		return err
	})
}

// lookupFailureOf relies on Go's resolver, for which SERVFAIL and errors of the network are temporary, and REFUSED is not.
func lookupFailureOf(err error) Failure {
	lookup, ok := errors.AsType[*net.DNSError](err)
	switch {
	case !ok || lookup.Temporary():
		return Timeout
	case lookup.IsNotFound:
		return NoSuchName
	}
	return Refused
}
