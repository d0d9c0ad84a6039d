package report

import (
	"context"
	"fmt"

	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
)

// SaveAhead stores on the Service what only the unchanged load balancer proves. Call it before any step is applied.
func (r *Reporter) SaveAhead(ctx context.Context, observed *observe.Observation) {
	r.savePreexistingSettings(ctx, observed)
	r.patchExemptCondition(ctx, observed)
	r.trackPorts(observed) // an added port has no listener yet
}

// savePreexistingSettings copies values that were set directly in Octavia to the load-balancer-settings annotation. It
// must run before this controller first modifies a load balancer that it did not create. Afterwards, the controller
// could not tell those values from the ones that it has applied itself.
func (r *Reporter) savePreexistingSettings(ctx context.Context, observed *observe.Observation) {
	settings := observed.Intent.SettingsAhead(observed.Actual)
	if settings == "" && r.settingsUnsaved {
		settings = r.settings
	}
	if settings == "" {
		return
	}
	if manual := observed.Intent.ManualSettings(); manual != "" {
		r.events.Event(r.service, signals.ManualSettingsNoted, manual, fmt.Sprintf(
			"Load balancer %s has settings that the Service does not specify, and keeps them: %s", observed.BalancerID(), manual))
	}
	var patch servicePatch
	r.setSettings(&patch, settings)
	r.tryPatchService(ctx, &patch)
	r.settingsUnsaved = r.service.Annotations[spec.LoadBalancerSettings] != r.settings
}

// patchExemptCondition writes the condition spec.ConditionExempt. The condition lists the resources that cloud.conf
// forbids, but that the Service is allowed to keep because it already uses them.
//
// Call it before any step that can delete the load balancer. Until the condition is written, the load balancer is the
// only proof that the Service uses those resources.
func (r *Reporter) patchExemptCondition(ctx context.Context, observed *observe.Observation) {
	var patch servicePatch
	patch.setOrRemoveCondition(r.service.Status.Conditions, spec.ConditionExempt, observed.Intent.Exemptions(observed.Assigned.ExemptAddresses))
	r.tryPatchService(ctx, &patch)
}
