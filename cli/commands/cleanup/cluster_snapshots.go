package cleanup

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
)

const snapshotAPI = "/apis/snapshot.storage.k8s.io/v1"

// contentPage has the fields of a VolumeSnapshotContentList that identify snapshots and backups.
type contentPage struct {
	Metadata struct{ Continue string }
	Items    []struct {
		Metadata struct{ Name string }
		// A pre-provisioned content has the handle in its spec, and a dynamically provisioned one in its status.
		Spec struct {
			Source struct{ SnapshotHandle string }
		}
		Status struct{ SnapshotHandle string }
	}
}

// readSnapshotContents returns the names of the VolumeSnapshotContents, by the ID of their snapshot or backup. A cluster
// without the CRD has none. Group snapshots need no list, because CheckVolume keeps all of them.
func readSnapshotContents(ctx context.Context, api rest.Interface) (map[string]string, error) {
	names := map[string]string{}
	if api == nil { // A client from connect.Options.Dial may have no REST client.
		return names, nil
	}
	// Check for the CRD with this path, which every user may read. A list that RBAC does not allow returns 403 even if
	// the CRD does not exist.
	if apierrors.IsNotFound(api.Get().AbsPath(snapshotAPI).Timeout(readTimeout).Do(ctx).Error()) {
		return names, nil
	}
	for next := ""; ; {
		page, err := readContentPage(ctx, api, next)
		if err != nil && !apierrors.IsNotFound(err) {
			return nil, fmt.Errorf("list VolumeSnapshotContents: %w", err)
		}
		for _, c := range page.Items {
			names[strings.ToLower(c.Spec.Source.SnapshotHandle)] = c.Metadata.Name
			names[c.Status.SnapshotHandle] = c.Metadata.Name
		}
		if next = page.Metadata.Continue; next == "" {
			return names, nil
		}
	}
}

func readContentPage(ctx context.Context, api rest.Interface, from string) (page contentPage, err error) {
	result := api.Get().AbsPath(snapshotAPI, "volumesnapshotcontents").SetHeader("Accept", "application/json").
		Param("limit", "500").Param("continue", from).Timeout(readTimeout).Do(ctx)
	body, err := result.Raw()
	if err != nil {
		return page, result.Error() // it has the API server's message
	}
	err = json.Unmarshal(body, &page)
	return page, err
}

// reasonToKeepCopy returns why a snapshot or backup must be kept for the kubeconfig's cluster, or "". what is how the
// message refers to the snapshot or backup.
func (c kubeCluster) reasonToKeepCopy(id, what string) string {
	switch {
	case c.Selected:
		return ""
	case c.SnapshotContentsErr != nil:
		return "the cluster in your kubeconfig may use " + what + ": " + c.SnapshotContentsErr.Error()
	case c.SnapshotContents[id] != "":
		return "the cluster in your kubeconfig uses " + what + " for VolumeSnapshotContent " + c.SnapshotContents[id] + c.selectionHint()
	}
	return ""
}
