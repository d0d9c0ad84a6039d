package app

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/owner"
	"underlay/internal/testing/kubetest"
	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/handover"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func TestHandover_OutputAndExitCodes(t *testing.T) {
	w := newLiving(t)
	old := owner.Cluster{Name: "red", UID: "7c1f3a52-9d0e-4b6a-8f11-2a4c6e8b0d13"}
	for _, network := range w.Cloud.Networks() {
		if network.External {
			w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: network.ID, Description: old.FloatingIPDescription(owner.Service{Namespace: "shop", Name: "api"})})
			break
		}
	}
	for claim, status := range map[string]string{"data": "available", "logs": "error"} {
		w.Cloud.AddVolume(simulator.VolumeSpec{Status: status, Metadata: map[string]string{block.MetadataCluster: "red", claimNamespace: "shop", claimName: claim}})
	}
	clusters := map[string]kubernetes.Interface{"new": w.Kube, "old": kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: "7c1f3a52-9d0e-4b6a-8f11-2a4c6e8b0d13"}})}
	for _, tt := range []struct {
		args string
		code int
		want []string
	}{
		{"", 2, []string{old.UID, "2 volumes of the CSI driver's cluster red"}},
		{"-o json", 2, []string{`"volumes": 2`}},
		{"--from nobody", 1, []string{"nothing to move"}},
		{"--from red", 1, []string{"pvc/shop/data", "Refused: its status is error", "1 to move, 1 refused. Nothing was changed"}},
		{"--from red -n shop pvc/data -o json", 2, []string{`"state": "planned"`, "create namespace shop"}},
		{"--from red -n shop pvc/other", 1, []string{"nothing for pvc/shop/other"}},
		{"--from red web", 1, nil},
		{"--from-kubeconfig old --apply", 0, []string{"done    service/shop/api: mark floating IP", "1 moved."}},
		{"--from " + strings.ToUpper(old.UID) + " service/shop/api", 0, []string{"It has moved."}},
	} {
		o, out := &handoverOptions{}, &bytes.Buffer{}
		o.connect = func(name string) (kubernetes.Interface, error) { return clusters[name], nil }
		cmd := newHandoverCommand(o)
		cmd.SetOut(out)
		cmd.SetErr(&bytes.Buffer{})
		cmd.SilenceUsage = true
		cmd.SetArgs(append([]string{"--kubeconfig", "new", "--cloud-config", w.Conf}, strings.Fields(tt.args)...))
		err := cmd.ExecuteContext(t.Context())
		if report.ExitCode(err) != tt.code || slices.ContainsFunc(tt.want, func(word string) bool { return !strings.Contains(out.String(), word) }) {
			t.Errorf("%s: got %v, want exit code %d and %q in\n%s", tt.args, err, tt.code, tt.want, out)
		}
	}
}

func TestHandover_ListShowsLivingServers(t *testing.T) {
	w := newLiving(t)
	neighbour := w.AddStack("red", "192.168.12.0/24", "10.245", 1)
	w.Service(neighbour, owner.Cluster{Name: "kubernetes", UID: "7c1f3a52-9d0e-4b6a-8f11-2a4c6e8b0d13"}, "web")
	o, out := &handoverOptions{clusterOptions: *w.options()}, &bytes.Buffer{}
	err := o.run(t.Context(), nil, out)
	if report.ExitCode(err) != exitChanges || !strings.Contains(out.String(), "AGE") || !strings.Contains(out.String(), neighbour.Servers[0].Name) {
		t.Errorf("got %v and\n%s", err, out)
	}
}

func TestHandover_WarningsFirstAndCommandsWhole(t *testing.T) {
	const command = "kubectl delete pvc -n a-long-namespace data-of-a-long-stateful-set-0 --context the-new-cluster"
	out := &bytes.Buffer{}
	shown := &handoverReport{out: out, page: &report.Page{Width: 80}, Moves: handover.Moves{
		Notes: []string{"The contexts are swapped."},
		All:   []handover.Move{{Refused: "it is in the way, so run: kubectl patch pv one && " + command}},
	}}
	shown.showPlan()
	if got := out.String(); !strings.HasPrefix(got, shown.Notes[0]) || !strings.HasSuffix(got, "\n    kubectl patch pv one &&\n    "+command+"\n") {
		t.Errorf("got\n%s", got)
	}
}

func TestCleanup_CertificateAfterHandover(t *testing.T) {
	const ref = "https://barbican.example/v1/secrets/1"
	project := leftovers.Project{
		Balancers: []tree.Balancer{{ID: "lb", Tags: []string{blue.Tag()}}},
		Listeners: []tree.Listener{{BalancerID: "lb", Settings: tree.ListenerSettings{DefaultTLSContainerRef: new(ref)}}},
	}
	before := servedAfterHandover(project, blue, ref)
	project.Balancers[0].Tags = []string{owner.Cluster{UID: "next"}.Tag(), owner.FromTag(blue.UID)}
	if after := servedAfterHandover(project, blue, ref); before || !after {
		t.Errorf("the certificate is kept: %v before the handover, %v after it", before, after)
	}
}

func TestCleanup_VolumeAfterHandover(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	w.Cloud.SetVolumePace(simulator.VolumePace{})
	moved := w.Cloud.AddVolume(simulator.VolumeSpec{Name: "moved"})
	mark := map[string]string{block.MetadataCluster: blue.UID, block.MetadataHolder: "pv-" + moved}
	if err := connect.Storage(w.Client()).SetMetadata(t.Context(), moved, mark); err != nil {
		t.Fatal(err)
	}
	w.snapshot("daily", moved, "prod")
	code, out := w.cleanup("--volume-cluster", "prod", "--delete-volumes", "--yes")
	if code != exitRemaining || !strings.Contains(out, "snapshot daily: its volume was handed over") {
		t.Errorf("the old cluster: got exit code %d and\n%s", code, out)
	}
	if code, out = w.cleanup("--cluster-id", blue.UID, "--volume-cluster", "prod", "--delete-volumes", "--yes"); len(w.VolumeNames()) > 0 {
		t.Errorf("the new cluster: got exit code %d and\n%s", code, out)
	}
}
