package routes

import (
	"sync"

	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/telemetry"
)

var (
	metricLimit = telemetry.Metric{
		Name: "underlay_router_routes_limit", Type: "gauge",
		Meaning: "Number of routes on the router when it last refused one; 0 if it never did, or if no node is waiting for a route.",
		Advice:  "Above 0: nodes wait for their routes; see the event RouteLimitReached.",
	}
	metricRepaired = telemetry.Metric{
		Name: "underlay_address_pairs_repaired_total", Type: "counter",
		Meaning: "Ports that lost an address pair and were repaired.",
		Advice:  "Increasing: another client overwrites the address pairs of the nodes' ports and removes Underlay's; see the event AddressPairRestored.",
	}
	metricRoutesRepaired = telemetry.Metric{
		Name: "underlay_routes_repaired_total", Type: "counter",
		Meaning: "Pod routes that were restored after an external deletion.",
		Advice:  "Increasing: another client overwrites the router's routes; see the event RouteRestored.",
	}
)

// observationGauges are the gauges whose values are computed from the last observation.
var observationGauges = []struct {
	telemetry.Metric
	value func(obs *observation) float64
}{
	{telemetry.Metric{
		Name: "underlay_routes_desired", Type: "gauge",
		Meaning: "Number of required pod routes or, with allow-cluster-cidr, of required address pairs.",
	}, func(obs *observation) float64 {
		return float64(len(obs.desired.Wants) + len(obs.desired.Problems) + len(obs.clusterPairs.desired))
	}},
	{telemetry.Metric{
		Name: "underlay_routes_healthy", Type: "gauge",
		Meaning: "Needed routes that are on an enabled router and whose port allows the pod CIDR.",
		Advice:  "Less than underlay_routes_desired for minutes: some node has no pod network; see its events.",
	}, func(obs *observation) float64 { return float64(obs.countHealthy()) }},
	{telemetry.Metric{
		Name: "underlay_routes_without_next_hop", Type: "gauge",
		Meaning: "Needed routes that cannot be written: no next hop on a subnet of the router, or a pod CIDR that is unusable.",
		Advice:  "Above 0: the event FailedToCreateRoute of the node says what is missing.",
	}, func(obs *observation) float64 { return float64(len(obs.desired.Problems)) }},
	{telemetry.Metric{
		Name: "underlay_routes_leftover", Type: "gauge",
		Meaning: "Routes of this cluster that no node needs, or whose address pair is left on a port.",
		Advice:  "Above 0 for minutes: they cannot be removed; the log says why.",
	}, func(obs *observation) float64 {
		return float64(len(obs.assessment.leftovers) + len(obs.clusterPairs.unused))
	}},
	{telemetry.Metric{
		Name: "underlay_routes_contested", Type: "gauge",
		Meaning: "Routes for a pod CIDR of this cluster that do not belong to the cluster.",
		Advice:  "Above 0: a node loses packets or gets no route; see the event ForeignNextHop.",
	}, func(obs *observation) float64 { return float64(len(obs.assessment.contested)) }},
	{telemetry.Metric{
		Name: "underlay_router_routes", Type: "gauge",
		Meaning: "Total number of routes on the router.",
		Advice:  "Near max_routes, or the quota router_route: raise it before adding nodes.",
	}, func(obs *observation) float64 { return float64(len(obs.actual.Router.Routes)) }},
	{telemetry.Metric{
		Name: "underlay_router_routes_own", Type: "gauge",
		Meaning: "Routes of this cluster on the router.",
	}, func(obs *observation) float64 { return float64(obs.assessment.ownRoutes) }},
}

// Metrics lists all metrics of this package.
func Metrics() []telemetry.Metric {
	all := []telemetry.Metric{metricLimit, metricRepaired, metricRoutesRepaired}
	for _, o := range observationGauges {
		all = append(all, o.Metric)
	}
	return all
}

var (
	gauges = map[string]*metrics.Gauge{} // the registered observationGauges, by name

	routeLimitGauge = metricLimit.Gauge()
	pairsRepaired   = metricRepaired.Counter()
	routesRepaired  = metricRoutesRepaired.Counter()
)

// RegisterMetrics registers the metrics of this package with the registry that
// the controller manager serves. It may be called more than once.
var RegisterMetrics = sync.OnceFunc(func() {
	for _, o := range observationGauges {
		gauges[o.Name] = o.Gauge()
		legacyregistry.MustRegister(gauges[o.Name])
	}
	legacyregistry.MustRegister(routeLimitGauge, pairsRepaired, routesRepaired)
})

// updateGauges sets the gauges to the values of an observation.
func updateGauges(obs *observation) {
	RegisterMetrics()
	for _, o := range observationGauges {
		gauges[o.Name].Set(o.value(obs))
	}
}

func (obs *observation) countHealthy() int {
	n := len(obs.clusterPairs.desired) - len(obs.clusterPairs.missing)
	for _, s := range obs.assessment.states {
		if s.healthy() && !obs.actual.Router.Disabled {
			n++
		}
	}
	return n
}
