package explain_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kubetesting "k8s.io/client-go/testing"

	"underlay/cli/explain"
	simulator "underlay/sandbox/openstack"
)

// forbid denies to list resources in Kubernetes.
func (cl *cluster) forbid(resources ...string) {
	cl.kube.PrependReactor("list", "*", func(a kubetesting.Action) (bool, runtime.Object, error) {
		resource := a.GetResource().Resource
		if !slices.Contains(resources, resource) {
			return false, nil, nil
		}
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Resource: resource}, "", errors.New("not yours"))
	})
}

// What does not answer is unknown, and what is known of the rest is told: nothing of it is called
// broken or missing.
func TestUnreadable_OtherHopsChecked(t *testing.T) {
	refuse := func(paths ...string) func(*cluster) {
		return func(w *cluster) {
			for _, path := range paths {
				w.cloud.AddFault(simulator.Fault{Match: "GET " + path, Kind: simulator.FailBefore, Status: 403})
			}
		}
	}
	service := func(w *cluster) (*explain.Chain, error) { return w.reader().Service(w.t.Context(), "shop", "web") }
	node := func(w *cluster) (*explain.Chain, error) { return w.reader().Node(w.t.Context(), "worker-0") }
	claim := func(w *cluster) (*explain.Chain, error) { return w.reader().Claim(w.t.Context(), "shop", "data-0") }
	for name, tt := range map[string]struct {
		damage func(*cluster)
		follow func(*cluster) (*explain.Chain, error)
		unread []string
	}{
		"Octavia":                          {refuse("/v2/lbaas/*", "/v2/lbaas/*/*", "/v2/lbaas/*/*/*"), service, []string{"VIP port", "load balancer", "listeners", "pools", "members"}},
		"Neutron":                          {refuse("/v2.0/*"), service, []string{"address", "VIP port"}},
		"pods, which answer health checks": {func(w *cluster) { w.forbid("endpointslices", "pods", "events") }, service, nil},
		"pods, which nobody checks": {func(w *cluster) {
			w.forbid("endpointslices")
			w.configure("manage-security-groups=true")
			for _, pool := range w.balancer().Pools {
				w.cloud.DeleteLoadBalancerPart(pool.Monitor.ID)
			}
		}, service, []string{"pods"}},
		"what only this command reads": {func(w *cluster) {
			w.forbid("networkpolicies", "leases")
			refuse("/v2.0/routers/*", "/v2.0/networks", "/servers/*")(w)
		}, service, nil},
		"Nova":              {refuse("/servers/*"), node, []string{"server"}},
		"the router":        {refuse("/v2.0/routers/*"), node, []string{"route"}},
		"ports":             {refuse("/v2.0/ports"), node, []string{"port", "address pairs"}},
		"Cinder":            {refuse("/v3/volumes/*", "/volumes/*", "/v3/*/volumes/*"), claim, []string{"volume"}},
		"VolumeAttachments": {func(w *cluster) { w.forbid("volumeattachments") }, claim, []string{"VolumeAttachment"}},
		"all that status does not read": {func(w *cluster) {
			w.forbid("persistentvolumeclaims", "volumeattachments", "pods", "events", "storageclasses")
		}, claim, []string{"VolumeAttachment", "mount"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.service()
				w.add(w.disk())
				tt.damage(w)
				chain, err := tt.follow(w)
				w.check(chain, err, want{})
				if diff := cmp.Diff(tt.unread, chain.Unread()); diff != "" {
					t.Errorf("unknown hops (-want +got):\n%s\n%s", diff, show(chain))
				}
			})
		})
	}
}
