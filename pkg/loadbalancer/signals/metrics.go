package signals

import (
	"errors"
	"slices"
	"sync"
	"time"

	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/owner"
	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/tree"
)

// reconcileDuration, reconcileTotal and reconcileErrors have the same metric names as in
// openstack-cloud-controller-manager.
var (
	reconcileDuration = declareMetric(telemetry.Metric{
		Name: "cloudprovider_openstack_reconcile_duration_seconds", Type: "histogram", Labels: []string{"operation"},
		Meaning: "Duration of calls from the service controller, including the wait for Octavia, by operation: loadbalancer_ensure, loadbalancer_update or loadbalancer_delete.",
	}).HistogramVec([]float64{0.1, 0.5, 1, 5, 10, 30, 60, 120, 300, 600})
	reconcileTotal = declareMetric(telemetry.Metric{
		Name: "cloudprovider_openstack_reconcile_total", Type: "counter", Labels: []string{"operation"},
		Meaning: "Calls of the service controller, by operation.",
	}).CounterVec()
	reconcileErrors = declareMetric(telemetry.Metric{
		Name: "cloudprovider_openstack_reconcile_errors_total", Type: "counter", Labels: []string{"operation"},
		Meaning: "Calls of the service controller that failed, by operation.",
		Advice:  "If it grows, see the events of the Services.",
	}).CounterVec()
	balancersByHealth = declareMetric(telemetry.Metric{
		Name: "underlay_load_balancers", Type: "gauge", Labels: []string{"operating_status"},
		Meaning: "Load balancers of this cluster by Octavia's operating status, as of the last resync.",
		Advice:  "ERROR, DEGRADED or OFFLINE above 0: see the event LoadBalancerUnhealthy.",
	}).GaugeVec()
	balancersFailed = declareMetric(telemetry.Metric{
		Name: "underlay_load_balancers_failed", Type: "gauge",
		Meaning: "Load balancers of this cluster whose provisioning status is ERROR, as of the last resync.",
		Advice:  "Above 0 for a long time: see the event LoadBalancerFailed.",
	}).Gauge()
	balancersRepaired = declareMetric(telemetry.Metric{
		Name: "underlay_load_balancers_repaired_total", Type: "counter",
		Meaning: "Load balancers that were repaired after an external change.",
		Advice:  "If it grows, something else is modifying the load balancers of this cluster.",
	}).Counter()
	groupsRepaired = declareMetric(telemetry.Metric{
		Name: "underlay_security_groups_repaired_total", Type: "counter",
		Meaning: "Managed security groups that were restored after an external change.",
		Advice:  "If it grows, see the event SecurityGroupRestored.",
	}).Counter()
	orphansByKind = declareMetric(telemetry.Metric{
		Name: "underlay_load_balancer_orphans", Type: "gauge", Labels: []string{"kind"},
		Meaning: "Objects of this cluster whose Service was deleted, as of the last resync, by kind: load_balancer, listeners, floating_ip, security_group or certificate. They are kept in case the Service returns.",
		Advice:  "Above 0 for a long time: `underlay status` lists them, and `underlay cleanup --orphans` removes them.",
	}).GaugeVec()
	certificateExpiry = declareMetric(telemetry.Metric{
		Name: "underlay_certificate_expiration_timestamp_seconds", Type: "gauge", Labels: []string{"namespace", "service", "secret"},
		Meaning: "When the certificate that a load balancer serves from a Secret expires, in seconds since 1970, as of the last resync.",
		Advice:  "Less than two weeks ahead: see the event CertificateExpires.",
	}).GaugeVec()
	certificateStart = declareMetric(telemetry.Metric{
		Name: "underlay_certificate_start_timestamp_seconds", Type: "gauge", Labels: []string{"namespace", "service", "secret"},
		Meaning: "When the certificate that a load balancer serves from a Secret became valid, in seconds since 1970, as of the last resync.",
	}).GaugeVec()
	servicesNotReady = declareMetric(telemetry.Metric{
		Name: "underlay_service_not_ready", Type: "gauge", Labels: []string{"namespace", "service", "reason"},
		Meaning: "1 for each Service whose LoadBalancerReady condition is not True. The reason NotReconciled marks a new Service that has no condition yet.",
		Advice:  "For more than a few minutes: read the message of the condition.",
	}).GaugeVec()
	podsWaiting = declareMetric(telemetry.Metric{
		Name: "underlay_load_balancer_waiting_pods", Type: "gauge",
		Meaning: "Pods with the readiness gate loadbalancer.openstack.org/member that are waiting only for their load balancers.",
		Advice:  "Above 0 for minutes: see the event PodsWaitForLoadBalancer.",
	}).Gauge()
)

var declared []telemetry.Metric

func declareMetric(m telemetry.Metric) telemetry.Metric {
	declared = append(declared, m)
	return m
}

// Metrics lists all metrics of load balancers.
func Metrics() []telemetry.Metric {
	return append(slices.Clone(declared), health.OutageMetric, health.NeverServedMetric)
}

// Register makes the metrics visible to the process's /metrics.
var Register = sync.OnceFunc(func() {
	legacyregistry.MustRegister(reconcileDuration, reconcileTotal, reconcileErrors, balancersByHealth, balancersFailed, balancersRepaired, groupsRepaired, orphansByKind, certificateExpiry, certificateStart, servicesNotReady, podsWaiting, addressChanged, health.OutageGauge, health.NeverServedGauge)
})

// Measure starts timing an operation. Call the returned function when the operation ends, to record its duration and
// result.
func Measure(operation string) func(err *error) {
	began := time.Now()
	return func(err *error) {
		reconcileDuration.WithLabelValues(operation).Observe(time.Since(began).Seconds())
		reconcileTotal.WithLabelValues(operation).Inc()
		if *err != nil && !errors.Is(*err, cloudprovider.ImplementedElsewhere) {
			reconcileErrors.WithLabelValues(operation).Inc()
		}
	}
}

// CountRepair increments the metric of load balancers on which the controller reverted an external change.
func CountRepair() { balancersRepaired.Inc() }

// CountGroupRepair increments the metric of security groups that the controller repaired.
func CountGroupRepair() { groupsRepaired.Inc() }

// SetNotReady updates the underlay_service_not_ready gauge of a Service. It removes the series with the previous reason
// (before), and adds one with the current reason. An empty reason means that the Service is ready, and adds no series.
func SetNotReady(service owner.Service, before, reason string) {
	servicesNotReady.DeleteLabelValues(service.Namespace, service.Name, before)
	if reason != "" {
		servicesNotReady.WithLabelValues(service.Namespace, service.Name, reason).Set(1)
	}
}

// SetWaitingPods sets the number of pods that wait for their readiness gate.
func SetWaitingPods(n int) { podsWaiting.Set(float64(n)) }

// Served describes one Service for UpdateGauges: the ID of its load balancer, if it has one, and the certificates from
// Secrets that the load balancer serves for it.
type Served struct {
	Service      owner.Service
	BalancerID   string
	Certificates []tree.Certificate
}

// UpdateGauges sets the gauges for load balancer health, certificate expiry and orphaned cloud resources.
func UpdateGauges(balancers []*tree.Balancer, services []Served, orphans []assign.Orphan) {
	used := map[string]bool{}
	certificateExpiry.Reset()
	certificateStart.Reset()
	for _, s := range services {
		used[s.BalancerID] = true
		for _, c := range s.Certificates {
			certificateExpiry.WithLabelValues(s.Service.Namespace, s.Service.Name, c.Secret).Set(float64(c.Expires.Unix()))
			certificateStart.WithLabelValues(s.Service.Namespace, s.Service.Name, c.Secret).Set(float64(c.Issued.Unix()))
		}
	}
	byHealth, byKind, failed := map[tree.Operating]float64{}, map[string]float64{}, 0.0
	for _, b := range balancers {
		if used[b.ID] {
			if byHealth[b.Operating]++; b.Provisioning == tree.Failed {
				failed++
			}
		}
	}
	for _, state := range []tree.Operating{tree.Online, tree.Offline, tree.Degraded, tree.Unhealthy, tree.Draining, tree.NoMonitor} {
		balancersByHealth.WithLabelValues(string(state)).Set(byHealth[state])
	}
	balancersFailed.Set(failed)
	for _, orphan := range orphans {
		byKind[orphan.Kind]++
	}
	for _, kind := range assign.OrphanKinds {
		orphansByKind.WithLabelValues(kind).Set(byKind[kind])
	}
}
