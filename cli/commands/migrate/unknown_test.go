package migrate

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/volumes/block"
)

const newDriver = "registry.test/underlay/cinder-csi-plugin:v1"

var driverSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "csi"}}

// installation has both upstream programs, with the containers and flags of upstream's manifests.
type installation struct {
	managerConf, driverConf string
	managerArgs             []string
	controller, nodes       v1.PodSpec
}

func upstreamDriver(args ...string) v1.Container {
	return v1.Container{
		Name: "cinder-csi-plugin", Image: "registry.k8s.io/provider-os/cinder-csi-plugin:v1.37.1",
		Args:         append([]string{"/bin/cinder-csi-plugin", "--endpoint=unix://csi/csi.sock", "--cloud-config=/etc/config/cloud.conf", "--v=1"}, args...),
		VolumeMounts: []v1.VolumeMount{{Name: "c", MountPath: "/etc/config"}},
	}
}

func driverPod(driver v1.Container, sidecars ...string) v1.PodSpec {
	pod := v1.PodSpec{
		Containers: []v1.Container{driver},
		Volumes:    []v1.Volume{{Name: "c", VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "csi"}}}},
	}
	for _, name := range sidecars {
		pod.Containers = append(pod.Containers, v1.Container{Name: "sidecar-" + name[len(name)-5:], Image: "registry.k8s.io/sig-storage/" + name + ":v1"})
	}
	return pod
}

// install deploys upstream with a change, beside a Service that has its load balancer.
func install(t *testing.T, change func(*living, *installation)) *living {
	t.Helper()
	w := &living{Living: tooltest.NewBubbleLiving(t)}
	w.ConfigureRouter(w.Stack)
	w.Serve()
	in := &installation{
		managerConf: w.ConfText(), driverConf: w.ConfText(),
		managerArgs: []string{"--v=1", "--use-service-account-credentials=false", "--bind-address=127.0.0.1", "--cluster-cidr=10.244.0.0/16"},
		controller:  driverPod(upstreamDriver("--pvc-annotations"), "csi-attacher", "csi-provisioner", "csi-snapshotter", "csi-resizer", "livenessprobe"),
		nodes:       driverPod(upstreamDriver("--provide-controller-service=false"), "csi-node-driver-registrar", "livenessprobe"),
	}
	change(w, in)
	w.DeployOld(in.managerConf, in.managerArgs...)
	kubetest.Create(t, w.Kube.CoreV1().Secrets("cloud"), &v1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: "csi"}, Data: map[string][]byte{"cloud.conf": []byte(in.driverConf)},
	})
	kubetest.Create(t, w.Kube.AppsV1().Deployments("cloud"), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "controller"},
		Spec:       appsv1.DeploymentSpec{Selector: driverSelector, Template: v1.PodTemplateSpec{Spec: in.controller}},
	})
	w.deployNodePlugin("cloud", in.nodes)
	return w
}

func (w *living) deployNodePlugin(namespace string, pod v1.PodSpec) {
	kubetest.Create(w.T, w.Kube.AppsV1().DaemonSets(namespace), &appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Name: "nodes"},
		Spec:       appsv1.DaemonSetSpec{Selector: driverSelector, Template: v1.PodTemplateSpec{Spec: pod}},
	})
}

func withDriverImage(o *Options) { o.DriverImage = newDriver }

func addArgs(pod *v1.PodSpec, args ...string) {
	pod.Containers[0].Args = append(pod.Containers[0].Args, args...)
}

func (w *living) annotateNode(key string) {
	kubetest.Update(w.T, w.Kube.CoreV1().Nodes(), "blue-0", func(n *v1.Node) { metav1.SetMetaDataAnnotation(&n.ObjectMeta, key, "{}") })
}

func (w *living) annotateService(key string) {
	kubetest.Update(w.T, w.Kube.CoreV1().Services("shop"), "web", func(s *v1.Service) { metav1.SetMetaDataAnnotation(&s.ObjectMeta, key, "true") })
}

func (w *living) createClaim(annotation string) {
	kubetest.Create(w.T, w.Kube.CoreV1().PersistentVolumeClaims("shop"), &v1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Name: "data", Annotations: map[string]string{annotation: "x"}},
	})
}

func (w *living) createClass(name, provisioner string, parameters map[string]string) {
	kubetest.Create(w.T, w.Kube.StorageV1().StorageClasses(), &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: name}, Provisioner: provisioner, Parameters: parameters,
	})
}

func TestMigrate_KnownSettingsAreChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := install(t, func(w *living, in *installation) {
			addArgs(&in.controller, "--attach-mode=nova", "--with_topology=true")
			addArgs(&in.nodes, "--attach-mode", "nova")
			in.controller.Containers = append(in.controller.Containers, v1.Container{Name: "attacher-kube-rbac-proxy", Image: "registry.test/release@sha256:12"})
			in.nodes.InitContainers = []v1.Container{{Name: "wait", Image: "busybox"}}
			in.managerConf += "\n[KeyManager]\nkey-id=1\n"
			in.driverConf += "\n[LoadBalancer]\nprivate=true\n"
			w.annotateNode("csi.volume.kubernetes.io/nodeid")
			w.annotateService("meta.helm.sh/release-name")
			w.createClaim(block.DriverName + "/affinity")
			w.createClass("ours", block.DriverName, map[string]string{"type": "", "appendVolumeMetadata": "", "csi.storage.k8s.io/fstype": "xfs"})
			w.createClass("other", "ebs.csi.aws.com", map[string]string{"iops": "3000"})
		})
		code, out := w.migrate(withDriverImage)
		w.wants(code, out, exitChanges, "Nothing that works would stop.", "Add --apply to move.")
		if strings.Contains(out, "does not have these flags") {
			t.Errorf("a known flag is removed:\n%s", out)
		}
	})
}

func TestMigrate_UnknownSettingsAreNotChecked(t *testing.T) {
	for want, change := range map[string]func(*living, *installation){
		"cloud/occm has the unknown flag --colour, which is removed": func(_ *living, in *installation) {
			in.managerArgs = append(in.managerArgs, "--colour", "red")
		},
		"cloud/nodes has the unknown flag --colour, which is removed": func(_ *living, in *installation) { addArgs(&in.nodes, "--colour=red") },
		"cloud/controller has the unknown flag --second, which is removed": func(_ *living, in *installation) {
			second := upstreamDriver("--second")
			second.Name = "region-two"
			in.controller.Containers = append(in.controller.Containers, second)
		},
		"cloud/nodes has the unknown flag --scripted.": func(_ *living, in *installation) {
			in.nodes.Containers[0].Args = []string{"sh", "-c", "sleep 1; exec " + strings.Join(in.nodes.Containers[0].Args, " ") + " --scripted"}
		},
		"the flags of DaemonSet cloud/nodes could not be read": func(_ *living, in *installation) {
			in.nodes.Containers[0].Args = []string{"sh", "-c", "/bin/cinder-csi-plugin `cat /flags`"}
		},
		"unknown container mounter (registry.test/mounter:v1)": func(_ *living, in *installation) {
			in.nodes.Containers = append(in.nodes.Containers, v1.Container{Name: "mounter", Image: "registry.test/mounter:v1"})
		},
		"unknown container agent": func(_ *living, in *installation) {
			in.nodes.InitContainers = []v1.Container{{Name: "agent", Image: "agent", RestartPolicy: new(v1.ContainerRestartPolicyAlways)}}
		},
		"[LoadBalancer] colour is unknown":  func(_ *living, in *installation) { in.managerConf += "\n[LoadBalancer]\ncolour=red\n" },
		"[LoadBalancer] private is unknown": func(_ *living, in *installation) { in.managerConf += "\n[LoadBalancer]\nprivate=true\n" },
		"[BlockStorage] colour is unknown":  func(_ *living, in *installation) { in.driverConf += "\n[BlockStorage]\ncolour=red\n" },
		"[BlockStorage] private is unknown": func(_ *living, in *installation) { in.driverConf += "\n[BlockStorage]\nprivate=true\n" },
		"[Paint] is unknown":                func(_ *living, in *installation) { in.driverConf += "\n[Paint]\ncolour=red\n" },
		"the cloud.conf of DaemonSet cloud/nodes was not read": func(_ *living, in *installation) {
			in.nodes.Volumes[0].VolumeSource = v1.VolumeSource{HostPath: &v1.HostPathVolumeSource{Path: "/etc/config"}}
		},
		"Service shop/web: annotation loadbalancer.openstack.org/colour is unknown": func(w *living, _ *installation) {
			w.annotateService("loadbalancer.openstack.org/colour")
		},
		"Service shop/web: annotation loadbalancer.openstack.org/tls-colour is unknown": func(w *living, _ *installation) {
			w.annotateService("loadbalancer.openstack.org/tls-colour")
		},
		"connector-properties (Node blue-0) shows that direct attach": func(w *living, _ *installation) { w.annotateNode(connectorAnnotation) },
		"colour (Node blue-0) is unknown":                             func(w *living, _ *installation) { w.annotateNode(block.DriverName + "/colour") },
		"colour (PVC shop/data) is unknown":                           func(w *living, _ *installation) { w.createClaim(block.DriverName + "/colour") },
		`StorageClass fast has the unknown parameter "colour"`: func(w *living, _ *installation) {
			w.createClass("fast", block.DriverName, map[string]string{"colour": "red"})
		},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := install(t, change)
				code, out := w.migrate(withDriverImage)
				summary, _, _ := strings.Cut(out, "Controller manager: to move")
				w.wants(code, summary, exitChanges, "Not checked:", want)
				if strings.Contains(out, "Nothing that works would stop") || strings.Contains(out, "Add --apply to move") {
					t.Errorf("the move is called safe:\n%s", out)
				}
				_, out = w.migrate(withDriverImage, func(o *Options) { o.JSON = true })
				var got struct{ NotChecked []string }
				if err := json.NewDecoder(strings.NewReader(out)).Decode(&got); err != nil || len(got.NotChecked) != 1 || !strings.Contains(got.NotChecked[0], want) {
					t.Errorf("got %v and notChecked %q", err, got.NotChecked)
				}
			})
		})
	}
}

func TestMigrate_UnknownFlagInVariableIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := install(t, func(_ *living, in *installation) {
			addArgs(&in.nodes, "$(EXTRA)")
			in.nodes.Containers[0].Env = []v1.EnvVar{{Name: "EXTRA", Value: "--colour=red"}}
		})
		code, out := w.migrate(withDriverImage, func(o *Options) { o.Apply, o.Force, o.Only = true, true, []string{"csi"} })
		w.wants(code, out, exitChanges, "would not start with the flag --colour of DaemonSet cloud/nodes")
	})
}

func TestMigrate_DirectAttachIsRefused(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*installation)
		only   string
	}{
		"on the nodes":       {func(in *installation) { addArgs(&in.nodes, "--attach-mode=direct") }, "csi"},
		"on the controller":  {func(in *installation) { addArgs(&in.controller, "--attach-mode", "direct") }, "csi"},
		"with an underscore": {func(in *installation) { addArgs(&in.nodes, "--attach_mode=direct") }, "csi"},
		"left out by --only": {func(in *installation) { addArgs(&in.nodes, "--attach-mode=direct") }, "cloud/controller"},
		"in a variable of a second container": {func(in *installation) {
			second := upstreamDriver("--attach-mode=$(MODE)")
			second.Name, second.Env = "region-two", []v1.EnvVar{{Name: "MODE", Value: "direct"}}
			in.controller.Containers = append(in.controller.Containers, second)
		}, "csi"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := install(t, func(_ *living, in *installation) { tc.change(in) })
				code, out := w.migrate(withDriverImage, func(o *Options) { o.Apply, o.Force, o.Only = true, true, []string{tc.only} })
				w.wants(code, out, exitChanges, "would stop after the move: - Volumes could no longer be attached", "`underlay migrate --only ccm`")

				w.runPods()
				code, out = w.runMigrate(apply)
				w.wants(code, out, 0, "Nothing that works would stop.", "Underlay serves 2 nodes and 1 load balancer")
			})
		})
	}
}

// A management cluster runs the drivers of several clusters, each in its own namespace.
func TestMigrate_DirectAttachInOtherNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := install(t, func(w *living, _ *installation) {
			w.deployNodePlugin("other", driverPod(upstreamDriver("--attach-mode=direct")))
		})
		code, out := w.migrate(withDriverImage, func(o *Options) { o.Target.Namespace = "cloud" })
		w.wants(code, out, exitChanges, "Nothing that works would stop.")
	})
}
