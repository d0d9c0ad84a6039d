package spec

import (
	"cmp"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/adoption"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/request"
	"underlay/pkg/loadbalancer/tree"
)

// Input is everything that Read depends on. It is not modified.
type Input = request.Input

// Intent holds the parsed settings of a Service, and what the controller has recorded about it.
type Intent struct {
	cluster owner.Cluster
	service owner.Service
	request request.Request

	// publishedAddresses holds the address that the Service's status publishes for each IP family.
	publishedAddresses map[v1.IPFamily]string
	// lastAddress is the address that the Service published last, preferably for IPv4, even if it has lost it since.
	lastAddress string
	// pinnedAddress is the requested IPv4 address, which must not be released. See PinnedAddress.
	pinnedAddress string
	// poolKeys maps the generated pool name of each Service port to that port.
	poolKeys map[string]tree.Key

	// lastApplied and applied are the load-balancer-settings annotation before and after this reconcile.
	lastApplied, applied stored.Settings
	// manualSettings are values that an operator set directly in Octavia, and that the controller must preserve.
	manualSettings stored.ManualSettings
	// adopting is true while the load balancer is being taken over from another controller: manualSettings has been
	// read from Octavia, but not yet saved on the Service.
	adopting bool
	// manualSettingsCurrent is true once manualSettings has been updated from Octavia.
	manualSettingsCurrent bool

	// report has the notices of Read.
	report problem.Report
}

// Read parses a Service into an Intent. Most invalid values only cause a warning, and their setting keeps its current
// value. A more serious invalid value, such as one that controls access, is treated as unset and returned as a Problem
// in the error. After an error, the caller must do no more than restrict access and update members (see
// plan.Essentials).
func Read(in Input) (Intent, error) {
	r, report := request.Read(in)
	valid := r.ValidService
	intent := Intent{
		cluster: in.Cluster, service: ServiceOf(in.Service), request: r, report: problem.Report{Notices: report.Notices},
		lastApplied: r.Annotations.LastApplied, applied: r.Record, poolKeys: make(map[string]tree.Key, len(r.Ports)),
		publishedAddresses: request.PublishedAddresses(valid), pinnedAddress: PinnedAddress(valid),
		lastAddress: cmp.Or(append(ShownAddresses(valid), ips.Canonical(valid.Annotations[setting.LoadBalancerAddress]))...),
	}
	for _, p := range lists.Pointers(r.Ports) {
		intent.poolKeys[p.PoolName] = p.Key
	}
	intent.manualSettings = adoption.Load(intent.adoptionRequest())
	return intent, report.Join()
}

// HeldBack returns an error that joins a Problem for each setting that is left unchanged because its value is invalid.
// It returns nil if there is none.
func (intent Intent) HeldBack() error {
	all := problem.Problems(slices.Collect(maps.Values(intent.request.Annotations.Invalid)))
	return all.Join()
}

// ServiceOf returns the fields of a Service from which the names, tags and descriptions of its resources are built.
func ServiceOf(service *v1.Service) owner.Service { return request.ServiceOf(service) }
