// Package sidecars is what Kubernetes has beside a CSI driver: the provisioner, the
// attacher, the resizer, the snapshotter and the snapshot controller, built from
// their source, as images under the names by which manifests ask for them.
package sidecars

import (
	"context"
	_ "embed" // the build module

	"underlay/test/internal/pinned"
)

var (
	//go:embed build/sidecars.mod
	sidecarsMod []byte
	//go:embed build/sidecars.sum
	sidecarsSum []byte
)

// Names are those of the programs, which their images have as well.
var Names = []string{"csi-provisioner", "csi-attacher", "csi-resizer", "csi-snapshotter", SnapshotController}

// SnapshotController is the one that a cluster has once, for all drivers.
const SnapshotController = "snapshot-controller"

var sidecars = pinned.Module{Name: "csi-sidecars", Mod: sidecarsMod, Sum: sidecarsSum}

// sources has for each of Names the module with the package cmd/NAME.
var sources = map[string]string{
	"csi-provisioner":  "github.com/kubernetes-csi/external-provisioner/v6",
	"csi-attacher":     "github.com/kubernetes-csi/external-attacher/v4",
	"csi-resizer":      "github.com/kubernetes-csi/external-resizer/v2",
	"csi-snapshotter":  snapshotterModule,
	SnapshotController: snapshotterModule,
}

// Modules with the manifests of the snapshot controller.
const (
	snapshotterModule = "github.com/kubernetes-csi/external-snapshotter/v8"
	clientModule      = "github.com/kubernetes-csi/external-snapshotter/client/v8"
)

// Program returns the path of the program with one of Names, for a test that runs it without a container.
func Program(ctx context.Context, name string) (string, error) {
	return Binary(ctx, name, func(string) {})
}
