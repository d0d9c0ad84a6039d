package explain_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer"
	simulator "underlay/sandbox/openstack"
)

// writeStatus puts an address in the Service's status. manager is its owner in managedFields, or "".
func (cl *cluster) writeStatus(manager, address string) {
	s := kubetest.Get(cl.t, cl.kube.CoreV1().Services("shop"), "web")
	s.Status.LoadBalancer.Ingress, s.ManagedFields = []v1.LoadBalancerIngress{{IP: address}}, nil
	if manager != "" {
		s.ManagedFields = []metav1.ManagedFieldsEntry{{
			Manager: manager, Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: "v1", Subresource: "status", FieldsType: "FieldsV1",
			FieldsV1: metav1.NewFieldsV1(`{"f:status":{"f:loadBalancer":{"f:ingress":{}}}}`),
		}}
	}
	cl.must(cl.kube.Tracker().Update(v1.SchemeGroupVersion.WithResource("services"), s, "shop"))
}

func TestService_StatusOfAnotherController(t *testing.T) {
	const other = "192.168.77.10"
	deleteFloatingIP := func(w *cluster) { w.must(w.client.DeleteFloatingIP(w.t.Context(), w.cloud.FloatingIPs()[0].ID)) }
	named := want{"address", "Another controller, metallb,", "#another-controller-overwrites-the-status"}
	for name, tt := range map[string]struct {
		arrange func(*cluster)
		want    want
	}{
		"a public Service":    {func(w *cluster) { w.service(); w.writeStatus("metallb", other) }, named},
		"an internal Service": {func(w *cluster) { w.service(private); w.writeStatus("metallb", other) }, named},
		"a floating IP of the project": {func(w *cluster) {
			w.service()
			w.writeStatus("metallb", w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address)
		}, named},
		"the Service also lacks its floating IP": {func(w *cluster) { w.service(); deleteFloatingIP(w); w.writeStatus("metallb", other) }, named},
		"no managedFields":                       {func(w *cluster) { w.service(); w.writeStatus("", other) }, want{"address", "does not belong to its load balancer", "--show-managed-fields"}},
		"the status is correct at the moment": {func(w *cluster) {
			w.service()
			w.change("web", func(s *v1.Service) {
				meta.SetStatusCondition(&s.Status.Conditions, metav1.Condition{Type: loadbalancer.ConditionReady, Status: metav1.ConditionFalse, Reason: "StatusOverwritten", Message: "metallb overwrites it"})
			})
		}, want{"address", "metallb overwrites it", "#another-controller-overwrites-the-status"}},
		"the previous controller wrote the correct address": {func(w *cluster) { w.service(); w.writeStatus("upstream", w.cloud.FloatingIPs()[0].Address) }, want{}},
		"the floating IP of the previous controller is deleted": {func(w *cluster) {
			w.service()
			w.writeStatus("upstream", w.cloud.FloatingIPs()[0].Address)
			deleteFloatingIP(w)
		}, want{"address", "floating IP was deleted", "describe"}},
	} {
		inCluster(t, name, func(_ *testing.T, w *cluster) {
			tt.arrange(w)
			w.check(w.web(), nil, tt.want)
		})
	}
}

func TestService_ChangedAddress(t *testing.T) {
	for name, lose := range map[string]func(*cluster){
		"deleted": func(w *cluster) {
			w.must(w.client.DeleteFloatingIP(w.t.Context(), w.cloud.FloatingIPs()[0].ID))
			w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, ProjectID: "another"}) // otherwise the Service gets the same address again
		},
		"taken": func(w *cluster) { w.moveFloatingIP(w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})) },
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			current := func() *v1.Service { return kubetest.Get(t, w.kube.CoreV1().Services("shop"), "web") }
			w.service()
			old := current().Status.LoadBalancer.Ingress[0].IP
			lose(w)
			w.serve(current())
			both := "from " + old + " to " + current().Status.LoadBalancer.Ingress[0].IP
			w.warn("shop", "Service", "web", "LoadBalancerAddressChanged", loadbalancer.AddressChangesOf(current(), time.Now())[0].String()+". Update DNS records and clients that use "+old)
			chain := w.web()
			if w.check(chain, nil, want{"address", both, "#if-the-address-is-lost"}); len(chain.Warnings) > 0 {
				t.Errorf("the event repeats the cause: %+v", chain.Warnings)
			}
			survey, err := w.reader().Survey(t.Context(), "")
			if w.must(err); len(survey.Warnings) != 1 || !strings.Contains(survey.Warnings[0].Cause, both) {
				t.Errorf("got the warnings %+v, want one with %q", survey.Warnings, both)
			}
			time.Sleep(25 * time.Hour)
			w.check(w.web(), nil, want{})
		})
	}
}
