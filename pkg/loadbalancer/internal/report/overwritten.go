package report

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/backoff"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
)

const (
	// immediateCorrections is how often an overwritten status is corrected without a delay.
	immediateCorrections = 3
	// firstCorrectionDelay and maxCorrectionDelay limit the time between further corrections.
	firstCorrectionDelay, maxCorrectionDelay = time.Minute, 5 * time.Minute
	// correctionMemory is the time without a correction after which the count starts again.
	correctionMemory = 15 * time.Minute
)

// OtherStatusWriter returns the field manager that last wrote the addresses in the Service's status. It returns "" if
// that is this controller, or if the Service's managedFields do not show it. After an adoption, the result is the previous
// controller until the addresses change.
func OtherStatusWriter(service *v1.Service) string {
	// The name of this controller's field manager depends on its program, so recognize it by the condition that it writes.
	own := managersOf(service, `k:{\"type\":\"`+ConditionReady+`\"}`)
	for _, manager := range managersOf(service, "f:ingress") {
		if !slices.Contains(own, manager) {
			return manager
		}
	}
	return ""
}

// managersOf returns the field managers whose entries in managedFields have the key.
func managersOf(service *v1.Service, key string) []string {
	entries := lists.Filter(lists.Pointers(service.ManagedFields), func(e *metav1.ManagedFieldsEntry) bool {
		return e.FieldsV1 != nil && bytes.Contains(e.FieldsV1.GetRawBytes(), []byte(`"`+key+`"`))
	})
	return lists.Map(entries, func(e *metav1.ManagedFieldsEntry) string { return e.Manager })
}

// publication is a load balancer status that this controller has chosen for a Service.
type publication struct {
	status *v1.LoadBalancerStatus
	// addresses are the IP addresses that the status stands for, even if it has a host name.
	addresses []string
}

// statusTracker remembers the status that a Service should have, and how often another writer has replaced it.
type statusTracker struct {
	// published is the last status that this process wrote or found to be correct, or nil.
	published *publication
	// corrections counts the recent writes that replaced the status of another writer. correctedAt is the time of the last.
	corrections int
	correctedAt time.Time
	// otherWriter is the last field manager that was seen to write the status, or "".
	otherWriter string
}

// newStatusTracker returns a tracker that continues with the backoff of an earlier process, if there was one.
func newStatusTracker(service *v1.Service) statusTracker {
	if ready := readyConditionOf(service); ready != nil && ready.Reason == signals.StatusOverwritten.Reason {
		return statusTracker{corrections: immediateCorrections, correctedAt: time.Now()}
	}
	return statusTracker{}
}

// haveSameAddresses reports whether two statuses have the same IP addresses and host names. It ignores the IP mode, which
// an API server without the feature LoadBalancerIPMode drops.
func haveSameAddresses(a, b *v1.LoadBalancerStatus) bool {
	return slices.EqualFunc(a.Ingress, b.Ingress, func(x, y v1.LoadBalancerIngress) bool { return x.IP == y.IP && x.Hostname == y.Hostname })
}

// isOverwritten reports whether the Service's status has other addresses than the published one.
func (t *statusTracker) isOverwritten(service *v1.Service) bool {
	return t.published != nil && !haveSameAddresses(t.published.status, &service.Status.LoadBalancer)
}

// recordPublication stores the status that the Service now has. before is the Service before that status was written.
func (t *statusTracker) recordPublication(before *v1.Service, next *publication) {
	if t.isOverwritten(before) && !haveSameAddresses(next.status, &before.Status.LoadBalancer) {
		t.corrections, t.correctedAt = t.recentCorrections()+1, time.Now()
	}
	t.published = next
}

func (t *statusTracker) recentCorrections() int {
	if time.Since(t.correctedAt) > correctionMemory {
		return 0
	}
	return t.corrections
}

// remainingDelay returns the time until the status may be corrected again, or 0.
func (t *statusTracker) remainingDelay() time.Duration {
	delayed := t.recentCorrections() - immediateCorrections
	if delayed < 0 {
		return 0
	}
	return max(0, backoff.Delay(firstCorrectionDelay, maxCorrectionDelay, delayed)-time.Since(t.correctedAt))
}

// delaysWrite reports whether writing the status has to wait. A status with new addresses never waits.
func (t *statusTracker) delaysWrite(service *v1.Service, status *v1.LoadBalancerStatus) bool {
	return t.remainingDelay() > 0 && t.isOverwritten(service) && haveSameAddresses(status, t.published.status)
}

// isContested reports whether another writer keeps replacing the status. That ends when a correction has lasted for as
// long as the next one would have had to wait.
func (t *statusTracker) isContested(service *v1.Service) bool {
	return t.remainingDelay() > 0 || t.recentCorrections() >= immediateCorrections && t.isOverwritten(service)
}

// withPublishedStatus returns the Service with the published status in place of a contested one. Repairs need that
// status, because they restore the addresses in it.
func (t *statusTracker) withPublishedStatus(service *v1.Service) *v1.Service {
	if !t.isContested(service) || !t.isOverwritten(service) {
		return service
	}
	service = service.DeepCopy()
	service.Status.LoadBalancer = *t.published.status.DeepCopy()
	return service
}

// ContestedStatusNotices returns a warning while another writer keeps replacing the Service's status.
func (r *Reporter) ContestedStatusNotices() []spec.Notice {
	tracker, service := &r.status, r.service
	if !tracker.isContested(service) {
		return nil
	}
	if manager := OtherStatusWriter(service); manager != "" {
		tracker.otherWriter = manager
	}
	writer := "another controller"
	if tracker.otherWriter != "" {
		writer += fmt.Sprintf(" (field manager %q)", text.Short(tracker.otherWriter))
	}
	return []spec.Notice{{Reason: signals.StatusOverwritten.Reason, Message: writer +
		" keeps overwriting the address in the Service's status, so Underlay corrects it only every few minutes; the load balancer is still maintained. " +
		"Restrict that controller to Services with its own spec.loadBalancerClass, or turn it off"}}
}
