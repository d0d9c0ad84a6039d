package charts_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	ccm "underlay/cmd/openstack-cloud-controller-manager/app"
	"underlay/pkg/config"
	"underlay/test/internal/helm"
)

const (
	controllerChart = "../../../charts/openstack-cloud-controller-manager"
	controllerData  = "testdata/controller-manager"
	controllerName  = "openstack-cloud-controller-manager"
	// controllerImage is the flag that an upgrade needs.
	controllerImage = "--set=image.repository=registry.example.com/underlay/ccm,image.tag=v1"
)

func controllerRelease(values string, files ...string) helm.Release {
	return helm.Release{Name: "openstack-ccm", Namespace: "kube-system", Chart: controllerChart, Files: files, Values: values}
}

// TestControllerChart_MatchesManifests: who installs it in the one way or the other gets the same pods.
func TestControllerChart_MatchesManifests(t *testing.T) {
	content, err := os.ReadFile("../../../manifests/daemonset/daemonset.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var want appsv1.DaemonSet
	if err := yaml.UnmarshalStrict(content, &want); err != nil {
		t.Fatal(err)
	}
	got := helm.Find[*appsv1.DaemonSet](t, helm.Render(t, controllerRelease("cluster: {cidr: 10.244.0.0/16}")).Objects, controllerName)
	container := &got.Spec.Template.Spec.Containers[0]
	// The manifests leave these to cloud.conf and the defaults: all controllers, and routes with a section [Route].
	container.Args = slices.DeleteFunc(container.Args, func(arg string) bool {
		return arg == "--configure-cloud-routes=true" || arg == "--controllers=cloud-node,cloud-node-lifecycle,route,service"
	})
	environment := map[string]string{"CLUSTER_CIDR": "10.244.0.0/16", "CLUSTER_NAME": "kubernetes"}
	same(t, "pod", describe(got.Spec.Template.Spec, nil), describe(want.Spec.Template.Spec, environment))
	same(t, "affinity", got.Spec.Template.Spec.Affinity, want.Spec.Template.Spec.Affinity)
	same(t, "limit of the heap", variable(*container, "GOMEMLIMIT"), variable(want.Spec.Template.Spec.Containers[0], "GOMEMLIMIT"))
	same(t, "update", got.Spec.UpdateStrategy, want.Spec.UpdateStrategy)
	same(t, "time until ready", got.Spec.MinReadySeconds, want.Spec.MinReadySeconds)
}

func variable(c v1.Container, name string) string {
	for _, e := range c.Env {
		if e.Name == name {
			return e.Value
		}
	}
	return ""
}

// TestControllerChart_UserValues: values files as people have them make pods that can run, and mean what they meant.
func TestControllerChart_UserValues(t *testing.T) {
	for file, fragments := range map[string][]string{
		"rke2.yaml": {
			"--cluster-name=blue-of-kube-system\n", "value: 56MiB\n", "secretName: rke2-cloud-config\n", "node-role.kubernetes.io/control-plane: \"true\"\n", "!kind: Secret", "!provider-os",
			"# cloudConfig.secretName is not a value of this chart, and has no effect.", "# wait for the Secret rke2-cloud-config in namespace kube-system",
		},
		"capi.yaml": {
			"--concurrent-service-syncs=5\n", "--bind-address=0.0.0.0\n", "example.org/configuration-hash: 5f1c\n", "release: prometheus\n", "kind: ServiceMonitor", "!CriticalAddonsOnly", "#! wait for the Secret",
		},
		"first-charts.yaml": {
			"node-role.kubernetes.io/master: \"true\"\n", "!nodeAffinity", "runAsUser: 0\n", "!runAsNonRoot", "path: /etc/ssl/certs\n", "path: /etc/kubernetes/pki\n", "!defaultMode", "!k8scloudprovider", "cpu: 20m\n", "!GOMEMLIMIT",
		},
		"injected.yaml": {
			"vault.hashicorp.com/agent-inject: \"true\"\n", "team: platform\n", "--controllers=*,-route\n", "containerPort: 10358\n", "!cloud-config-volume", "value: of-the-environment\n", "!value: kubernetes\n",
			"name: \"mirror\"\n", "priorityClassName: \"system-node-critical\"", "name: \"system:openstack-ccm\"",
		},
	} {
		t.Run(file, func(t *testing.T) {
			rendered := helm.Render(t, controllerRelease("", filepath.Join(controllerData, "values", file)), controllerImage)
			for _, fragment := range fragments {
				text, isNote := strings.CutPrefix(fragment, "#")
				text, isAbsent := strings.CutPrefix(strings.TrimPrefix(text, " "), "!")
				if where := map[bool]string{true: rendered.Notes, false: rendered.Manifest}[isNote]; strings.Contains(where, strings.TrimPrefix(text, " ")) == isAbsent {
					t.Errorf("%q: found %t in\n%s", text, isAbsent, where)
				}
			}
			pod := helm.Find[*appsv1.DaemonSet](t, rendered.Objects, controllerName).Spec.Template.Spec
			starts(t, pod)
			if strings.Contains(rendered.Manifest, "kind: Secret\n") {
				secret := helm.Find[*v1.Secret](t, rendered.Objects, "cloud-config")
				if _, report := config.Read(strings.NewReader(string(secret.Data["cloud.conf"])), "cloud.conf", config.Env{}); report.Err() != nil {
					t.Errorf("%v in\n%s", report.Err(), secret.Data["cloud.conf"])
				}
			}
		})
	}
}

// starts says what keeps the controller manager from running: arguments that it does not know, a mount without a volume, a probe that nobody answers.
func starts(t *testing.T, pod v1.PodSpec) {
	t.Helper()
	c := pod.Containers[0]
	flags := ccm.NewCommand(nil).Flags()
	if err := flags.Parse(arguments(c, nil)); err != nil {
		t.Errorf("it does not start: %v", err)
	}
	if served := flags.Lookup("secure-port").Value.String(); served != fmt.Sprint(port(c)) {
		t.Errorf("the probe asks at port %d, and %s is served", port(c), served)
	}
	mounts(t, c, pod.Volumes)
}

// TestCloudConfFromValues: each text arrives as it is written, whatever its characters.
func TestCloudConfFromValues(t *testing.T) {
	values := `
cloudConfig:
  global: {auth-url: "https://keystone.example.org", username: kubernetes, password: "a\"b\\c\td;e#f é%d", tenant-id: 12345678, region: null}
  loadBalancer: {create-monitor: true}
  loadBalancerClass: {internal: {floating-network-id: 9be23551-38e2-4d27-b5ea-ea2ea1321bd6}}`
	secret := helm.Find[*v1.Secret](t, helm.Render(t, controllerRelease(values)).Objects, "cloud-config")
	read, report := config.Read(strings.NewReader(string(secret.Data["cloud.conf"])), "cloud.conf", config.Env{})
	if report.Err() != nil {
		t.Fatal(report.Err())
	}
	same(t, "password", read.Global.Password, "a\"b\\c\td;e#f é%d")
	same(t, "project", read.Global.TenantID, "12345678")
	same(t, "monitor", read.LoadBalancer.CreateMonitor, true)
	same(t, "class", read.LoadBalancerClasses["internal"].FloatingNetworkID, "9be23551-38e2-4d27-b5ea-ea2ea1321bd6")
	if read.Route.Present {
		t.Error("there is a section [Route], which asks for pod routes")
	}
}

// TestBothCharts_ReadValuesAlike: the templates that read values are the same in both charts, so that neither lacks what the other learnt.
func TestBothCharts_ReadValuesAlike(t *testing.T) {
	for _, file := range []string{"_values.tpl", "_installed.tpl", "_secret.tpl", "_image.tpl", "_numbers.tpl", "_hosted.tpl", "_logins.tpl"} {
		var texts []string
		for _, chart := range []string{controllerChart, driverChart} {
			content, err := os.ReadFile(filepath.Join(chart, "templates", file))
			if err != nil {
				t.Fatal(err)
			}
			texts = append(texts, strings.ReplaceAll(string(content), filepath.Base(chart)+".", ""))
		}
		same(t, file, texts[0], texts[1])
	}
}

// TestControllerChart_InvalidValues: a wrong type is an error that says what is right.
func TestControllerChart_InvalidValues(t *testing.T) {
	for values, want := range map[string]string{
		"cluster: {allowCIDR: true}":                      "/cluster/allowCIDR",
		"cluster: {allowCIDR: 10.244.0.0}":                "/cluster/allowCIDR",
		"cluster: {allowCIDR: '10.244.0.0/16,fd00::/56'}": "",
		"enabledControllers: route":                       "/enabledControllers",
		"controllerExtraArgs: 'cluster-name: blue'":       "controllerExtraArgs is not a list of arguments",
		"cloudConfig: null\nsecret: null\nunknown: {}":    "",
		"cluster: null\nimage: null\nglobal: {a: b}":      "",
		"enabledControllers: null\ntolerations: null":     "",
		"serviceMonitor: null\npodSecurityContext: null":  "",
	} {
		_, err := helm.TryRender(t, controllerRelease(values))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
}

// TestControllerChart_ValuesDocumented: values.yaml, the schema and the README have the same values in the same words, and the
// files of the chart are those of the tree.
func TestControllerChart_ValuesDocumented(t *testing.T) {
	read := func(name string) string {
		content, err := os.ReadFile(filepath.Join(controllerChart, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	text := read("values.yaml")
	var values map[string]any
	if err := yaml.UnmarshalStrict([]byte(text), &values); err != nil {
		t.Fatal(err)
	}
	var schema property
	if err := json.Unmarshal([]byte(read("values.schema.json")), &schema); err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	table.WriteString("\n| Value | Default | Meaning |\n|---|---|---|\n")
	schema.explain(t, &table, "", values, strings.Join(strings.Fields(strings.ReplaceAll(text, "# ", "")), " "))
	const mark = "-update -->\n"
	intro, _, _ := strings.Cut(read("README.md"), mark)
	rules, err := os.ReadFile("../../../manifests/monitoring/rules.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"README.md": intro + mark + table.String(), "files/values.yaml": text, "files/rules.yaml": string(rules),
		"files/policy.yaml": read("../../manifests/admission-policy/policy.yaml"),
	} {
		if *update {
			if err := os.WriteFile(filepath.Join(controllerChart, name), []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if read(name) != want {
			t.Errorf("%s is old: go test ./test/install/charts -run TestControllerChart_ValuesDocumented -update", name)
		}
	}
}

// TestControllerChart_Dashboard: each figure is one that the controller manager has.
func TestControllerChart_Dashboard(t *testing.T) {
	rendered := helm.Render(t, controllerRelease("prometheusRule: {enabled: true}\ndashboard: {enabled: true, additionalLabels: {folder: cloud}}"))
	content := helm.Find[*v1.ConfigMap](t, rendered.Objects, controllerName+"-dashboard").Data["underlay.json"]
	if !json.Valid([]byte(content)) {
		t.Fatal("the dashboard is no JSON")
	}
	reference, err := os.ReadFile("../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`(underlay|openstack_api|cloudprovider_openstack)_[a-z_]+_[a-z]+`).FindAllString(content, -1)
	for _, name := range names {
		name = regexp.MustCompile("_(count|bucket|sum)$").ReplaceAllString(name, "")
		if !strings.Contains(string(reference), "|`"+name+"`|") {
			t.Errorf("there is no metric %s", name)
		}
	}
	if !strings.Contains(content, "underlay_service_not_ready") || !strings.Contains(rendered.Manifest, "alert: UnderlayServiceNotReady") {
		t.Error("Services that are not served as asked lack their panel or their alert")
	}
	if len(names) < 15 || !strings.Contains(rendered.Manifest, "alert: UnderlayRoutesMissing") || strings.Contains(rendered.Manifest, "alert: UnderlayVolumesNeedSomebody") {
		t.Errorf("%d metrics, and the alerts of\n%s", len(names), rendered.Manifest)
	}
}

// TestControllerChart_Release: a release of the other chart becomes this one, goes back, comes again and leaves, with either helm.
func TestControllerChart_Release(t *testing.T) {
	for version, namespace := range map[helm.Version]string{helm.V3: "kube-system", helm.V4: "openstack-system"} {
		t.Run(string(version), func(t *testing.T) {
			cluster := helm.Start(t, version)
			before := controllerRelease("cloudConfig: {global: {auth-url: https://keystone.example.org}}\nserviceMonitor: {enabled: true}")
			before.Namespace, before.Chart = namespace, controllerData+"/before"
			after := before
			after.Chart = controllerChart
			cluster.Install(t, before)
			first := liveController(t, cluster, namespace)

			cluster.Upgrade(t, after, controllerImage)
			second := liveController(t, cluster, namespace)
			same(t, "what was recreated", second.UID, first.UID)
			hasRights(t, cluster, namespace)
			if c := second.Spec.Template.Spec.Containers[0]; len(second.Spec.Template.Spec.Containers) != 1 || c.LivenessProbe == nil || len(c.VolumeMounts) != 3 {
				t.Errorf("something of the old pods stayed, or is missing: %+v", c)
			}

			cluster.Rollback(t, before, 1)
			third := liveController(t, cluster, namespace)
			same(t, "pods after the rollback", third.Spec.Template, first.Spec.Template)
			same(t, "what was recreated", third.UID, first.UID)

			after.Values = ""
			reused := cluster.Upgrade(t, after, "--reuse-values", controllerImage)
			if strings.Contains(reused.Notes, "not a value of this chart") {
				t.Errorf("values of the old chart are called mistakes: %s", reused.Notes)
			}
			if pod := liveController(t, cluster, namespace).Spec.Template.Spec; len(pod.Volumes) != 3 || !strings.HasPrefix(pod.Containers[0].Image, "registry.example.com/") {
				t.Errorf("with the values of the old release: %+v", pod)
			}
			after.Values = "cluster: {cidr: 10.244.0.0/16}\nprometheusRule: {enabled: true}\ndashboard: {enabled: true}"
			cluster.Upgrade(t, after, "--reset-then-reuse-values")
			last := liveController(t, cluster, namespace)
			same(t, "what was recreated", last.UID, first.UID)
			if volumes := last.Spec.Template.Spec.Volumes; len(volumes) != 3 {
				t.Errorf("the old chart's volumes went with its values: %+v", volumes)
			}
			if args := last.Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--cluster-cidr=10.244.0.0/16") || !slices.Contains(args, "--bind-address=0.0.0.0") {
				t.Errorf("got %q, want the new value and the old ones", args)
			}

			cluster.Uninstall(t, after)
			if _, err := cluster.Client.AppsV1().DaemonSets(namespace).Get(t.Context(), controllerName, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
				t.Errorf("the DaemonSet after the end: %v", err)
			}
			roles, err := cluster.Client.RbacV1().ClusterRoles().List(t.Context(), metav1.ListOptions{LabelSelector: "app.kubernetes.io/instance=openstack-ccm"})
			if err != nil || len(roles.Items) > 0 {
				t.Errorf("roles after the end: %v, %v", roles.Items, err)
			}
		})
	}
}

func liveController(t *testing.T, cluster helm.Cluster, namespace string) *appsv1.DaemonSet {
	t.Helper()
	daemon, err := cluster.Client.AppsV1().DaemonSets(namespace).Get(t.Context(), controllerName, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return daemon
}

// TestControllerChart_InstallUserValues: the API server takes all that their values make.
func TestControllerChart_InstallUserValues(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	for _, file := range []string{"rke2.yaml", "capi.yaml", "first-charts.yaml", "injected.yaml"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			cluster.Validate(t, controllerRelease("", filepath.Join(controllerData, "values", file)), "install", controllerImage)
		})
	}
}

// TestControllerChart_PlaceholderImageRefused: the release that runs stays as it is.
func TestControllerChart_PlaceholderImageRefused(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "with-images"}}
	node.Status.Images = []v1.ContainerImage{{Names: []string{"registry.k8s.io/pause:3.10"}}}
	if _, err := cluster.Client.CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := cluster.Client.CoreV1().Nodes().Delete(t.Context(), node.Name, metav1.DeleteOptions{}); err != nil {
			t.Error(err)
		}
	}()
	if _, err := cluster.Try(t, controllerRelease(""), "install"); err == nil || !strings.Contains(err.Error(), "There is no public image") {
		t.Errorf("got %v, want what to do", err)
	}
	if _, err := cluster.Try(t, controllerRelease("image: {repository: registry.example.com/underlay/ccm}"), "install"); err != nil {
		t.Errorf("with an image: %v", err)
	}
	if out, err := cluster.Try(t, controllerRelease("image: {pullPolicy: Never}"), "install"); err != nil || strings.Contains(out.Notes, "push it") {
		t.Errorf("with an imported image: got %v, want no advice to push\n%s", err, out.Notes)
	}
}
