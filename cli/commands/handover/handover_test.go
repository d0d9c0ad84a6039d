package handover

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/connect"
	"underlay/cli/handover"
	"underlay/cli/report"
	"underlay/internal/owner"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func TestHandover_OutputAndExitCodes(t *testing.T) {
	w := tooltest.NewLiving(t)
	old := owner.Cluster{Name: "red", UID: "7c1f3a52-9d0e-4b6a-8f11-2a4c6e8b0d13"}
	for _, network := range w.Cloud.Networks() {
		if network.External {
			w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: network.ID, Description: old.FloatingIPDescription(owner.Service{Namespace: "shop", Name: "api"})})
			break
		}
	}
	for claim, status := range map[string]string{"data": "available", "logs": "error"} {
		w.Cloud.AddVolume(simulator.VolumeSpec{Status: status, Metadata: map[string]string{block.MetadataCluster: "red", "csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pvc/name": claim}})
	}
	clusters := map[string]kubernetes.Interface{"new": w.Kube, "old": kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: "7c1f3a52-9d0e-4b6a-8f11-2a4c6e8b0d13"}})}
	red, shop := []string{"red"}, connect.Options{Namespace: "shop"}
	for i, tt := range []struct {
		options Options
		code    int
		want    []string
	}{
		{Options{}, 2, []string{old.UID, "2 volumes with the cluster name red"}},
		{Options{JSON: true}, 2, []string{`"volumes": 2`}},
		{Options{From: []string{"nobody"}}, 1, []string{"nothing to move", "\n  underlay handover --cloud-config " + w.Conf + " --kubeconfig new\n"}},
		{Options{From: red}, 1, []string{"pvc/shop/data", "Refused: its status is error", "1 to move, 1 refused. Nothing was changed"}},
		{Options{From: red, Target: shop, Objects: []string{"pvc/data"}, JSON: true}, 2, []string{`"state": "planned"`, "create namespace shop"}},
		{Options{From: red, Target: shop, Objects: []string{"pvc/other"}}, 1, []string{"nothing for pvc/shop/other"}},
		{Options{From: red, Objects: []string{"web"}}, 1, nil},
		{Options{FromKubeconfig: "old", Apply: true}, 0, []string{"done    service/shop/api: mark floating IP", "1 moved."}},
		{Options{From: []string{strings.ToUpper(old.UID)}, Objects: []string{"service/shop/api"}}, 0, []string{"It has moved."}},
	} {
		o, out := tt.options, &bytes.Buffer{}
		o.Target.Kubeconfig, o.Target.CloudConfig = "new", w.Conf
		o.Target.Dial = func(name string) (kubernetes.Interface, error) { return clusters[name], nil }
		err := Run(t.Context(), o, out)
		if report.ExitCode(err) != tt.code || slices.ContainsFunc(tt.want, func(word string) bool { return !strings.Contains(out.String(), word) }) {
			t.Errorf("row %d: got %v, want exit code %d and %q in\n%s", i, err, tt.code, tt.want, out)
		}
	}
}

func TestHandover_ListShowsLivingServers(t *testing.T) {
	w := tooltest.NewLiving(t)
	neighbour := w.AddStack("red", "192.168.12.0/24", "10.245", 1)
	w.Service(neighbour, owner.Cluster{Name: "kubernetes", UID: "7c1f3a52-9d0e-4b6a-8f11-2a4c6e8b0d13"}, "web")
	out := &bytes.Buffer{}
	err := Run(t.Context(), Options{Target: w.Target()}, out)
	if report.ExitCode(err) != exitChanges || !strings.Contains(out.String(), "AGE") || !strings.Contains(out.String(), neighbour.Servers[0].Name) {
		t.Errorf("got %v and\n%s", err, out)
	}
}

func TestHandover_WarningsFirstAndCommandsWhole(t *testing.T) {
	const command = "kubectl delete pvc -n a-long-namespace data-of-a-long-stateful-set-0 --context the-new-cluster"
	out := &bytes.Buffer{}
	shown := &display{out: out, page: &report.Page{Width: 80}, Moves: handover.Moves{
		Notes: []string{"The contexts are swapped."},
		All:   []handover.Move{{Refused: "it is in the way, so run: kubectl patch pv one && " + command}},
	}}
	shown.showPlan()
	if got := out.String(); !strings.HasPrefix(got, shown.Notes[0]) || !strings.HasSuffix(got, "\n    kubectl patch pv one &&\n    "+command+"\n") {
		t.Errorf("got\n%s", got)
	}
}

func TestHandover_AsksExplain(t *testing.T) {
	const uid = "7c1f3a52-9d0e-4b6a-8f11-2a4c6e8b0d13"
	for name, c := range map[string]struct {
		options Options
		port    int32
		code    int
	}{
		"healthy": {Options{FromKubeconfig: "old"}, 8080, exitChanges},
		"broken":  {Options{FromKubeconfig: "old"}, 80, exitFailed},
		"named":   {Options{FromKubeconfig: "old", Objects: []string{"service/shop/web"}}, 80, exitChanges},
		"lost":    {Options{From: []string{uid}}, 80, exitChanges},
	} {
		w := tooltest.NewLiving(t)
		w.Conf = w.WriteFile("cloud.conf", w.ConfText()+"\n[LoadBalancer]\nmanage-security-groups=true\n")
		w.Edit(func(s *v1.Service) { s.Spec.Selector, s.Spec.Ports = map[string]string{"app": "web"}, s.Spec.Ports[:1] })
		w.Healthy()
		pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", Labels: map[string]string{"app": "web"}}}
		pod.Spec.Containers = []v1.Container{{Name: "web", Ports: []v1.ContainerPort{{ContainerPort: c.port}}}}
		kubetest.Create(t, w.Kube.CoreV1().Pods("shop"), pod)
		kubetest.Update(t, w.Kube.DiscoveryV1().EndpointSlices("shop"), "web", func(slice *discovery.EndpointSlice) {
			slice.Endpoints[0].TargetRef = &v1.ObjectReference{Kind: "Pod", Name: pod.Name}
		})
		w.Service(&tooltest.Stack{Net: w.Stack.Net}, owner.Cluster{Name: "red", UID: uid}, "web")
		clusters := map[string]kubernetes.Interface{"new": w.Kube, "old": kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: uid}})}
		o, out := c.options, &bytes.Buffer{}
		o.Target = w.Target()
		o.Target.Kubeconfig, o.Target.Dial = "new", func(name string) (kubernetes.Interface, error) { return clusters[name], nil }
		err := Run(t.Context(), o, out)
		if report.ExitCode(err) != c.code || strings.Contains(out.String(), "targetPort") != (c.port != 8080) {
			t.Errorf("%s: got %v and\n%s", name, err, out)
		}
	}
}

func TestHandover_CountsManyDependencies(t *testing.T) {
	for claims, want := range map[int]string{2: "  after pvc/shop/data-0\n  after pvc/shop/data-1\n", 1000: "  after 1000 PVCs in shop\n"} {
		service := handover.Move{To: []handover.Object{{Kind: handover.Service, Namespace: "shop", Name: "db"}}, After: []string{"moved"}}
		pending := map[string]handover.Object{}
		for i := range claims {
			name := fmt.Sprint("data-", i)
			service.After, pending[name] = append(service.After, name), handover.Object{Kind: handover.Claim, Namespace: "shop", Name: name}
		}
		out := &bytes.Buffer{}
		if (&display{out: out, page: &report.Page{}}).showDependencies(&service, pending); out.String() != want {
			t.Errorf("got %q, want %q", out, want)
		}
	}
}
