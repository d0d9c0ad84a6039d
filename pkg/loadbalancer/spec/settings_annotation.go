package spec

import (
	"cmp"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/adoption"
	"underlay/pkg/loadbalancer/spec/internal/clients"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// After each reconcile, the controller records the settings that it applied in the load-balancer-settings annotation.
// The record distinguishes these settings from values that were set directly in Octavia: a recorded setting is reset
// once the Service stops requesting it, whereas other values are kept. If the annotation is missing, nothing is reset,
// so the controller writes the annotation even if it has no entries. Package stored defines the format.

// Settings returns the value to write to the LoadBalancerSettings annotation after a reconcile. complete is false if
// the reconcile did not apply everything. The previous entries are then kept, because their settings might still have
// to be reset.
func (intent Intent) Settings(actual tree.Actual, complete bool) string {
	intent = intent.withManualSettingsFromActual(actual)
	all := intent.applied
	if !complete {
		all = all.Merge(intent.lastApplied)
		all.Protections, all.AdmittedPorts = intent.applied.Protections, intent.applied.AdmittedPorts
		if source.RestrictsIPv4(&intent.applied) {
			all.OpenIPv4Ports = intent.applied.OpenIPv4Ports
		}
	}
	// Record that the Service is internal even after an incomplete reconcile, because its status gets the VIP anyway.
	// If the Service later becomes external, address.FloatingIP needs this entry to detect the change.
	if intent.applied.FloatingIPRequest.Is(stored.NoFloatingIP) {
		all.FloatingIPRequest.Set(stored.NoFloatingIP)
	}
	if intent.Adopted(actual.Balancer, !actual.Owned) {
		all.Adopted.Set(actual.Balancer.ID)
	} else if len(intent.manualSettings) == 0 {
		intent.manualSettings = nil
	}
	all.SetManualSettings(intent.service.String(), intent.manualSettings)
	all.NotedPorts = adoption.NotedPorts(intent.request.Ports, intent.manualSettings)
	all.SharedWith.Remove()
	switch {
	case actual.Balancer == nil:
	case actual.Owned:
		intent.recordBalancerOrigin(&all, actual)
	default:
		all.SharedWith.Set(actual.Balancer.Label())
		if f := lists.First(actual.FloatingIPs, actual.Balancer.Behind); f != nil && intent.cluster.CreatedFloatingIP(intent.service, f.Description) {
			all.SharedPortID.Set(f.PortID)
		}
	}
	return all.WithFormat(intent.lastApplied, complete).String()
}

// recordBalancerOrigin saves in applied how the Service's own load balancer came to exist:
//   - the ID of the deleted load balancer that the Service shared before, if any
//   - the values of the Replace annotation that were acted on
//   - the immutable settings, such as the flavor, that were explicitly requested
func (intent *Intent) recordBalancerOrigin(applied *stored.Settings, actual tree.Actual) {
	if last := &intent.lastApplied; last.Replaces.HasValue() {
		applied.Replaces = last.Replaces
	} else if actual.MissingID != "" && last.SharedWith.HasValue() {
		applied.Replaces.Set(actual.MissingID)
	}
	if digest := intent.FulfilledRequest(actual.Balancer); digest != "" {
		applied.FulfilledRequest.Set(digest)
	}
	origin := owner.Origin{}.Fulfilling(applied.FulfilledRequest.Value(), intent.FulfilledRequests(actual.Balancer))
	if origin.EarlierRequests != "" {
		applied.EarlierRequests.Set(stored.ListOf(origin.EarlierRequests.Items()))
	}
	*applied = applied.Merge(address.RecordImmutable(intent.request.Address, intent.request.Creation, &intent.lastApplied, actual))
}

// SettingsAhead returns the load-balancer-settings annotation to write before modifying a load balancer, or "" if no write
// is needed. Writing first prevents these mistakes:
//   - A value that this controller applies could later be taken for one that an operator set in Octavia.
//   - Allowed CIDRs and other protections that an operator set would be lost when their listener or pool is deleted.
//   - A port that serves without a protection could be taken for a new one while its listener is recreated.
func (intent Intent) SettingsAhead(actual tree.Actual) string {
	firstRecordOfPorts := intent.request.HasIngress && !intent.lastApplied.Exists() && intent.applied.AdmittedPorts.HasValue()
	intent = intent.withManualSettingsFromActual(actual)
	if intent.adopting || firstRecordOfPorts || adoption.HasUnsavedOperatorValues(intent.adoptionRequest(), intent.manualSettings) {
		return intent.Settings(actual, false)
	}
	next := intent.lastAppliedWithManualCIDRs()
	if intent.request.HasIngress && next.Exists() {
		next.AdmittedPorts = cmp.Or(intent.applied.AdmittedPorts, next.AdmittedPorts)
		if source.RestrictsIPv4(&intent.applied) {
			next.OpenIPv4Ports = intent.applied.OpenIPv4Ports
		}
	}
	if !next.Equal(intent.lastApplied) {
		return next.String()
	}
	return ""
}

// lastAppliedWithManualCIDRs returns the load-balancer-settings annotation to write before the listeners are changed.
// It is a copy of lastApplied with two additions:
//   - the allowed CIDRs that were set directly in Octavia
//   - whether the controller is about to write allowed CIDRs itself
//
// It removes no entry: if the Service is invalid, the intent is incomplete, and can lack entries that are still needed.
func (intent *Intent) lastAppliedWithManualCIDRs() stored.Settings {
	next := intent.lastApplied
	notes := next.ManualSettingsFor(intent.service.String())
	if notes == nil {
		return next
	}
	for port, allowed := range intent.manualSettings.AllowedCIDRsByPort() {
		notes[stored.ManualSettingKey{Name: stored.SourceRanges, Port: port}] = allowed
	}
	next.SetManualSettings(intent.service.String(), notes)
	if intent.applied.SourceRanges.HasValue() {
		next.SourceRanges = intent.applied.SourceRanges
	}
	if intent.applied.GlobalIPv6.Is(stored.Confined) {
		next.GlobalIPv6.Set(stored.Confined)
	}
	return next
}

// Recording returns a copy of the intent whose Settings method also returns the entries of the load-balancer-settings
// annotation that depend on the existing load balancer:
//   - the values that were set directly in Octavia
//   - how access to the load balancer is restricted
//   - whether a floating IP is requested, and from which network
func (intent Intent) Recording(f Facts) Intent {
	if f.Balancer == nil {
		return intent
	}
	intent = intent.withUpdatedManualSettings(f)
	in := intent.inputs(f)
	placement := in.place()
	var backends []members.Backend
	if intent.request.Address.Internal && placement.MayBeGlobalIPv6 {
		backends, _ = members.Find(in.members(placement)) // Resolve reports the warnings
	}
	intent.applied = intent.applied.
		Merge(address.RecordFloatingRequest(intent.request.Address, placement, f)).
		Merge(members.Record(in.members(placement))).
		Merge(clients.Record(in.clients(placement, backends)))
	return intent
}

// RecordingPorts returns a copy of the intent whose Settings method also returns the ports that are served while a
// protection is missing. Only those are opened again if their listeners are lost. desired is the result of Resolve.
func (intent Intent) RecordingPorts(desired tree.Desired) Intent {
	if desired.AdmittedPorts != nil {
		intent.applied.AdmittedPorts.Set(cmp.Or(stored.ListOf(lists.Map(desired.AdmittedPorts, tree.Key.String)), stored.NoPort))
	}
	return intent
}
