package migration

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"regexp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/text"
)

// ownChartKey is an annotation that Underlay's charts write on the workload of a controller.
const ownChartKey = "underlay/kept-values"

// helmRelease returns the release that the workload belongs to; its name is "" without one.
func (w *Workload) helmRelease() (name, namespace string) {
	return w.Meta.Annotations["meta.helm.sh/release-name"], cmp.Or(w.Meta.Annotations["meta.helm.sh/release-namespace"], w.Meta.Namespace)
}

// helm returns the command that upgrades the release to Underlay's chart and keeps its values.
func (w *Workload) helm(image string) string {
	chart, value := "openstack-cloud-controller-manager", "image"
	if w.Program == Driver {
		chart, value = "openstack-cinder-csi", "csi.plugin.image"
	}
	release, namespace := w.helmRelease()
	release = cmp.Or(release, w.Meta.Labels["helm.toolkit.fluxcd.io/name"])
	repository, tag := splitImage(image)
	return string(text.Commandf("helm upgrade %s charts/%s --namespace %s --reset-then-reuse-values --set %s.repository=%s --set %s.tag=%s",
		release, chart, namespace, value, repository, value, tag))
}

// HelmRollback returns the lines for a shell that roll the release of a moved workload back to the old program, or
// nothing if it belongs to no release.
func (w *Workload) HelmRollback(ctx context.Context, client kubernetes.Interface) []string {
	release, namespace := w.helmRelease()
	previous := w.Previous()
	if release == "" || previous == nil {
		return nil
	}
	isOld := func(image string) bool { return previous.isOldProgram(image, previous.Containers[0].Image) }
	if revision := lastRevisionWith(ctx, client, release, namespace, isOld); revision > 0 {
		return []string{string(text.Commandf("helm rollback %s %s --namespace %s", release, revision, namespace))}
	}
	return []string{
		"# Choose the last revision of the old chart. If there is none, run helm upgrade with that chart and its image.",
		string(text.Commandf("helm history %s --namespace %s", release, namespace)),
		string(text.Commandf("helm rollback %s REVISION --namespace %s", release, namespace)),
	}
}

// imageField matches an image in a manifest.
var imageField = regexp.MustCompile(`\bimage"?: *["']?([^"'\s,}]+)`)

// lastRevisionWith returns the last successful revision of a release that runs such an image. It is 0 if the history has
// none, or cannot be read.
func lastRevisionWith(ctx context.Context, client kubernetes.Interface, release, namespace string, matches func(image string) bool) int {
	selector := labels.Set{"owner": "helm", "name": release}.String() + ",status in (deployed,superseded)"
	secrets, err := client.CoreV1().Secrets(namespace).List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return 0
	}
	last := 0
	for i := range secrets.Items {
		revision, err := decodeRevision(secrets.Items[i].Data["release"])
		if err != nil {
			continue
		}
		for _, field := range imageField.FindAllStringSubmatch(revision.Manifest, -1) {
			if matches(field[1]) {
				last = max(last, revision.Version)
			}
		}
	}
	return last
}

// helmRevision is a stored revision. Its manifest may have Secrets, so it is never shown.
type helmRevision struct {
	Version  int    `json:"version"`
	Manifest string `json:"manifest"`
}

// maxRevision bounds what a Secret of at most 1 MiB unpacks to.
const maxRevision = 64 << 20

// decodeRevision reads what Helm 3 and 4 store: JSON, compressed with gzip, in base64.
func decodeRevision(stored []byte) (revision helmRevision, err error) {
	unpacked, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(stored)))
	if err != nil {
		return revision, err
	}
	err = json.NewDecoder(io.LimitReader(unpacked, maxRevision)).Decode(&revision)
	return revision, err
}
