package app

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/connect"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
)

func TestComplete_Targets(t *testing.T) {
	k := &connect.Kube{Client: tooltest.NewLiving(t).Kube, Namespace: "shop"}
	kubetest.Create(t, k.Client.CoreV1().PersistentVolumes(), &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "data"}})
	for typed, want := range map[string][]string{"w": {"web"}, "no ": {"blue-0", "blue-1"}, "svc/": {"svc/web"}, "service shop/": {"shop/web"}, "pvc ": nil, "pv ": {"data"}} {
		words := strings.Split(typed, " ")
		args, prefix := words[:len(words)-1], words[len(words)-1]
		if got, _ := matching(targetNames(t.Context(), k, args, prefix), prefix); !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v", typed, got, want)
		}
	}
}

func TestRunAs_KubectlPlugin(t *testing.T) {
	for program, c := range map[string][2]string{"kubectl-underlay": {"--help", "kubectl underlay [command]"}, "kubectl_complete-underlay": {"sta", "status\t"}} {
		var out bytes.Buffer
		if code := RunAs(t.Context(), "/bin/"+program, []string{c[0]}, &out, &out); code != 0 || !strings.Contains(out.String(), c[1]) {
			t.Errorf("%s: got exit code %d and\n%s", program, code, &out)
		}
	}
}
