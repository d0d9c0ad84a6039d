package loadbalancer

import (
	"maps"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// record is what this process remembers of a Service. Only its reconcile uses it.
type record struct {
	// service is the last version that wanted a load balancer, with what we have written to it; listed is the
	// informer's at that time. It lets us clean up after a Service that disappears.
	service, listed *v1.Service
	// settings is the last value of the settings annotation, for a Service that loses it.
	settings     string
	memory       retry.Memory
	certificates certificates.Set
	// unverified wrote TLS settings to before, the load balancer at that time. undo takes them back.
	unverified, undo step.Step
	before           *tree.Balancer
	// inEffect is the load balancer as its amphora last took it: see noteInEffect.
	inEffect *tree.Balancer
	// edited: the Service has changed since this process first saw it.
	edited bool
	// failed: the last reconcile did. The rest is what has been reported.
	failed    bool
	renamed   string
	operating tree.Operating
	expiries  map[string]bool
}

// summary is what others may know of a record.
type summary struct {
	service    *v1.Service
	balancerID string
	// unserved: it has no load balancer, and is invalid or lacks its VIP port.
	unserved bool
	// certificates are those that it serves from Secrets.
	certificates []tree.Certificate
}

// records has a record for each Service that this process serves or cleans up after, by key.
type records struct {
	mu     sync.Mutex
	byKey  map[string]*record
	public map[string]summary
}

// get returns a record, or nil.
func (r *records) get(key string) *record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byKey[key]
}

func (r *records) put(rec *record, s summary) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byKey[keyOf(s.service)], r.public[keyOf(s.service)] = rec, s
}

func (r *records) forget(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byKey, key)
	delete(r.public, key)
}

// summary returns the zero value for a Service without a record.
func (r *records) summary(key string) summary {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.public[key]
}

func (r *records) summaries() []summary {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.public))
}

func (c *Controller) newRecord(service *v1.Service) *record {
	rec := &record{service: service, listed: service}
	rec.certificates = certificates.Set{Barbican: c.options.Certificates, Secrets: c.options.Secrets, Census: &c.census, Service: spec.ServiceOf(service), Memory: &rec.memory}
	return rec
}

// follow takes the informer's version of the Service, and reports whether that asks for something else. What has
// failed may then be tried again at once.
func (rec *record) follow(listed *v1.Service) (changed bool) {
	if listed == rec.listed {
		return false
	}
	if changed = spec.Differs(rec.service, listed); changed {
		rec.edited = true
		rec.memory.Release(func(error) bool { return true })
	}
	rec.service, rec.listed = listed, listed
	return changed
}
