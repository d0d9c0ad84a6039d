package apply_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// After a success, the caller goes on to release the load balancer's address.
func TestCleanUp_FailsWhileBalancerRemains(t *testing.T) {
	withFixture(t, "unreadable", func(t *testing.T, w *fixture) {
		w.cloud.AddFault(simulator.Fault{Match: "GET *", Status: 403})
		if err := w.CleanUp(t.Context(), w.lb, func(*tree.Balancer) (step.Step, error) { return nil, nil }); err == nil {
			t.Error("got no error")
		}
	})
	withFixture(t, "changed since it was selected", func(t *testing.T, w *fixture) {
		checks := 0
		err := w.CleanUp(t.Context(), w.lb, func(*tree.Balancer) (step.Step, error) {
			checks++
			return plan.DeleteLoadBalancer{ID: w.lb, Cascade: true}, apply.ErrOutdated
		})
		if left := len(w.cloud.LoadBalancers()); !errors.Is(err, apply.ErrOutdated) || checks != 1 || left != 1 {
			t.Errorf("got %v after %d checks with %d left, want the first refusal to be final", err, checks, left)
		}
	})
	withFixture(t, "deletion times out", func(t *testing.T, w *fixture) {
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Delete: 10 * time.Minute})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := w.CleanUp(ctx, w.lb, func(*tree.Balancer) (step.Step, error) { return plan.DeleteLoadBalancer{ID: w.lb, Cascade: true}, nil })
		if err == nil {
			t.Error("got no error")
		}
	})
}

func TestCleanUp_RetriesOnlyTransientErrors(t *testing.T) {
	for cause, want := range map[error]int{cloud.ErrAmbiguous: 10, cloud.ErrInvalid: 1} {
		withFixture(t, cause.Error(), func(t *testing.T, w *fixture) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			attempts := 0
			err := w.CleanUp(ctx, "", func(*tree.Balancer) (step.Step, error) { attempts++; return nil, cause })
			if !errors.Is(err, cause) || attempts != want {
				t.Errorf("got %v after %d attempts, want %v after %d", err, attempts, cause, want)
			}
		})
	}
}

func TestCleanUp_SucceedsWithoutDeletion(t *testing.T) {
	withFixture(t, "shared load balancer", func(t *testing.T, w *fixture) {
		for _, s := range []step.Step{nil, plan.UpdateLoadBalancer{ID: w.lb, Name: new("renamed")}} {
			if err := w.CleanUp(t.Context(), w.lb, func(*tree.Balancer) (step.Step, error) { return s, nil }); err != nil {
				t.Errorf("step %v: %v", s, err)
			}
		}
	})
}
