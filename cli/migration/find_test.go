package migration_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/kubernetes/scheme"

	"underlay/cli/migration"
	"underlay/internal/testing/kubetest"
)

// cluster has the objects of a file of testdata.
func cluster(t *testing.T, name string) *fake.Clientset {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name+".yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var objects []runtime.Object
	for document := range bytes.SplitSeq(text, []byte("\n---\n")) {
		object, _, err := scheme.Codecs.UniversalDeserializer().Decode(document, nil, nil)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		objects = append(objects, object)
	}
	return kubetest.NewAPI(objects...)
}

func find(ctx context.Context, t *testing.T, client *fake.Clientset) *migration.Found {
	t.Helper()
	var all metav1.ListOptions
	daemonSets, errDaemonSets := client.AppsV1().DaemonSets("").List(ctx, all)
	deployments, errDeployments := client.AppsV1().Deployments("").List(ctx, all)
	statefulSets, errStatefulSets := client.AppsV1().StatefulSets("").List(ctx, all)
	pods, errPods := client.CoreV1().Pods("").List(ctx, all)
	if err := errors.Join(errDaemonSets, errDeployments, errStatefulSets, errPods); err != nil {
		t.Fatal(err)
	}
	return migration.FindAmong(daemonSets.Items, deployments.Items, statefulSets.Items, pods.Items)
}

const (
	newImage = "registry.example.org/new:v1"
	program  = "/bin/openstack-cloud-controller-manager"
)

// TestFind_Distributions: each is found, whatever it is called, and gets no more than its image needs.
func TestFind_Distributions(t *testing.T) {
	for name, want := range map[string]struct {
		workload, config, cluster string
		unreadable                bool     // cloud.conf is stored on the nodes
		lines                     []string // that the change has, beside the image
		manager, advice           string
	}{
		"kops": {
			"DaemonSet kube-system/openstack-cloud-provider", "/etc/kubernetes/cloud.config on the nodes", "blue.example.org", true,
			[]string{"- --experimental=1"}, "kops addon openstack.addons.k8s.io", "cloudControllerManager.image",
		},
		"kubespray": {
			"DaemonSet kube-system/openstack-cloud-controller-manager", "Secret kube-system/ccm-cloud-config, cloud.conf", "", false,
			nil, "", "",
		},
		"magnum": {
			"DaemonSet kube-system/openstack-cloud-controller-manager", "/etc/kubernetes/cloud-config-occm on the nodes", "5b6f", true,
			[]string{"securityContext:", "  runAsUser: 0"}, "", "",
		},
		"openshift": {
			"Deployment openshift-cloud-controller-manager/openstack-cloud-controller-manager", "ConfigMap openshift-cloud-controller-manager/cloud-conf, conf", "", false,
			[]string{"command:", "- " + program, "args:", "- --cloud-config=$(CLOUD_CONFIG)", "- --cloud-provider=openstack", "- --configure-cloud-routes=false", "- --leader-elect-resource-namespace=openshift-cloud-controller-manager"},
			"operator of OpenShift", "Unmanaged",
		},
		"gardener": {
			"Deployment shoot--a--b/cloud-controller-manager", "Secret shoot--a--b/provider, conf", "", false,
			nil, "Gardener's resource manager seed", "image vector",
		},
		"renamed": {
			"StatefulSet platform/cloud", "Secret platform/openstack, ini", "red", false,
			[]string{"command:", "- " + program, "args:", "- --cloud-provider=openstack", "- --cloud-config", "- /conf/openstack.ini", "- --cluster-name=red"},
			"Helm release cloud", "helm upgrade cloud charts/openstack-cloud-controller-manager --namespace platform --reset-then-reuse-values --set image.repository=registry.example.org/new --set image.tag=v1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			client := cluster(t, name)
			found := find(t.Context(), t, client).Of(migration.ControllerManager)
			if len(found) != 1 || found[0].String() != want.workload {
				t.Fatalf("got %v, want %s", found, want.workload)
			}
			r, err := found[0].Open(t.Context(), client)
			if err != nil {
				t.Fatal(err)
			}
			files := r.ConfigFiles()
			if len(files) != 1 || r.Where(t.Context(), files[0]) != want.config || r.Settings.Get("cluster-name", "") != want.cluster {
				t.Errorf("got cloud.conf %q and cluster %q, want %q and %q", files, r.Settings.Given["cluster-name"], want.config, want.cluster)
			}
			if _, _, err := r.Config(t.Context()); (err != nil) != want.unreadable {
				t.Errorf("read cloud.conf: got %v, want an error: %t", err, want.unreadable)
			}
			change := r.Change(newImage)
			var lines []string
			for _, e := range change.Edits[1:] {
				if e.New != nil {
					lines = append(lines, e.New...)
				} else {
					lines = append(lines, e.Old...)
				}
			}
			if !slices.Equal(lines, want.lines) || len(change.Problems) > 0 {
				t.Errorf("got the lines %q and the problems %q, want %q", lines, change.Problems, want.lines)
			}
			manager := r.Manager(newImage)
			if manager == nil {
				manager = &migration.Manager{}
			}
			if manager.Name != want.manager || !strings.Contains(manager.Advice, want.advice) {
				t.Errorf("got %+v, want %q with %q", manager, want.manager, want.advice)
			}
		})
	}
}

func TestFind_StaticPods(t *testing.T) {
	found := find(t.Context(), t, cluster(t, "static")).Of(migration.ControllerManager)
	if len(found) != 1 || found[0].String() != "static Pod kube-system/openstack-cloud-controller-manager" || !slices.Equal(found[0].Nodes, []string{"cp-1", "cp-2"}) || found[0].Movable() {
		t.Errorf("got %+v", found)
	}
}

func TestFind_Driver(t *testing.T) {
	client := cluster(t, "driver")
	found := find(t.Context(), t, client)
	var got []string
	for _, w := range found.Of(migration.Driver) {
		r, err := w.Open(t.Context(), client)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, w.String()+" "+w.Container().Image)
		if r.Controls() != (w.Kind == migration.StatefulSet) {
			t.Errorf("%s: serves the controller service: %t", w, r.Controls())
		}
	}
	want := []string{"StatefulSet storage/csi-cinder-controllerplugin registry.example.org/cinder-csi-plugin:v1", "DaemonSet storage/volumes registry.example.org/volumes:v1"}
	if !slices.Equal(got, want) || len(found.Of(migration.ControllerManager)) != 0 {
		t.Errorf("got %q, want %q", got, want)
	}
	if !slices.Equal(found.InlineVolume, []migration.InlineVolume{{Namespace: "team", Pod: "scratch", Volume: "space"}}) {
		t.Errorf("got %v", found.InlineVolume)
	}
}
