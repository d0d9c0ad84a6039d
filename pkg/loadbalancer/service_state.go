package loadbalancer

import (
	"maps"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// serviceState is what this process remembers of a Service. Only its reconcile uses it.
type serviceState struct {
	// service is the last version that wanted a load balancer, with what we have written to it; listed is the
	// informer's at that time. It lets us clean up after a Service that disappears.
	service, listed *v1.Service
	// settings is the last value of the settings annotation, for a Service that loses it, or gets an older one.
	settings string
	// notesPending: recordAdoption could not write settings. For an invalid Service, nothing else writes them.
	notesPending bool
	memory       retry.Memory
	certificates certificates.Set
	tls          tlsTrial
	group        groupWatch
	builds       buildHistory
	amphora      amphoraWait
	// edited: the Service has changed since this process first saw it.
	edited   bool
	reported reported
}

// reported is what has been said about a Service.
type reported struct {
	// failed: the last reconcile did. byFramework is the failure for which the framework has an event, or "".
	failed      bool
	byFramework string
	// outdated: the Service was edited after its condition was set.
	outdated bool
	// notReady is the reason in the gauge, or "".
	notReady string
	// warnings are the reasons of the events whose cause the last reconcile still saw.
	warnings  []string
	renamed   string
	operating tree.Operating
	expiries  map[string]bool
}

// summary is what others may know of a record.
type summary struct {
	service    *v1.Service
	balancerID string
	// certificates are those that it serves from Secrets.
	certificates []tree.Certificate
	// poolPorts has the port of each listener on the load balancer, by the ID of its pool.
	poolPorts map[string]int
}

// stateStore has a record for each Service that this process serves or cleans up after, by key.
type stateStore struct {
	mu     sync.Mutex
	byKey  map[string]*serviceState
	public map[string]summary
	// exits say how the Service of a record has left the informer's cache.
	exits map[string]exit
}

// exit is how a Service has left the informer's cache. deleted is false for one that was lost.
type exit struct {
	uid     types.UID
	deleted bool
}

// noteExit remembers how a Service has left, if it has a record.
func (r *stateStore) noteExit(service *v1.Service, deleted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.public[keyOf(service)].service; known != nil && known.UID == service.UID {
		r.exits[keyOf(service)] = exit{uid: service.UID, deleted: deleted}
	}
}

// wasDeleted returns what noteExit has noted for a Service.
func (r *stateStore) wasDeleted(service *v1.Service) (deleted, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, known := r.exits[keyOf(service)]
	return e.deleted, known && e.uid == service.UID
}

// get returns a record, or nil.
func (r *stateStore) get(key string) *serviceState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byKey[key]
}

func (r *stateStore) put(state *serviceState, s summary) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byKey[keyOf(s.service)] = state
	r.public[keyOf(s.service)] = s
}

// add stores a record, with what is known under its key.
func (r *stateStore) add(state *serviceState) {
	known := r.summary(keyOf(state.service))
	known.service = state.service
	r.put(state, known)
}

func (r *stateStore) forget(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byKey, key)
	delete(r.public, key)
	delete(r.exits, key)
}

// summary returns the zero value for a Service without a record.
func (r *stateStore) summary(key string) summary {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.public[key]
}

func (r *stateStore) summaries() []summary {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.public))
}

func (c *Controller) newServiceState(service *v1.Service) *serviceState {
	state := &serviceState{service: service, listed: service}
	state.certificates = certificates.Set{
		Barbican: c.options.Certificates, Secrets: c.options.Secrets, Census: &c.census, Service: spec.ServiceOf(service), Memory: &state.memory,
		DefaultRef: c.options.Config.DefaultTLSContainerRef, ExternalStore: c.options.Config.ContainerStore == "external",
	}
	return state
}

// follow takes the informer's version of the Service, and reports whether that asks for something else. What has
// failed may then be tried again at once, unless only the ID of the load balancer differs.
func (state *serviceState) follow(listed *v1.Service) (changed bool) {
	if listed == state.listed {
		return false
	}
	changed = spec.Differs(state.service, listed)
	if changed {
		state.reported.outdated = true
	}
	if changed && differsBeyondID(state.service, listed) {
		state.edited = true
		state.builds.forgetFailures()
		state.builds.edited = true
		state.memory.Release(func(error) bool { return true })
	}
	state.service = listed
	state.listed = listed
	return changed
}

// editCheck returns the test whether the Service is gone from a list, or asks for something else there than it does now.
func (state *serviceState) editCheck() func(serviceList) bool {
	service, known := state.service, state.listed
	return func(services serviceList) bool {
		listed := services.versionOf(service)
		if listed == nil {
			return true
		}
		return listed != known && spec.Differs(service, listed)
	}
}

// learn draws the conclusions of an observation about earlier writes.
func (state *serviceState) learn(observed *observation) {
	b := observed.actual.Balancer
	if b != nil && b.Provisioning == tree.Failed {
		state.certificates.Forget() // somebody may have deleted one that Octavia needs
	}
	state.tls.judge(observed, &state.certificates, &state.memory)
}

// forget drops all that is remembered of a Service.
func (c *Controller) forget(state *serviceState) {
	state.setNotReady("")
	c.gates.Synced(state.service.Namespace, state.service.Name, nil)
	c.states.forget(keyOf(state.service))
}
