package probe

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// Outward holds the results of the DNS check (Task.Service) and of the Keystone check (Task.Keystone).
type Outward struct {
	// Service and KeystoneName say how the two lookups failed, and are "" after a success. Refused means that the name
	// server refused the query. Timeout also covers a name server that got no answer from its own upstream servers.
	Service      Failure `json:"service,omitempty"`
	KeystoneName Failure `json:"keystoneName,omitempty"`
	Keystone     Path    `json:"keystone,omitzero"`
}

func (t *Task) probeOutward(ctx context.Context) *Outward {
	seen := &Outward{}
	var both sync.WaitGroup
	if t.Service != "" {
		both.Go(func() { seen.Service = lookUp(ctx, t.Service, t.Timeout) })
	}
	if t.Keystone != "" {
		both.Go(func() { seen.KeystoneName, seen.Keystone = t.probeKeystone(ctx) })
	}
	both.Wait()
	return seen
}

func (t *Task) probeKeystone(ctx context.Context) (name Failure, path Path) {
	host, _, _ := net.SplitHostPort(t.Keystone) // cannot fail, because underlay verify built the address
	if name = lookUp(ctx, host, t.Timeout); name != "" {
		return name, Path{TCP: NoSuchName}
	}
	return "", t.probeOutside(ctx, t.Keystone)
}

// lookUp resolves a name with the pod's search domains. An IP address needs no name server.
func lookUp(ctx context.Context, name string, timeout time.Duration) Failure {
	return retryWith(ctx, timeout, lookupFailureOf, func(ctx context.Context) error {
		_, err := net.DefaultResolver.LookupHost(ctx, name)
		return err
	})
}

// lookupFailureOf classifies the error of a lookup. It relies on Go's resolver, which reports SERVFAIL and network errors
// as temporary, but not REFUSED.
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
