package loadbalancer

import (
	"maps"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// serviceState is the in-memory state of a Service between reconciles. Only that Service's reconcile accesses it.
type serviceState struct {
	// service is the last version of the Service that needed a load balancer. The cleanup uses it.
	// listed is that version as it came from the informer, before this controller patched it.
	service, informerService *v1.Service
	// settings is a copy of the load-balancer-settings annotation, in case someone removes or reverts the annotation.
	settings string
	// settingsUnsaved is true if savePreexistingSettings failed to write the load-balancer-settings annotation, and
	// must retry. A reconcile normally writes the annotation when it ends, but not if the Service is invalid.
	settingsUnsaved bool
	status          statusTracker
	retries         retry.Memory
	certificates    certificates.Set
	tls             tlsRollback
	securityGroup   securityGroupTracker
	replacements    replacementHistory
	amphora         amphoraWait
	nodeSearch      nodeSearchTimer
	// refusedMembers has the addresses that Octavia has rejected as members, so that other nodes are preferred.
	refusedMembers sets.Set[string]
	// memberQuotaAt is when Octavia last refused members because of the project's quota, or zero.
	memberQuotaAt time.Time
	// edited is true if the Service has changed since this process first observed it.
	edited   bool
	reported reportedState
}

// memberQuotaReached reports whether the Service should do without its optional members for now.
func (s *serviceState) memberQuotaReached() bool {
	return time.Since(s.memberQuotaAt) < 2*retry.Lacking.Limit // longer than any backoff of the members that it needs
}

// reportedState remembers the events, logs and metrics that were emitted for a Service, to avoid repeating them.
type reportedState struct {
	// failed is true if the last reconcile failed.
	failed bool
	// serviceControllerError is the error message for which the service controller has recorded an event, or "".
	serviceControllerError string
	// conditionOutdated is true if the Service was edited after its LoadBalancerReady condition was set.
	conditionOutdated bool
	// notReadyReason is the Service's reason label in the not-ready gauge, or "".
	notReadyReason string
	// warningReasons lists the reasons of the last reconcile's Warning events.
	warningReasons []string
	// loggedBalancerName is the last load balancer name that logOtherClusterName checked, so that it logs a name only
	// once.
	loggedBalancerName string
	// operatingStatus is the load balancer's operating status at the last call of warnIfUnhealthy.
	operatingStatus tree.Operating
	outage          outageState
	// expiryWarnings is the set of certificate expiry warnings that have been recorded, by event topic.
	expiryWarnings map[string]bool
	// addressChanges has the Service's series in the gauge of changed addresses.
	addressChanges []AddressChange
	// repairTimes has the times of the recent repairs after external changes.
	repairTimes []time.Time
	// backendsHash identifies the members and ports that the last call of detectBackendChange saw.
	backendsHash uint64
	// expectsMemberChange is true if the last choice of members was due to change with time alone.
	expectsMemberChange bool
}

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
	known := store.summary(keyOf(state.service))
	known.service = state.service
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
	state := &serviceState{service: service, informerService: service, status: newStatusTracker(service)}
	state.reported.outage.isNew = len(service.Status.LoadBalancer.Ingress) == 0
	state.certificates = certificates.Set{
		Barbican: c.options.Certificates, Secrets: c.options.Secrets, Census: &c.certificateCensus, Service: spec.ServiceOf(service), Memory: &state.retries,
		DefaultRef: c.options.Config.DefaultTLSContainerRef, ExternalStore: c.options.Config.ContainerStore == "external",
	}
	return state
}

// updateService stores the informer's version of the Service, and reports whether its load balancer settings changed.
// If a setting other than the load-balancer-id annotation changed, it clears all backoffs, so that failed steps are
// retried at once.
func (state *serviceState) updateService(listed *v1.Service) (changed bool) {
	if listed == state.informerService {
		return false
	}
	changed = spec.Differs(state.service, listed)
	if changed {
		state.reported.conditionOutdated = true
	}
	if changed && differsIgnoringBalancerID(state.service, listed) {
		state.edited = true
		state.replacements.forgetFailures()
		state.replacements.edited = true
		state.retries.Release(func(error) bool { return true })
	}
	state.service = listed
	state.informerService = listed
	return changed
}

// newEditDetector remembers the current version of the Service. The returned function reports whether a later list of
// Services shows that the Service has since been edited or deleted.
func (state *serviceState) newEditDetector() func(serviceList) bool {
	service, known := state.service, state.informerService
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
func (state *serviceState) handleTLSFailures(observed *observation) {
	b := observed.actual.Balancer
	if b != nil && b.Provisioning == tree.Failed {
		state.certificates.Forget() // the ERROR may mean that someone deleted a certificate from Barbican
	}
	state.tls.prepareUndoIfFailed(observed, &state.certificates, &state.retries)
}

func (c *Controller) forgetService(state *serviceState) {
	state.setNotReadyMetric("")
	state.setAddressChangeMetric(nil)
	health.ForgetOutage(spec.ServiceOf(state.service))
	c.gates.Synced(state.service.Namespace, state.service.Name, nil)
	c.states.forget(keyOf(state.service))
}
