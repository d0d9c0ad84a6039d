package openstack_test

import (
	"errors"
	"net/http"
	"testing"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

func TestFloatingIPs_ConditionalWrites(t *testing.T) {
	w := newCloud(t, simulator.Options{}, 0)
	ctx := t.Context()
	external, port := w.outside()
	w.client = w.ownerClient(t)
	idle, err := w.client.CreateFloatingIP(ctx, cloudapi.FloatingIPRequest{NetworkID: external.ID})
	do(t, err)
	_, err = w.client.FloatingIPs(ctx, "")
	do(t, err)

	w.ResetCalls()
	attached, err := w.client.UpdateUnchangedFloatingIP(ctx, idle, &tree.VIP{PortID: port}, nil)
	do(t, err)
	w.calls(t, map[string]int{"PUT /v2.0/floatingips/{id}": 1})
	if err := w.client.DeleteUnchangedFloatingIP(ctx, idle); !errors.Is(err, cloud.ErrBusy) {
		t.Fatalf("after a change: got %v, want cloud.ErrBusy", err)
	}

	// Only the revision changes.
	w.AddFault(simulator.Fault{Match: "DELETE */floatingips/*", Status: http.StatusPreconditionFailed, Times: 2})
	do(t, w.client.DeleteUnchangedFloatingIP(ctx, attached))
	if err := w.client.DeleteUnchangedFloatingIP(ctx, attached); !errors.Is(err, cloud.ErrNotFound) {
		t.Errorf("again: got %v, want cloud.ErrNotFound", err)
	}
}

func TestFindFloatingIP(t *testing.T) {
	w := newCloud(t, simulator.Options{}, 0)
	external, _ := w.outside()
	w.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: external.ID})
	wanted := w.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: external.ID})
	if got, err := w.client.FindFloatingIP(t.Context(), wanted.ID); err != nil || got == nil || got.Address != wanted.Address {
		t.Errorf("got %v, %v, want %s", got, err, wanted.Address)
	}
	do(t, w.client.DeleteFloatingIP(t.Context(), wanted.ID))
	if got, err := w.client.FindFloatingIP(t.Context(), wanted.ID); err != nil || got != nil {
		t.Errorf("after the deletion: got %v, %v", got, err)
	}
	w.AddFault(simulator.Fault{Match: "GET /v2.0/floatingips*", Status: http.StatusForbidden})
	if _, err := w.client.FindFloatingIP(t.Context(), wanted.ID); !errors.Is(err, cloud.ErrDenied) {
		t.Errorf("got %v, want cloud.ErrDenied", err)
	}
}
