package charts_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	csi "underlay/cmd/cinder-csi-plugin/app"
	"underlay/test/internal/helm"
)

const (
	driverChart      = "../../../charts/openstack-cinder-csi"
	driverManifests  = "../../../manifests/csi"
	driverController = "openstack-cinder-csi-controllerplugin"
	driverNode       = "openstack-cinder-csi-nodeplugin"
	// driverBefore leaves in a cluster what the chart of kubernetes/cloud-provider-openstack does.
	driverBefore = "testdata/csi/before"
	// driverImage is the flag that an upgrade needs.
	driverImage = "--set=csi.plugin.image.repository=registry.example.com/underlay/csi,csi.plugin.image.tag=v1"
)

var update = flag.Bool("update", false, "write the table in the README of the driver's chart")

func driverRelease(values string, files ...string) helm.Release {
	return helm.Release{Name: "cinder-csi", Namespace: "kube-system", Chart: driverChart, Files: files, Values: values}
}

// driverPods are the pods of the controller and of the nodes.
func driverPods(t *testing.T, objects []runtime.Object) (controller, node v1.PodSpec) {
	t.Helper()
	return helm.Find[*appsv1.Deployment](t, objects, driverController).Spec.Template.Spec, helm.Find[*appsv1.DaemonSet](t, objects, driverNode).Spec.Template.Spec
}

// manifest reads the nth document of a file of manifests/csi.
func manifest[T any](t *testing.T, file string, n int) T {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(driverManifests, file))
	if err != nil {
		t.Fatal(err)
	}
	var object T
	if err := yaml.UnmarshalStrict([]byte(strings.Split(string(content), "\n---\n")[n]), &object); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return object
}

// TestDriverChart_MatchesManifests: who installs the driver in the one way or the other gets the same pods and rights.
func TestDriverChart_MatchesManifests(t *testing.T) {
	values := "secret: {enabled: true}\ncsi: {plugin: {volumes: [], nodePlugin: {cloudConfig: '# none'}}}"
	objects := helm.Render(t, driverRelease(values)).Objects
	deployment, wantDeployment := helm.Find[*appsv1.Deployment](t, objects, driverController), manifest[appsv1.Deployment](t, "controller.yaml", 0)
	controller, node := driverPods(t, objects)
	environment := map[string]string{"CLUSTER_NAME": "kubernetes"}
	same(t, "controller", describe(controller, nil), describe(wantDeployment.Spec.Template.Spec, environment))
	same(t, "node", describe(node, nil), describe(manifest[appsv1.DaemonSet](t, "node.yaml", 0).Spec.Template.Spec, nil))
	same(t, "replicas", deployment.Spec.Replicas, wantDeployment.Spec.Replicas)
	same(t, "strategy", deployment.Spec.Strategy, wantDeployment.Spec.Strategy)
	same(t, "update of nodes", helm.Find[*appsv1.DaemonSet](t, objects, driverNode).Spec.UpdateStrategy, manifest[appsv1.DaemonSet](t, "node.yaml", 0).Spec.UpdateStrategy)
	budget := helm.Find[*policyv1.PodDisruptionBudget](t, objects, driverController)
	same(t, "disruption budget", budget.Spec.MaxUnavailable, manifest[policyv1.PodDisruptionBudget](t, "controller.yaml", 1).Spec.MaxUnavailable)
	same(t, "budget's selector", budget.Spec.Selector, deployment.Spec.Selector)
	object, want := helm.Find[*storagev1.CSIDriver](t, objects, "cinder.csi.openstack.org").Spec, manifest[storagev1.CSIDriver](t, "csi-driver.yaml", 0).Spec
	want.VolumeLifecycleModes = []storagev1.VolumeLifecycleMode{storagev1.VolumeLifecyclePersistent, storagev1.VolumeLifecycleEphemeral} // of old releases, for good
	same(t, "CSIDriver", object, want)

	var rules []rbacv1.PolicyRule
	for _, sidecar := range []string{"provisioner", "attacher", "resizer", "snapshotter"} {
		rules = append(rules, helm.Find[*rbacv1.ClusterRole](t, objects, "csi-"+sidecar+"-role").Rules...)
	}
	same(t, "rights", rights(rules), rights(manifest[rbacv1.ClusterRole](t, "cluster-role.yaml", 0).Rules))
	same(t, "rights in the namespace", rights(helm.Find[*rbacv1.Role](t, objects, "csi-cinder-controller").Rules), rights(manifest[rbacv1.Role](t, "role.yaml", 0).Rules))
}

// mount fails with the option _netdev if it cannot write its table, and the node plugin's root is read-only.
func TestDriverChart_MountTableIsWritable(t *testing.T) {
	table, other := v1.EnvVar{Name: "LIBMOUNT_UTAB", Value: "/tmp/utab"}, v1.EnvVar{Name: "NO_PROXY", Value: "169.254.169.254"}
	same(t, "manifest", manifest[appsv1.DaemonSet](t, "node.yaml", 0).Spec.Template.Spec.Containers[0].Env, []v1.EnvVar{table})
	for extraEnv, want := range map[string][]v1.EnvVar{
		"[]": {table},
		"[{name: NO_PROXY, value: 169.254.169.254}]": {table, other},
		"[{name: LIBMOUNT_UTAB, value: /tmp/own}]":   {{Name: table.Name, Value: "/tmp/own"}},
	} {
		_, node := driverPods(t, helm.Render(t, driverRelease("csi: {plugin: {extraEnv: "+extraEnv+"}}")).Objects)
		same(t, "extraEnv: "+extraEnv, node.Containers[0].Env, want)
	}
}

func same(t *testing.T, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s: manifests -, chart +\n%s", what, diff)
	}
}

// rights are rules as a set.
func rights(rules []rbacv1.PolicyRule) []string {
	all := map[string]bool{}
	for _, rule := range rules {
		for _, resource := range rule.Resources {
			for _, verb := range rule.Verbs {
				all[strings.Join(rule.APIGroups, ",")+"/"+resource+" "+verb] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// describe is what a pod does, without the names that its author chose.
func describe(pod v1.PodSpec, environment map[string]string) map[string]any {
	sources := map[string]string{}
	for _, volume := range pod.Volumes {
		source := volume.VolumeSource
		if source.ConfigMap != nil {
			source.ConfigMap = &v1.ConfigMapVolumeSource{}
		}
		text, err := json.Marshal(source)
		sources[volume.Name] = fmt.Sprint(string(text), err)
	}
	all := map[string]any{
		"pod": v1.PodSpec{
			SecurityContext: pod.SecurityContext, HostNetwork: pod.HostNetwork, DNSPolicy: pod.DNSPolicy, PriorityClassName: pod.PriorityClassName, Tolerations: pod.Tolerations,
			NodeSelector: pod.NodeSelector, ServiceAccountName: pod.ServiceAccountName, AutomountServiceAccountToken: pod.AutomountServiceAccountToken,
			TerminationGracePeriodSeconds: pod.TerminationGracePeriodSeconds,
		},
	}
	for _, c := range pod.Containers {
		mounts := map[string]string{}
		for _, m := range c.VolumeMounts {
			if m.MountPath != "/etc/kubernetes" { // a second place of cloud.conf, for old ones
				mounts[m.MountPath] = fmt.Sprint(sources[m.Name], m.ReadOnly, m.MountPropagation != nil)
			}
		}
		probe := ""
		if c.LivenessProbe != nil {
			get := *c.LivenessProbe.HTTPGet
			probe = fmt.Sprint(get.Host, get.Path, port(c), c.LivenessProbe.InitialDelaySeconds, c.LivenessProbe.PeriodSeconds, c.LivenessProbe.TimeoutSeconds, c.LivenessProbe.FailureThreshold)
		}
		all[c.Name] = map[string]any{
			"image": c.Image, "args": arguments(c, environment), "probe": probe, "mounts": mounts, "security": c.SecurityContext, "resources": c.Resources,
			"policy": c.ImagePullPolicy, "command": c.Command, "termination message": c.TerminationMessagePolicy,
		}
	}
	return all
}

// arguments are those of a container in order of their names, with its environment filled in. The log level of sidecars is the chart's alone.
func arguments(c v1.Container, environment map[string]string) []string {
	environment = maps.Clone(environment)
	for _, e := range c.Env {
		if environment == nil {
			environment = map[string]string{}
		}
		environment[e.Name] = e.Value
	}
	args := slices.DeleteFunc(slices.Clone(c.Args), func(arg string) bool { return strings.HasPrefix(arg, "--v=") && c.Name != "cinder-csi-plugin" })
	for i, arg := range args {
		args[i] = os.Expand(strings.NewReplacer("$(", "${", ")", "}").Replace(arg), func(name string) string { return environment[name] })
	}
	slices.Sort(args)
	return args
}

// port is where a container's probe goes.
func port(c v1.Container) int {
	for _, p := range c.Ports {
		if p.Name == c.LivenessProbe.HTTPGet.Port.StrVal {
			return int(p.ContainerPort)
		}
	}
	return c.LivenessProbe.HTTPGet.Port.IntValue()
}

// TestDriverChart_UserValues: values files as people have them make pods that can run, and mean what they meant.
func TestDriverChart_UserValues(t *testing.T) {
	for file, fragments := range map[string][]string{
		"rke2.yaml": {
			"node-volume-attach-limit = 20\n", "replicas: 3\n", "name: cinder-ssd\n", "cpu: 25m\n", "secretName: cinder-csi-cloud-config\n", "requiredDuringSchedulingIgnoredDuringExecution", "!csi-cinder-sc-delete",
		},
		"capi.yaml": {
			"value: team-a-production\n", `"mirror.example.org/k8s/sig-storage/csi-provisioner:v5.3.0"`, `"registry.example.com/underlay/csi:v1"`, "!k8scloudprovider", "# snapshotController",
			"# nodes use the default settings",
		},
		"first-charts.yaml": {"value: /etc/config/cloud-config\n", "allowVolumeExpansion: false\n", "is-default-class"},
		"host.yaml": {
			"--kubelet-registration-path=/var/lib/k0s/kubelet/plugins/cinder.csi.openstack.org/csi.sock\n", "path: /var/lib/k0s/kubelet/plugins_registry\n", "value: /etc/config/cloud-config\n", "--pvc-annotations\n",
			"--with-topology=false\n", "!Topology=", "value: of-the-environment\n", "!value: kubernetes\n", "path: /etc/config\n", "runAsUser: 0\n", "maxSurge: 1\n", "is-default-class",
		},
		"magnum.yaml": {"value: /etc/config/cloud.conf\n", "mountPath: /etc/kubernetes/certs/ca-bundle.crt\n", "mountPath: /etc/kubernetes/config/\n", "secretName: magnum-cloud-config\n"},
		"injected.yaml": {
			"--leader-election-namespace=storage\n", `namespace: "storage"`, "--kube-api-qps=20\n", "--workers=20\n", "--user-agent=cinder-csi\n", "containerPort: 8080\n", "!csi-snapshotter:", "- secrets\n", "type: Recreate\n",
			"vault.hashicorp.com/agent-inject: \"true\"\n", "runAsUser: 1000\n", "# unheardOf", "!name: cloud-config", "keystone.example.org\n",
		},
	} {
		t.Run(file, func(t *testing.T) {
			rendered := helm.Render(t, driverRelease("", filepath.Join("testdata/csi/values", file)), driverImage)
			for _, fragment := range fragments {
				text, isNote := strings.CutPrefix(fragment, "# ")
				text, isAbsent := strings.CutPrefix(text, "!")
				if where := map[bool]string{true: rendered.Notes, false: rendered.Manifest}[isNote]; strings.Contains(where, text) == isAbsent {
					t.Errorf("%q: found %t in\n%s", text, isAbsent, where)
				}
			}
			controller, node := driverPods(t, rendered.Objects)
			runs(t, controller)
			runs(t, node)
			config := helm.Find[*v1.ConfigMap](t, rendered.Objects, driverNode).Data["cloud.conf"]
			if text := fmt.Sprint(node, config); strings.Contains(text, "hidden") || strings.Contains(text, "Global") || strings.Contains(text, "secretName") {
				t.Errorf("nodes have credentials: %s", text)
			}
		})
	}
}

// runs says what keeps a pod from running: arguments that the driver does not know, a mount without a volume, a probe that nobody answers.
func runs(t *testing.T, pod v1.PodSpec) {
	t.Helper()
	for _, c := range pod.Containers {
		mounts(t, c, pod.Volumes)
		if c.Name != "cinder-csi-plugin" {
			continue
		}
		command := csi.NewCommand()
		if err := command.ParseFlags(arguments(c, nil)); err != nil {
			t.Errorf("the driver does not start: %v", err)
		}
		// Of arguments that are given twice the last one counts.
		endpoints := slices.DeleteFunc(slices.Clone(c.Args), func(arg string) bool { return !strings.HasPrefix(arg, "--http-endpoint=") })
		if served := endpoints[len(endpoints)-1]; !strings.HasSuffix(served, fmt.Sprint(":", port(c))) {
			t.Errorf("the probe asks at port %d, the driver has %s", port(c), served)
		}
	}
}

// mounts says which of them keep a container from starting: one without a volume, or one in a folder that is read-only itself.
func mounts(t *testing.T, c v1.Container, volumes []v1.Volume) {
	t.Helper()
	for _, mount := range c.VolumeMounts {
		if !slices.ContainsFunc(volumes, func(v v1.Volume) bool { return v.Name == mount.Name }) {
			t.Errorf("%s mounts %s, which is no volume", c.Name, mount.Name)
		}
		for _, outer := range c.VolumeMounts {
			if outer.ReadOnly && strings.HasPrefix(mount.MountPath, outer.MountPath+"/") {
				t.Errorf("%s mounts %s, but %s is read-only", c.Name, mount.MountPath, outer.MountPath)
			}
		}
	}
}

// TestDriverChart_InvalidValues: a wrong type is an error that says what is right.
func TestDriverChart_InvalidValues(t *testing.T) {
	for values, want := range map[string]string{
		"csi: {plugin: {controllerPlugin: {replicas: many}}}":         "/csi/plugin/controllerPlugin/replicas",
		"secret: {enabled: sometimes}":                                "/secret/enabled",
		"csi: {plugin: {extraArgs: 'a: b'}}":                          "csi.plugin.extraArgs is not a list of arguments",
		"csi: {attacher: {extraArgs: \"- --a: b\\n- --c\"}}":          "csi.attacher.extraArgs has an item that is not a string",
		"csi: {plugin: {volumes: [{name: a, emptyDir: {}}, {}]}}":     "",
		"csi: null\nsecret: null\nstorageClass: null\nglobal: {a: b}": "",
	} {
		_, err := helm.TryRender(t, driverRelease(values))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
}

// TestDriverChart_ValuesDocumented: values.yaml, its copy for --reuse-values, the schema and the README have the same values in the same words.
func TestDriverChart_ValuesDocumented(t *testing.T) {
	read := func(name string) string {
		content, err := os.ReadFile(filepath.Join(driverChart, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	text := read("values.yaml")
	if read("files/values.yaml") != text {
		t.Errorf("files/values.yaml is another: cp values.yaml files/values.yaml")
	}
	rules, err := os.ReadFile("../../../manifests/monitoring/rules.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if read("files/rules.yaml") != string(rules) {
		t.Errorf("files/rules.yaml is another: cp manifests/monitoring/rules.yaml charts/openstack-cinder-csi/files")
	}
	var values map[string]any
	var schema property
	if err := yaml.UnmarshalStrict([]byte(text), &values); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(read("values.schema.json")), &schema); err != nil {
		t.Fatal(err)
	}
	comments := strings.Join(strings.Fields(strings.ReplaceAll(text, "# ", "")), " ")
	var table strings.Builder
	table.WriteString("| Value | Default | Meaning |\n|---|---|---|\n")
	schema.explain(t, &table, "", values, comments)
	const mark = "-update -->\n"
	page := read("README.md")
	before, after, _ := strings.Cut(page, mark)
	if want := "\n" + table.String(); after != want {
		if !*update {
			t.Fatal("the table in the README is old: go test ./test/install/charts -run TestDriverChart_ValuesDocumented -update")
		}
		if err := os.WriteFile(filepath.Join(driverChart, "README.md"), []byte(before+mark+want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// property is what a schema says of one value.
type property struct {
	Description string
	Properties  map[string]property
}

// explain writes a line of the table for each value, and compares the schema with what values.yaml has.
func (p property) explain(t *testing.T, table *strings.Builder, path string, values map[string]any, comments string) {
	t.Helper()
	if got, want := slices.Sorted(maps.Keys(p.Properties)), slices.Sorted(maps.Keys(values)); !slices.Equal(got, want) {
		t.Errorf("%s: the schema has %q, values.yaml %q", path, got, want)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Properties)) {
		value := p.Properties[name]
		if value.Description == "" || !strings.Contains(comments, value.Description) {
			t.Errorf("%s%s: values.yaml does not say %q", path, name, value.Description)
		}
		if section, ok := values[name].(map[string]any); ok && value.Properties != nil {
			fmt.Fprintf(table, "| `%s%s` | | %s |\n", path, name, value.Description)
			value.explain(t, table, path+name+".", section, comments)
			continue
		}
		standard, err := json.Marshal(values[name])
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(table, "| `%s%s` | `%s` | %s |\n", path, name, standard, value.Description)
	}
}

// TestDriverChart_Dashboard: each figure is one that the driver has.
func TestDriverChart_Dashboard(t *testing.T) {
	values := "csi: {plugin: {podMonitor: {enabled: true}, prometheusRule: {enabled: true, additionalLabels: {release: prometheus}}, dashboard: {enabled: true}}}"
	rendered := helm.Render(t, driverRelease(values))
	content := helm.Find[*v1.ConfigMap](t, rendered.Objects, "openstack-cinder-csi-dashboard").Data["underlay-volumes.json"]
	if !json.Valid([]byte(content)) {
		t.Fatal("the dashboard is no JSON")
	}
	reference, err := os.ReadFile("../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`(underlay|openstack)_[a-z_]+_[a-z]+`).FindAllString(content, -1)
	for _, name := range names {
		if name = regexp.MustCompile("_(count|bucket)$").ReplaceAllString(name, ""); !strings.Contains(string(reference), "|`"+name+"`|") {
			t.Errorf("there is no metric %s", name)
		}
	}
	if len(names) < 8 || !strings.Contains(rendered.Manifest, "alert: UnderlayVolumesNeedSomebody") || strings.Contains(rendered.Manifest, "alert: UnderlayRoutesMissing") {
		t.Errorf("%d metrics, and the alerts of\n%s", len(names), rendered.Manifest)
	}
}

// TestDriverChart_Release: a release of the other chart becomes this one, goes back, comes again and leaves, with either helm.
func TestDriverChart_Release(t *testing.T) {
	for _, version := range []helm.Version{helm.V3, helm.V4} {
		t.Run(string(version), func(t *testing.T) {
			cluster := helm.Start(t, version)
			before, after := driverRelease(""), driverRelease("")
			before.Chart = driverBefore
			cluster.Install(t, before)
			kept := identities(t, cluster)

			cluster.Upgrade(t, after, "--reuse-values", driverImage)
			same(t, "what was recreated", identities(t, cluster), kept)
			controller, node := livePods(t, cluster)
			if len(controller.Containers) != 5 || len(node.Containers) != 1 || controller.Containers[2].Image != "registry.k8s.io/sig-storage/csi-attacher:v4.10.0" {
				t.Errorf("something of the old pods stayed, or went: %v, %v", controller.Containers, node.Containers)
			}
			if source := volume(controller, "cloud-config").HostPath; source == nil || source.Path != "/etc/kubernetes" {
				t.Errorf("cloud.conf of the host is looked for at %v", source)
			}

			cluster.Rollback(t, before, 1)
			same(t, "what was recreated", identities(t, cluster), kept)
			controller, node = livePods(t, cluster)
			for _, c := range slices.Concat(controller.Containers, node.Containers) {
				if c.Command != nil || c.LivenessProbe != nil || strings.HasPrefix(c.Image, "registry.example.com") || len(controller.Containers)+len(node.Containers) != 5 {
					t.Errorf("something of the new pods stayed: %+v", c)
				}
			}

			after.Values = "csi: {plugin: {podMonitor: {enabled: true}, prometheusRule: {enabled: true}, dashboard: {enabled: true}}}\nstorageclass: {}"
			upgraded := cluster.Upgrade(t, after, "--reset-then-reuse-values", driverImage)
			same(t, "what was recreated", identities(t, cluster), kept)
			if !strings.Contains(upgraded.Notes, "Did you mean storageClass?") { // what had no effect before keeps nobody from an upgrade
				t.Errorf("a misspelt value is not named: %s", upgraded.Notes)
			}
			cluster.Uninstall(t, after)
			if left := identities(t, cluster); len(left) != 0 {
				t.Errorf("left behind: %v", left)
			}
		})
	}
}

// TestDriverChart_UpgradeUserValues: their release of the other chart, in a namespace of its own, becomes this one with the same file.
func TestDriverChart_UpgradeUserValues(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	namespace := &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "storage"}}
	if _, err := cluster.Client.CoreV1().Namespaces().Create(t.Context(), namespace, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	secret := &v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "cloud-config"}, StringData: map[string]string{"cloud.conf": "[Global]\npassword=hidden\n[BlockStorage]\nnode-volume-attach-limit=7"}}
	if _, err := cluster.Client.CoreV1().Secrets("storage").Create(t.Context(), secret, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	for file, config := range map[string]string{"rke2.yaml": "limit = 20", "capi.yaml": "limit=7", "first-charts.yaml": "", "host.yaml": "/etc/config/cloud-config", "injected.yaml": "/etc/kubernetes/cloud.conf"} {
		t.Run(file, func(t *testing.T) {
			release := driverRelease("", filepath.Join("testdata/csi/values", file))
			release.Namespace = "storage"
			cluster.Run(t, "install", release.Name, driverBefore, "--namespace", "storage", "--values", release.Files[0])
			kept := identities(t, cluster)
			upgraded := cluster.Upgrade(t, release, driverImage)
			now := identities(t, cluster)
			maps.DeleteFunc(now, func(name string, _ types.UID) bool { return kept[name] == "" }) // classes of the user's
			same(t, "what was recreated", now, kept)
			got := nodeConf(t, upgraded)
			if strings.Contains(got, "hidden") {
				t.Errorf("nodes are told %s", got)
			}
			if controller, _ := driverPods(t, upgraded.Objects); file == "host.yaml" || file == "injected.yaml" {
				got = variable(controller.Containers[0], "CLOUD_CONFIG")
			}
			if !strings.Contains(got, config) {
				t.Errorf("got %s, want %s", got, config)
			}
			cluster.Uninstall(t, release)
		})
	}
}

// identities are the objects of a release whose names others know, or which cannot be changed, with their UIDs.
func identities(t *testing.T, cluster helm.Cluster) map[string]types.UID {
	t.Helper()
	all := map[string]types.UID{}
	add := func(kind string, list runtime.Object, err error) {
		if err != nil {
			t.Fatal(err)
		}
		if err := meta.EachListItem(list, func(o runtime.Object) error {
			object, err := meta.Accessor(o)
			if err == nil && strings.Contains(object.GetName(), "cinder") || strings.HasPrefix(object.GetName(), "csi-") {
				all[kind+" "+object.GetName()] = object.GetUID()
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	ctx, none := t.Context(), metav1.ListOptions{}
	deployments, err := cluster.Client.AppsV1().Deployments("").List(ctx, none)
	add("Deployment", deployments, err)
	daemons, err := cluster.Client.AppsV1().DaemonSets("").List(ctx, none)
	add("DaemonSet", daemons, err)
	accounts, err := cluster.Client.CoreV1().ServiceAccounts("").List(ctx, none)
	add("ServiceAccount", accounts, err)
	drivers, err := cluster.Client.StorageV1().CSIDrivers().List(ctx, none)
	add("CSIDriver", drivers, err)
	classes, err := cluster.Client.StorageV1().StorageClasses().List(ctx, none)
	add("StorageClass", classes, err)
	roles, err := cluster.Client.RbacV1().ClusterRoles().List(ctx, none)
	add("ClusterRole", roles, err)
	bindings, err := cluster.Client.RbacV1().ClusterRoleBindings().List(ctx, none)
	add("ClusterRoleBinding", bindings, err)
	return all
}

// livePods are the pods of the release, as the API server has them.
func livePods(t *testing.T, cluster helm.Cluster) (controller, node v1.PodSpec) {
	t.Helper()
	deployment, err := cluster.Client.AppsV1().Deployments("kube-system").Get(t.Context(), driverController, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	daemon, err := cluster.Client.AppsV1().DaemonSets("kube-system").Get(t.Context(), driverNode, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return deployment.Spec.Template.Spec, daemon.Spec.Template.Spec
}

func volume(pod v1.PodSpec, name string) v1.VolumeSource {
	for _, volume := range pod.Volumes {
		if volume.Name == name {
			return volume.VolumeSource
		}
	}
	return v1.VolumeSource{}
}
