package charts_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/releases"
	"underlay/internal/testing/skip"
	"underlay/test/internal/helm"
)

// asReleased returns the release with its chart as a released version has it.
func asReleased(t *testing.T, release helm.Release, version releases.Release) helm.Release {
	t.Helper()
	skip.Lab(t)
	name := filepath.Base(release.Chart)
	release.Chart = filepath.Join(t.TempDir(), name+".tgz")
	git := exec.CommandContext(t.Context(), "git", "-C", "../../..", "archive", "--prefix="+name+"/", "--output="+release.Chart, version.Commit+":charts/"+name)
	if out, err := git.CombinedOutput(); err != nil {
		t.Fatalf("read the chart of %s: %v: %s\nIn a shallow clone, run: git fetch --unshallow", version.Version, err, out)
	}
	return release
}

// hasTexts fails the test unless each text is in an object or in a file of a Secret.
func hasTexts(t *testing.T, what string, rendered helm.Rendered, texts ...string) {
	t.Helper()
	all := rendered.Manifest
	for _, object := range rendered.Objects {
		if secret, isSecret := object.(*v1.Secret); isSecret {
			for _, file := range secret.Data {
				all += string(file)
			}
		}
	}
	for _, text := range texts {
		if !strings.Contains(all, text) {
			t.Errorf("%s lacks %s", what, text)
		}
	}
}

// TestReleased_UnquotedValues: what the first charts rendered as it was written is rendered so again.
func TestReleased_UnquotedValues(t *testing.T) {
	for _, test := range []struct {
		release helm.Release
		texts   []string
	}{
		{controllerRelease(`
image: {repository: registry.test/ccm, tag: 42}
cluster: {name: 2024}
nodeSelector: {rack: 3, generation: 2.5, ssd: true}
cloudConfig:
  global: {domain-name: 123456, tenant-name: 2001230, user-id: 9007199254740991, password: 87654321, region: 1, username: true}
  networking: {internal-network-name: [100, 200]}
  loadBalancerClass: {a: {floating-subnet-tags: 0}}`), []string{
			"registry.test/ccm:42", `value: "2024"`, `rack: "3"`, `generation: "2.5"`, `ssd: "true"`,
			`domain-name = "123456"`, `tenant-name = "2001230"`, `user-id = "9007199254740991"`, `password = "87654321"`,
			`region = "1"`, `username = "true"`, `network-name = "200"`, `tags = "0"`,
		}},
		{driverRelease(`
clusterID: 42
csi:
  attacher: {image: {repository: registry.test/attacher, tag: 4.8}, extraArgs: [--kube-api-qps, 2.5]}
  plugin: {image: {repository: registry.test/csi, tag: 100}}`), []string{
			`value: "42"`, "registry.test/attacher:4.8", `- "2.5"`, "registry.test/csi:100",
		}},
	} {
		hasTexts(t, "the released chart", helm.Render(t, asReleased(t, test.release, releases.V020Pre)), test.texts...)
		hasTexts(t, "this chart", helm.Render(t, test.release), test.texts...)
	}
}

// TestReleased_UpgradeAndBack upgrades the chart of each release with the values that it has, and rolls back to the latest one.
func TestReleased_UpgradeAndBack(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	for _, test := range []struct {
		from    releases.Release
		release helm.Release
		texts   []string
	}{
		{
			releases.V020Pre, controllerRelease("image: {repository: registry.test/ccm}\ncloudConfig: {global: {tenant-name: 4811726354091827}}"),
			[]string{"registry.test/ccm:", `tenant-name = "4811726354091827"`},
		},
		{ // The first charts ignored a tag that was left over from kubernetes/cloud-provider-openstack.
			releases.V020Pre, driverRelease("csi: {plugin: {image: {repository: registry.test/csi, tag: v1.30.0}}}\nclusterID: 20240100"),
			[]string{"registry.test/csi:", `value: "2.02401e+07"`},
		},
		{
			releases.V020, controllerRelease("image: {repository: registry.test/ccm, tag: v1}\ncluster: {name: 20240131}"),
			[]string{"registry.test/ccm:v1", `value: "20240131"`},
		},
		{
			releases.V020, driverRelease("csi: {plugin: {image: {repository: registry.test/csi, tag: v1}}}\nclusterID: 20240131"),
			[]string{"registry.test/csi:v1", `value: "20240131"`},
		},
		{
			releases.V030, controllerRelease("image: {repository: registry.test/ccm, tag: v1}\ncluster: {name: 20240131}"),
			[]string{"registry.test/ccm:v1", `value: "20240131"`},
		},
		{
			releases.V030, driverRelease("csi: {plugin: {image: {repository: registry.test/csi, tag: v1}}}\nclusterID: 20240131"),
			[]string{"registry.test/csi:v1", `value: "20240131"`},
		},
		{
			releases.V040, controllerRelease("image: {repository: registry.test/ccm, tag: v1}\ncluster: {cidr: 10.244.0.0/16}"),
			[]string{"registry.test/ccm:v1", "--cluster-cidr=10.244.0.0/16"},
		},
		{
			releases.V040, driverRelease("csi: {plugin: {image: {repository: registry.test/csi, tag: v1}}}\nclusterID: 20240131"),
			[]string{"registry.test/csi:v1", `value: "20240131"`},
		},
		{
			releases.V050, controllerRelease("image: {repository: registry.test/ccm, tag: v1}\ncluster: {name: blue, cidr: 10.244.0.0/16}"),
			[]string{"registry.test/ccm:v1", "value: blue", "--cluster-cidr=10.244.0.0/16"},
		},
		{
			releases.V050, driverRelease("csi: {plugin: {image: {repository: registry.test/csi, tag: v1}}}\nstorageClass: {delete: {isDefault: true}}"),
			[]string{"registry.test/csi:v1", "is-default-class", "csi-cinder-sc-retain"},
		},
		{
			releases.V060, controllerRelease("image: {repository: registry.test/ccm, tag: v1}\ncluster: {name: blue, cidr: 10.244.0.0/16}"),
			[]string{"registry.test/ccm:v1", "value: blue", "--cluster-cidr=10.244.0.0/16"},
		},
		{
			releases.V060, driverRelease("csi: {plugin: {image: {repository: registry.test/csi, tag: v1}}}\nstorageClass: {delete: {isDefault: true}}"),
			[]string{"registry.test/csi:v1", "is-default-class", "csi-cinder-sc-retain"},
		},
		{
			releases.V070, controllerRelease("image: {repository: registry.test/ccm, tag: v1}\ncluster: {name: blue, cidr: 10.244.0.0/16}"),
			[]string{"registry.test/ccm:v1", "value: blue", "--cluster-cidr=10.244.0.0/16"},
		},
		{
			releases.V070, driverRelease(`
csi:
  plugin: {image: {repository: registry.test/csi, tag: v1}}
  provisioner: {image: {tag: v6.3.0}}
  attacher: {image: {tag: v4.13.0}}
  resizer: {image: {tag: v2.3.0}}
  snapshotter: {image: {tag: v8.7.0}}`),
			[]string{"csi-provisioner:v6.3.0", "csi-attacher:v4.13.0", "csi-resizer:v2.3.0", "csi-snapshotter:v8.7.0"},
		},
		{
			releases.V080, controllerRelease("image: {repository: registry.test/ccm, tag: v1}\ncluster: {name: blue, cidr: 10.244.0.0/16}"),
			[]string{"registry.test/ccm:v1", "value: blue", "--cluster-cidr=10.244.0.0/16"},
		},
		{
			releases.V080, driverRelease(`
secret: {enabled: true, create: true, data: {cloud.conf: "[BlockStorage]\nnode-volume-attach-limit=7"}}
csi:
  plugin: {image: {repository: registry.test/csi, tag: v1}}
  attacher: {image: {repository: mirror.example.com/csi-attacher, tag: v4.13.1}}`),
			[]string{"registry.test/csi:v1", "mirror.example.com/csi-attacher:v4.13.1", "    [BlockStorage]\n    node-volume-attach-limit=7\n"},
		},
		{releases.V090, controllerRelease("image: {repository: registry.test/ccm, tag: v1}\ncluster: {name: blue}"), []string{"registry.test/ccm:v1", "value: blue"}},
		{releases.V090, driverRelease("csi: {plugin: {image: {repository: registry.test/csi, tag: v1}}}"), []string{"registry.test/csi:v1"}},
	} {
		t.Run(test.from.Version+" "+test.release.Name, func(t *testing.T) {
			release := test.release
			release.Namespace = "released"
			hasTexts(t, "the released chart", cluster.Install(t, asReleased(t, release, test.from)), test.texts...)
			defer cluster.Uninstall(t, release)
			hasTexts(t, "this chart", cluster.Upgrade(t, release), test.texts...)
			if test.from == releases.Latest() {
				cluster.Rollback(t, release, 1)
			}
		})
	}
}

func TestUpgrade_WarnsOfDroppedRoutes(t *testing.T) {
	const image = "image: {repository: registry.test/ccm, tag: v1}\n"
	cluster, routed := helm.Start(t, helm.V4), controllerRelease(image+"cluster: {cidr: 10.244.0.0/16}")
	cluster.Install(t, routed)
	defer cluster.Uninstall(t, routed)
	for values, warns := range map[string]bool{"logVerbosityLevel: 4": true, "controllerExtraArgs: [--configure-cloud-routes=false]": false} {
		out, err := cluster.Try(t, controllerRelease(image+values), "upgrade")
		if err != nil || strings.Contains(out.Notes, "turns pod routes off") != warns {
			t.Errorf("%s: got %v and\n%s", values, err, out.Notes)
		}
	}
}

func TestUpgrade_AllowCIDR(t *testing.T) {
	const image = "image: {repository: registry.test/ccm, tag: v1}\n"
	cluster, release := helm.Start(t, helm.V4), controllerRelease(image+"cluster: {allowCIDR: 10.244.0.0/16}")
	cluster.Install(t, release)
	defer cluster.Uninstall(t, release)
	for _, step := range []struct{ values, want string }{
		{"cluster: {allowCIDR: 10.245.0.0/16}", "--allow-cluster-cidr=10.245.0.0/16"},
		{"logVerbosityLevel: 4", ""},
	} {
		out, err := cluster.Try(t, controllerRelease(image+step.values), "upgrade")
		if err != nil || strings.Contains(out.Notes, "removes --allow-cluster-cidr") != (step.want == "") || strings.Contains(out.Notes, "Pod routes are off") {
			t.Errorf("%s: got %v and\n%s", step.values, err, out.Notes)
		}
		got := ""
		for _, arg := range helm.Find[*appsv1.DaemonSet](t, out.Objects, controllerName).Spec.Template.Spec.Containers[0].Args {
			if strings.Contains(arg, "cidr") {
				got += arg
			}
		}
		if got != step.want {
			t.Errorf("%s: got the arguments %q, want %q", step.values, got, step.want)
		}
	}
}
