package upgrade_test

import (
	"context"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"underlay/internal/testing/releases"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	shared "underlay/test/internal/testcluster"
)

// replacementStage is a point at which a rollback interrupts the replacement of a load balancer.
type replacementStage struct {
	service     string
	annotations map[string]string
	// blocked matches the calls that fail until the rollback, which holds the replacement at this stage.
	blocked string
	reached func(w *cluster, original simulator.LoadBalancerState, address string) bool
}

var replacementStages = []replacementStage{
	{service: "booting", reached: func(w *cluster, _ simulator.LoadBalancerState, _ string) bool {
		return w.isCreating()
	}},
	{service: "moved", blocked: "DELETE /v2/lbaas/*", reached: func(w *cluster, original simulator.LoadBalancerState, address string) bool {
		return !slices.Contains([]string{"", original.ID}, w.servingAt(address))
	}},
	{service: "second-booting", reached: func(w *cluster, original simulator.LoadBalancerState, _ string) bool {
		return w.Cloud.LoadBalancer(original.ID).ID == "" && w.isCreating()
	}},
	{service: "internal-deleted", annotations: map[string]string{internal: "true"}, reached: func(w *cluster, original simulator.LoadBalancerState, _ string) bool {
		// Octavia finishes the deletion after the controller has stopped.
		return slices.Contains([]string{"", "PENDING_DELETE"}, w.Cloud.LoadBalancer(original.ID).ProvisioningStatus)
	}},
}

// TestGoBack_Replacement checks that 0.4.0 serves the published address after a rollback during a replacement,
// and that this build cleans up after the next upgrade.
func TestGoBack_Replacement(t *testing.T) {
	t.Parallel()
	old, current := builds(t, releases.V040, sandbox.ControllerName)
	w := open(t, current, "manage-security-groups=true")
	w.lead(current)
	w.JoinAll(1, 1)
	w.Settled(time.Minute)
	w.Untainted("node-1")
	for _, stage := range replacementStages {
		t.Logf("stage %s", stage.service)
		// A lower address is left free, so that a load balancer cannot get its old one by chance.
		spacer := w.Cloud.AddPort(simulator.PortSpec{NetworkID: w.Cloud.Port(w.Member("node-1").PortID).NetworkID})
		w.Serve(stage.service, stage.annotations, shared.TCP(80))
		address := w.Address(stage.service)
		w.untilServedAt(stage.service, address)
		w.interruptReplacement(stage, address)
		w.Cloud.DeletePort(spacer)

		w.takeOver(old)
		w.calm()
		w.untilServedAt(stage.service, address)

		w.lead(current)
		w.Until(3*time.Minute, "one load balancer is left", func(context.Context) bool { return len(w.Cloud.LoadBalancers()) == 1 })
		w.untilServedAt(stage.service, address)
		w.Forget(stage.service)
		w.Until(time.Minute, "no load balancer or floating IP is left", func(context.Context) bool {
			return len(w.Cloud.LoadBalancers())+len(w.Cloud.FloatingIPs()) == 0
		})
	}
}

// interruptReplacement requests a replacement, and stops the controller manager when it reaches the stage.
func (w *cluster) interruptReplacement(stage replacementStage, address string) {
	w.t.Helper()
	original := w.Cloud.LoadBalancer(w.servingAt(address))
	w.Cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 4 * time.Second, Delete: 3 * time.Second})
	defer w.Cloud.SetLoadBalancerPace(simulator.DefaultLoadBalancerPace())
	if stage.blocked != "" {
		w.Cloud.AddFault(simulator.Fault{Match: stage.blocked, Kind: simulator.FailBefore})
		defer w.Cloud.ClearFaults()
	}
	w.Edit(stage.service, func(s *corev1.Service) { s.Annotations[shared.Annotation+"replace"] = "1" })
	w.Until(2*time.Minute, "the replacement reaches the stage "+stage.service, func(context.Context) bool { return stage.reached(w, original, address) })
	if err := w.running.Stop(sandbox.StopGrace); err != nil {
		w.t.Fatal(err)
	}
	w.Until(time.Minute, "no deletion is pending", func(context.Context) bool {
		return w.Cloud.LoadBalancer(original.ID).ProvisioningStatus != "PENDING_DELETE"
	})
}

func (w *cluster) isCreating() bool {
	return slices.ContainsFunc(w.Cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool { return b.ProvisioningStatus == "PENDING_CREATE" })
}

// servingAt returns the ID of the load balancer that forwards traffic for an address, or "".
func (w *cluster) servingAt(address string) string {
	for _, ip := range w.Cloud.FloatingIPs() {
		if ip.Address == address {
			address = ip.FixedIP
		}
	}
	for _, b := range w.Cloud.LoadBalancers() {
		b = w.Cloud.ServedLoadBalancer(b.ID)
		if b.VIPAddress == address && len(b.Listeners) > 0 && len(b.Pools) > 0 && len(b.Pools[0].Members) > 0 {
			return b.ID
		}
	}
	return ""
}

// untilServedAt waits until a Service publishes an address, and names the load balancer that serves there.
func (w *cluster) untilServedAt(service, address string) {
	w.t.Helper()
	w.Until(2*time.Minute, service+" is served at "+address, func(context.Context) bool {
		if got := w.Address(service); got != address {
			w.t.Fatalf("%s: got the address %s, want %s", service, got, address)
		}
		id := w.servingAt(address)
		return id != "" && id == w.Service(service).Annotations[balancerID]
	})
}
