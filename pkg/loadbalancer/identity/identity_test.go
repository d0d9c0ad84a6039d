package identity_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/identity"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// project has one load balancer, which the cluster "old" marked for shop/web.
type project struct{ cloudapi.Cloud }

func (project) LoadBalancers(context.Context, cloudapi.BalancerQuery) ([]tree.Balancer, error) {
	return []tree.Balancer{{ID: "lb", Name: "kube_service_blue_shop_web", Tags: []string{"underlay_cluster_old"}, VIP: tree.VIP{Address: "10.0.0.9"}}}, nil
}

func (project) FloatingIPs(context.Context, string) ([]tree.FloatingIP, error) { return nil, nil }

func TestSource_Cluster(t *testing.T) {
	api := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "kubernetes", UID: "alias"}}
	copied := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", Annotations: map[string]string{spec.LoadBalancerID: "lb"}}}
	served := copied.DeepCopy()
	served.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "10.0.0.9"}}
	forbidden := apierrors.NewForbidden(v1.Resource("namespaces"), "kube-system", errors.New("no role"))
	for name, c := range map[string]struct {
		err      error
		services []*v1.Service
		uid      string
		fails    bool
	}{
		"readable":                     {nil, []*v1.Service{api}, "new", false},
		"forbidden":                    {forbidden, []*v1.Service{api}, "", false},
		"forbidden, a served Service":  {forbidden, []*v1.Service{api, served}, "old", false},
		"forbidden, only a copy":       {forbidden, []*v1.Service{api, copied}, "", false},
		"forbidden, no Service at all": {forbidden, nil, "", true},
		"no answer":                    {errors.New("timeout"), []*v1.Service{api}, "", true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := &identity.Source{Name: "blue", Inventory: inventory.New(project{}), Services: func() []*v1.Service { return c.services }}
				source.ReadUID = func(context.Context) (string, error) {
					if c.err != nil {
						return "", c.err
					}
					return "new", nil
				}
				got, err := source.Cluster(t.Context())
				if want := (owner.Cluster{Name: "blue", UID: c.uid, Alias: "alias"}); (err != nil) != c.fails || err == nil && got != want {
					t.Errorf("got %+v, %v; want %+v, or an error: %t", got, err, want, c.fails)
				}
				c.err = nil
				time.Sleep(6 * time.Minute)
				if got, err := source.Cluster(t.Context()); err != nil || got.UID != "new" {
					t.Errorf("once it is readable: got %+v, %v", got, err)
				}
			})
		})
	}
}
