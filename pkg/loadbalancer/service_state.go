package loadbalancer

import (
	"maps"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/replace"
	"underlay/pkg/loadbalancer/internal/report"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// serviceState is the in-memory state of a Service between reconciles. Only that Service's reconcile accesses it.
type serviceState struct {
	memory       *observe.Memory
	replacements replace.History
	reporter     *report.Reporter

	retries retry.Memory
	tls     tlsRollback
	amphora amphoraWait
	// informerService is the result of service as it came from the informer, before this controller patched it.
	informerService *v1.Service
	// edited is true if the Service has changed since this process first observed it.
	edited bool
	// expectsMemberChange is true if the last choice of members was due to change with time alone.
	expectsMemberChange bool
}

// service returns the last version of the Service that needed a load balancer. The cleanup uses it too.
func (state *serviceState) service() *v1.Service { return state.reporter.Service() }

// serviceSummary is the part of a Service's in-memory state that other goroutines are allowed to read.
type serviceSummary struct {
	service    *v1.Service
	balancerID string
	// certificates lists the certificates from Secrets that the load balancer uses.
	certificates []tree.Certificate
	// poolPorts maps the ID of each pool on the load balancer to the port of its listener.
	poolPorts map[string]int
	// ignoresLocalPods is true if a reconcile has found that no pool of this version of the Service follows its pods.
	ignoresLocalPods bool
	// selection describes how the last reconcile chose the members.
	selection tree.MemberSelection
}

// summarize returns the summary of a Service after a reconcile.
func summarize(service *v1.Service, observed *observe.Observation) serviceSummary {
	b := observed.Actual.Balancer
	if b == nil {
		return serviceSummary{service: service}
	}
	return serviceSummary{
		service: service, balancerID: b.ID, certificates: certificates.Served(observed.Actual.Certificates, b), poolPorts: portsByPool(b),
		ignoresLocalPods: !observed.FollowsPods(), selection: observed.Desired.Selection,
	}
}

// stateStore holds the in-memory state of each Service that this process reconciles or cleans up, by namespace/name.
type stateStore struct {
	mu           sync.Mutex
	byKey        map[string]*serviceState
	summaryByKey map[string]serviceSummary
	// removals has an entry for each tracked Service that has been removed from the informer's cache.
	removals map[string]cacheRemoval
}

// cacheRemoval records why a Service was removed from the informer's cache. deleted is false if nobody deleted the
// Service, for example because an etcd restore removed it.
type cacheRemoval struct {
	uid     types.UID
	deleted bool
}

// recordCacheRemoval records whether a Service that left the informer's cache was deleted. It ignores untracked Services.
func (store *stateStore) recordCacheRemoval(service *v1.Service, deleted bool) {
	store.mu.Lock()
	defer store.mu.Unlock()
	if known := store.summaryByKey[keyOf(service)].service; known != nil && known.UID == service.UID {
		store.removals[keyOf(service)] = cacheRemoval{uid: service.UID, deleted: deleted}
	}
}

// wasDeleted reports whether a Service that left the informer's cache was deleted. known is false if recordCacheRemoval
// has recorded nothing for this Service.
func (store *stateStore) wasDeleted(service *v1.Service) (deleted, known bool) {
	store.mu.Lock()
	defer store.mu.Unlock()
	e, known := store.removals[keyOf(service)]
	return e.deleted, known && e.uid == service.UID
}

func (store *stateStore) get(key string) *serviceState {
	store.mu.Lock()
	defer store.mu.Unlock()
	return store.byKey[key]
}

func (store *stateStore) setStateAndSummary(state *serviceState, s serviceSummary) {
	store.mu.Lock()
	defer store.mu.Unlock()
	store.byKey[keyOf(s.service)] = state
	store.summaryByKey[keyOf(s.service)] = s
}

// trackService starts tracking a Service, or updates its state. It keeps the known load balancer ID, certificates and
// pools.
func (store *stateStore) trackService(state *serviceState) {
	known := store.summary(keyOf(state.service()))
	known.service = state.service()
	store.setStateAndSummary(state, known)
}

func (store *stateStore) forget(key string) {
	store.mu.Lock()
	defer store.mu.Unlock()
	delete(store.byKey, key)
	delete(store.summaryByKey, key)
	delete(store.removals, key)
}

// summary returns the summary of the Service with this key, or the zero value if the Service is not tracked.
func (store *stateStore) summary(key string) serviceSummary {
	store.mu.Lock()
	defer store.mu.Unlock()
	return store.summaryByKey[key]
}

func (store *stateStore) summaries() []serviceSummary {
	store.mu.Lock()
	defer store.mu.Unlock()
	return slices.Collect(maps.Values(store.summaryByKey))
}

func (c *Controller) newServiceState(service *v1.Service) *serviceState {
	state := &serviceState{informerService: service, reporter: c.reports.NewReporter(service)}
	state.memory = c.observer.NewMemory(service, &state.retries)
	return state
}

// updateService stores the informer's version of the Service, and reports whether its load balancer settings changed.
// If a setting other than the load-balancer-id annotation changed, it clears all backoffs, so that failed steps are
// retried at once.
func (state *serviceState) updateService(listed *v1.Service) (changed bool) {
	if listed == state.informerService {
		return false
	}
	changed = spec.Differs(state.service(), listed)
	if changed && differsIgnoringBalancerID(state.service(), listed) {
		state.edited = true
		state.replacements.RecordEdit()
		state.retries.Release(func(error) bool { return true })
	}
	state.reporter.SetService(listed, changed)
	state.informerService = listed
	return changed
}

// newEditDetector remembers the current version of the Service. The returned function reports whether a later list of
// Services shows that the Service has since been edited or deleted.
func (state *serviceState) newEditDetector() func(serviceList) bool {
	service, known := state.service(), state.informerService
	return func(services serviceList) bool {
		listed := services.versionOf(service)
		if listed == nil {
			return true
		}
		return listed != known && spec.Differs(service, listed)
	}
}

// handleTLSFailures handles failures that TLS might have caused. If the load balancer is in ERROR, it invalidates the
// cached list of certificates. If the last TLS change put a listener into ERROR, it prepares a rollback.
func (state *serviceState) handleTLSFailures(observed *observe.Observation) {
	b := observed.Actual.Balancer
	if b != nil && b.Provisioning == tree.Failed {
		state.memory.Certificates().Forget() // the ERROR may mean that someone deleted a certificate from Barbican
	}
	state.tls.prepareUndoIfFailed(observed, state.memory.Certificates(), &state.retries)
}

func (c *Controller) forgetService(state *serviceState) {
	state.reporter.RemoveMetrics()
	c.gates.Synced(state.service().Namespace, state.service().Name, nil)
	c.states.forget(keyOf(state.service()))
}

// validateNewService validates a Service that has no cloud resources yet, without any API call. It returns nil for all
// other Services.
func (store *stateStore) validateNewService(kube observe.KubeState) error {
	if store.summary(keyOf(kube.Service)).balancerID != "" {
		return nil
	}
	return kube.ValidateIfNew()
}

// differsIgnoringBalancerID is like spec.Differs, but ignores the load-balancer-id annotation, which some operators keep removing
// or restoring.
func differsIgnoringBalancerID(a, b *v1.Service) bool {
	a, b = a.DeepCopy(), b.DeepCopy()
	delete(a.Annotations, spec.LoadBalancerID)
	delete(b.Annotations, spec.LoadBalancerID)
	return spec.Differs(a, b)
}
