package report

import (
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/owner"
	"underlay/internal/telemetry"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Options are the settings and the clients of a Cluster.
type Options struct {
	Config     config.LoadBalancer
	Kubernetes kubernetes.Interface
	Events     *telemetry.DedupRecorder
	// StatusMembers and FindSLAACAddress read the cloud, in order to name the cause of an outage or of a lost address.
	StatusMembers    func(ctx context.Context, balancerID string) (map[string][]tree.Member, error)
	FindSLAACAddress func(context.Context, *tree.Balancer) (string, error)
}

// Cluster creates the Reporters, and reports what is checked for all Services at once.
type Cluster struct {
	options Options
	unready unreadyServices
	// unreconciled lists the Services that the last call of CountUnreconciled added to the not-ready gauge.
	unreconciled []owner.Service
}

// New returns a Cluster. It makes no API call.
func New(options Options) *Cluster { return &Cluster{options: options} }

// Reporter reports on one Service. It is not safe for concurrent use.
type Reporter struct {
	options *Options
	events  *telemetry.DedupRecorder
	unready *unreadyServices

	// service is the last version of the Service that needed a load balancer, including this controller's patches.
	service *v1.Service
	// settings is a copy of the load-balancer-settings annotation, in case someone removes or reverts the annotation.
	settings string
	// settingsUnsaved is true if savePreexistingSettings failed to write the load-balancer-settings annotation, and
	// must retry. A reconcile normally writes the annotation when it ends, but not if the Service is invalid.
	settingsUnsaved bool
	// conflicted is true if a patch has failed with a conflict since the last call of TakeConflict.
	conflicted bool

	status        statusTracker
	securityGroup securityGroupTracker
	reported      reportedState
	current       reconcileNotes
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
	// backendsHash identifies the members and ports that the last call of NoteBackends saw.
	backendsHash uint64
}

// reconcileNotes is what a Reporter has noticed since the current reconcile began.
type reconcileNotes struct {
	// restoredSecurityGroup is true once the event SecurityGroupRestored has been recorded.
	restoredSecurityGroup bool
	// backendsChanged is true once the desired members or their ports have changed.
	backendsChanged bool
}

// NewReporter returns a Reporter that has reported nothing about the Service yet.
func (cl *Cluster) NewReporter(service *v1.Service) *Reporter {
	r := &Reporter{options: &cl.options, events: cl.options.Events, unready: &cl.unready, service: service, status: newStatusTracker(service)}
	r.reported.outage.isNew = len(service.Status.LoadBalancer.Ingress) == 0
	return r
}

// Service returns the version from the last call of SetService, with the patches that the Reporter has sent since.
func (r *Reporter) Service() *v1.Service { return r.service }

// SetService stores a newer version of the Service. edited is true if its load balancer settings have changed.
func (r *Reporter) SetService(service *v1.Service, edited bool) {
	r.service = service
	r.reported.conditionOutdated = r.reported.conditionOutdated || edited
}

// Published returns the Service and its load-balancer-settings annotation as this controller has published them, even if
// another writer has removed the annotation or keeps overwriting the status. settings is "" if there was no write yet.
func (r *Reporter) Published() (service *v1.Service, settings string) {
	return r.status.withPublishedStatus(r.service), r.settings
}

// TakeConflict reports whether a patch has failed with a conflict since the last call. If so, the Service must be
// reconciled again.
func (r *Reporter) TakeConflict() (conflicted bool) {
	conflicted, r.conflicted = r.conflicted, false
	return conflicted
}

// RestoreMetrics sets the not-ready gauge from the condition that an earlier process has written. If the load balancer is
// stuck, the first reconcile after a restart sets no condition for many minutes.
func (r *Reporter) RestoreMetrics() {
	if condition := readyConditionOf(r.service); condition != nil && condition.Status != metav1.ConditionTrue {
		r.setNotReadyMetric(condition.Reason)
	}
}

// RemoveMetrics removes the Service from all gauges.
func (r *Reporter) RemoveMetrics() {
	r.setNotReadyMetric("")
	r.setAddressChangeMetric(nil)
	health.ForgetOutage(spec.ServiceOf(r.service))
}

// BeginReconcile forgets what applied only to the previous reconcile.
func (r *Reporter) BeginReconcile() { r.current = reconcileNotes{} }
