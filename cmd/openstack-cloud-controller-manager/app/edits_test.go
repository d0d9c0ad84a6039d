package app

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	appconfig "k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/names"
	controllermanager "k8s.io/controller-manager/app"

	"underlay/internal/telemetry"
	"underlay/internal/testing/kubetest"
	provider "underlay/pkg/cloudprovider"
)

func TestCreateEvent_StoredWhenItReturns(t *testing.T) {
	client := kubetest.NewAPI()
	lease := v1.ObjectReference{Kind: "Lease", Namespace: metav1.NamespaceSystem, Name: "cloud-controller-manager"}
	event := telemetry.Event{Reason: "RestartNeeded", Type: v1.EventTypeWarning}
	if err := createEvent(t.Context(), client, lease, event, "[Route] has changed"); err != nil {
		t.Fatal(err)
	}
	stored, err := client.CoreV1().Events(metav1.NamespaceSystem).List(t.Context(), metav1.ListOptions{})
	if err != nil || len(stored.Items) != 1 {
		t.Fatalf("got %v and the error %v, want one event", stored, err)
	}
	if got := stored.Items[0]; got.InvolvedObject != lease || got.Reason != event.Reason || got.Message != "[Route] has changed" {
		t.Errorf("got %+v, want the warning on the Lease", got)
	}
}

func TestWatchEdits_AllowClusterCIDROverridesRouteSection(t *testing.T) {
	const global = "[Global]\nauth-url=https://keystone.test/v3\napplication-credential-id=id\napplication-credential-secret=secret\n"
	path, routes := filepath.Join(t.TempDir(), "cloud.conf"), provider.RouteFlags{AllowClusterCIDR: "10.244.0.0/16"}
	write := func(section string) {
		if err := os.WriteFile(path, []byte(global+section), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sections := []string{"", "[Route]\n", "[Route]\nallow-cluster-cidr=true\n", "[Route]\nallow-cluster-cidr=true\naddress-pairs-only=true\non-link=true\n"}
	for _, before := range sections {
		write(before)
		start, err := loadConfig(path, routes)
		if err != nil {
			t.Fatalf("%q: %v", before, err)
		}
		for _, after := range sections {
			write(after)
			if edit := watchEdits((&appconfig.Config{}).Complete(), path, routes, start).Read(); len(edit.Keys)+len(edit.Errors)+len(edit.Warnings) > 0 {
				t.Errorf("from %q to %q: got %+v", before, after, edit)
			}
		}
	}
}

func TestRouteFlags_AllowClusterCIDRRunsRouteController(t *testing.T) {
	for allowed, want := range map[string]bool{"": false, "10.244.0.0/16": true} {
		c := (&appconfig.Config{}).Complete()
		c.ComponentConfig.Generic.Controllers = []string{"*", "-" + names.NodeRouteController}
		routeFlags(&cobra.Command{}, &flags{allowedCIDR: allowed}, c)
		if got := controllermanager.IsControllerEnabled(names.NodeRouteController, nil, c.ComponentConfig.Generic.Controllers); got != want {
			t.Errorf("--allow-cluster-cidr=%s: the route controller runs: %t", allowed, got)
		}
	}
}
