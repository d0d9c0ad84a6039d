package charts_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/testing/releases"
	"underlay/test/internal/helm"
)

const mirroredAttacher = "csi: {attacher: {image: {repository: mirror.example.com/csi-attacher}}}"

func sidecarImages(t *testing.T, rendered helm.Rendered) []string {
	t.Helper()
	controller, _ := driverPods(t, rendered.Objects)
	return lists.Map(controller.Containers[1:], func(c v1.Container) string { return c.Image })
}

// Following the error gives the mirror the default versions, which the values describe.
func TestMirror_WithoutTagIsRefused(t *testing.T) {
	values := "csi:\n"
	for _, name := range []string{"provisioner", "attacher", "resizer", "snapshotter"} {
		values += fmt.Sprintf("  %s: {image: {repository: mirror.example.com/csi-%[1]s}}\n", name)
	}
	_, err := helm.Template(t, driverRelease(values))
	var originals, copies, flags []string
	for _, advice := range regexp.MustCompile(`Copy (\S+) to (\S+), and set (\S+)\.`).FindAllStringSubmatch(fmt.Sprint(err), -1) {
		originals, copies, flags = append(originals, advice[1]), append(copies, advice[2]), append(flags, "--set="+advice[3])
	}
	same(t, "images to copy", originals, sidecarImages(t, helm.Render(t, driverRelease(""))))
	updated := helm.Render(t, driverRelease(values), flags...)
	same(t, "images in the mirror", sidecarImages(t, updated), copies)
	same(t, "a note remains", strings.Contains(updated.Notes, "mirror"), false)

	described, err := os.ReadFile(filepath.Join(driverChart, "values.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, image := range originals {
		_, tag, _ := strings.Cut(image, ":")
		same(t, "values.yaml names "+tag, strings.Contains(string(described), "Defaults to "+tag+"."), true)
	}
}

func TestMirror_UnusedSidecarNeedsNoTag(t *testing.T) {
	helm.Render(t, driverRelease("csi: {snapshotter: {enabled: false, image: {repository: mirror.example.com/csi-snapshotter}}}"))
	helm.Render(t, driverRelease(inWorkload+mirroredAttacher))
}

func TestMirror_UpgradeWithoutTagIsRefused(t *testing.T) {
	const want = "to mirror.example.com/csi-attacher:v4.13.1, and set csi.attacher.image.tag=v4.13.1"
	cluster := helm.Start(t, helm.V4)
	release := installed(t, cluster, driverRelease(mirroredAttacher), "mirrored")
	defer cluster.Uninstall(t, release)
	_, err := cluster.Try(t, release, "upgrade", driverImage)
	refused(t, err, want)

	// Chart 0.8.0 records the mirror and its tag in underlay/kept-values.
	hasTexts(t, "0.8.0", cluster.Upgrade(t, asReleased(t, release, releases.V080), driverImage), "mirror.example.com/csi-attacher:v4.10.0")
	for _, flag := range []string{driverImage, "--reuse-values", "--reset-then-reuse-values"} {
		_, err = cluster.Try(t, release, "upgrade", flag)
		refused(t, err, want)
	}
	hasTexts(t, "with the tag", cluster.Upgrade(t, release, "--reuse-values", "--set=csi.attacher.image.tag=v4.13.1"), "mirror.example.com/csi-attacher:v4.13.1")
}

// --reuse-values passes on the default tags of chart 0.7.0, which cannot be told from tags that the user chose.
func TestMirror_OutdatedTagIsNoted(t *testing.T) {
	rendered := helm.Render(t, driverRelease(mirroredAttacher), "--set=csi.attacher.image.tag=v4.13.0")
	hasTexts(t, "the output of helm template", rendered, `"mirror.example.com/csi-attacher:v4.13.0"`, "# csi-attacher v4.13.0 is outdated")
}
