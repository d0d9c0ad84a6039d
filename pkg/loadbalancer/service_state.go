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

// serviceState is the in-memory state of a Service between reconciles. Only that Service's reconcile accesses it.
type serviceState struct {
	// service is the last version of the Service that needed a load balancer, including this controller's patches. It
	// allows a cleanup after the Service has disappeared. listed is the informer's version at that time.
	service, listed *v1.Service
	// settings is the last value of the settings annotation. It is used if the annotation is removed or reverted.
	settings string
	// settingsUnsaved is true if saveAdoptedSettings failed to write the annotation and must retry. No other code writes
	// the annotation of an invalid Service.
	notesPending bool
	memory       retry.Memory
	certificates certificates.Set
	tls          tlsTrial
	group        groupWatch
	builds       buildHistory
	amphora      amphoraWait
	// edited is true if the Service has changed since this process first observed it.
	edited   bool
	reported reported
}

// reportedState remembers the events, logs and metrics that were emitted for a Service, to avoid repeating them.
type reported struct {
	// failed is true if the last reconcile failed. serviceControllerError is the error message for which the service
	// controller has recorded an event, or "".
	failed      bool
	byFramework string
	// conditionOutdated is true if the Service was edited after its LoadBalancerReady condition was set.
	outdated bool
	// notReadyReason is the Service's reason label in the not-ready gauge, or "".
	notReady string
	// warnings lists the event reasons of the warnings that still applied in the last reconcile.
	warnings  []string
	renamed   string
	operating tree.Operating
	expiries  map[string]bool
}

// serviceSummary is the part of a Service's in-memory state that other goroutines may read.
type summary struct {
	service    *v1.Service
	balancerID string
	// certificates lists the certificates from Secrets that the load balancer uses.
	certificates []tree.Certificate
	// poolPorts has the port of each listener on the load balancer, by the ID of its pool.
	poolPorts map[string]int
}

// stateStore holds the in-memory state of each Service that this process reconciles or cleans up, by namespace/name.
type stateStore struct {
	mu     sync.Mutex
	byKey  map[string]*serviceState
	public map[string]summary
	// removals has an entry for each tracked Service that has been removed from the informer's cache.
	exits map[string]exit
}

// cacheRemoval records why a Service was removed from the informer's cache. deleted is false if the Service vanished
// without being deleted, as after an etcd restore.
type exit struct {
	uid     types.UID
	deleted bool
}

// recordCacheRemoval records whether a Service that left the informer's cache was deleted. It ignores untracked Services.
func (r *stateStore) noteExit(service *v1.Service, deleted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.public[keyOf(service)].service; known != nil && known.UID == service.UID {
		r.exits[keyOf(service)] = exit{uid: service.UID, deleted: deleted}
	}
}

// wasDeleted returns the value stored by recordCacheRemoval. known is false if none was stored for this Service.
func (r *stateStore) wasDeleted(service *v1.Service) (deleted, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e, known := r.exits[keyOf(service)]
	return e.deleted, known && e.uid == service.UID
}

// get returns the state of the Service with this key, or nil.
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

// add stores a Service's state. In an existing summary, it replaces only the Service object.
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

// summary returns the summary of the Service with this key, or the zero value if the Service is not tracked.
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

// updateService stores the informer's version of the Service, and reports whether its load balancer settings changed. A
// change clears all backoffs, unless only the load-balancer-id annotation differs.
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

// newEditDetector returns a function that reports whether, in a later snapshot, the Service has been deleted or its
// load balancer settings have changed.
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

// evaluateEarlierWrites uses an observation to check whether stored certificates and recent TLS changes are still valid.
func (state *serviceState) learn(observed *observation) {
	b := observed.actual.Balancer
	if b != nil && b.Provisioning == tree.Failed {
		state.certificates.Forget() // the ERROR may mean that someone deleted a certificate from Barbican
	}
	state.tls.judge(observed, &state.certificates, &state.memory)
}

// forgetService drops the Service's in-memory state and its not-ready metric.
func (c *Controller) forget(state *serviceState) {
	state.setNotReady("")
	c.gates.Synced(state.service.Namespace, state.service.Name, nil)
	c.states.forget(keyOf(state.service))
}
