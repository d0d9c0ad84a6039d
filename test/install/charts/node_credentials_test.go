package charts_test

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/releases"
	"underlay/test/internal/helm"
)

const nodeConfHead = "# For the node service: no credentials.\n"

func nodeConf(t *testing.T, rendered helm.Rendered) string {
	t.Helper()
	return helm.Find[*v1.ConfigMap](t, rendered.Objects, driverNode).Data["cloud.conf"]
}

// extraVolumes returns the names of the node plugin's volumes that come from the values.
func extraVolumes(t *testing.T, rendered helm.Rendered) string {
	t.Helper()
	_, node := driverPods(t, rendered.Objects)
	runs(t, node)
	own := []string{"socket-dir", "registration-dir", "kubelet-dir", "pods-probe-dir", "temporary", "config"}
	names := lists.Map(node.Volumes, func(v v1.Volume) string { return v.Name })
	return strings.Join(lists.Filter(names, func(name string) bool { return !slices.Contains(own, name) }), " ")
}

// The chart is rendered without a cluster, as by Argo CD, with the value that the installation guide sets.
func TestNodes_NoCredentialIfSecretIsUnreadable(t *testing.T) {
	rendered := helm.Render(t, driverRelease("secret: {enabled: true}"))
	_, node := driverPods(t, rendered.Objects)
	for _, volume := range node.Volumes {
		if volume.Secret != nil {
			t.Errorf("every node mounts the Secret %s", volume.Secret.SecretName)
		}
	}
	same(t, "configuration", nodeConf(t, rendered), nodeConfHead)
	hasTexts(t, "the output of helm template", rendered, "# The chart cannot read cloud.conf")
}

func TestNodes_ConfigMapHasOnlySettings(t *testing.T) {
	const text = "\ufeff[blockstorage] ; password=hidden\r\n" + `
# password=hidden
Node-Volume-Attach-Limit = 20 # hidden
rescan-on-resize
password=hidden
[Global]
application-credential-secret=hidden
search-order=hidden
[Metadata]
;[Global]
;password=hidden
search-order=configDrive,\
metadataService;hidden
`
	quoted, err := json.Marshal(text)
	if err != nil {
		t.Fatal(err)
	}
	escaped := strings.ReplaceAll(string(quoted), "\ufeff", `\ufeff`)
	for _, values := range []string{
		"secret: {enabled: true, create: true, data: {cloud.conf: " + escaped + "}}",
		"csi: {plugin: {nodePlugin: {cloudConfig: " + escaped + "}}}",
	} {
		rendered := helm.Render(t, driverRelease(values))
		same(t, values, nodeConf(t, rendered),
			nodeConfHead+"[BlockStorage]\nNode-Volume-Attach-Limit = 20\nrescan-on-resize\n[Metadata]\nsearch-order=configDrive,metadataService\n")
		same(t, "the notes have a secret", strings.Contains(rendered.Notes, "hidden"), false)
	}
}

func TestNodes_SettingsFromUTF16Secret(t *testing.T) {
	const settings = "[BlockStorage]\nnode-volume-attach-limit=20\n"
	encoded, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes([]byte(settings))
	if err != nil {
		t.Fatal(err)
	}
	cluster := helm.Start(t, helm.V4)
	release := driverRelease("secret: {enabled: true, name: utf-16}")
	release.Namespace = cmp.Or(release.Namespace, "kube-system")
	secret := &v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "utf-16"}, Data: map[string][]byte{"cloud.conf": encoded}}
	kubetest.Create(t, cluster.Client.CoreV1().Secrets(release.Namespace), secret)
	defer cluster.Uninstall(t, release)
	same(t, "configuration", nodeConf(t, cluster.Install(t, release)), nodeConfHead+settings)
}

func TestNodes_OmittedKeysAreNoted(t *testing.T) {
	notes := helm.Render(t, driverRelease(`csi: {plugin: {nodePlugin: {cloudConfig: "[BlockStorage]\n rescan-on-resize = true\nattach-limit=5"}}}`)).Notes
	if !strings.Contains(notes, "so they are left out: attach-limit.") {
		t.Errorf("got the notes\n%s", notes)
	}
}

func TestNodes_SecretsOfTheValuesNeedSharedCloudConfig(t *testing.T) {
	release := driverRelease(`
secret: {hostMount: false, path: /credentials/cloud.conf}
csi:
  plugin:
    volumes:
      - {name: credentials, secret: {secretName: openstack}}
      - {name: projected, projected: {sources: [{secret: {name: openstack}}]}}
      - {name: store, csi: {driver: secrets-store.csi.k8s.io}}
      - {name: udev, hostPath: {path: /run/udev}}
    volumeMounts: [{name: credentials, mountPath: /credentials}, {name: udev, mountPath: /run/udev}]
    extraEnv:
      - {name: OS_PASSWORD, value: hidden}
      - {name: TOKEN, valueFrom: {secretKeyRef: {name: openstack, key: token}}}
      - {name: TZ, value: UTC}`)
	for flag, want := range map[string]string{
		"logVerbosityLevel=2":                          "udev; LIBMOUNT_UTAB TZ",
		"csi.plugin.nodePlugin.sharedCloudConfig=true": "credentials projected store udev; LIBMOUNT_UTAB OS_PASSWORD TOKEN TZ",
		"csi.plugin.nodePlugin.extraArgs={--cloud-config=/credentials/node.conf,--user-agent=$(TOKEN)}": "credentials udev; LIBMOUNT_UTAB TOKEN TZ",
	} {
		rendered := helm.Render(t, release, "--set="+flag)
		_, node := driverPods(t, rendered.Objects)
		variables := lists.Map(node.Containers[0].Env, func(e v1.EnvVar) string { return e.Name })
		same(t, flag, extraVolumes(t, rendered)+"; "+strings.Join(variables, " "), want)
	}
}

func TestController_KnowsNodeConfiguration(t *testing.T) {
	const name, limit = "NODE_CLOUD_CONF", `"[BlockStorage]\nnode-volume-attach-limit=7"`
	const inSecret = "secret: {enabled: true, create: true, data: {cloud.conf: " + limit + "}}\n"
	for values, want := range map[string]string{
		"secret: {enabled: true}": nodeConfHead,
		inSecret:                  nodeConfHead + "[BlockStorage]\nnode-volume-attach-limit=7\n",
		inSecret + inManagement:   nodeConfHead,
		inSecret + "csi: {plugin: {nodePlugin: {sharedCloudConfig: true}}}": "",
	} {
		controller := helm.Find[*appsv1.Deployment](t, helm.Render(t, driverRelease(values)).Objects, driverController).Spec.Template.Spec
		same(t, values, variable(controller.Containers[0], name), want)
	}
	env := manifest[appsv1.Deployment](t, "controller.yaml", 0).Spec.Template.Spec.Containers[0].Env[0]
	nodes := volume(manifest[appsv1.DaemonSet](t, "node.yaml", 0).Spec.Template.Spec, "config").ConfigMap
	same(t, "manifest", env.Name+" "+env.ValueFrom.ConfigMapKeyRef.Name, name+" "+nodes.Name)
}

// Chart 0.8.0 turned sharedCloudConfig on when it replaced an upstream release that read cloud.conf from the host.
func TestUpgrade_DoesNotKeepSharedCloudConfig(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	release := installed(t, cluster, driverRelease(""), "shared")
	defer cluster.Uninstall(t, release)
	same(t, "from upstream", extraVolumes(t, planned(t, cluster, release, driverImage)), "")

	same(t, "with 0.8.0", extraVolumes(t, cluster.Upgrade(t, asReleased(t, release, releases.V080), driverImage)), "cloud-config cacert")
	same(t, "with a Secret", extraVolumes(t, planned(t, cluster, release, driverImage, "--set=secret.enabled=true")), "")
	same(t, "with --reuse-values", extraVolumes(t, planned(t, cluster, release, "--reuse-values")), "")
	same(t, "on request", extraVolumes(t, planned(t, cluster, release, driverImage, "--set=csi.plugin.nodePlugin.sharedCloudConfig=true")), "cloud-config cacert")
}

// An injector rejects a pod that has its annotations but no token.
func TestUpgrade_InjectedNodesKeepTheirToken(t *testing.T) {
	const annotated = "secret: {hostMount: false}\ncsi: {plugin: {nodePlugin: {podAnnotations: {vault.hashicorp.com/agent-inject: 'true'}}}}"
	hasToken := func(rendered helm.Rendered) bool {
		_, node := driverPods(t, rendered.Objects)
		return *node.AutomountServiceAccountToken
	}
	same(t, "a new installation", hasToken(helm.Render(t, driverRelease(annotated))), false)

	cluster := helm.Start(t, helm.V4)
	release := installed(t, cluster, driverRelease(annotated), "injected")
	defer cluster.Uninstall(t, release)
	release.Values = annotated
	same(t, "the first upgrade", hasToken(cluster.Upgrade(t, release, driverImage)), true)
	next := planned(t, cluster, release, driverImage)
	same(t, "the next upgrade", hasToken(next) && strings.Contains(next.Notes, "an injector may still give them credentials"), true)
	release.Values = "secret: {hostMount: false}"
	same(t, "without the annotations", hasToken(planned(t, cluster, release, driverImage)), false)
}
