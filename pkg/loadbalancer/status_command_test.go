package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/commands/status"
	"underlay/cli/explain"
	"underlay/pkg/openstack/storage"
	simulator "underlay/sandbox/openstack"
)

// The APIs show the same for a dead amphora and for one without clients, so status passes on what the controller has seen.
func TestStatus_DeadAmphora(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("create-monitor=true"))
		p := w.start()
		defer p.end()
		w.pods("web", "10.244.0.5")
		w.service("web", selectWebPods)
		pass(10 * time.Minute)
		w.cloud.SetAmphoraBootFault(simulator.BootWithoutHost)
		w.cloud.StartHealthManager()
		w.cloud.KillAmphora(w.balancer("web").ID)
		pass(8 * time.Minute)
		w.wantNotServing("web", "Failed")
		if err := w.kube.Tracker().Add(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem, UID: clusterUID}}); err != nil {
			t.Fatal(err)
		}
		client, cfg := w.client()
		reader := &explain.Reader{
			Kubernetes: w.kube, Cloud: client, Volumes: storage.New(client.Session(), storage.Options{}),
			Config: cfg, ClusterName: clusterName, OnlyAPIs: true,
		}
		report, err := status.Of(t.Context(), reader, "")
		if err != nil {
			t.Fatal(err)
		}
		for _, w := range report.Warnings {
			if strings.Contains(w.Cause, "no traffic") {
				return
			}
		}
		t.Errorf("status does not say that the load balancer has no traffic:\noutages: %+v\nwarnings: %+v", report.Outages, report.Warnings)
	})
}
