package charts_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/test/internal/helm"
)

const (
	defaultRate    = "--kube-api-qps=100 --kube-api-burst=200"
	defaultThreads = "--worker-threads=100"
)

// throughputArgs returns the arguments of a sidecar that set its workers and its request rate, and values that stand alone.
func throughputArgs(t *testing.T, rendered helm.Rendered, sidecar string) string {
	t.Helper()
	controller, _ := driverPods(t, rendered.Objects)
	at := slices.IndexFunc(controller.Containers, func(c v1.Container) bool { return c.Name == "csi-"+sidecar })
	relevant := regexp.MustCompile(`^(--?(worker|kube-api-)|[0-9])`)
	return strings.Join(slices.DeleteFunc(slices.Clone(controller.Containers[at].Args), func(arg string) bool { return !relevant.MatchString(arg) }), " ")
}

func TestSidecars_DefaultThroughput(t *testing.T) {
	rendered := helm.Render(t, driverRelease(""))
	for sidecar, workers := range map[string]string{"provisioner": defaultThreads, "attacher": defaultThreads, "resizer": "--workers=100", "snapshotter": defaultThreads} {
		same(t, sidecar, throughputArgs(t, rendered, sidecar), workers+" "+defaultRate)
	}
}

func TestSidecars_UserThroughput(t *testing.T) {
	for _, test := range []struct{ sidecar, extraArgs, want string }{
		{"attacher", `{}`, defaultThreads + " " + defaultRate},
		{"attacher", `[--kube-api-qps=2]`, defaultThreads + " --kube-api-qps=2"},
		{"attacher", `[-kube-api-burst, 7]`, defaultThreads + " -kube-api-burst 7"},
		{"attacher", `"- -worker-threads={{ add 1 2 }}"`, defaultRate + " -worker-threads=3"},
		{"snapshotter", `"--worker-threads=3\n--kube-api-qps=$(QPS)"`, "--worker-threads=3 --kube-api-qps=$(QPS)"},
		{"resizer", `[--workers, 3]`, defaultRate + " --workers 3"},
		{"provisioner", `[--kube-api-capacity-qps=2]`, defaultThreads + " " + defaultRate + " --kube-api-capacity-qps=2"},
	} {
		values := fmt.Sprintf("csi: {%s: {extraArgs: %s}}", test.sidecar, test.extraArgs)
		same(t, values, throughputArgs(t, helm.Render(t, driverRelease(values)), test.sidecar), test.want)
	}
}

// The flags for the rate first appear in csi-attacher v3.2.0 and csi-snapshotter v5.0.0. Earlier versions would exit.
func TestSidecars_RateOfPinnedVersions(t *testing.T) {
	digest := strings.Repeat("4a", 32)
	for _, test := range []struct {
		sidecar, image   string
		hasRate, hasNote bool
	}{
		{sidecar: "attacher", image: "tag: v3.1.0"},
		{sidecar: "attacher", image: "tag: v3.1.0@sha256:" + digest},
		{sidecar: "attacher", image: "tag: v3.2.0-vendor.1", hasRate: true},
		{sidecar: "attacher", image: "tag: '4.10'", hasRate: true},
		{sidecar: "attacher", image: "tag: v2.2.0", hasRate: true}, // the chart replaces it
		{sidecar: "attacher", image: "tag: '2021.03'", hasNote: true},
		{sidecar: "attacher", image: "repository: 'mirror:5000/csi-attacher@sha256', tag: " + digest, hasNote: true},
		{sidecar: "snapshotter", image: "tag: v4.2.1"},
		{sidecar: "snapshotter", image: "tag: v5.0.0", hasRate: true},
		{sidecar: "snapshotter", image: "tag: stable", hasNote: true},
		{sidecar: "provisioner", image: "tag: v2.0.0", hasRate: true},
		{sidecar: "resizer", image: "tag: stable", hasRate: true},
	} {
		values := fmt.Sprintf("csi: {%s: {image: {%s}}}", test.sidecar, test.image)
		rendered := helm.Render(t, driverRelease(values))
		same(t, values+" has the rate", strings.Contains(throughputArgs(t, rendered, test.sidecar), "--kube-api-"), test.hasRate)
		same(t, values+" has a note", strings.Contains(rendered.Notes, "has no version"), test.hasNote)
	}
}

func TestSidecars_SettingTheRateRemovesTheNote(t *testing.T) {
	rendered := helm.Render(t, driverRelease("csi: {attacher: {image: {tag: stable}, extraArgs: [--kube-api-qps=100, --kube-api-burst=200]}}"))
	same(t, "arguments", throughputArgs(t, rendered, "attacher"), defaultThreads+" "+defaultRate)
	same(t, "a note remains", strings.Contains(rendered.Notes, "has no version"), false)
}
