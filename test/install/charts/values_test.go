package charts_test

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/version"
	"underlay/pkg/config"
	"underlay/test/internal/helm"
)

// refused fails the test unless an error has all of these words.
func refused(t *testing.T, err error, words ...string) {
	t.Helper()
	for _, word := range words {
		if err == nil || !strings.Contains(err.Error(), word) {
			t.Errorf("got %v, want an error with %q", err, word)
		}
	}
}

// TestUnknownValues_Template: what the other chart ignored is a comment, since helm template shows no notes.
func TestUnknownValues_Template(t *testing.T) {
	for want, release := range map[string]helm.Release{
		"Did you mean cloudConfig.blockStorage?":         controllerRelease("cloudConfig: {block_storage: {ignore-volume-az: true}}"),
		"cloudConfig.global.auth is a section":           controllerRelease("cloudConfig: {global: {auth: {a: b}}}"),
		"Did you mean csi.plugin.nodePlugin.kubeletDir?": driverRelease("csi: {nodeDriverRegistrar: off, plugin: {nodePlugin: {kubletDir: /x}}}"),
	} {
		if out, err := helm.Template(t, release); err != nil || !strings.Contains(out, want) {
			t.Errorf("%s: got %v, want the comment %q", release.Values, err, want)
		}
	}
}

// TestUnknownValues_FirstInstall: where no pods can rely on it, a misspelt name is an error.
func TestUnknownValues_FirstInstall(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	_, err := cluster.Try(t, controllerRelease("cluster: {cdir: 10.0.0.0/16}"), "install")
	refused(t, err, "cluster.cdir is not a value of this chart. Did you mean cluster.cidr?")
	_, err = cluster.Try(t, driverRelease("storageclass: {enabled: false}"), "install")
	refused(t, err, "Did you mean storageClass?")
}

// TestNumbers_Refused: a value that YAML has changed is named, and not shown.
func TestNumbers_Refused(t *testing.T) {
	for path, release := range map[string]helm.Release{
		"cloudConfig.global.password":    controllerRelease("cloudConfig: {global: {password: 123456789012345678901}}"),
		"cloudConfig.global.region":      controllerRelease("cloudConfig: {global: {region: NO}}"),
		"cloudConfig.global.tenant-name": controllerRelease("cloudConfig: {global: {tenant-name: 9007199254740993}}"),
		"clusterID":                      driverRelease("clusterID: 12345e67"),
	} {
		_, err := helm.TryRender(t, release)
		refused(t, err, "YAML reads "+path+" as", "quotes")
		if _, output, _ := strings.Cut(fmt.Sprint(err), "YAML reads"); strings.Contains(output, "2345") {
			t.Errorf("the value is shown: %s", output)
		}
	}
}

// TestNumbers_Noted: a number that YAML may have changed gets a comment, which shows no secret.
func TestNumbers_Noted(t *testing.T) {
	for path, release := range map[string]helm.Release{
		"cloudConfig.global.application-credential-secret": controllerRelease("cloudConfig: {global: {application-credential-secret: 012345678}}"),
		"cloudConfig.global.tenant-id":                     controllerRelease("cloudConfig: {global: {tenant-id: 12345e6}}"),
		"image.tag":                                        controllerRelease("image: {tag: 1.10}"),
		"cluster.name":                                     controllerRelease("cluster: {name: 0123}"),
		"nodeSelector.rack":                                controllerRelease("nodeSelector: {rack: 01}"),
		"controllerExtraArgs[1]":                           controllerRelease("controllerExtraArgs: [--cluster-name, 007]"),
		"clusterID":                                        driverRelease("clusterID: 1e5"),
		"csi.attacher.image.tag":                           driverRelease("csi: {attacher: {image: {tag: 4.10}}}"),
		"csi.plugin.nodePlugin.podLabels.version":          driverRelease("csi: {plugin: {nodePlugin: {podLabels: {version: 1.0}}}}"),
		"csi.plugin.extraEnv[0].value":                     driverRelease("csi: {plugin: {extraEnv: [{name: OS_PASSWORD, value: 12345678}]}}"),
	} {
		out, err := helm.Template(t, release)
		_, note, _ := strings.Cut(out, "# YAML reads "+path+" as")
		note, _, _ = strings.Cut(note, "\n")
		if !strings.Contains(note, "leading zero") || strings.Contains(note, "12345678") {
			t.Errorf("%s: got %q (%v), want a note without a secret", path, note, err)
		}
	}
	hasTexts(t, "a long cluster name", helm.Render(t, controllerRelease("cluster: {name: 20240100}")), `wrote cluster.name as "2.02401e+07"`)
}

// TestNumbers_Exact: what reaches the chart unchanged reaches the pods so.
func TestNumbers_Exact(t *testing.T) {
	release := controllerRelease("cluster: {name: 20240131}\ncontrollerExtraArgs: \"- --cluster-name\\n- 0123\"\ncloudConfig: {loadBalancer: {max-shared-lb: 1000000}}")
	release.Name, release.Namespace = "1e5", "0123"
	objects := helm.Render(t, release, "--set=image.tag=20240100,podLabels.build=1000000,cloudConfig.global.password=1234567890123456789").Objects
	pod := helm.Find[*appsv1.DaemonSet](t, objects, controllerName).Spec.Template
	c := pod.Spec.Containers[0]
	same(t, "name", variable(c, "CLUSTER_NAME"), "20240131")
	same(t, "arguments", c.Args[len(c.Args)-2:], []string{"--cluster-name", "0123"})
	same(t, "image", c.Image, "registry.example.org/underlay/openstack-cloud-controller-manager:20240100")
	same(t, "labels", []string{pod.Labels["build"], pod.Labels["release"]}, []string{"1000000", "1e5"})
	same(t, "cloud.conf", string(helm.Find[*v1.Secret](t, objects, "cloud-config").Data["cloud.conf"]), "[Global]\npassword = \"1234567890123456789\"\n[LoadBalancer]\nmax-shared-lb = \"1000000\"\n")

	release = driverRelease("clusterID: 20240131\nsecret: {enabled: true, create: true, name: '0123'}")
	release.Name, release.Namespace = "1e5", "0123"
	objects = helm.Render(t, release).Objects
	controller, _ := driverPods(t, objects)
	same(t, "cluster", variable(controller.Containers[0], "CLUSTER_NAME"), "20240131")
	same(t, "namespace", helm.Find[*v1.Secret](t, objects, "0123").Namespace, "0123")
}

// TestNumbers_EveryTextKey: the chart knows by its name each key of cloud.conf that takes any text.
func TestNumbers_EveryTextKey(t *testing.T) {
	var keys []string
	values := "cloudConfig:\n  global:\n"
	for _, section := range config.Sections() {
		for _, key := range section.Keys {
			if (key.Kind == config.Text || key.Kind == config.Names) && key.Retired == "" && !key.Secret && !strings.Contains(values, " "+key.Name+":") {
				keys, values = append(keys, key.Name), values+"    "+key.Name+": 1234567\n"
			}
		}
	}
	notes := helm.Render(t, controllerRelease(values)).Notes
	for _, key := range keys {
		if !strings.Contains(notes, "YAML reads cloudConfig.global."+key+" as 1234567") {
			t.Errorf("%s is not taken for text", key)
		}
	}
}

// TestImage_Template: without a cluster to look at, what may replace working pods needs an image.
func TestImage_Template(t *testing.T) {
	const argo = "--api-versions=apps/v1/DaemonSet"
	for _, c := range []struct{ image, flag, want string }{
		{"{}", argo, ""},
		{"{tag: v1.30.0}", "--debug=false", ""},
		{"{repository: registry.k8s.io/provider-os/cinder-csi-plugin}", "--debug=false", ""},
		{"{repository: mirror.example.com/cinder-csi-plugin, tag: v1.30.0}", "--debug=false", ""},
		{"{repository: mirror.example.com/cinder-csi-plugin, tag: v1.30.0, check: false}", argo, "mirror.example.com/cinder-csi-plugin:v1.30.0"},
		{"{repository: registry.test/underlay/csi, tag: v1.30.0}", argo, "registry.test/underlay/csi:" + version.Release},
		{"{pullPolicy: Never}", argo, "registry.example.org/underlay/cinder-csi-plugin:" + version.Release},
		{"{repository: registry.example.com/csi, tag: 'sha256:12'}", argo, "registry.example.com/csi@sha256:12"},
		{"{repository: registry.example.com/csi@sha256, tag: ab}", argo, "registry.example.com/csi@sha256:ab"},
	} {
		out, err := helm.Template(t, driverRelease("csi: {plugin: {image: "+c.image+"}}"), c.flag)
		if c.want == "" {
			refused(t, err, "--set csi.plugin.image.repository=")
		} else if err != nil || !strings.Contains(out, fmt.Sprintf("image: %q", c.want)) {
			t.Errorf("%s: got %v, want %s", c.image, err, c.want)
		}
	}
}

// TestCertificatesOfTheHost_Template: the other chart mounted them by default, and nothing but cloud.conf says so.
func TestCertificatesOfTheHost_Template(t *testing.T) {
	objects := helm.Render(t, controllerRelease("cloudConfig: {global: {ca-file: /etc/kubernetes/pki/cloud.crt}}")).Objects
	same(t, "volume", volume(helm.Find[*appsv1.DaemonSet](t, objects, controllerName).Spec.Template.Spec, "k8s-certs").HostPath, &v1.HostPathVolumeSource{Path: "/etc/kubernetes/pki"})
}
