package snapshot_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"underlay/cli/snapshot"
	"underlay/internal/cloud"
	simulator "underlay/sandbox/openstack"
)

func TestRecorder_Unread(t *testing.T) {
	type failures map[snapshot.API][]error
	forbidden := apierrors.NewForbidden(v1.Resource("pods"), "", errors.New("RBAC"))
	for name, test := range map[string]struct {
		failures failures
		needed   bool
		want     string
	}{
		"no error":         {failures{snapshot.Nova: {nil}}, true, "[]"},
		"optional read":    {failures{snapshot.Kubernetes: {forbidden}, snapshot.Octavia: {cloud.ErrNotFound}}, false, "[]"},
		"needed read":      {failures{snapshot.OpenStack: {forbidden}}, true, "[the Kubernetes API server denies access (you do not have permission to list pods)]"},
		"most informative": {failures{snapshot.Nova: {context.DeadlineExceeded, cloud.ErrUnavailable}}, false, "[Nova is unavailable (unavailable)]"},
		"named API":        {failures{snapshot.Nova: {cloud.ErrUnavailable}, snapshot.OpenStack: {cloud.ErrUnavailable}}, false, "[Nova is unavailable (unavailable)]"},
		"waiting for a token": {
			failures{snapshot.Keystone: {context.DeadlineExceeded}, snapshot.Nova: {context.DeadlineExceeded}, snapshot.Kubernetes: {context.DeadlineExceeded}},
			false, "[Keystone did not respond in time the Kubernetes API server did not respond in time]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, recorder := snapshot.WithRecorder(t.Context())
			for api, errs := range test.failures {
				for _, err := range errs {
					snapshot.Record(ctx, api, err)
				}
			}
			expect(t, "unread", fmt.Sprint(recorder.Unread(ctx, func(snapshot.Unread) bool { return test.needed })), test.want)
		})
	}
}

func TestRecorder_CollectsReadsOfSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.cloud.AddFault(simulator.Fault{Match: "GET */floatingips", Status: http.StatusServiceUnavailable})
		s := w.snapshot(t, snapshot.Options{})
		ctx, recorder := snapshot.WithRecorder(t.Context())
		s.FloatingIPs(ctx)
		snapshot.Optional(ctx, s, "certificates", func(ctx context.Context) (int, error) {
			<-ctx.Done()
			return 0, ctx.Err()
		})
		got := fmt.Sprint(recorder.Unread(ctx, func(snapshot.Unread) bool { return false }))
		expect(t, "unread", got, "[Barbican did not respond in time Neutron is unavailable (HTTP 503)]")
	})
}
