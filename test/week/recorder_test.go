package week

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/internal/telemetry"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// observations are the side effects of one step.
type observations struct {
	gigabytes, volumes, snapshots, backups, floatingIPs int // at their peaks

	newVolumes int
	refused    map[string]int
	warnings   []string
}

// recorder collects observations. It is the HTTP transport and the event recorder of the product.
type recorder struct {
	t     *testing.T
	cloud *simulator.Cloud
	// certificates is how many secrets the cluster has in Barbican.
	certificates int

	mu      sync.Mutex
	current observations
}

// RoundTrip measures the use of quotas after each call that can raise it.
func (r *recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Method != http.MethodGet {
		defer r.measureQuotas()
	}
	return r.cloud.Transport().RoundTrip(request)
}

func (r *recorder) measureQuotas() {
	r.mu.Lock()
	defer r.mu.Unlock()
	volumes, snapshots, gigabytes := r.cloud.Volumes(), r.cloud.Snapshots(), 0
	for _, v := range volumes {
		gigabytes += v.SizeGiB
	}
	for _, s := range snapshots {
		gigabytes += s.SizeGiB
	}
	o := &r.current
	o.gigabytes, o.volumes, o.snapshots = max(o.gigabytes, gigabytes), max(o.volumes, len(volumes)), max(o.snapshots, len(snapshots))
	o.backups, o.floatingIPs = max(o.backups, len(r.cloud.Backups())), max(o.floatingIPs, len(r.cloud.FloatingIPs()))
}

// finishStep returns the observations since its last call.
func (r *recorder) finishStep() observations {
	r.mu.Lock()
	o := r.current
	r.current = observations{}
	r.mu.Unlock()
	o.refused = map[string]int{}
	for _, call := range r.cloud.Calls() {
		switch {
		case slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusRequestEntityTooLarge}, call.Status):
			o.refused[fmt.Sprint(call.Status, " ", call.Service, " ", call.Pattern)]++
		case call.Status == http.StatusAccepted && call.Pattern == "POST /volumes":
			o.newVolumes++
		case call.Status == http.StatusCreated && call.Pattern == "POST /v1/secrets":
			r.certificates++
		case call.Status == http.StatusNoContent && strings.HasPrefix(call.Pattern, "DELETE /v1/secrets/"):
			r.certificates--
		}
	}
	r.cloud.ResetCalls()
	r.measureQuotas()
	return o
}

// Event leaves out SyncLoadBalancerFailed. Either Underlay or the framework records it, depending on which handles the
// Service first, and the result of the step shows the failure.
func (r *recorder) Event(_ runtime.Object, eventType, reason, message string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if eventType == v1.EventTypeWarning && reason != "SyncLoadBalancerFailed" && !slices.Contains(r.current.warnings, reason) {
		r.current.warnings = append(r.current.warnings, reason)
		logf(r.t, "  Warning %s: %s", reason, message)
	}
}

func (r *recorder) Eventf(object runtime.Object, eventType, reason, format string, args ...any) {
	r.Event(object, eventType, reason, fmt.Sprintf(format, args...))
}

func (r *recorder) AnnotatedEventf(object runtime.Object, _ map[string]string, eventType, reason, format string, args ...any) {
	r.Eventf(object, eventType, reason, format, args...)
}

// driverEvents adapts a recorder to the CSI driver.
type driverEvents struct{ recorder *recorder }

func (d driverEvents) Event(_ context.Context, _ controller.Subject, event telemetry.Event, _, message string) {
	d.recorder.Event(nil, event.Type, event.Reason, message)
}
